"""Groups of pods: all or nothing, and within one topology domain."""

from collections.abc import Container, Iterator
from contextlib import contextmanager

import numpy as np

from kvbench.sched.deciding import schedule
from kvbench.sched.labels import Kinds
from kvbench.sched.scheduler import Scheduler
from kvbench.sched.state import Column, Reason
from kvbench.sched.steps import Group


class GangPlacer:
    """Places a group pod by pod, and undoes that, evictions included, if too few fit."""

    def __init__(self, scheduler: Scheduler) -> None:
        self._scheduler = scheduler
        self._domains: dict[str, Kinds] = {}

    def place(self, group: Group, pending: Container[int], allowed: Column | None = None) -> bool:
        """Place the ``pending`` members, in the first domain that takes them. ``allowed``: a parent's domain."""
        scheduler, general = self._scheduler, self._scheduler.state.general[0]
        before, evicted = scheduler.node_of.copy(), general["evicted"]
        for nodes in self._candidates(group, allowed):
            if group.children:
                placed = sum(self.place(child, pending, nodes) for child in group.children)
            else:
                with self._restricted_to(nodes):
                    placed = self._place_pods(group, pending)
            if placed >= max(group.min_count, 1):
                return True
            moved = np.flatnonzero(scheduler.node_of != before)
            scheduler.move(moved, before[moved])
            general["evicted"] = evicted
        return False

    def _place_pods(self, group: Group, pending: Container[int]) -> int:
        """Returns how many of the group's pods have a node. Gives up once the minimum is out of reach."""
        queue = np.array([pod for pod in group.pods if pod in pending], np.int64)
        at, spare = 0, len(group.pods) - group.min_count
        while spare >= 0 and at < len(queue):
            at = schedule(self._scheduler.state, queue, at, len(queue)) + 1
            spare -= 1
        return int(np.count_nonzero(self._scheduler.node_of[group.pods] >= 0))

    def _candidates(self, group: Group, allowed: Column | None) -> Iterator[Column | None]:
        """Masks of the nodes of each domain, the one with the most free CPU first; None stands for all nodes."""
        key, scheduler = group.topology_key, self._scheduler
        if not key:
            yield allowed
            return
        if key not in self._domains:
            self._domains[key] = Kinds(dict(node.labels).get(key) for node in scheduler.nodes)
        domains, sums = self._domains[key], scheduler.state.nodes
        free = np.bincount(domains.code, (sums.allocatable - sums.requested)[: len(domains.code)])
        homes = scheduler.node_of[group.members()]
        for domain in np.argsort(-free, kind="stable"):
            nodes = domains.code == domain if allowed is None else allowed & (domains.code == domain)
            if domains.different[domain] is not None and nodes.any() and nodes[homes[homes >= 0]].all():
                yield nodes

    @contextmanager
    def _restricted_to(self, nodes: Column | None) -> Iterator[None]:
        if nodes is None:
            yield
            return
        state = self._scheduler.state
        saved = state.views.reason.copy()
        state.views.reason.reshape(-1, len(nodes))[:, ~nodes] = Reason.NODE_AFFINITY
        state.kept.seen[:] = state.classes.partitions["seen"] = -1
        try:
            yield
        finally:
            state.views.reason[:] = saved
            state.kept.seen[:] = state.classes.partitions["seen"] = -1
