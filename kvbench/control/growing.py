"""A control plane whose cluster grows between phases, without listing the store again."""

import time
from collections.abc import Iterator
from dataclasses import replace

import numpy as np

from kvbench.admin.credentials import Credentials
from kvbench.config.pods import MEASURED, PodsWorkload
from kvbench.config.pods_run import FILL, NODES, plan_of
from kvbench.control.compacting import Compactor
from kvbench.control.engine import ControlEngine
from kvbench.control.plane.plane_records import SHARED_REVISION
from kvbench.control.service_levels import START_LIMIT_S
from kvbench.control.shares import Share, close_absent
from kvbench.load.plan import Phase
from kvbench.ops.results import PhaseResult
from kvbench.sched.objects import HOSTNAME, Node

WARM_UP = "warm-up"
CATCH_UP_S = 0.5
FIRST_RESTART_NS = 500_000_000
"""The API server restarts at the beginning of a measurement, so that its lists run under load."""


def scaled(template: PodsWorkload, nodes: int) -> PodsWorkload:
    """A workload of one kind of node and pod at another size, with the same pods and churn per node."""
    known = template.nodes
    pods = nodes * len(template.spec_of) // len(known)
    pods_s = template.store.pods_s * nodes / len(known)
    # The client must not hold pods back while they still start in time.
    at_once = max(template.store.pods_at_once, min(int(pods_s * START_LIMIT_S), pods // 8))
    return replace(
        template,
        nodes=tuple(renamed(known[number % len(known)], f"node-{number}") for number in range(nodes)),
        spec_of=np.zeros(pods, np.int64),
        wave=np.zeros(pods, np.int64),
        groups=((template.groups[0][0], pods),),
        store=replace(template.store, pods_s=pods_s, pods_at_once=at_once),
    )


def renamed(node: Node, name: str) -> Node:
    """The same node under another host name."""
    labels = tuple((key, name if key == HOSTNAME else value) for key, value in node.labels)
    return replace(node, name=name, labels=labels)


class GrowingEngine(ControlEngine):
    """Starts with no nodes and has room for ``max_nodes``. The caller runs the phases that its methods return."""

    def __init__(
        self, template: PodsWorkload, max_nodes: int, kind: str, addresses: list[str], credentials: Credentials
    ) -> None:
        workload = scaled(template, max_nodes)
        super().__init__(workload, plan_of(workload), kind, addresses, credentials)
        self.nodes = 0
        self.template = template
        self._next_pod = len(workload.spec_of)
        """Pods that replace others are numbered after all that can ever fill the store."""
        self._compact_at_s = 0.0
        leader = self.shares[0]
        leader.plane.kubelets["closed"] = 1
        close_absent(leader.scheduler, leader.plane)

    @property
    def pods(self) -> int:
        """The number of pods at the current size."""
        return self.nodes * len(self.template.spec_of) // len(self.template.nodes)

    def growth(self, nodes: int) -> Iterator[Phase]:
        """The phases that add nodes, and then their pods, up to a size of ``nodes``."""
        if not self.nodes <= nodes <= len(self.workload.nodes):
            raise ValueError(f"cannot grow from {self.nodes} to {nodes} nodes")
        old_nodes, old_pods, self.nodes = self.nodes, self.pods, nodes
        for name, count in ((NODES, nodes - old_nodes), (FILL, self.pods - old_pods)):
            if count:
                yield Phase(name, count=count, measured=False)

    def warm_up(self, duration_s: float) -> Phase:
        """Heartbeats and pod churn at the current size."""
        pods_s = self.template.store.pods_s * self.nodes / len(self.template.nodes)
        return Phase(WARM_UP, duration_s=duration_s, arrival="constant", rates_ops_s=(pods_s,), measured=False)

    def measurement(self, duration_s: float, compact_at_s: float) -> Phase:
        """The same traffic with an API server that restarts, and one compaction."""
        self._compact_at_s = compact_at_s
        return replace(self.warm_up(duration_s), name=MEASURED, measured=True)

    def _new_compactor(self) -> Compactor:
        # A compactor whose interval is its whole duration compacts once, halfway through.
        span_s = 2 * self._compact_at_s
        return Compactor(self.names, span_s, span_s, self._revision_after_lists, self.store.credentials)

    def _revision_after_lists(self) -> int:
        """Wait for the lists, then return a revision that their new watches have had time to pass.

        etcd blocks all writes while a compaction waits for a list. That is rare in a real cluster, but a short
        measurement would provoke it every time.
        """
        while any(cache.is_alive() and cache.row["listing_ns"] for cache in self.caches):
            time.sleep(CATCH_UP_S)
        revision = int(self.shares[0].shared[SHARED_REVISION])
        time.sleep(CATCH_UP_S)
        return revision

    def _set_phase(self, share: Share, purpose: str) -> None:
        super()._set_phase(share, purpose)
        row, phase = share.row, self.phase
        row["spare_nodes"], row["keep"] = len(self.workload.nodes) - self.nodes, self.pods
        if phase.name == NODES:
            row["count"] = self.nodes
            row["next"] = row["created"] = self.nodes - phase.count
        elif phase.name == FILL:
            row["count"] = share.plane.waves[0] = self.pods
            row["next"] = self.pods - phase.count
            row["at_once"] = self.template.store.pods_at_once
        else:
            row["first"] = row["next"] = self._next_pod
        for cache in self.caches:
            cache.row["restart_at_ns"] = self.start_ns + FIRST_RESTART_NS

    def finish_phase(self) -> PhaseResult:
        """Wait for the phase to end and return its result."""
        result = super().finish_phase()
        self._next_pod = max(self._next_pod, int(self.shares[0].row["next"]))
        return result
