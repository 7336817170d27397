"""Nodes and schedulers that come and go while pods are placed, on real stores."""

import json
from collections import Counter
from pathlib import Path
from typing import Any

import pytest

from kvbench.control import reading
from kvbench.targets.found import find_all
from kvbench.targets.running import RunningTarget
from tests.control.placing import Start, found_in, place, workload

pytestmark = pytest.mark.slow

KINDS = ["raft", *(pytest.param(kind, marks=pytest.mark.long) for kind in ("etcd", "zookeeper") if find_all(kind))]
CLUSTER = """
[store]
filled = true
connections = 3
pods_at_once = 50
lease_s = 0.5
node_status_s = 0.5
object_bytes = 600
node_bytes = 900

[[nodes]]
name = "node"
count = 10
allocatable = {cpu = "4", memory = "16Gi"}

[[nodes]]
name = "spare"
count = 2
taints = [{key = "slow", effect = "PreferNoSchedule"}]

[[pods]]
count = 120
labels = {app = "web"}
requests = {cpu = "100m"}
"""
DEATH = """
[[events]]
at_s = 0.1
nodes = ["node-1", "node-2", "node-3"]
unreachable_s = 0.3
"""


def judged(target: RunningTarget) -> list[str]:
    return reading.judge(target.spec.kind, [member.address for member in target.members], 0, True, True)[1]


def node_objects(target: RunningTarget) -> dict[str, dict[str, Any]]:
    listed = reading.objects(target.spec.kind, [member.address for member in target.members], reading.NODES)
    return {key.rpartition("/")[2]: json.loads(value) for key, value, *_ in listed}


def running(target: RunningTarget) -> Counter[str]:
    """By node, the pods that run there."""
    pods = [pod for pod, _ in found_in(target).values()]
    return Counter(pod["spec"]["nodeName"] for pod in pods if pod["status"]["phase"] not in ("Failed", "Unknown"))


@pytest.mark.parametrize("kind", KINDS)
def test_pods_of_dead_nodes_are_marked_and_replaced(start: Start, tmp_path: Path, kind: str) -> None:
    target = start(kind)
    _, figures = place(workload(tmp_path, CLUSTER + DEATH), target)
    pods = found_in(target)
    marked = {key: pod for key, (pod, _) in pods.items() if pod["status"]["phase"] == "Unknown"}
    assert marked and {pod["spec"]["nodeName"] for pod in marked.values()} == {"node-1", "node-2", "node-3"}
    assert len(pods) == 120 + len(marked) and sum(running(target).values()) == 120
    assert not set(running(target)) & {"node-1", "node-2", "node-3"}
    (event,) = figures["events"]
    assert event["pods"] == event["replaced"] == len(marked) and event["held"] == 0
    assert 0.3 <= event["median_s"] <= event["last_s"]
    taints = {name: node["spec"]["taints"] for name, node in node_objects(target).items()}
    assert taints["node-1"] == [{"key": "node.kubernetes.io/unreachable", "effect": "NoExecute"}]
    assert taints["node-0"] == [] and len(taints["spare-0"]) == 1
    assert judged(target) == []


def test_nodes_that_return_end_the_pods_that_were_replaced(start: Start, tmp_path: Path) -> None:
    target = start("raft")
    _, figures = place(workload(tmp_path, CLUSTER + DEATH, "events.0.for_s=1"), target)
    assert len(found_in(target)) == sum(running(target).values()) == 120
    assert figures["events"][0]["replaced"] == figures["events"][0]["pods"] > 0
    assert all(not node["spec"]["unschedulable"] for node in node_objects(target).values())
    assert node_objects(target)["node-1"]["spec"]["taints"] == [] == judged(target)


def test_nodes_that_return_in_time_keep_their_pods(start: Start, tmp_path: Path) -> None:
    target = start("raft")
    settings = "events.0.for_s=0.4", "events.0.unreachable_s=5", "events.0.at_s=0.01"
    _, figures = place(workload(tmp_path, CLUSTER + DEATH, *settings), target)
    assert figures["events"][0]["pods"] == 0 and figures["replaced"] == 0
    assert len(found_in(target)) == sum(running(target).values()) == 120


@pytest.mark.parametrize("kind", KINDS)
def test_a_drain_waits_for_disruption_budgets(start: Start, tmp_path: Path, kind: str) -> None:
    target = start(kind)
    text = (
        CLUSTER
        + """
[[disruptionBudgets]]
maxUnavailable = 3
selector.matchLabels.app = "web"

[[events]]
what = "drain"
at_s = 0.1
nodes = ["node-4", "spare-1"]
"""
    )
    _, figures = place(workload(tmp_path, text), target)
    (event,) = figures["events"]
    assert event["pods"] == event["replaced"] > 0 == event["held"]
    assert len(found_in(target)) == sum(running(target).values()) == 120
    assert not set(running(target)) & {"node-4", "spare-1"} and judged(target) == []
    closed = node_objects(target)["spare-1"]["spec"]
    assert closed["unschedulable"] and len(closed["taints"]) == 2


def test_what_no_disruption_budget_lets_go_stays(start: Start, tmp_path: Path) -> None:
    target = start("raft")
    text = (
        CLUSTER
        + """
[[disruptionBudgets]]
minAvailable = 120
selector.matchLabels.app = "web"

[[events]]
what = "drain"
at_s = 0.1
nodes = ["node-4"]
"""
    )
    _, figures = place(workload(tmp_path, text), target)
    (event,) = figures["events"]
    assert event["pods"] == 0 and event["held"] == running(target)["node-4"] > 0
    assert judged(target) == []


@pytest.mark.parametrize("kind", KINDS)
def test_pods_go_to_nodes_that_join(start: Start, tmp_path: Path, kind: str) -> None:
    target = start(kind)
    text = (
        CLUSTER.replace('cpu = "100m"', 'cpu = "400m"')
        + """
[[events]]
what = "join"
at_s = 0.1
nodes = ["spare"]
"""
    )
    _, figures = place(workload(tmp_path, text), target)
    (event,) = figures["events"]
    # 10 pods on each of the first 10 nodes; the others wait.
    assert running(target)["spare-0"] == running(target)["spare-1"] == 10 and event["first_pod_s"] > 0
    assert figures["bound"] == 20 and figures["unplaced"] == [] and judged(target) == []


@pytest.mark.parametrize("kind", KINDS)
def test_another_scheduler_takes_over(start: Start, tmp_path: Path, kind: str) -> None:
    target = start(kind)
    text = (
        CLUSTER
        + """
[[events]]
what = "kill-scheduler"
at_s = 0.4
for_s = 0.3
"""
    )
    # Large enough for a list of several pages.
    settings = "store.filled=false", "store.pods_s=80", "store.object_bytes=150000"
    _, figures = place(workload(tmp_path, text, *settings), target)
    (event,) = figures["events"]
    assert round(12 * figures["use"]["pods"]["mean"]) == 120
    assert event["placing_s"] > 0 and len(figures["restarts_s"]) == 1
    assert len(found_in(target)) == sum(running(target).values()) == 120 and judged(target) == []
