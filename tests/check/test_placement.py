"""The judge of placements finds what is planted, and nothing in what is right."""

import json
from typing import Any

import pytest

from kvbench.check.placement import Placements, Written

ANTI = {"requiredDuringSchedulingIgnoredDuringExecution": [
    {"topologyKey": "host", "labelSelector": {"matchExpressions": [{"key": "app", "operator": "Exists"}]}}
]}  # fmt: skip


def node(name: str, **spec: Any) -> bytes:
    content = {
        "metadata": {"name": name, "labels": {"host": name}},
        "spec": spec,
        "status": {"allocatable": {"cpu": "1000m", "memory": "100", "pods": "3"}},
    }
    return json.dumps(content).encode()


def pod(key: str, on: str = "", phase: str = "Pending", cpu: str = "400m", **spec: Any) -> Written:
    first = json.dumps({"status": {"phase": phase}, "spec": {"nodeName": on}})[:-2]
    shared = json.dumps({"containers": [{"resources": {"requests": {"cpu": cpu}}}], **spec})[1:]
    rest = '"metadata":{"namespace":"default","labels":{"app":"a"},\n"name":"x"}}'
    return Written(key, f"{first},   \n{shared},{rest}".encode())


def problems(*written: Written) -> list[str]:
    found = Placements([node("a"), node("b", taints=[{"key": "k", "effect": "NoSchedule"}]), node("c")])
    for each in written:
        found.take(each)
    return found.problems()


def test_what_is_right_is_left_alone() -> None:
    assert problems(pod("1"), pod("1", "a"), pod("2"), pod("2", "a"), pod("3"), pod("1", "a", "Running")) == []


def test_a_pod_that_was_refused_takes_no_room() -> None:
    assert problems(pod("1", "a"), pod("2", "a"), pod("3", "a"), pod("3", "a", "Failed")) == []


def test_only_pods_that_were_there_before_run_on_a_closed_node() -> None:
    taint = {"key": "node.kubernetes.io/unreachable", "effect": "NoExecute"}
    found = Placements([node("a", taints=[taint], unschedulable=True)], moved=True)
    found.nodes["a"].changed = 10
    for key, created in (("before", 9), ("after", 11)):
        found.take(Written(key, pod(key, "a").value, created=created))
    assert found.problems() == ["after runs on a, which accepted no new pods when this one was created"]


def test_room_is_free_again_when_a_pod_is_deleted() -> None:
    assert problems(pod("1", "a"), pod("2", "a"), Written("1", None), pod("3", "a")) == []


@pytest.mark.parametrize(
    ("written", "said"),
    [
        ([pod("1", "a"), pod("1", "c")], "bound to a, and then to c"),
        ([pod("1", "a"), pod("2", "a"), pod("3", "a")], "request 1,200 of cpu out of 1,000"),
        ([pod(str(number), "a", cpu="1m") for number in range(4)], "request 4 of pods out of 3"),
        ([pod("1", "b")], "does not tolerate the taint k"),
        ([pod("1", "nowhere")], "which does not exist"),
        ([pod("1", "a", nodeSelector={"host": "c"})], "does not match the node's labels"),
        ([pod("1", "a", affinity={"podAntiAffinity": ANTI}), pod("2", "a")], "violate pod anti-affinity"),
    ],
)
def test_what_is_wrong_is_found(written: list[Written], said: str) -> None:
    assert any(said in problem for problem in problems(*written))
