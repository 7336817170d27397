"""Questions about a cluster as it is: what if nodes fail, what if all pods are placed anew, how many more pods fit."""

from collections.abc import Sequence, Set
from dataclasses import dataclass, field, replace
from typing import NamedTuple

import numpy as np

from kvbench.sched.columns import Options
from kvbench.sched.deciding import schedule
from kvbench.sched.objects import Node, Pod, Taint
from kvbench.sched.replay import Replay
from kvbench.sched.scheduler import Scheduler
from kvbench.sched.state import Column
from kvbench.sched.steps import Arrive, Retry, SetNodes
from kvbench.sched.use import extent

UNREACHABLE = Taint("node.kubernetes.io/unreachable", effect="NoExecute")
COPIES_MAX = 2_000_000
CHUNK = 1000


class ClusterPod(NamedTuple):
    """A pod of a real cluster."""

    name: str
    pod: Pod
    node: str
    """Empty: it is pending."""
    per_node: bool = False
    """Of a DaemonSet, or static: it never moves."""
    is_replaced: bool = True
    """Whether a controller creates another one when its node fails."""


@dataclass(frozen=True)
class Question:
    """Its parts apply in this order."""

    failed: Set[str] = frozenset()
    """Names of nodes."""
    repack: bool = False
    fit: Pod | None = None


@dataclass(frozen=True)
class Occupancy:
    """Of the nodes that work."""

    nodes: int
    empty_nodes: int
    """With nothing but per-node pods."""
    running: int
    pending: int
    use: dict[str, dict[str, float]]


@dataclass(frozen=True)
class Fit:
    """How many copies of a pod fit without evicting any, and why the next one does not."""

    pods: int
    nodes: int
    reason: str


@dataclass
class Answer:
    """Pods are given by name. ``after`` is without the copies of ``fit``."""

    before: Occupancy
    after: Occupancy
    moved: dict[str, str] = field(default_factory=dict)
    """Pods with another node than before, or with their first one."""
    unplaced: dict[str, str] = field(default_factory=dict)
    """Pods that fit nowhere, and why."""
    lost: list[str] = field(default_factory=list)
    """Pods that failed with their node or were evicted, and that nothing replaces."""
    evicted: int = 0
    fit: Fit | None = None
    freed_nodes: list[str] = field(default_factory=list)
    """Working nodes that are left with nothing but per-node pods, and had others before."""


def answer(nodes: Sequence[Node], pods: Sequence[ClusterPod], options: Options, question: Question) -> Answer:
    """Place the pods that are pending or lose their node, then the copies. Raises ClusterError."""
    specs: dict[Pod, int] = {}
    spec_of = [specs.setdefault(each.pod, len(specs)) for each in pods]
    copies = min(sum(node.pods_max for node in nodes) + 1, COPIES_MAX) if question.fit else 1
    spec_of += [specs.setdefault(replace(question.fit or Pod(), preempts=False), len(specs))] * copies
    down = np.array([each.node in question.failed for each in pods], np.bool_)
    is_replaced = np.array([each.is_replaced for each in pods], np.bool_)
    leaves = down | np.array([not each.node or (question.repack and not each.per_node) for each in pods], np.bool_)
    cluster = SetNodes(tuple(_failed(node) if node.name in question.failed else node for node in nodes))
    queue = Arrive(np.flatnonzero(leaves & (is_replaced | ~down)))
    replay = Replay([cluster, queue, Retry()], list(specs), np.array(spec_of, np.int64), options)

    scheduler = replay.scheduler
    position = {node.name: place for place, node in enumerate(scheduler.nodes)}
    homes = np.array([position.get(each.node, -1) for each in pods], np.int64)
    scheduler.move(np.arange(len(pods)), homes)
    scheduler.state.pods.started[: len(pods)] = np.arange(-len(pods), 0)
    before = _occupancy(scheduler, pods, frozenset(), int((homes < 0).sum()))
    scheduler.move(np.flatnonzero(leaves), -1)
    sum(replay.run())
    _replace_victims(scheduler, np.flatnonzero(is_replaced))

    found = Answer(before, _occupancy(scheduler, pods, question.failed, len(scheduler.unplaced)))
    found.evicted = int(scheduler.state.general[0]["evicted"])
    for number, (pod, node) in enumerate(zip(pods, scheduler.node_of, strict=False)):
        if number in scheduler.unplaced:
            found.unplaced[pod.name] = scheduler.unplaced[number]
        elif node < 0:
            found.lost.append(pod.name)
        elif node != homes[number]:
            found.moved[pod.name] = scheduler.nodes[node].name
    movable = np.flatnonzero([not each.per_node for each in pods])
    emptied = np.setdiff1d(homes[movable], scheduler.node_of[movable])
    found.freed_nodes = sorted({scheduler.nodes[node].name for node in emptied if node >= 0} - question.failed)
    if question.fit:
        found.fit = _fill(scheduler, np.arange(len(pods), len(spec_of)))
    return found


def _failed(node: Node) -> Node:
    """A failed node stays in the cluster, so its zone still counts for spread constraints."""
    return replace(node, pods_max=0, taints=(*node.taints, UNREACHABLE, replace(UNREACHABLE, effect="NoSchedule")))


def _replace_victims(scheduler: Scheduler, pods: Column) -> None:
    """Place evicted pods again. That ends, as each of them can only evict pods of still lower priority."""
    while victims := [pod for pod in pods[scheduler.node_of[pods] < 0] if pod not in scheduler.unplaced]:
        scheduler.place(scheduler.queue(np.array(victims)))


def _occupancy(scheduler: Scheduler, pods: Sequence[ClusterPod], failed: Set[str], pending: int) -> Occupancy:
    works = np.array([node.name not in failed for node in scheduler.nodes])
    used = {node for pod, node in zip(pods, scheduler.node_of, strict=False) if node >= 0 and not pod.per_node}
    use = extent({name: column[works] for name, column in scheduler.use_by_node().items()})
    count = int(works.sum())
    return Occupancy(count, count - len(used), int(scheduler.state.general[0]["placed"]), pending, use)


def _fill(scheduler: Scheduler, copies: Column) -> Fit:
    at = last = 0
    while at == last < len(copies):
        last = min(at + CHUNK, len(copies))
        at = schedule(scheduler.state, copies, at, last)
    reason = scheduler.why(int(copies[at])) if at < len(copies) else f"kvbench stops counting at {COPIES_MAX:,}."
    return Fit(at, len(np.unique(scheduler.node_of[copies[:at]])), reason)
