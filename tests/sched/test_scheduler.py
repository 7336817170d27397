"""Every engine places as the naive scheduler does, pod by pod."""

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kvbench.jit import JIT_ENABLED
from kvbench.sched.columns import Options
from kvbench.sched.deciding import decide, schedule
from kvbench.sched.objects import HOSTNAME, Budget, Node, Pod, PodTerm, Requirement
from kvbench.sched.reasons import reject_all
from kvbench.sched.scheduler import Scheduler
from kvbench.sched.state import Engine
from tests.naive import scheduling as naive
from tests.sched import clusters

ENGINES = tuple(Engine)


@settings(max_examples=100 if JIT_ENABLED else 40)
@given(
    nodes=clusters.nodes(),
    specs=st.lists(clusters.pods, min_size=1, max_size=5),
    arrivals=st.lists(st.integers(0, 4), max_size=25),
    most_allocated=st.booleans(),
)
def test_engines_decide_as_the_rules_say(
    nodes: list[Node], specs: list[Pod], arrivals: list[int], most_allocated: bool
) -> None:
    spec_of = np.array([number % len(specs) for number in arrivals], np.int64)
    engines = [
        Scheduler(nodes, specs, spec_of, Options(engine, most_allocated=most_allocated, preemption=False))
        for engine in ENGINES
    ]
    rules = naive.Scheduler(naive.in_zones(nodes), most_allocated=most_allocated)
    assert [machine.node for machine in rules.cluster] == engines[0].nodes
    for number, spec in enumerate(spec_of):
        machine = rules.choose(specs[spec])
        expected = -1 if machine is None else rules.cluster.index(machine)
        for engine in engines:
            assert decide(engine.state, spec) == expected
        rejecting = [naive.first_rejecting(specs[spec], each, rules.cluster) for each in rules.cluster]
        for engine in engines:
            reasons = np.zeros(len(nodes), np.int64)
            reject_all(engine.state, spec, reasons)
            assert [reason > 0 for reason in reasons] == [each is not None for each in rejecting]
            if machine is not None:
                # By way of another node, which must keep no trace of it.
                engine.move(np.array([number, number]), np.array([0, expected]))
        if machine is not None:
            machine.pods.append(naive.Placed(number, specs[spec]))


def test_pods_that_want_to_be_alone_keep_others_away() -> None:
    """What they would like counts for pods that come later, although it is below 0."""
    nodes = [
        Node(name, (("cpu", cpu), ("memory", cpu << 22)), labels=((HOSTNAME, name),))
        for name, cpu in (("large", 64_000), ("small", 4_000))
    ]
    requests = (("cpu", 1000), ("memory", 4 << 30))
    alone = PodTerm(HOSTNAME, (Requirement("app", "In", ("web",)),), weight=-100)
    specs = [Pod(requests, preferred=(alone,)), Pod(requests, labels=(("app", "web"),))]
    for engine in ENGINES:
        scheduler = Scheduler(nodes, specs, np.arange(2), Options(engine))
        scheduler.place(np.arange(2))
        assert [scheduler.nodes[node].name for node in scheduler.node_of] == ["large", "small"]


@settings(max_examples=40 if JIT_ENABLED else 15)
@given(
    nodes=clusters.nodes(4),
    specs=st.lists(clusters.pods, min_size=2, max_size=5),
    arrivals=st.lists(st.integers(0, 4), min_size=5, max_size=25),
    budgets=st.lists(clusters.budgets, max_size=2).map(tuple),
)
def test_pods_give_way_where_that_costs_least(
    nodes: list[Node], specs: list[Pod], arrivals: list[int], budgets: tuple[Budget, ...]
) -> None:
    spec_of = np.array([number % len(specs) for number in arrivals], np.int64)
    engines = [Scheduler(nodes, specs, spec_of, Options(engine, budgets=budgets)) for engine in ENGINES]
    rules = naive.Scheduler(naive.in_zones(nodes), budgets=budgets)
    for number, spec in enumerate(spec_of):
        pod = specs[spec]
        machine, candidates = rules.choose(pod), []
        if machine is None and pod.preempts:
            candidates = rules.candidates(pod)
        queue = np.array([number])
        for engine in engines:
            placed = schedule(engine.state, queue, 0, 1)
            assert placed == (machine is not None or bool(candidates))
        chosen = engines[0].node_of[number]
        assert all(np.array_equal(engine.node_of, engines[0].node_of) for engine in engines)
        if candidates:
            machine, gone = next(each for each in candidates if each[0] is rules.cluster[chosen])
            costs = [naive.cost(each, rules.broken(pod, owner, each)) for owner, each in candidates]
            assert naive.cost(gone, rules.broken(pod, machine, gone)) == min(costs)
            assert all(engines[0].node_of[victim.number] == -1 for victim in gone)
            machine.pods = [each for each in machine.pods if each not in gone]
        if machine is not None:
            assert rules.cluster[chosen] is machine
            machine.pods.append(naive.Placed(number, pod))


@pytest.mark.slow
def test_preemption_looks_beyond_100_candidates_to_keep_a_budget() -> None:
    room = (("cpu", 1000), ("memory", 1 << 30))
    nodes = [Node(f"n{number}", room) for number in range(400)]
    specs = [Pod(room, labels=(("app", "kept"),)), Pod(room), Pod(room, priority=1)]
    budget = Budget("default", (Requirement("app", "In", ("kept",)),), 399)
    for seed in range(8):
        scheduler = Scheduler(nodes, specs, np.array([0] * 399 + [1, 2]), Options(seed=seed, budgets=(budget,)))
        scheduler.place(np.arange(401))
        assert np.flatnonzero(scheduler.node_of < 0).tolist() == [399]
