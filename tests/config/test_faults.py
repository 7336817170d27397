"""``[[faults]]`` and ``[client]``: what they become, and what is refused in which words."""

from pathlib import Path

import pytest

from kvbench.config.source import ConfigError
from kvbench.config.workload import Workload, effective, load_workload
from kvbench.faults.action import MEMBER
from kvbench.faults.actions.hand_over import HandOver
from kvbench.faults.actions.kill import EMPTY, Kill
from kvbench.faults.actions.pause import Pause
from kvbench.faults.checks import why_not
from kvbench.faults.plan import Fault
from kvbench.load.plan import Rules
from kvbench.targets.spec import parse_target

LOAD = """
[load]
mode = "open"
[operations]
put = 1
[[phases]]
name = "warm-up"
duration_s = 3
rate_ops_s = 100
measured = false
[[phases]]
name = "measure"
duration_s = 30
rate_ops_s = 100
"""


def load(tmp_path: Path, *faults: str, more: str = "") -> Workload:
    tables = "".join(f"[[faults]]\n{fault}\n" for fault in faults)
    (tmp_path / "own.toml").write_text(more + LOAD + tables)
    return load_workload(tmp_path / "own.toml")


@pytest.mark.parametrize(
    ("typed", "whom", "member"),
    [('"leader"', "leader", 0), ('" Follower "', "follower", 0), ('"member 2"', MEMBER, 2), ('"M3"', MEMBER, 3),
     ("1", MEMBER, 1), ('"RANDOM"', "random", 0)],
)  # fmt: skip
def test_members_are_named_as_people_do(tmp_path: Path, typed: str, whom: str, member: int) -> None:
    (fault,) = load(tmp_path, f"at_s = 5\nfor_s = 2\nwhom = {typed}").faults
    assert (fault.whom, fault.member, fault.phase, fault.action.name) == (whom, member, "measure", "kill")


def test_faults_are_in_the_order_of_their_time_and_in_the_manifest(tmp_path: Path) -> None:
    found = load(tmp_path, "at_s = 20\nfor_s = 2", 'at_s = 5\nfor_s = 2\nwhat = "Pause"')
    assert [(fault.at_s, fault.title) for fault in found.faults] == [(5, "leader paused"), (20, "leader killed")]
    assert [fault["at_s"] for fault in effective(found)["plan"]["faults"]] == [5, 20]
    assert "faults" not in effective(load(tmp_path))["plan"]


REFUSED = {
    "at_s = 30": r"own.toml:\d+: faults.0.at_s is 30, but the phase \"measure\" ends after 30 s",
    "for_s = 3": "faults.0.at_s is missing: give the start time",
    'at_s = 5\nwhat = "kil"': r'faults.0.what cannot be "kil"; did you mean "kill"',
    'at_s = 5\nwhom = "leadr"': r'faults.0.whom cannot be "leadr"; did you mean "leader"',
    'at_s = 5\nwhom = "member 0"': "faults.0.whom cannot be",
    'at_s = 5\nphase = "measur"': r'faults.0.phase is "measur", which does not exist; did you mean "measure"',
    'at_s = 5\nwhom = "majority"': "a majority killed would never be undone",
    'at_s = 5\nfor_s = 25\nwhom = "all"\nwhat = "pause"': "all members paused would never be undone",
    'at_s = 5\nfor_s = 5\nwhat = "hand-over"': "does not apply to hand-over",
    'at_s = 5\nfolder = "empty"': 'can be "empty" for one member',
    "at_s = 5\nshare = 0.2": r'does not apply to "kill"; "slow" uses it',
    'at_s = 5\nfor_s = "3s"': "write the number alone, in s",
}


@pytest.mark.parametrize("fault", REFUSED)
def test_what_makes_no_sense_is_refused_with_its_line(tmp_path: Path, fault: str) -> None:
    with pytest.raises(ConfigError, match=REFUSED[fault]):
        load(tmp_path, fault)


@pytest.mark.parametrize(
    ("first", "second", "possible"),
    [
        ('whom = "leader"', 'whom = "leader"', True),
        ('whom = "member 1"', 'whom = "member 2"', True),
        ('whom = "member 1"', 'whom = "member 1"', False),
        ('whom = "leader"', 'whom = "member 1"', False),
        ('whom = "follower"', 'whom = "all"', False),
        ('whom = "member 1"', 'what = "hand-over"', True),
    ],
)  # fmt: skip
def test_faults_that_would_undo_each_other_are_refused(tmp_path: Path, first: str, second: str, possible: bool) -> None:
    ending = "" if "hand-over" in second else "\nfor_s = 5"
    overlapping = (f"at_s = 5\nfor_s = 10\n{first}", f"at_s = 12\n{second}{ending}")
    apart = (f"at_s = 5\nfor_s = 7\n{first}", f"at_s = 12\n{second}{ending}")
    assert len(load(tmp_path, *apart).faults) == 2
    if possible:
        assert len(load(tmp_path, *overlapping).faults) == 2
        return
    with pytest.raises(ConfigError, match=r"is 12, while the fault .* lasts from 5 s until 15 s: both may hit"):
        load(tmp_path, *overlapping)


def fault(**changes: object) -> Fault:
    return Fault("measure", 5.0, **{"action": Kill(), "for_s": 5.0, **changes})  # type: ignore[arg-type]


@pytest.mark.parametrize(
    ("target", "faults", "said"),
    [
        ("etcd?members=3", [fault()], ""),
        ("raft", [fault()], ""),
        ("etcd://h:1,h:2,h:3", [fault()], "kvbench mark"),
        ("etcd?members=3", [fault(whom=MEMBER, member=4)], "there is no member 4: etcd has members 1 to 3"),
        ("etcd", [fault(whom="follower")], "use etcd?members=3"),
        ("etcd", [fault(for_s=0.0)], "1 of 1 members would stay down permanently"),
        ("etcd?members=3", [fault(for_s=0.0)], ""),
        ("etcd?members=3", [fault(for_s=0.0), fault(for_s=0.0, action=Pause())], "2 of 3 members would stay down"),
        ("etcd?members=5", [fault(for_s=0.0), fault(for_s=0.0, action=Pause())], ""),
        ("zookeeper?members=3", [fault(action=HandOver(), for_s=0.0)], "it works on etcd and raft"),
        ("raft?members=3", [fault(action=Kill(EMPTY))], ""),
        ("raft", [fault(action=Kill(EMPTY))], "use raft?members=3"),
    ],
)  # fmt: skip
def test_what_a_target_cannot_meet_is_said_with_the_way_out(target: str, faults: list[Fault], said: str) -> None:
    found = why_not(faults, parse_target(target))
    assert said in found and bool(said) == bool(found)


def test_rules_for_clients(tmp_path: Path) -> None:
    assert load(tmp_path).plan.rules == Rules() and "rules" not in effective(load(tmp_path))["plan"]
    own = load(tmp_path, more='[client]\nreconnect_to = "same"\nretry = "refused"\nretry_ms = 50\nsilence_s = 2\n')
    assert own.plan.rules == Rules(reconnect_to="same", retry="refused", retry_s=0.05, silence_s=2.0)
    assert effective(own)["plan"]["rules"]["retry"] == "refused" == effective(own)["client"]["retry"]
