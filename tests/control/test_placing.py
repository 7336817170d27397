"""Pods through real stores: each is created and bound exactly once, as the store itself says, and where it may run."""

from collections import Counter
from pathlib import Path

import numpy as np
import pytest

from kvbench.sched.scheduler import Scheduler
from kvbench.sched.state import Engine
from kvbench.targets.found import find_all
from tests.control.placing import Start, found_in, place, workload, wrong_with

pytestmark = pytest.mark.slow

KINDS = ["raft", *(kind for kind in ("etcd", "zookeeper") if find_all(kind))]
JVM_IS_LONG = [pytest.param(kind, marks=[pytest.mark.long] if kind == "zookeeper" else []) for kind in KINDS]
CLUSTER = """
[store]
connections = 3
pods_at_once = 100
lease_s = 0.5
node_status_s = 0.5

[[nodes]]
name = "node"
count = 12
allocatable = {cpu = "4", memory = "16Gi", "nvidia.com/gpu" = 2}
labels = {"topology.kubernetes.io/zone" = ["a", "b", "c"]}

[[nodes]]
name = "tainted"
count = 2
taints = [{key = "special"}]

[[pods]]
name = "web"
count = 200
labels = {app = "web"}
requests = {cpu = {least = "50m", most = "100m"}, memory = "100Mi"}

[[pods.topologySpreadConstraints]]
topologyKey = "topology.kubernetes.io/zone"
labelSelector.matchLabels.app = "web"

[[pods]]
name = "cache"
count = 12
namespace = "system"
labels = {app = "cache"}

[[pods.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution]]
topologyKey = "kubernetes.io/hostname"
labelSelector.matchLabels.app = "cache"

[[pods]]
name = "special"
tolerations = [{key = "special", operator = "Exists"}]
nodeName = "tainted-1"

[[pods]]
name = "gpu"
count = 3
requests = {"nvidia.com/gpu" = 1}

[[pods]]
name = "large"
count = 4
requests = {cpu = "5"}
"""


@pytest.mark.parametrize("kind", KINDS)
def test_every_pod_is_bound_once(start: Start, tmp_path: Path, kind: str) -> None:
    target = start(kind)
    result, figures = place(workload(tmp_path, CLUSTER), target)
    found = found_in(target)
    bound = {key: pod["spec"]["nodeName"] for key, (pod, _) in found.items()}
    assert len(found) == 220 and sum(not node for node in bound.values()) == 4
    assert {writes for key, (_, writes) in found.items() if bound[key]} == {2}
    assert bound["/registry/pods/default/special"] == "tainted-1"
    assert len({node for key, node in bound.items() if key.startswith("/registry/pods/system/cache-")}) == 12
    assert wrong_with(target) == []
    completed = dict(zip(result.operations, result.completed.sum(axis=0).tolist(), strict=True))
    assert completed["create"] == 220 and completed["bind"] == completed["pod"] == 216
    (unplaced,) = figures["unplaced"]
    assert unplaced["pods"] == 4 and "14 nodes are available" in unplaced["reason"] and "cpu" in unplaced["reason"]
    assert figures["bound"] == figures["running"] == 216 and figures["conflicts"] == 0


def test_all_engines_place_alike(start: Start, tmp_path: Path) -> None:
    """In memory, too. One connection and one pod at a time: the order of creation is that of decisions."""
    settings = "store.connections=1", "store.pods_at_once=1"
    found = []
    for engine in Engine:
        target = start("raft")
        pods = workload(tmp_path, CLUSTER, *settings, f"scheduler.engine={engine.name.lower()}")
        _, figures = place(pods, target)
        assert figures["engine"] == engine.name.lower() and figures["decisions"] >= figures["bound"] == 216
        found.append({key: pod["spec"]["nodeName"] for key, (pod, _) in found_in(target).items()})
    alone = Scheduler(pods.nodes, pods.specs, pods.spec_of, pods.options)
    alone.place(np.arange(len(pods.spec_of)))
    nodes = [alone.nodes[node].name if node >= 0 else "" for node in alone.node_of.tolist()]
    in_memory = {pods.pod_name(pod): node for pod, node in enumerate(nodes)}
    assert [{key.rpartition("/")[2]: node for key, node in each.items()} for each in found] == [in_memory] * len(Engine)


@pytest.mark.parametrize("kind", JVM_IS_LONG)
def test_schedulers_that_compete_overfill_no_node_for_long(start: Start, tmp_path: Path, kind: str) -> None:
    """Both see every pod; a race that is lost is run again, and what a node refuses is replaced."""
    target = start(kind)
    text = """
[[nodes]]
count = 4
allocatable = {cpu = "4", memory = "16Gi"}
[[pods]]
count = 150
requests = {cpu = "100m"}
"""
    pods = workload(tmp_path, text, "scheduler.count=2", "store.connections=2", "store.lease_s=0")
    _, figures = place(pods, target)
    found = [pod for pod, _ in found_in(target).values()]
    running = [pod["spec"]["nodeName"] for pod in found if pod["status"]["phase"] != "Failed"]
    assert len(running) == 150 and max(Counter(running).values()) <= 40
    assert len(found) == 150 + sum(figures["refused"].values())
    assert wrong_with(target, writes=0, alone=False) == []


def test_pods_end_and_others_follow(start: Start, tmp_path: Path) -> None:
    target = start("raft")
    settings = "store.lifetime_s=0.3", "store.duration_s=1.5", "store.reports=2", "store.events=1", "store.reads=2"
    text = '[[nodes]]\nallocatable = {cpu = "99", memory = "1Gi"}\npods = 900\n[[pods]]\ncount = 20\n'
    result, figures = place(workload(tmp_path, text, *settings, "store.pods_at_once=5"), target)
    completed = dict(zip(result.operations, result.completed.sum(axis=0).tolist(), strict=True))
    assert completed["create"] == completed["pod"] > 40
    assert completed["delete"] > 20 and completed["event"] == completed["create"]
    assert completed["status"] == completed["get"] == 2 * completed["create"]
    assert len(found_in(target)) == completed["create"] - completed["delete"] and figures["unplaced"] == []


def test_pods_of_lower_priority_give_way(start: Start, tmp_path: Path) -> None:
    target = start("raft")
    text = """
[[nodes]]
count = 3
allocatable = {cpu = "1", memory = "1Gi"}
[[pods]]
name = "low"
count = 30
requests = {cpu = "100m"}
[[pods]]
name = "high"
count = 3
priority = 10
wave = 1
requests = {cpu = "500m"}
"""
    _, figures = place(workload(tmp_path, text, "store.connections=2"), target)
    names = Counter(key.rpartition("/")[2].partition("-")[0] for key in found_in(target))
    assert names == {"low": 15, "high": 3} and figures["evicted"] == 15
    assert wrong_with(target) == []


@pytest.mark.parametrize("kind", JVM_IS_LONG)
def test_schedulers_are_killed_and_nothing_is_lost_or_bound_twice(start: Start, tmp_path: Path, kind: str) -> None:
    target = start(kind)
    text = '[[nodes]]\ncount = 10\nallocatable = {cpu = "40", memory = "64Gi"}\npods = 500\n[[pods]]\ncount = 3000\n'
    text += 'requests = {cpu = "100m"}\n'
    # So slowly that there is time for four.
    pace = "store.pods_s=1000", "store.pods_at_once=20", "store.restart_s=0.4"
    settings = "scheduler.kills=4", "store.connections=2", *pace
    _, figures = place(workload(tmp_path, text, *settings), target)
    found = found_in(target)
    assert len(found) == 3000 and all(pod["spec"]["nodeName"] for pod, _ in found.values())
    assert len(figures["restarts_s"]) == 4 and figures["kills_missed"] == 0 and figures["lists"] > 6
    assert wrong_with(target, writes=0, alone=False) == []


def test_kills_that_came_too_late_are_counted(start: Start, tmp_path: Path) -> None:
    text = '[[nodes]]\ncount = 2\nallocatable = {cpu = "8", memory = "1Gi"}\n[[pods]]\ncount = 60\n'
    _, figures = place(workload(tmp_path, text, "scheduler.kills=1000"), start("raft"))
    assert 900 < figures["kills_missed"] <= 1000


def test_new_pods_take_the_places_of_the_oldest(start: Start, tmp_path: Path) -> None:
    target = start("raft")
    text = '[[nodes]]\ncount = 2\nallocatable = {cpu = "8", memory = "1Gi"}\n[[pods]]\ncount = 60\n'
    settings = "store.filled=true", "store.duration_s=1.5", "store.pods_s=200", "store.connections=2"
    result, figures = place(workload(tmp_path, text, *settings), target)
    completed = dict(zip(result.operations, result.completed.sum(axis=0).tolist(), strict=True))
    assert 280 <= completed["create"] <= 300 and completed["pod"] == completed["create"]
    assert 60 <= len(found_in(target)) <= 62
    assert set(figures["service_levels"]) == {"one object", "pod start"} and result.end_reason == "duration"


def test_a_store_that_fills_up_ends_the_phase(start: Start, tmp_path: Path) -> None:
    target = start("raft?quota=64MiB")
    text = '[[nodes]]\ncount = 2\nallocatable = {cpu = "8", memory = "1Gi"}\npods = 9000\n[[pods]]\ncount = 3000\n'
    result, figures = place(workload(tmp_path, text, "store.object_bytes=60000", "store.connections=2"), target)
    assert result.end_reason == "failed" and "space" in result.error_text
    assert 0 < figures["bound"] < 3000


@pytest.mark.parametrize("kind", JVM_IS_LONG)
def test_the_history_is_followed_while_schedulers_compete_and_are_killed(
    start: Start, tmp_path: Path, kind: str
) -> None:
    """Pods end, too, and old versions are compacted meanwhile."""
    target = start(kind)
    text = 'check = true\n[[nodes]]\ncount = 10\nallocatable = {cpu = "40", memory = "64Gi"}\npods = 500\n'
    text += '[[pods]]\ncount = 400\nrequests = {cpu = "100m"}\n'
    settings = "scheduler.kills=2", "scheduler.count=2", "store.connections=2", "store.pods_at_once=50"
    ends = "store.duration_s=2", "store.lifetime_s=0.3", "store.compact_s=0.2"
    _, figures = place(workload(tmp_path, text, *settings, *ends), target)
    history = figures["history"]
    assert (history["verdict"], history["violations"]) == ("ok", ())
    assert history["pods"] > 0 and history["versions"] > history["pods"]
    if kind != "zookeeper":
        assert history["pods"] >= figures["created"] and history["versions"] >= 2 * figures["bound"]
        assert figures["compactions"] > 0
