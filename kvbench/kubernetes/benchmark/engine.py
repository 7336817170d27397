"""The engine for scheduler_perf: the operations before the measurement are the first phase, the rest the second."""

import time
from typing import Any

from kvbench.config.scheduler_perf.workload import BenchmarkWorkload
from kvbench.kubernetes.batches import Requested
from kvbench.kubernetes.benchmark.operations import Operations
from kvbench.kubernetes.engine import OPERATIONS, KubernetesEngine
from kvbench.kubernetes.pods import Pods
from kvbench.kubernetes.tally import Tally
from kvbench.kubernetes.watching import pending_pods
from kvbench.load.plan import Plan
from kvbench.targets.kubernetes import LocalKubernetes


class BenchmarkEngine(KubernetesEngine):
    """Counts as pods only those that the benchmark collects metrics of."""

    def __init__(self, workload: BenchmarkWorkload, plan: Plan, target: LocalKubernetes) -> None:
        super().__init__(workload, plan, target)
        self._benchmark = workload.benchmark
        self._operations = Operations(workload, target, self._node_use, self._pods)

    def _was_bound(self, key: str, node: str, now_ns: int) -> None:
        super()._was_bound(key, node, now_ns)
        self._operations.was_bound(key)

    def _was_deleted(self, key: str, _now_ns: int) -> None:
        super()._was_deleted(key, _now_ns)
        self._operations.was_deleted(key)

    def _namespaces(self) -> set[str]:
        return set()  # The operations create them, some with labels.

    def _set_up(self) -> None:
        self._operations.pods.tally = self._tally
        for operation in self._benchmark.operations:
            self._operations.prepare(operation)
        self._carry_out(0, self._benchmark.measured.start)

    def _drive(self, pods: Pods) -> int:
        self._operations.pods = pods
        self._carry_out(self._benchmark.measured.start, self._benchmark.measured.stop)
        return self._operations.waited_from_ns or time.monotonic_ns()

    def _conclude(self, pods: Pods) -> dict[str, Any]:
        self._operations.pods = Pods(Tally("after", OPERATIONS, 0), pods.operation)
        if pods.waiting and not self._stops:
            found = pending_pods(self._operations.client.caller)
            pods.unfit = {key: why or "not attempted yet" for key, why in found.items() if key in pods.waiting}
        self._carry_out(self._benchmark.measured.stop, len(self._benchmark.operations))
        return {"checked": 0, "foreign": 0, "threshold": self._benchmark.threshold}

    def _carry_out(self, first: int, end: int) -> None:
        for operation in self._benchmark.operations[first:end]:
            self._operations.carry_out(operation)

    def _pods_created(self) -> int:
        return self._pods.issued if self.phase.measured else self._operations.created

    def _rooms(self) -> dict[str, Requested]:
        return self._operations.rooms.copy()

    def stop_phase(self) -> None:
        """Carry out nothing more."""
        super().stop_phase()
        self._operations.stopping.set()

    def close(self) -> None:
        """End the watch and the background operations. Safe to call twice."""
        self._operations.stopping.set()
        super().close()
        self._operations.close()
