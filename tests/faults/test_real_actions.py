"""Network, disk and flood faults on real clusters."""

import itertools
import signal
import time
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

import psutil
import pytest

from kvbench.cli import main
from kvbench.faults import injection
from kvbench.faults.actions.disk import DiskFull
from kvbench.faults.actions.maintenance import Maintenance
from kvbench.faults.actions.network import CLOSE, HOLD, Cut
from kvbench.faults.plan import Fault
from kvbench.faults.schedule import NotInjectedError, Schedule
from kvbench.targets.cluster import LocalCluster
from kvbench.targets.intercept import seccomp
from kvbench.targets.running import RunningTarget
from tests.faults.test_real_faults import KINDS, Start, workload
from tests.run.conftest import summary_of

pytestmark = pytest.mark.slow
needs_seccomp = pytest.mark.skipif(bool(seccomp.why_unavailable()), reason="syncs cannot be intercepted here")

LONG_UNLESS_BUILT_IN = [pytest.param(kind, marks=[] if kind == "raft" else [pytest.mark.long]) for kind in KINDS]
Value = TypeVar("Value")


def eventually(condition: Callable[[], Value]) -> Value:
    deadline = time.monotonic() + 120
    while not (value := condition()):
        assert time.monotonic() < deadline
        time.sleep(0.1)
    return value


@pytest.mark.parametrize("kind", LONG_UNLESS_BUILT_IN)
def test_a_leader_that_is_cut_off_is_replaced_and_rejoins_afterwards(
    cluster: Callable[[str], RunningTarget], tmp_path: Path, kind: str
) -> None:
    target = cluster(f"{kind}?members=3,intercept=members" + ",ticktime=500" * (kind == "zookeeper"))
    assert isinstance(target, LocalCluster)
    testbed = injection.Testbed(target, target, tmp_path, 1, lambda kind, **fields: None)
    schedule = Schedule(testbed, [], itertools.count(1), lambda: None)
    for connections in (HOLD, CLOSE):
        cut = schedule.inject(Fault("measure", 0, Cut(connections=connections)))
        old = target.members[cut.injection.members[0]]
        eventually(lambda old=old: target.leader_address() not in (None, old.address) and not target.is_serving(old))
        with pytest.raises(NotInjectedError, match="would interfere"):
            schedule.inject(Fault("measure", 0, Cut(), "all"))
        cut.injection.release()
        cut.thread.join()
        target.wait_until_whole()
    with pytest.raises(NotInjectedError, match="intercept=disk"):
        schedule.inject(Fault("measure", 0, DiskFull()))
    schedule.end(abort=False)
    assert schedule.failure is None


@needs_seccomp
@pytest.mark.parametrize("kind", LONG_UNLESS_BUILT_IN)
def test_a_full_disk_and_a_flipped_bit_are_noticed_and_lose_nothing(kvbench: Start, tmp_path: Path, kind: str) -> None:
    """Each has a phase of its own, since a phase ends only when all members serve again."""
    file = Path(workload(tmp_path, 'at_s = 1\nwhat = "disk-full"\nphase = "measure"'))
    second = '[[phases]]\nname = "second"\nduration_s = 3\nrate_ops_s = 200\n'
    file.write_text(f'{file.read_text()}[[faults]]\nat_s = 1\nfor_s = 9\nwhat = "corrupt"\nwhom = "follower"\n{second}')
    settings = ("--set", "check=true", "--set", "phases.measure.duration_s=4")
    command = kvbench("run", str(file), "--target", f"{kind}?members=3", "--json", *settings)
    assert command.finish()[0] == 0, command.text
    runs = summary_of(command)["runs"]
    full, flipped = (run["faults"][0] for run in runs)
    assert "was restarted" in full["outcome"] or (kind == "zookeeper" and "(0 of" not in full["outcome"])
    assert full["helper_cores"]["disk supervisor"] > 0
    assert "rebuilt from its peers" in flipped["outcome"] or (kind != "raft" and "rejoined" in flipped["outcome"])
    assert runs[0]["check"]["verdict"] == "ok"


@pytest.mark.long
@pytest.mark.parametrize("kind", KINDS)
def test_each_flood_is_answered_and_leaves_the_measured_keys_alone(kvbench: Start, tmp_path: Path, kind: str) -> None:
    floods = (
        f'at_s = {1 + 3 * place}\nfor_s = 2\nwhat = "flood"\nof = "{of}"\ncount = 4'
        for place, of in enumerate(("requests", "connections", "watches", "ranges"))
    )
    settings = ("--set", "check=true", "--set", "phases.measure.duration_s=40")
    command = kvbench("run", workload(tmp_path, *floods), "--target", kind, "--json", *settings)
    assert command.finish()[0] == 0, command.text
    (run,) = summary_of(command)["runs"]
    assert run["check"]["verdict"] == "ok" and len(run["faults"]) == 4
    for outcome in (fault["outcome"] for fault in run["faults"]):
        assert outcome.startswith("the store stayed up") and outcome.endswith(" 0 errors") and "got 0" not in outcome


@needs_seccomp
@pytest.mark.parametrize("how", [pytest.param(signal.SIGINT, marks=pytest.mark.long), signal.SIGKILL])
def test_no_helper_outlives_kvbench(kvbench: Start, tmp_path: Path, how: int) -> None:
    faults = ('"flood"\ncount = 1', '"cut"\ntraffic = "clients"', '"disk-slow"\ndelay_ms = 60000')
    file = workload(tmp_path, *(f"at_s = 1\nfor_s = 200\nwhom = 1\nwhat = {fault}" for fault in faults))
    command = kvbench("run", file, "--target", "raft", "--json", "--set", "phases.measure.duration_s=300")
    eventually(lambda: any(path.read_text().count("fault_started") == 3 for path in command.out.glob("*/events.jsonl")))
    children = psutil.Process(command.process.pid).children()
    modules = {child.cmdline()[-1].rpartition(".")[2] for child in children}
    assert {"relay_loop", "disk_loop", "flooder"} <= modules
    command.process.send_signal(how)
    command.process.wait(60)
    assert psutil.wait_procs(children, timeout=30)[1] == []


def test_ctrl_c_aborts_a_step_that_outlasts_its_phase(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    aborted = []

    def outlast(_action: Maintenance, step: injection.Injection) -> None:
        step.begin()
        step.undo_at = float("inf")
        step.hold()
        psutil.Process().send_signal(signal.SIGTERM)  # Handled like SIGINT, which background jobs ignore.
        aborted.append(eventually(lambda: step.aborted))

    monkeypatch.setattr(Maintenance, "run", outlast)
    file = workload(tmp_path, 'at_s = 1\nwhat = "backup"')
    options = ["--target", "etcd", "--set", "phases.measure.duration_s=4", "--out", str(tmp_path / "out")]
    assert main(["run", file, *options]) == 130 and aborted == [True]
