"""Searches on a model of a store, to test the logic without waiting for one."""

from collections.abc import Callable
from dataclasses import replace

from kvbench.capacity.result import Result, Search
from kvbench.capacity.search import FULL, Procedure, StepPlan, next_step
from kvbench.capacity.steps import Level, Step

Model = Callable[[StepPlan], Step]
FILL_S_PER_NODE = 0.008


def store(limit: float, power: float = 2.0) -> Model:
    """Lists take their whole 30 s at ``limit`` nodes."""

    def measure(plan: StepPlan) -> Step:
        level = Level("LIST pods", 30 * (plan.nodes / limit) ** power, 30.0, plan.nodes <= limit)
        return Step(plan.nodes, {"list": level}, plan.confirms, measured_s=plan.duration_s)

    return measure


def searched(model: Model, procedure: Procedure = FULL, name: str = "etcd", change: str = "") -> Search:
    search = Search(name, procedure, change=change, finished=True)
    nodes, elapsed_s = 0, 0.0
    while plan := next_step(search.steps, procedure):
        assert len(search.steps) < 200
        added, nodes = plan.nodes - (nodes if plan.nodes >= nodes else 0), plan.nodes
        fill_s = added * FILL_S_PER_NODE
        elapsed_s += fill_s + procedure.warm_up_s + plan.duration_s
        search.steps.append(replace(model(plan), added_nodes=added, fill_s=fill_s, elapsed_s=elapsed_s))
    return search


def result_of(*searches: Search) -> Result:
    return Result("1.0", "2026-01-01", {"cpus": 2}, 30, [], "", list(searches))
