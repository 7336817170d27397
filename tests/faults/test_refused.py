"""What commands refuse about faults, and in which words."""

from pathlib import Path

import pytest

from kvbench.cli import main
from kvbench.gate.thresholds import parse_threshold
from kvbench.targets.spec import TargetSpecError, parse_target


@pytest.mark.parametrize(
    ("command", "said"),
    [
        ("run leader-killed --target etcd://127.0.0.1:1 --yes", "only in clusters that it started"),
        ("run leader-killed --set faults.0.at_s=40", "ends after 30 s"),
        ("run leader-killed --set faults.0.every_s=10", "so that it is undone first"),
        ("run leader-killed --set faults.0.every_s=0.001 --set faults.0.for_s=0.0005", "times in one phase"),
        ("gate leader-killed --baseline raft --candidate raft --fail p99:5%", "needs whole runs: add --whole-runs"),
        ("gate paced --baseline raft --candidate raft --fail recovery:5%", "recovery needs whole runs"),
        ("mark rack off", "you have no run in progress"),
        ("mark  ", "WHAT"),
    ],
)
def test_the_remedy_is_named(
    command: str, said: str, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setenv("KVBENCH_CACHE", str(tmp_path))
    monkeypatch.chdir(tmp_path)
    assert main(command.split()) == 2
    assert said in capsys.readouterr().err


def test_recovery_can_be_limited() -> None:
    assert parse_threshold("recovery:20%").metric.name == "recovery"
    assert not parse_threshold("unavailable:20%").is_absolute


def test_time_outs_are_options_as_their_users_write_them() -> None:
    etcd = parse_target("etcd?heartbeat=20ms,election=0.2s")
    zookeeper = parse_target("zookeeper?tickTime=500,syncLimit=3")
    assert (etcd.heartbeat_ms, etcd.election_ms) == (20, 200)
    assert (zookeeper.tick_ms, zookeeper.sync_ticks) == (500, 3)


@pytest.mark.parametrize(
    ("target", "said"),
    [
        ("etcd?election=300ms", "too short for a heartbeat every 100 ms"),
        ("raft?heartbeat=fast", "such as heartbeat=100ms"),
        ("zookeeper?election=1s", "its timeouts are measured in ticks"),
        ("etcd?ticktime=2000", "that is a ZooKeeper setting"),
        ("zookeeper?synclimit=0", "a number of ticks"),
        ("etcd://h:1?election=1s", "for servers that kvbench starts"),
    ],
)
def test_time_outs_that_cannot_be_are_refused(target: str, said: str) -> None:
    with pytest.raises(TargetSpecError) as caught:
        parse_target(target)
    assert said in f"{caught.value.what} {caught.value.remedy}"
