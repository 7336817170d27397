"""``check = true``: right stores pass, and each way to be wrong is found and proved."""

import json
import os
import re
import shutil
import signal
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import grpc
import pytest

from kvbench.load.plan import Operation, Plan
from kvbench.ops.kinds import Kind
from kvbench.run.display import PlainDisplay
from kvbench.run.last_look import LastLook
from kvbench.run.request import ExitCode
from kvbench.targets import launch
from kvbench.targets.found import find_all
from kvbench.targets.running import RunningTarget
from kvbench.targets.spec import parse_target
from kvbench.wire.proto import messages, methods
from tests.check import wrong_store
from tests.run.conftest import Command, summary_of

pytestmark = pytest.mark.slow

Start = Callable[..., Command]
STORES = ["raft", *(kind for kind in ("etcd", "zookeeper") if find_all(kind))]
CHECKED = ("--set", "check=true", "--set", "load.clients=16", "--set", "load.connections=4")
SMALL = (
    *CHECKED, "--set", "keys.count=100", "--set", "phases.warm-up.duration_s=0", "--set", "phases.measure.duration_s=1",
)  # fmt: skip


def check_of(command: Command) -> dict[str, Any]:
    found: dict[str, Any] = summary_of(command)["runs"][0]["check"]
    return found


@pytest.mark.parametrize("store", STORES)
def test_a_right_store_loses_nothing(kvbench: Start, store: str) -> None:
    command = kvbench("run", "smoke", "--target", store, *SMALL)
    code, output = command.finish()
    assert code == 0, command.text
    found = check_of(command)
    assert (found["verdict"], found["violations"], found["undecided"]) == ("ok", [], [])
    operations = summary_of(command)["runs"][0]["operations"]
    assert found["operations"] > sum(operations[name]["completed"] for name in ("put", "get", "txn", "insert"))
    assert found["keys"] >= 100 and found["events"] > 10 and found["history_bytes"] > 0
    assert f"nothing lost: {found['operations']:,} operations checked in " in output


def proof_of(command: Command) -> str:
    return next(command.out.glob("r01-*/check.txt")).read_text()


@pytest.mark.parametrize(
    ("wrong", "said", "proved"),
    [
        (wrong_store.RIGHT, "nothing lost", ""),
        (wrong_store.STALE, "WRONG: key ", "found ([A-Z]+|nothing) in key "),
        (wrong_store.FORGETFUL, "LOST: ", "wrote [A-Z]+ to key "),
        (wrong_store.TWICE, "WRONG: key ", "a watch twice reported revision "),
        (wrong_store.UNTOLD, "WRONG: key ", "a watch did not report revision "),
        (wrong_store.HOLED, "WRONG: a range at revision ", "found [0-9]+ keys in the range from key "),
    ],
)
def test_a_store_that_is_wrong_is_found_out(kvbench: Start, wrong: str, said: str, proved: str) -> None:
    keys = 500 if wrong == wrong_store.FORGETFUL else 10  # so that what is forgotten is not written again at once
    with wrong_store.serving(wrong) as address:
        command = kvbench(
            "run", "mixed", "--target", f"etcd://{address}", "--yes", *SMALL, "--set", f"keys.count={keys}",
            "--set", "watch.watchers=10", "--set", "watch.keys=10", "--set", "keys.fanout=5",
            "--set", "operations.range.limit=5", "--set", "operations.range.weight=100",
        )  # fmt: skip
        code, output = command.finish()
    assert said in output, command.text
    if wrong == wrong_store.RIGHT:
        assert code == 0 and check_of(command)["verdict"] == "ok"
        return
    assert code == ExitCode.INVALID_RUN and check_of(command)["verdict"] == "violated"
    assert re.search(proved, proof_of(command))
    assert f"kvbench: etcd://{address}: {said}" in command.text


def completed(command: Command) -> int:
    """Requests of the measured phase that the artifact counts so far."""
    (stream,) = command.out.glob("*/intervals.partial.jsonl")
    rows = [json.loads(line) for line in stream.read_text().splitlines()]
    return sum(row.get("completed", 0) for row in rows if row["phase"] == "measure")


def as_it_was(target: RunningTarget, copy: Path) -> None:
    """Copy the only member's data as it is in this instant."""
    (member,) = target.members
    assert member.pid is not None and member.data_folder is not None
    os.kill(member.pid, signal.SIGSTOP)
    shutil.copytree(member.data_folder, copy)
    os.kill(member.pid, signal.SIGCONT)


@pytest.mark.parametrize("store", [kind for kind in STORES if kind != "zookeeper"])
@pytest.mark.long
def test_writes_torn_off_the_log_of_a_member_without_fsync_are_missed(
    kvbench: Start, tmp_path: Path, store: str
) -> None:
    """A power failure: the member comes back with what its disk had a little earlier."""
    target = launch.start(parse_target(f"{store}?fsync=off"), tmp_path / "servers")
    (member,) = target.members
    assert member.pid is not None and member.data_folder is not None
    again: subprocess.Popen[bytes] | None = None
    try:
        command = kvbench(
            "run", "mixed", "--target", f"etcd://{member.address}", "--yes", *SMALL, "--set", "keys.count=20000",
            "--set", "load.preload=false", "--set", "phases.measure.duration_s=6",
        )  # fmt: skip
        command.wait_for_phase("measure", requests=100)
        as_it_was(target, tmp_path / "copy")
        command.wait_for_phase("measure", requests=completed(command) + 500)
        os.kill(member.pid, signal.SIGKILL)
        while not target.dead_members():
            time.sleep(0.01)
        shutil.rmtree(member.data_folder)
        shutil.copytree(tmp_path / "copy", member.data_folder)
        again = subprocess.Popen(member.command, cwd=member.data_folder, stdout=subprocess.DEVNULL,
                                 stderr=subprocess.DEVNULL)  # fmt: skip
        code, output = command.finish()
    finally:
        if again is not None:
            again.kill()
            again.wait()
        target.stop()
    assert code == ExitCode.INVALID_RUN, command.text
    found = check_of(command)
    assert found["lost_keys"] > 0 and "LOST: " in output, command.text + proof_of(command)
    assert "wrote " in proof_of(command)


@pytest.mark.parametrize("store", STORES)
@pytest.mark.long
def test_leases_are_checked_until_they_run_out(kvbench: Start, store: str) -> None:
    command = kvbench("run", "lease-churn", "--target", store, *SMALL, "--set", "load.connections=16",
                      "--set", "operations.lease_grant.ttl_s=2")  # fmt: skip
    code, output = command.finish()
    assert code == 0, command.text
    found = check_of(command)
    operations = summary_of(command)["runs"][0]["operations"]
    assert found["operations"] > sum(each["completed"] for each in operations.values())
    assert "nothing lost: " in output and found["not_checked"] == []


def test_members_that_applied_the_same_and_hold_something_else_are_told() -> None:
    with wrong_store.serving(wrong_store.RIGHT) as right, wrong_store.serving(wrong_store.SKIPPING) as wrong:
        plan = Plan((Operation(Kind.PUT, 1.0),), ())
        for number in range(wrong_store.EVERY + 1):
            last = LastLook(plan, parse_target(f"etcd://{right},{wrong}"), [right, wrong], "etcd", PlainDisplay())
            assert last.at_members([]) is (number < wrong_store.EVERY), last.undecided
            request = messages.PutRequest(key=b"%d" % number, value=b"value")
            for address in (right, wrong):
                with grpc.insecure_channel(address) as channel:
                    channel.unary_unary(methods.PUT.path, messages.PutRequest.SerializeToString)(request)
    assert "are at different revisions" in last.differing


@pytest.mark.parametrize("stores", [("raft",), pytest.param(STORES, marks=pytest.mark.long)], ids="+".join)
def test_every_workload_is_checked_on_every_store(kvbench: Start, stores: tuple[str, ...]) -> None:
    """A few of them; `kvbench check` without names takes all."""
    named = ("ycsb-e", "cas-contention", "pods-apart")
    command = kvbench("check", *named, *(part for store in stores for part in ("--target", store)), "--json")
    code, output = command.finish()
    assert code == 0, command.text
    verdicts = json.loads(output)
    assert {(each["workload"], each["target"]) for each in verdicts} == {(name, at) for name in named for at in stores}
    assert all(each["verdict"] == "ok" and each["operations"] > 0 for each in verdicts)
    assert not command.out.exists()  # nothing is kept of what was well


def test_what_is_lost_is_shown_with_its_proof(kvbench: Start) -> None:
    with wrong_store.serving(wrong_store.FORGETFUL) as address:
        command = kvbench("check", "put", "--target", f"etcd://{address}")
        code, output = command.finish()
    assert code == ExitCode.INVALID_RUN, command.text
    assert "LOST OR WRONG" in output and "wrote A to key " in output
    assert list(command.out.glob("*/*/check.txt"))


def test_what_cannot_be_checked_is_refused(kvbench: Start) -> None:
    for workload, more, said in (
        ("put", ("--set", "values.size_bytes=4"), "has to be at least 8 with check = true"),
        ("put", ("--engine", "grpcio"), "check = true needs the fast engine"),
    ):
        command = kvbench("run", workload, "--target", "etcd", "--set", "check=true", *more)
        code, _ = command.finish()
        assert code == ExitCode.BAD_CONFIGURATION and said in command.text
