"""What is known of each pod from its creation until it has a node."""

import time
from dataclasses import dataclass, field
from typing import Any

from kvbench.kubernetes.creating import Job
from kvbench.kubernetes.tally import Tally
from kvbench.sched.reasons import by_reason


@dataclass
class Pods:
    """Filled by the threads that create pods and by the one that hears of their nodes; each call is one step of
    Python's, so that they need no lock.
    """

    tally: Tally
    operation: int
    """In which a pod counts that has a node."""
    waiting: dict[str, int] = field(default_factory=dict)
    """Keys of pods without a node -> when they were due."""
    unfit: dict[str, str] = field(default_factory=dict)
    """Those of them that kube-scheduler could not place as things are, with its reason."""
    bound: dict[str, str] = field(default_factory=dict)
    """Keys of pods -> their nodes, in the order in which that was heard of."""
    bound_ns: list[int] = field(default_factory=list)
    issued: int = 0
    gone: int = 0
    """Pods that had a node and gave way."""
    foreign: int = 0
    lost: int = 0
    """Pods that could not be created."""

    def created(self, job: Job, due_ns: int) -> None:
        """A pod is about to be sent to the API server."""
        self.tally.issued(self.operation, due_ns, time.monotonic_ns())
        self.waiting[job.key] = due_ns
        self.issued += 1

    def was_lost(self, job: Job) -> None:
        """It could not be created."""
        if self.waiting.pop(job.key, None) is not None:
            self.lost += 1

    def was_bound(self, key: str, node: str, now_ns: int) -> None:
        """It has a node."""
        due_ns = self.waiting.pop(key, None)
        self.unfit.pop(key, None)
        if due_ns is None:
            self.foreign += 1
            return
        self.bound[key] = node
        self.bound_ns.append(now_ns)
        self.tally.done(self.operation, due_ns, due_ns, now_ns)

    def was_deleted(self, key: str) -> None:
        """It gave way to a pod of higher priority."""
        if self.bound.pop(key, None) is not None:
            self.gone += 1

    def note_unfit(self, pending: dict[str, str]) -> None:
        """Take in the result of ``watching.pending_pods``."""
        self.unfit = {key: why for key, why in pending.items() if why and key in self.waiting}

    def forget(self, key: str) -> None:
        """The workload itself deletes it."""
        self.waiting.pop(key, None)
        self.bound.pop(key, None)

    @property
    def under_way(self) -> int:
        """Pods that may get a node soon."""
        return max(0, len(self.waiting) - len(self.unfit))

    def unplaced(self) -> list[dict[str, Any]]:
        """Pods that fit nowhere, by reason."""
        return by_reason(self.unfit.copy(), lambda key: key.rpartition("/")[2])
