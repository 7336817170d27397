"""A workload's steps carried out in memory by one engine."""

from collections.abc import Iterator, Sequence
from typing import Any

import numpy as np

from kvbench.jit.records import Numbers
from kvbench.sched.columns import ClusterError, Options
from kvbench.sched.gangs import GangPlacer
from kvbench.sched.objects import Pod
from kvbench.sched.scheduler import Scheduler
from kvbench.sched.state import Column
from kvbench.sched.steps import Arrive, Expect, Group, Remove, Retry, SetNodes, Step, Update


class Replay:
    """Has a Scheduler for each set of nodes, built in advance, and moves the pods over when the nodes change.

    The first step is a SetNodes. Raises ClusterError, from ``run`` too when an Expect is not met.
    """

    def __init__(self, steps: Sequence[Step], specs: Sequence[Pod], spec_of: Numbers, options: Options) -> None:
        node_sets = {id(step.nodes): step.nodes for step in steps if isinstance(step, SetNodes)}
        self._schedulers = {key: Scheduler(nodes, specs, spec_of, options) for key, nodes in node_sets.items()}
        self._first = self.scheduler = next(iter(self._schedulers.values()))
        self._steps = [Arrive(self._first.queue(step.pods)) if isinstance(step, Arrive) else step for step in steps]
        self.chunk = 1000
        """Pods placed between two yields of ``run``."""
        self.arrived = 0
        self._gangs = {each: GangPlacer(each) for each in self._schedulers.values()}
        self._group_of: dict[int, Group] = {}
        self._unit = np.full(len(spec_of), -1)
        """By pod, the first pod of the group that it is evicted with; -1: none."""
        for group in _evicted_together([step for step in steps if isinstance(step, Group)]):
            self._unit[group.members()] = group.members()[:1]
        self._has_units = bool((self._unit >= 0).any())
        self._initial: list[tuple[Column, Column]] = []

    def reset(self) -> None:
        """Return to the state of the first call, to run again."""
        if not self._initial:
            states = [scheduler.state for scheduler in self._schedulers.values()]
            self._initial = [(column, column.copy()) for column in _columns(states)]
        for column, initial in self._initial:
            column[...] = initial
        self.scheduler, self.arrived, self._group_of = self._first, 0, {}
        self.scheduler.unplaced.clear()

    def only_added_pods(self) -> bool:
        """Whether the nodes stayed the same, and no pod was evicted, changed or deleted."""
        changes = any(isinstance(step, SetNodes | Update | Remove) for step in self._steps[1:])
        return not changes and not self.scheduler.state.general[0]["evicted"]

    def run(self) -> Iterator[int]:
        """Carry out all steps. Yields now and then how many more pods got a node."""
        for step in self._steps[1:]:
            match step:
                case Arrive(pods):
                    yield from self._place(pods, are_new=True)
                case Group():
                    new = [pod for pod in step.members() if pod not in self._group_of]
                    self.arrived += len(new)
                    self._group_of |= dict.fromkeys(step.members(), step)
                    self.scheduler.unplaced |= dict.fromkeys(new, f"its pod group {step.name} does not fit")
                    yield self._place_group(step)
                case Retry():
                    yield from self._retry()
                case SetNodes(nodes):
                    self._switch_to(self._schedulers[id(nodes)])
                case Update(old, new):
                    self.scheduler.move(np.array([old, new]), np.array([-1, self.scheduler.node_of[old]]))
                    if old in self.scheduler.unplaced:
                        self.scheduler.unplaced[new] = self.scheduler.unplaced.pop(old)
                case Remove(pod, lingers):
                    if not self.scheduler.unplaced.pop(pod, "") and not lingers:
                        self.scheduler.move(np.array([pod]), -1)
                case Expect():
                    self._expect(step)

    def _place(self, queue: Numbers, are_new: bool = False) -> Iterator[int]:
        while len(queue):
            # What one pod evicts decides where the next one fits.
            size = 1 if self._has_units else self.chunk
            pods, queue = queue[:size], queue[size:]
            pending, before = len(self.scheduler.unplaced), self._placed_in_units()
            self.scheduler.place(pods)
            self._evict_units(before)
            self.arrived += are_new * len(pods)
            yield len(pods) - (len(self.scheduler.unplaced) - pending)

    def _place_group(self, group: Group) -> int:
        scheduler, before = self.scheduler, self._placed_in_units()
        self._gangs[scheduler].place(group, scheduler.unplaced)
        self._evict_units(before)
        return sum(bool(scheduler.unplaced.pop(pod, "")) for pod in group.members() if scheduler.node_of[pod] >= 0)

    def _placed_in_units(self) -> Column | None:
        return np.flatnonzero((self._unit >= 0) & (self.scheduler.node_of >= 0)) if self._has_units else None

    def _evict_units(self, before: Column | None) -> None:
        """Evict the rest of each group that lost one of the pods ``before`` and goes as a whole."""
        if before is not None and (lost := self.scheduler.node_of[before] < 0).any():
            rest = before[~lost & np.isin(self._unit[before], self._unit[before[lost]])]
            self.scheduler.move(rest, -1)
            self.scheduler.state.general[0]["evicted"] += len(rest)

    def _retry(self) -> Iterator[int]:
        """Repeats while that helps: a pod that is placed may be what another one waits for."""
        pending, spec_of = self.scheduler.unplaced, self.scheduler.state.pods.spec
        count = 0
        if pending:
            # kube-scheduler's threads find nodes in varying order, and some benchmarks rely on that to spread ties.
            general = self.scheduler.state.general[0]
            general["next_node"] = (general["next_node"] + 1) % general["nodes"]
            self.scheduler.state.kept.seen[:] = -1
        while pending and len(pending) != count:
            count = len(pending)
            groups = dict.fromkeys(self._group_of[pod] for pod in pending if pod in self._group_of)
            yield from map(self._place_group, groups)
            failed: dict[int, str] = {}
            single = np.array([pod for pod in pending if pod not in self._group_of], np.int64)
            for pod in self.scheduler.queue(single).tolist():
                if spec_of[pod] in failed:
                    pending[pod] = failed[spec_of[pod]]
                    continue
                del pending[pod]
                yield from self._place(np.array([pod]))
                if pod in pending:
                    failed[spec_of[pod]] = pending[pod]

    def _switch_to(self, new: Scheduler) -> None:
        old = self.scheduler
        position = {node.name: place for place, node in enumerate(new.nodes)}
        nodes = np.array([*(position.get(node.name, -1) for node in old.nodes), -1])[old.node_of]
        moved = np.flatnonzero(nodes != new.node_of)
        new.move(moved, nodes[moved])
        new.state.pods.started[:] = old.state.pods.started
        for counter in ("decisions", "evicted"):
            new.state.general[counter] = old.state.general[counter]
        new.unplaced, self.scheduler = old.unplaced, new

    def _expect(self, step: Expect) -> None:
        pending = self.scheduler.unplaced
        if pending and (left := [pod for pod in step.pods.tolist() if pod in pending]):
            raise ClusterError(f"{step.where}: waits for {len(left):,} pods that fit nowhere: {pending[left[0]]}")


def _evicted_together(groups: Sequence[Group]) -> Iterator[Group]:
    for group in groups:
        yield from [group] if group.evicted_together else _evicted_together(group.children)


def _columns(parts: Any) -> Iterator[Column]:
    """Every array in nested bundles."""
    for part in parts:
        if isinstance(part, np.ndarray):
            yield part
        elif isinstance(part, tuple):
            yield from _columns(part)
