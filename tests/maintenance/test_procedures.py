"""Maintenance of real clusters under a checked load, through the command line."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
import tomli_w

from kvbench.config.source import ConfigError
from kvbench.config.workload import load_workload
from kvbench.faults.checks import fit, why_not
from kvbench.maintenance import operator
from kvbench.maintenance.stores import operator_of
from kvbench.run.checks import parse_targets
from kvbench.run.rehearsal import check_snapshot
from kvbench.run.request import RunRequest
from kvbench.targets import launch
from kvbench.targets.found import find_all
from kvbench.targets.running import TargetError
from kvbench.targets.spec import parse_target
from tests.run.conftest import Command

Start = Callable[..., Command]
pytestmark = pytest.mark.slow


def workload(folder: Path, *steps: str | dict[str, Any]) -> str:
    """One phase for each step: a phase waits for its step, so none is missed on a slow machine."""
    tables = [{"what": step} if isinstance(step, str) else step for step in steps]
    content = {
        "check": True,
        "load": {"mode": "open", "connections": 3, "preload": True, "clients": 16},
        "keys": {"count": 300},
        "operations": {"put": 4, "get": 2, "cas": 1},
        "watch": {"watchers": 6, "keys": 3},
        "phases": [{"name": f"p{number}", "duration_s": 2, "rate_ops_s": 150} for number in range(len(steps) + 1)],
        "faults": [{"phase": f"p{number}", "at_s": 1, **table} for number, table in enumerate(tables)],
    }
    (folder / "steps.toml").write_text(tomli_w.dumps(content))
    return str(folder / "steps.toml")


def passed(command: Command) -> tuple[dict[str, Any], list[dict[str, Any]]]:
    """The run's check, and the events that ended its steps."""
    code, output = command.finish()
    assert code == 0, command.text
    check = json.loads(output)["runs"][-1]["check"]
    assert check["verdict"] == "ok"
    assert all(path.suffix == ".log" for path in command.out.glob("*/servers/*"))
    events = map(json.loads, next(command.out.glob("*/events.jsonl")).read_text().splitlines())
    return check, [event for event in events if event["kind"] == "fault_finished"]


def require(kind: str, *minors: str) -> None:
    found = {server.version.rpartition(".")[0] for server in find_all(kind)}
    if not found.issuperset(minors):
        pytest.skip(f"needs {kind} {', '.join(minors)}")


@pytest.mark.long
@pytest.mark.parametrize(
    ("target", "bump"),
    [("etcd?members=3", True), ("etcd", False), ("zookeeper?members=3", True), ("zookeeper", True),
     ("raft?members=3", True), ("raft", False)],
)  # fmt: skip
def test_a_restore_brings_back_the_backup(kvbench: Start, tmp_path: Path, target: str, bump: bool) -> None:
    if target.startswith("etcd"):
        require("etcdutl", "3.7")
    steps = workload(tmp_path, "backup", "delete-all", {"what": "restore", "bump": bump})
    check, (backup, deletion, restore) = passed(kvbench("run", steps, "--target", target, "--json"))
    assert backup["revision"] == restore["revision"] and deletion["keys"] == 300
    assert check["rolled_back_writes"] > 0 and check["deleted_keys"] == 0
    assert "that the restore rolled back" in check["sentence"]


@pytest.mark.long
@pytest.mark.parametrize("target", ["etcd", "raft"])
def test_delete_compact_and_defragment(kvbench: Start, tmp_path: Path, target: str) -> None:
    steps = workload(tmp_path, "delete-all", "compact", "defragment")
    check, (_, compaction, defragmentation) = passed(kvbench("run", steps, "--target", target, "--json"))
    assert check["deleted_keys"] == 300 and compaction["revision"] > 300 and defragmentation["bytes_after"] > 0


@pytest.mark.long
def test_etcd_goes_through_all_versions_and_one_back(kvbench: Start, tmp_path: Path) -> None:
    require("etcd", "3.4", "3.5", "3.6", "3.7")
    steps = workload(tmp_path, "upgrade", "downgrade")
    _, events = passed(kvbench("run", steps, "--target", "etcd?members=3", "--json"))
    minors = [[version[:3] for version in event["versions"]] for event in events]
    assert minors == [["3.4", "3.5", "3.6", "3.7"], ["3.7", "3.6"]]


@pytest.mark.long
@pytest.mark.parametrize("kind", ["etcd", "zookeeper"])
def test_a_member_is_replaced(kvbench: Start, tmp_path: Path, kind: str) -> None:
    steps = workload(tmp_path, "add-member", {"what": "remove-member", "whom": "m1"}, {"what": "kill", "whom": "m4"})
    check, (added, removed, killed) = passed(kvbench("run", steps, "--target", f"{kind}?members=3", "--json"))
    assert added["outcome"].startswith("m4 joined") and removed["outcome"].startswith("3 members remain")
    assert killed["what"] == "m4 killed" and check["members_equal"]


@pytest.mark.long
def test_an_upgrade_is_rehearsed_on_a_snapshot(kvbench: Start, tmp_path: Path) -> None:
    require("etcd", "3.6", "3.7")
    require("etcdutl", "3.6")
    version = next(server.version for server in find_all("etcd") if server.version.startswith("3.6."))
    target, snapshot = f"etcd?version={version}", tmp_path / "my backup.db"
    cluster = launch.start(parse_target(target), tmp_path / "original")
    try:
        with operator_of(cluster).client(cluster.members[0].address) as client:
            for name in "abc":
                client.put(f"/registry/{name}", name)
        operator_of(cluster).save(snapshot)
    finally:
        cluster.stop()
    content = snapshot.read_bytes()
    command = kvbench("run", workload(tmp_path, "upgrade"), "--target", target, "--data", str(snapshot), "--json")
    passed(command)
    assert "restored 3 keys at revision 4" in command.text and snapshot.read_bytes() == content


def test_deleting_the_keys_of_a_dead_store_gives_up(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(operator, "CALL_TIMEOUT_S", 0.2)
    cluster = launch.start(parse_target("etcd"), tmp_path)
    try:
        cluster.end_members([0])
        with pytest.raises(TargetError, match="no leader"):
            list(operator_of(cluster).delete_all())
    finally:
        cluster.stop()


@pytest.mark.parametrize(
    ("step", "target", "message"),
    [
        ("restore", "raft", "nothing to restore"),
        ("compact", "zookeeper", "etcd and raft"),
        ("add-member", "raft?members=3", "etcd and zookeeper"),
        ("add-member", "etcd", "from 1 to 2 members"),
        ("upgrade", "raft", "only one version"),
        ("delete-all", "etcd://127.0.0.1:1", "kvbench mark"),
    ],
)
def test_refusals(tmp_path: Path, step: str, target: str, message: str) -> None:
    assert message in why_not(load_workload(workload(tmp_path, step)).faults, parse_target(target))


def test_the_demo_leaves_out_the_upgrade_of_a_store_with_one_version() -> None:
    faults, spec = load_workload("oscon-demo").faults, parse_target("raft?members=3")
    fitted = fit(faults, spec)
    assert why_not(faults, spec) == "" and fitted.faults[-1].action.name == "restore"
    assert any("only one version" in note for note in fitted.left_out)


@pytest.mark.parametrize(
    ("name", "target", "message"),
    [
        ("missing.db", "etcd", "No such file"),
        (".", "etcd", "Is a directory"),
        ("text.db", "etcd", "not an etcd snapshot"),
        ("text.db", "zookeeper", "etcd and raft can"),
        ("text.db", "etcd://127.0.0.1:1", "did not start"),
    ],
)
def test_unusable_snapshots_are_refused(tmp_path: Path, name: str, target: str, message: str) -> None:
    (tmp_path / "text.db").write_text("some text")
    with pytest.raises(ConfigError, match=message):
        check_snapshot(RunRequest(load_workload("paced"), parse_targets([target]), tmp_path, data=tmp_path / name))


@pytest.mark.long
@pytest.mark.parametrize("target", ["etcd", "zookeeper", "raft"])
def test_leases_are_checked_across_a_restore(kvbench: Start, tmp_path: Path, target: str) -> None:
    if target == "etcd":
        require("etcdutl", "3.7")
    steps = ("backup", "delete-all", "restore")
    content = {
        "check": True,
        "load": {"mode": "closed", "clients": 20, "connections": 20, "max_rate_ops_s": 100},
        "operations": {"lease_grant": {"weight": 1, "ttl_s": 40}, "lease_keep_alive": 8, "lease_revoke": 1},
        "phases": [{"name": name, "duration_s": 3} for name in (*steps, "after")],
        "faults": [{"phase": step, "at_s": 1, "what": step} for step in steps],
    }
    (tmp_path / "leases.toml").write_text(tomli_w.dumps(content))
    check, _ = passed(kvbench("run", str(tmp_path / "leases.toml"), "--target", target, "--json"))
    assert check["operations"] > 0 and check["not_checked"] == []
