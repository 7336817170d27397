"""Deciding by equivalence class chooses the same nodes as looking at every node."""

from dataclasses import replace

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kvbench.config.pods import load_pods
from kvbench.jit import JIT_ENABLED
from kvbench.sched.class_tables import new_classes
from kvbench.sched.columns import Options
from kvbench.sched.deciding import decide
from kvbench.sched.objects import HOSTNAME, ZONE, Node, Pod, PodTerm, Spread
from kvbench.sched.partition import PATIENCE
from kvbench.sched.scheduler import Scheduler
from kvbench.sched.service import CLOSE, OPEN, ask
from kvbench.sched.state import Engine
from tests.naive import scheduling as naive
from tests.sched import clusters
from tests.sched.test_sampling import APP, GIB, unlike_nodes

compiled_only = pytest.mark.skipif(not JIT_ENABLED, reason="too many nodes for the interpreter")


def copies(templates: list[Node], count: int) -> list[Node]:
    """Nodes that differ from their template only in name, so that classes have several members."""
    return [
        replace(
            node,
            name=f"n{number}",
            labels=tuple((key, f"n{number}" if key == HOSTNAME else value) for key, value in node.labels),
        )
        for number, node in enumerate(templates * count)
    ]


@settings(max_examples=60 if JIT_ENABLED else 10)
@given(
    nodes=st.builds(copies, clusters.nodes(4), st.integers(1, 5)),
    specs=st.lists(clusters.pods, min_size=1, max_size=3),
    arrivals=st.lists(st.integers(0, 2), min_size=10, max_size=25),
    capacity=st.sampled_from((32, 8, 2)),
    most_allocated=st.booleans(),
)
def test_classes_decide_like_the_naive_scheduler(
    nodes: list[Node], specs: list[Pod], arrivals: list[int], capacity: int, most_allocated: bool
) -> None:
    spec_of = np.array(arrivals) % len(specs)
    scheduler = Scheduler(nodes, specs, spec_of, Options(most_allocated=most_allocated, preemption=False))
    columns = scheduler.state.specs
    classes = new_classes(len(nodes), np.arange(len(specs)), columns.rules_end - columns.rules, capacity)
    columns.slot[:] = -1
    scheduler.state = scheduler.state._replace(classes=classes)
    twin = naive.Scheduler(naive.in_zones(nodes), most_allocated=most_allocated)
    for pod, spec in enumerate(spec_of):
        classes.partitions["scans"], classes.partitions["backoff"] = PATIENCE, 0  # build without waiting
        scheduler.place(np.array([pod]))
        machine = twin.place(pod, specs[spec])
        assert scheduler.node_of[pod] == (-1 if machine is None else twin.cluster.index(machine))


@compiled_only
@pytest.mark.parametrize("seed", range(3))
def test_nodes_that_fill_up_empty_and_close(seed: int) -> None:
    random = np.random.default_rng(seed)
    templates = [replace(node, pods_max=2, labels=((HOSTNAME, ""), *node.labels)) for node in unlike_nodes(4, seed)]
    nodes = copies(templates, 260)
    pod = Pod((("cpu", 100), ("memory", GIB // 2)), labels=(("app", "a"),))
    specs = [
        replace(pod, spreads=(Spread(HOSTNAME, APP, 3, False), Spread(ZONE, APP, 5, False))),
        replace(pod, spreads=(Spread(ZONE, APP, 1, True),)),
        replace(pod, preferred=(PodTerm(ZONE, APP, (), 3), PodTerm(HOSTNAME, APP, (), -50))),
        replace(pod, away=(PodTerm(HOSTNAME, APP),)),
    ]
    spec_of = random.integers(0, len(specs), 1600)
    fast, slow = (Scheduler(nodes, specs, spec_of, Options(engine)) for engine in (Engine.KVBENCH, Engine.INCREMENTAL))
    for batch in np.split(np.arange(len(spec_of)), 80):
        deleted, node = random.integers(0, batch[-1], 3), int(random.integers(8))
        for scheduler in (fast, slow):
            scheduler.state.general["next_node"] = 333 * (batch[0] // 600)
            scheduler.place(batch)
            scheduler.move(deleted, -1)
            ask(scheduler.state, CLOSE if deleted[0] % 2 else OPEN, 0, node)
        assert np.array_equal(fast.node_of, slow.node_of)
    assert (fast.state.classes.partitions["hits"] > PATIENCE).tolist() == [True] * len(specs)


@compiled_only
def test_pods_mixed_rarely_scans_all_nodes() -> None:
    replay = load_pods("pods-mixed").replay()
    assert sum(replay.run()) == 5000
    assert replay.scheduler.state.classes.partitions["hits"].tolist() == [1000 - PATIENCE] * 3


@compiled_only
def test_builds_back_off_when_there_are_too_many_classes() -> None:
    pod = Pod((("cpu", 100), ("memory", GIB // 2)), labels=(("app", "a"),), spreads=(Spread(ZONE, APP, 1, False),))
    scheduler = Scheduler(unlike_nodes(500, 1), [pod], np.zeros(32 * PATIENCE, np.int64), Options())
    scheduler.place(np.arange(32 * PATIENCE))
    (partition,) = scheduler.state.classes.partitions
    assert (partition["hits"], partition["backoff"], scheduler.unplaced) == (0, 5, {})


@compiled_only
def test_pods_without_rules_switch_to_classes_when_nodes_fill_up() -> None:
    sizes = ("nodes.node.count=10000", "nodes.node.pods=2", "pods.pod.count=200", "scheduler.scoring=most-allocated")
    fast, slow = (
        load_pods("pods-30k-nodes-1k", (*sizes, f"scheduler.engine={name}")).replay() for name in ("kvbench", "rescan")
    )
    assert sum(fast.run()) == sum(slow.run()) == 200
    assert np.array_equal(fast.scheduler.node_of, slow.scheduler.node_of)
    assert fast.scheduler.state.classes.partitions[0]["seen"] == 199


@compiled_only
@pytest.mark.slow
@pytest.mark.long
def test_a_sample_of_a_million_decisions_matches_the_slow_engine() -> None:
    """All of them would take the slow engine hours, so it follows the placements and repeats every 1,000th decision."""
    counts = [f"pods.{table}.count=200000" for table in range(5)]
    workload = load_pods("pods-mixed", ["nodes.node.count=100000", *counts])
    fast, slow = (
        Scheduler(workload.nodes, workload.specs, workload.spec_of, Options(engine))
        for engine in (Engine.KVBENCH, Engine.INCREMENTAL)
    )
    for batch in np.split(np.arange(len(workload.spec_of)), 1000):
        fast.place(batch)
        assert decide(slow.state, workload.spec_of[batch[0]]) == fast.node_of[batch[0]]
        slow.move(batch, fast.node_of[batch])
