"""scheduler_perf's operations on kvbench's own engines."""

from collections import Counter
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from kvbench.config.scheduler_perf.workload import load_for_engines
from kvbench.sched.columns import ClusterError
from kvbench.sched.scheduler import Scheduler
from kvbench.sched.state import Engine
from tests.kubernetes.benchmarks import UNBLOCKING, Content, node, pod, pods, step, thing, write

RACKS = [
    step("createNodes", count=4, nodeTemplatePath=node(rack="r{{Mod .Index 2}}")),
    step("startCollectingMetrics"),
]
IN_ONE_RACK = {"topology": [{"key": "rack"}]}


def replayed(folder: Path, operations: list[Content]) -> Scheduler:
    """The end, which is the same for every engine and in a second round."""
    workload, ends = load_for_engines(write(folder, operations)), set()
    assert workload.refusal == ""
    for engine in Engine:
        replay = replace(workload, options=replace(workload.options, engine=engine)).replay()
        for _ in range(2):
            replay.reset()
            ends.add((sum(replay.run()), tuple(replay.scheduler.node_of)))
    assert len(ends) == 1
    return replay.scheduler


def gang(name: str, size: int, priority: int = 0, **spec: Any) -> list[Content]:
    group = thing("PodGroup", name, {"schedulingPolicy": {"gang": {"minCount": size}}, **spec})
    member = pod(name, priority=priority, schedulingGroup={"podGroupName": name})
    return [
        step("createPodGroups", templatePath=group, namespace="test"),
        pods(size, member, skipWaitToCompletion=True),
    ]


def test_later_operations_unblock_pods(tmp_path: Path) -> None:
    assert (replayed(tmp_path, UNBLOCKING).node_of >= 0).tolist() == [False] * 2 + [True] * 6


@pytest.mark.parametrize(("missing", "reason"), [(7, "2 pods .* Insufficient cpu"), (9, "1 pods .* affinity/selector")])
def test_a_barrier_that_is_never_passed_is_an_error(tmp_path: Path, missing: int, reason: str) -> None:
    with pytest.raises(ClusterError, match=f"waits for {reason}"):
        replayed(tmp_path, UNBLOCKING[:missing] + UNBLOCKING[missing + 1 :])


def test_a_gang_that_does_not_fit_evicts_nobody(tmp_path: Path) -> None:
    end = replayed(tmp_path, [*RACKS, pods(3, pod("low")), *gang("big", 9, priority=5)])
    assert (end.node_of >= 0).tolist() == [True] * 3 + [False] * 9 and len(end.unplaced) == 9


def test_gangs_stay_in_one_domain(tmp_path: Path) -> None:
    gangs = [each for name in "abc" for each in gang(name, 2 if name == "c" else 3, schedulingConstraints=IN_ONE_RACK)]
    end = replayed(tmp_path, [*RACKS, *gangs])
    racks = [dict(end.nodes[at].labels)["rack"] if at >= 0 else None for at in end.node_of]
    assert racks == ["r0"] * 3 + ["r1"] * 3 + [None] * 2


def test_a_group_may_be_evicted_as_a_whole(tmp_path: Path) -> None:
    end = replayed(tmp_path, [*RACKS, *gang("a", 8, disruptionMode={"all": {}}), pods(1, pod("high", priority=5))])
    assert (end.node_of >= 0).tolist() == [False] * 8 + [True] and end.state.general[0]["evicted"] == 8


@pytest.mark.parametrize(("size", "placed"), [(4, 8), (5, 0)])
def test_a_composite_gang_needs_all_its_children(tmp_path: Path, size: int, placed: int) -> None:
    policy = {"schedulingPolicy": {"gang": {"minGroupCount": "{{.ChildrenCount}}"}}}
    root = step(
        "createCompositePodGroups", templatePath=thing("CompositePodGroup", "l{{.Level}}", policy), namespace="test",
        rootCount=1, depth=2, childrenPodGroupsPerCPG=2,
    )  # fmt: skip
    children = [each for name in "ab" for each in gang(name, size, parentCompositePodGroupName="l1")]
    assert (replayed(tmp_path, [*RACKS, root, *children]).node_of >= 0).sum() == placed


def test_churn_is_interleaved_with_the_pods(tmp_path: Path) -> None:
    churn = step("churn", mode="recreate", number=2, intervalMilliseconds=20, templatePaths=[pod("churn", "1m")])
    end = replayed(tmp_path, [*RACKS, churn, pods(50, pod("plain", "1m"))])
    # Five ticks: two creations, two deletions, one creation.
    assert Counter(end.node_of >= 0) == {True: 51, False: 2}
