"""Network, disk and flood faults without servers: their keys, their refusals, and what they would break."""

import random
from pathlib import Path

import pytest

from kvbench.cli import main
from kvbench.config.source import ConfigError
from kvbench.config.workload import load_workload
from kvbench.faults.actions.corrupt import FLIP, TEAR, damage_log
from kvbench.faults.actions.network import Cut
from kvbench.faults.checks import fit, why_not
from kvbench.targets.intercept import seccomp
from kvbench.targets.intercept.links import CLIENT_NODE, Pair
from kvbench.targets.running import TargetError
from kvbench.targets.spec import parse_target
from tests.config.test_faults import load


@pytest.mark.parametrize(
    ("command", "message"),
    [
        ("partition --target etcd://127.0.0.1:1 --yes", "kvbench mark"),
        ("flood --target etcd://127.0.0.1:1 --yes", "kvbench mark"),
        ("partition --target raft?members=3 --set faults.0.whom=m4", "there is no member 4"),
        ("leader-cut-off --target raft", "a single member has no peers"),
        ("log-corrupted --target raft --set faults.0.whom=leader", "only other members can replace the log"),
        ("disk-full --target raft?fsync=off", "with fsync=off there are none"),
        ("paced --target raft?intercept=member", "did you mean 'members'"),
        ("partition --set faults.0.connections=closed", 'did you mean "close"'),
        ("partition --set faults.0.connections=close --set faults.0.direction=inbound", "closed both ways"),
        ("partition --set faults.0.delay_ms=5", '"link" and "disk-slow" use it'),
        ("partition --set faults.0.whom=all --set faults.0.for_s=0", "never be undone"),
        ("disk-full --set faults.0.what=link", "needs delay_ms or bandwidth_mbit_s"),
        ("disk-slow --set faults.0.what=link --set faults.0.jitter_ms=501", "at most delay_ms"),
        ("disk-slow --set faults.0.delay_ms=0", "a delay_ms of at least 1"),
        ("log-corrupted --set faults.0.whom=all", 'cannot be "all" with "corrupt"'),
        ("flood --set faults.3.count=1000", "at most 256 for ranges"),
        ("flood --set faults.3.for_s=0", "at most 600 for a flood"),
    ],
)
def test_refusals_name_the_cause(
    command: str, message: str, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.chdir(tmp_path)
    assert main(["run", *command.split()]) == 2
    assert message in capsys.readouterr().err


@pytest.mark.skipif(bool(seccomp.why_unavailable()), reason="syncs cannot be intercepted here")
def test_disk_faults_are_refused_where_the_filter_cannot_be_installed() -> None:
    faults, spec = load_workload("disk-slow").faults, parse_target("raft")
    assert why_not(faults, spec) == ""
    assert "some containers forbid" in seccomp.run_filtered(lambda _: why_not(faults, spec))


@pytest.mark.parametrize(
    ("workload", "needed"),
    [("paced", set()), ("leader-killed", set()), ("leader-cut-off", {"members"}), ("disk-full", {"disk"}),
     ("partition", {"members", "clients"})],
)  # fmt: skip
def test_only_what_a_fault_needs_is_intercepted(workload: str, needed: set[str]) -> None:
    assert fit(load_workload(workload).faults, parse_target("raft?members=3")).spec.intercept == needed


def test_faults_may_overlap_on_a_member_unless_one_would_undo_the_other(tmp_path: Path) -> None:
    def overlapping(*actions: str) -> int:
        return len(load(tmp_path, *(f'at_s = 5\nfor_s = 5\nwhom = 1\nwhat = "{each}"' for each in actions)).faults)

    assert overlapping("cut", "kill") == overlapping("cut", "disk-full") == 2
    for pair in (("cut", "cut"), ("disk-full", "kill"), ("disk-error", "corrupt")):
        with pytest.raises(ConfigError, match="one would undo the other"):
            overlapping(*pair)


@pytest.mark.parametrize(
    ("cut", "selected", "pairs"),
    [
        (Cut(), [0], {(0, 1), (1, 0), (0, 2), (2, 0)}),
        (Cut(direction="outbound"), [0, 1], {(0, 2), (1, 2)}),
        (Cut(), [0, 1, 2], {(0, 1), (1, 0), (0, 2), (2, 0), (1, 2), (2, 1)}),
        (Cut("clients"), [1], {(CLIENT_NODE, 1), (1, CLIENT_NODE)}),
        (Cut("both", "inbound"), [1], {(CLIENT_NODE, 1), (0, 1), (2, 1)}),
    ],
)
def test_a_cut_separates_the_selected_members_from_the_rest(cut: Cut, selected: list[int], pairs: set[Pair]) -> None:
    assert cut.pairs(selected, [0, 1, 2]) == pairs


def test_damage_hits_entries_rather_than_preallocated_space(tmp_path: Path) -> None:
    used, spare, content = tmp_path / "1", tmp_path / "2", b"entry" * 1000 + bytes(60_000)
    used.write_bytes(content)
    spare.write_bytes(b"header" + bytes(60_000))
    _, offset = damage_log([used, spare], FLIP, random.Random(1))
    assert offset < 5000 and (int.from_bytes(used.read_bytes()) ^ int.from_bytes(content)).bit_count() == 1
    used.write_bytes(content)
    assert damage_log([used, spare], TEAR, random.Random(1)) == (used, 4608)
    assert used.read_bytes() == content[:4608].ljust(len(content), b"\0")
    with pytest.raises(TargetError, match="no entries"):
        damage_log([spare], FLIP, random.Random(1))
