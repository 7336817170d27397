"""A workload's ``[[events]]`` on a real API server: what Kubernetes' controllers would do when nodes come and go."""

import itertools
import time
from collections import deque
from dataclasses import dataclass, field
from http import HTTPStatus
from statistics import median
from typing import Any

from kvbench.config.pods import PodsWorkload
from kvbench.control.manifests import compact
from kvbench.control.plane.plane_records import DRAINED, EMPTIED, HERE, SILENT
from kvbench.control.timetable import changes
from kvbench.kubernetes.batches import Batch
from kvbench.kubernetes.manifests import node_object
from kvbench.kubernetes.pods import Pods
from kvbench.targets.kubernetes_api import ApiError, Caller

UNREACHABLE_TAINT = {"key": "node.kubernetes.io/unreachable", "effect": "NoSchedule"}


@dataclass
class _Incident:
    """What followed from one event. Times are seconds since it was due."""

    has_begun: bool = False
    evicted: int = 0
    late: int = 0
    replaced_s: list[float] = field(default_factory=list)
    first_pod_s: float | None = None


class NodeController:
    """Adds, taints and cordons nodes on schedule, and replaces the pods that have to leave them."""

    def __init__(self, workload: PodsWorkload, batch: Batch, pods: Pods) -> None:
        self._workload, self._batch, self._pods = workload, batch, pods
        events = enumerate(workload.events)
        steps = [(*step, number) for number, event in events for step in changes(event, workload.nodes)]
        self._steps = deque(sorted(steps, key=lambda step: step[0]))
        self._incidents = [_Incident() for _ in workload.events]
        self._absent = set(workload.joining)
        self._states: dict[str, tuple[int, int]] = {}
        """By node name: its state, and the event that caused it."""
        self._evictions: deque[tuple[str, int]] = deque()
        """Pods that have to leave, with the event."""
        self.evicted: set[str] = set()
        """Pods whose deletion has been requested."""
        self._replacements: dict[str, int] = {}
        self._requests: deque[tuple[str, str, bytes | None]] = deque()
        self._serials = itertools.count(1)

    def has_work_before(self, end_s: float) -> bool:
        """Whether anything is left to do up to this time of the phase."""
        return bool(self._requests or self._evictions or (self._steps and self._steps[0][0] < end_s))

    def reconcile(self, caller: Caller) -> bool:
        """Take one step. Returns whether one was due. If the API call raises, the next step repeats it."""
        if self._requests:
            status, body = caller.call(*self._requests[0])
            if status >= HTTPStatus.BAD_REQUEST and status not in (HTTPStatus.CONFLICT, HTTPStatus.NOT_FOUND):
                raise ApiError(status, body)
            self._requests.popleft()
        elif self._steps and self._steps[0][0] <= (time.monotonic_ns() - self._pods.tally.start_ns) / 1e9:
            self._change(*self._steps.popleft()[1:])
        elif self._evictions:
            self._replace(*self._evictions.popleft())
        else:
            return False
        return True

    def was_bound(self, key: str, node: str, now_ns: int) -> None:
        """Called from the watch's thread."""
        if (event := self._replacements.pop(key, None)) is not None:
            self._incidents[event].replaced_s.append(self._since(event, now_ns))
        if node not in self._states:
            return
        state, event = self._states[node]
        incident = self._incidents[event]
        if state != HERE:
            incident.late += 1
        elif incident.first_pod_s is None:
            incident.first_pod_s = self._since(event, now_ns)
        if state in (EMPTIED, DRAINED):
            self._evictions.append((key, event))

    def outcomes(self) -> list[dict[str, Any]]:
        """The summary's ``scheduling.events``."""
        return [
            {
                "what": event.what, "title": event.title, "at_s": event.at_s if incident.has_begun else None,
                "for_s": event.for_s, "nodes": len(event.nodes), "pods": incident.evicted,
                "replaced": len(incident.replaced_s),
                "median_s": median(incident.replaced_s) if incident.replaced_s else None,
                "last_s": max(incident.replaced_s, default=None), "late": incident.late, "held": 0,
                "first_pod_s": incident.first_pod_s,
            }
            for event, incident in zip(self._workload.events, self._incidents, strict=True)
        ]  # fmt: skip

    def _since(self, event: int, now_ns: int) -> float:
        return (now_ns - self._pods.tally.start_ns) / 1e9 - self._workload.events[event].at_s

    def _change(self, position: int, state: int, event: int) -> None:
        node = self._workload.nodes[position]
        self._states[node.name] = state, event
        self._incidents[event].has_begun = True
        content = node_object(node)
        if position in self._absent:
            self._absent.remove(position)
            self._requests.append(("POST", "/api/v1/nodes", compact(content).encode()))
        elif state != SILENT:
            taints = [*content["spec"].get("taints", ()), *([] if state in (HERE, DRAINED) else [UNREACHABLE_TAINT])]
            patch = {"spec": {"unschedulable": state == DRAINED, "taints": taints}}
            self._requests.append(("PATCH", f"/api/v1/nodes/{node.name}", compact(patch).encode()))
        if state in (EMPTIED, DRAINED):
            self._evictions += [(key, event) for key, on in self._pods.bound.copy().items() if on == node.name]

    def _replace(self, key: str, event: int) -> None:
        if key not in self._pods.bound:
            return
        self._pods.forget(key)
        self.evicted.add(key)
        job = self._batch.job_named(f"replacement-{next(self._serials)}", self._batch.spec_of[key])
        self._incidents[event].evicted += 1
        self._replacements[job.key] = event
        self._pods.created(job, time.monotonic_ns())
        self._requests += [("DELETE", f"{job.path}/{key.partition('/')[2]}", None), ("POST", job.path, job.body)]
