"""The engine for workloads with faults or node events on real Kubernetes."""

import math
import time
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from http import HTTPStatus
from http.client import HTTPException
from typing import Any

from kvbench.config.pods import PodsWorkload
from kvbench.control.outcomes import Placings, with_gaps
from kvbench.kubernetes import limits
from kvbench.kubernetes.creating import TRANSIENT, Creators
from kvbench.kubernetes.engine import POLL_S, STILL_S, KubernetesEngine
from kvbench.kubernetes.listing import check_listing
from kvbench.kubernetes.node_controller import NodeController
from kvbench.kubernetes.pods import Pods
from kvbench.kubernetes.watching import pending_pods
from kvbench.load.plan import Plan
from kvbench.sched.objects import Node
from kvbench.targets.kubernetes import LocalKubernetes
from kvbench.targets.kubernetes_api import ApiError, Caller

CALL_TIMEOUT_S = 2.0


class DisruptedEngine(KubernetesEngine):
    """Expects the API server to fail at times and pods to vanish, and compares it with the store at the end."""

    # A store that was emptied or restored may lack the pods' namespace.
    transient_statuses = (*TRANSIENT, HTTPStatus.NOT_FOUND, HTTPStatus.FORBIDDEN)

    def __init__(self, workload: PodsWorkload, plan: Plan, target: LocalKubernetes) -> None:
        super().__init__(workload, plan, target)
        self._controller = NodeController(workload, self._batch, self._pods)

    def _initial_nodes(self) -> Sequence[Node]:
        joining = set(self.workload.joining)
        return [node for position, node in enumerate(self.workload.nodes) if position not in joining]

    def _was_bound(self, key: str, node: str, now_ns: int) -> None:
        super()._was_bound(key, node, now_ns)
        self._controller.was_bound(key, node, now_ns)

    def _await_nodes(self, creators: Creators, pods: Pods) -> None:
        """A pod that a restore removed never gets a node, so the wait ends after a timeout without progress."""
        controller = self._controller = NodeController(self.workload, self._batch, pods)
        end_s = self.phase.duration_s or math.inf
        active_at = listed_at = time.monotonic()
        with closing(Caller(self.target.access, CALL_TIMEOUT_S)) as caller:
            while self._stops < 2:
                now, bound_at = time.monotonic(), pods.bound_ns[-1] / 1e9 if pods.bound_ns else 0.0
                if creators.running() or (controller.has_work_before(end_s) and not self._stops):
                    active_at = now
                elif not pods.under_way or now > max(active_at, bound_at) + self.plan.timeout_s:
                    return
                with _ignoring_outage():
                    if not self._stops and controller.reconcile(caller):
                        continue
                    if now > max(bound_at, listed_at) + STILL_S:
                        listed_at = now
                        pods.note_unfit(pending_pods(caller))
                time.sleep(POLL_S)

    def _evicted(self) -> set[str]:
        return super()._evicted() | self._controller.evicted

    def _conclude(self, pods: Pods) -> dict[str, Any]:
        figures = super()._conclude(pods) | {"listing": check_listing(self.target, lambda: self._stops > 0)}
        if self.workload.events:
            start_ns = self._tally.start_ns
            placings = Placings([bound_ns - start_ns for bound_ns in pods.bound_ns])
            end_s = (self._tally.last_sent_ns - start_ns) / 1e9
            figures["events"] = with_gaps(self.workload, self._controller.outcomes(), placings, end_s)
        return figures

    def figures(self) -> dict[str, Any] | None:
        """CPU use does not explain the pace of a run with faults, and a restarted member's starts from zero."""
        figures = super().figures()
        if figures is None or not self.workload.faults:
            return figures
        cores = {name: share for name, share in figures["cores"].items() if name != "store"}
        return figures | {"cores": cores, "limit": limits.UNKNOWN, "limit_reason": "faults interrupted the run"}


@contextmanager
def _ignoring_outage() -> Iterator[None]:
    try:
        yield
    except ApiError as error:
        if error.status < HTTPStatus.INTERNAL_SERVER_ERROR and error.status not in DisruptedEngine.transient_statuses:
            raise
    except (OSError, HTTPException):
        pass
