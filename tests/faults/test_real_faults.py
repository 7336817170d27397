"""Faults on real servers: they happen, cost what they cost, and are undone however the run ends."""

import json
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import psutil
import pytest

from kvbench.targets.found import find_all
from kvbench.targets.running import RunningTarget
from tests.run.conftest import ROOT, Command, summary_of

pytestmark = pytest.mark.slow

Start = Callable[..., Command]
KINDS = ["raft", *(kind for kind in ("etcd", "zookeeper") if find_all(kind))]
WORKLOAD = """
question = "?"
[load]
mode = "open"
connections = 6
[keys]
count = 1000
size_bytes = 32
[operations]
put = 1
[[phases]]
name = "measure"
duration_s = 8
rate_ops_s = 200
"""


def workload(tmp_path: Path, *faults: str) -> str:
    path = tmp_path / "own.toml"
    path.write_text(WORKLOAD + "".join(f"[[faults]]\n{fault}\n" for fault in faults))
    return str(path)


def events(command: Command) -> list[dict[str, Any]]:
    (path,) = command.out.glob("*/events.jsonl")
    return [json.loads(line) for line in path.read_text().splitlines()]


@pytest.mark.parametrize("kind", KINDS)
def test_a_killed_leader_costs_time_and_comes_back(kvbench: Start, tmp_path: Path, kind: str) -> None:
    file = workload(tmp_path, "at_s = 2\nfor_s = 2")
    command = kvbench("run", file, "--target", f"{kind}?members=3", "--json")
    code, _ = command.finish()
    assert code == 0, command.text
    (run,) = summary_of(command)["runs"]
    (fault,) = run["faults"]
    started, finished = (event for event in events(command) if event["kind"].startswith("fault_"))
    assert started["what"] == finished["what"] == fault["what"] and started["fault"] == finished["fault"] == 1
    assert fault["title"] == "leader killed" and 2 <= fault["at_s"] < fault["until_s"]
    cost = fault["operations"]["put"]
    assert cost["unavailable_from_s"] < cost["unavailable_to_s"] < 8
    assert cost["failed"] == sum(run["operations"]["put"]["errors"].values())
    assert cost["failed"] == cost["clients_of_lost"]["failed"] + cost["other_clients"]["failed"]
    assert run["members"][0]["samples"] > 3 and run["client_rules"]["retry"] == "nothing"


@pytest.mark.long
def test_everything_can_be_done_to_members_in_one_run(kvbench: Start, tmp_path: Path) -> None:
    file = workload(
        tmp_path, 'at_s = 1\nwhat = "hand-over"', 'at_s = 2\nfor_s = 1\nwhat = "stop"\nwhom = "follower"',
        'at_s = 4\nfor_s = 1\nwhat = "slow"\nwhom = "all"\nshare = 0.3',
        'at_s = 5.5\nfor_s = 0.5\nwhat = "pause"\nwhom = "majority"', 'at_s = 7\nwhom = "random"',
    )  # fmt: skip
    command = kvbench("run", file, "--target", "raft?members=3", "--json")
    code, _ = command.finish()
    assert code == 0, command.text
    (run,) = summary_of(command)["runs"]
    assert [fault["title"] for fault in run["faults"]] == [
        "leadership handed over", "follower stopped", "all members slowed", "a majority paused", "a member killed",
    ]  # fmt: skip
    assert sum(event["kind"] == "fault_finished" for event in events(command)) == 5


@pytest.mark.long
@pytest.mark.parametrize("kind", KINDS)
def test_a_member_comes_back_without_its_data_and_nothing_is_lost(kvbench: Start, tmp_path: Path, kind: str) -> None:
    """The second fault takes the leader away: the one that came back is needed for a majority then."""
    file = workload(tmp_path, 'at_s = 2\nfor_s = 1\nwhom = "follower"\nfolder = "empty"', "at_s = 9\nfor_s = 9")
    settings = ("--set", "check=true", "--set", "phases.measure.duration_s=18")
    command = kvbench("run", file, "--target", f"{kind}?members=3", "--json", *settings)
    code, _ = command.finish()
    assert code == 0, command.text
    (run,) = summary_of(command)["runs"]
    assert run["check"]["verdict"] == "ok"
    assert run["faults"][1]["operations"]["put"]["unavailable_to_s"] is not None


@pytest.mark.parametrize("how", [signal.SIGINT, signal.SIGKILL])
def test_nothing_stays_paused_or_down_when_kvbench_ends(kvbench: Start, tmp_path: Path, how: int) -> None:
    file = workload(tmp_path, 'at_s = 1\nfor_s = 6\nwhat = "pause"\nwhom = "all"')
    command = kvbench("run", file, "--target", "raft?members=3", "--json")
    deadline = time.monotonic() + 120
    while time.monotonic() < deadline:
        servers = command.servers()
        if len(servers) == 3 and all(server.status() == psutil.STATUS_STOPPED for server in servers):
            break
        time.sleep(0.05)
    assert len(servers) == 3
    command.process.send_signal(how)
    command.process.wait(60)
    _, alive = psutil.wait_procs(servers, timeout=30)
    assert alive == []


def test_a_cluster_of_others_is_marked_not_broken(
    kvbench: Start, cluster: Callable[[str], RunningTarget], tmp_path: Path
) -> None:
    """Its owner kills a member and says so from another terminal."""
    target = cluster("raft?members=3")
    addresses = ",".join(member.address for member in target.members)
    refused = kvbench("run", workload(tmp_path, "at_s = 2\nfor_s = 2"), "--target", f"etcd://{addresses}", "--yes")
    assert refused.finish()[0] == 2 and "kvbench mark" in refused.text
    command = kvbench("run", workload(tmp_path), "--target", f"etcd://{addresses}", "--yes", "--json")
    command.wait_for_phase("measure", 200)
    pid = target.members[0].pid
    assert pid is not None
    os.kill(pid, signal.SIGKILL)
    said = subprocess.run(
        [sys.executable, "-m", "kvbench", "mark", "rack 2 off", "--run", str(command.out)],
        capture_output=True, text=True, env={**os.environ, "PYTHONPATH": str(ROOT)}, check=False,
    )  # fmt: skip
    assert (said.returncode, said.stderr) == (0, "") and said.stdout.startswith("marked: rack 2 off (phase measure in")
    assert command.finish()[0] == 0, command.text
    (run,) = summary_of(command)["runs"]
    (fault,) = run["faults"]
    assert fault["what"] == "rack 2 off" and fault["operations"]["put"]["unavailable_s"] > 0
