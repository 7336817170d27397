"""Pods placed in memory: on the same nodes by every engine, and in every round."""

import time
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from kvbench.config.pods import PodsWorkload
from kvbench.config.pods_run import plan_of
from kvbench.control import memory
from kvbench.control.memory import MemoryEngine, Rounds
from kvbench.ops.results import PhaseResult
from kvbench.sched.scheduler import Scheduler
from kvbench.sched.state import Engine
from kvbench.targets.spec import parse_target
from tests.control.placing import workload

CLUSTER = """
[[nodes]]
count = 9
allocatable = {cpu = "2", memory = "8Gi"}
labels = {"topology.kubernetes.io/zone" = ["a", "b", "c"]}

[[pods]]
name = "web"
count = 60
labels = {app = "web"}
requests = {cpu = {least = "50m", most = "300m"}}

[[pods.topologySpreadConstraints]]
topologyKey = "topology.kubernetes.io/zone"
labelSelector.matchLabels.app = "web"

[[pods]]
name = "large"
count = 2
requests = {cpu = "5"}
"""


def place(pods: PodsWorkload) -> tuple[PhaseResult, dict[str, Any]]:
    """The measured phase's result and figures."""
    engine = MemoryEngine(pods, plan_of(pods))
    engine.open()
    for phase in plan_of(pods).phases:
        engine.start_phase(phase)
        while engine.running():
            time.sleep(0.01)
        result = engine.finish_phase()
    engine.close()
    return result, engine.figures() or {}


@pytest.mark.parametrize("engine", Engine)
def test_every_engine_places_as_the_scheduler_alone(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, engine: Engine
) -> None:
    monkeypatch.setattr(memory, "DECIDING_NS_MIN", 1)
    pods = workload(tmp_path, CLUSTER, f"scheduler.engine={engine.name.lower()}")
    result, figures = place(pods)
    alone = Scheduler(pods.nodes, pods.specs, pods.spec_of, workload(tmp_path, CLUSTER).options)
    alone.place(alone.queue(np.arange(62)))
    assert figures["engine"] == engine.name.lower() and figures["use"] == alone.use()
    assert figures["created"] == figures["decisions"] == 62
    assert figures["bound"] == figures["checked"] == int(result.completed.sum()) == 60 and figures["broken"] == []
    (unplaced,) = figures["unplaced"]
    assert (unplaced["pods"], unplaced["first"]) == (2, "large-0") and "Insufficient cpu" in unplaced["reason"]


def test_a_further_round_begins_with_empty_nodes(tmp_path: Path) -> None:
    rounds = Rounds(workload(tmp_path, CLUSTER))
    scheduler, found = rounds.replay.scheduler, []
    for number in (1, 2, 3):
        while not rounds.is_over:
            rounds.place(7)
        assert (rounds.done, len(scheduler.unplaced)) == (number, 2)
        found.append(scheduler.node_of.tolist())
        rounds.begin()
        assert scheduler.use()["pods"]["most"] == 0 and set(scheduler.node_of.tolist()) == {-1}
    assert found[0] == found[1] == found[2] and rounds.decisions == 3 * 62


@pytest.mark.parametrize("setting", ["scheduler.count=2", "scheduler.kills=1", "store.restart_s=1"])
def test_what_takes_a_store_is_refused(tmp_path: Path, setting: str) -> None:
    found = memory.why_not(parse_target("memory"), workload(tmp_path, CLUSTER, setting))
    assert setting.partition("=")[0] in found and "--target etcd" in found
    assert memory.why_not(parse_target("memory"), workload(tmp_path, CLUSTER)) == ""
    assert "pods-30k-nodes-1k" in memory.why_not(parse_target("memory"), None)
