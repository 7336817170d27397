"""The engine that has the real kube-scheduler place pods: to ``run`` it looks like a load engine.

Threads write nodes and pods through the API server; one more hears from it which pods have a node. What the scheduler
did, and what each process took for it, is read before and after the measured phase.
"""

import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import replace
from http import HTTPStatus
from typing import Any

from kvbench.config.pods import MEASURED, PodsWorkload
from kvbench.config.pods_run import NODES
from kvbench.control.history import Followed
from kvbench.control.interface import PodsEngine
from kvbench.control.manifests import compact
from kvbench.kubernetes import limits, metrics
from kvbench.kubernetes.batches import Batch, Requested
from kvbench.kubernetes.creating import CREATE, TRANSIENT, Creators, Job
from kvbench.kubernetes.figures import check, store_requests
from kvbench.kubernetes.manifests import node_object
from kvbench.kubernetes.node_use import NodeUse
from kvbench.kubernetes.pods import Pods
from kvbench.kubernetes.store_check import StoreCheck
from kvbench.kubernetes.tally import Tally
from kvbench.kubernetes.throughput import collection_end, scheduling_throughput
from kvbench.kubernetes.watching import BoundPods, pending_pods
from kvbench.load.duration import durations
from kvbench.load.interface import EngineError, Progress
from kvbench.load.load_records import END_REASONS
from kvbench.load.plan import Phase, Plan
from kvbench.maintenance.journal import Journal
from kvbench.ops.results import PhaseResult, ThreadUse
from kvbench.sched.objects import Node
from kvbench.sched.use import extent, quartiles
from kvbench.stats.outages import Seen
from kvbench.stats.phase_total import PhaseTotal
from kvbench.stats.verdict import POD
from kvbench.targets.kubernetes import LocalKubernetes
from kvbench.targets.kubernetes_api import ApiError, Caller, message_of

STILL_S = 1.0
"""When no pod got a node for so long, those that wait are looked at: some may fit nowhere."""
POLL_S = 0.02
OPERATIONS = ("create", POD)


class KubernetesEngine(PodsEngine):
    """Runs the phases of a workload against kube-apiserver."""

    transient_statuses = TRANSIENT

    def __init__(self, workload: PodsWorkload, plan: Plan, target: LocalKubernetes) -> None:
        self.workload = workload
        self.plan = plan
        self.target = target
        self.phase = Phase("none")
        self.broken: list[str] = []
        """What is wrong with where pods run."""
        self._node_use = NodeUse()
        """With the pods of earlier phases."""
        self._batch = Batch(workload, self._node_use.requested)
        self._tally = Tally("none", OPERATIONS, 0)
        self._pods = Pods(self._tally, OPERATIONS.index(POD))
        self._watch = BoundPods(
            target.access,
            self._was_bound,
            self._was_deleted,
        )
        self._total = PhaseTotal("none", (), 0)
        self._creators: Creators | None = None
        self._thread: threading.Thread | None = None
        self._failure = ""
        self._stopped_ns = self._stops = self._cpu_ns = 0
        self._ended = "count"
        self._use = ThreadUse(0, 0, 0)
        """Of all threads together: Python lets one run at a time."""
        self._figures: dict[str, Any] | None = None
        self._check: StoreCheck | None = None

    def _was_bound(self, key: str, node: str, now_ns: int) -> None:
        if self._check is not None and (due_ns := self._pods.waiting.get(key)) is not None:
            self._check.acknowledged(key, due_ns, now_ns, node)
        self._node_use.bound(key, node)
        self._pods.was_bound(key, node, now_ns)

    def _was_deleted(self, key: str, _now_ns: int) -> None:
        if self._check is not None:
            self._check.deleted.add(key)
        self._node_use.deleted(key)
        self._pods.was_deleted(key)

    def _namespaces(self) -> set[str]:
        return {spec.namespace for spec in self.workload.specs}

    def open(self) -> None:
        """Make the namespaces, and watch pods. Raises EngineError."""
        caller = Caller(self.target.access)
        try:
            for name in self._namespaces():
                body = compact({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}).encode()
                status, answer = caller.call("POST", "/api/v1/namespaces", body)
                if status not in (HTTPStatus.CREATED, HTTPStatus.CONFLICT):
                    raise EngineError(f"the API server did not create the namespace {name}: {message_of(answer)}")
        except OSError as error:
            raise EngineError(f"the API server does not answer: {error}") from None
        finally:
            caller.close()
        if self.plan.check:
            self._check = StoreCheck(self.target)
            self._check.wait()
        self._watch.start()
        if not self._watch.ready.wait(max(self.plan.timeout_s, 30.0)):
            raise EngineError(f"the API server does not allow watching pods: {self._watch.failure}")

    # -- phases ---------------------------------------------------------------------------------------------------

    def start_phase(self, phase: Phase) -> None:
        """Begin a phase on threads of its own and return at once."""
        self.phase, self._figures = phase, None
        self._stopped_ns = self._stops = 0
        self._cpu_ns = time.process_time_ns()
        operations = ("node",) if phase.name == NODES else OPERATIONS
        self._tally = Tally(phase.name, operations, time.monotonic_ns())
        self._total = PhaseTotal(phase.name, operations, self._tally.start_ns)
        work = self._set_up if phase.name == NODES else self._place_pods
        self._thread = threading.Thread(target=self._run, args=(work,), name=f"kubernetes-{phase.name}", daemon=True)
        self._thread.start()

    def _run(self, work: Callable[[], None]) -> None:
        try:
            work()
        except (OSError, ApiError) as error:
            self._failure = f"the API server: {error}"
        except EngineError as error:
            self._failure = str(error)
        except Exception as error:
            self._failure = f"{type(error).__name__}: {error}"

    def _initial_nodes(self) -> Sequence[Node]:
        return self.workload.nodes

    def _set_up(self) -> None:
        """Write the nodes one after the other: kube-scheduler's choice among equal nodes depends on their order."""
        nodes = self._initial_nodes()

        def job_of(number: int) -> Job:
            return Job("/api/v1/nodes", compact(node_object(nodes[number])).encode())

        self._creators = Creators(
            self.target.access, self._tally, CREATE, len(nodes), job_of, threads=1, timeout_s=self.plan.timeout_s
        )
        self._creators.start()
        self._creators.join()
        self._refused()

    def _drive(self, pods: Pods) -> int:
        """Create the pods and wait until each has a node or fits nowhere. Returns when the last one was sent."""
        store, tally, phase, count = self.workload.store, self._tally, self.phase, len(self.workload.spec_of)
        creators = self._creators = Creators(
            self.target.access, tally, CREATE, count, self._batch.job_of,
            threads=store.connections,
            timeout_s=self.plan.timeout_s,
            gap_ns=round(1e9 / phase.rates_ops_s[0]) if phase.rates_ops_s else 0,
            end_ns=tally.start_ns + round(phase.duration_s * 1e9) if phase.duration_s else 0,
            has_room=lambda: pods.under_way < store.pods_at_once,
            on_issue=pods.created,
            on_lost=pods.was_lost,
            transient=self.transient_statuses,
        )  # fmt: skip
        if self._check is not None:
            creators.on_created = self._check.acknowledged
        creators.start()
        self._await_nodes(creators, pods)
        self._refused()
        self._ended = "count" if creators.next == count else "duration"
        return tally.last_sent_ns

    def _conclude(self, pods: Pods) -> dict[str, Any]:
        """What is done after the measurement. Returns more figures."""
        checked, self.broken = check(self.workload, pods, self._batch.spec_of)
        return {"checked": checked, "foreign": pods.foreign, "threshold": None}

    def _place_pods(self) -> None:
        """``_drive``, and what it cost."""
        phase = self.phase
        before = metrics.read(self.target.scheduler_metrics())
        requests = store_requests(self.target)
        self._tally.start_ns = start_ns = time.monotonic_ns()
        pods = self._pods = Pods(self._tally, OPERATIONS.index(POD))
        used = limits.use_of(self.target.members)
        waited_from_ns = self._drive(pods)
        after_use = limits.use_of(self.target.members)
        own_s = after_use.processes["kvbench"] - used.processes["kvbench"]
        self._use = ThreadUse(round(1e9 * (after_use.at_s - used.at_s)), round(1e9 * own_s), 0)
        if phase.name != MEASURED:
            return
        found = metrics.decisions(before, metrics.read(self.target.scheduler_metrics()))
        wall_s = max(self._tally.last_ns - start_ns, 0) / 1e9
        share = found["decided_s"] / wall_s if wall_s else 0.0
        is_paced = bool(phase.rates_ops_s) and pods.under_way == 0 and self._is_prompt(phase)
        limit = limits.limit_of(used, after_use, share, is_paced)
        made = store_requests(self.target) - requests
        end_ns = collection_end(waited_from_ns, self._tally.last_ns)
        self._figures = (
            self._conclude(pods)
            | self._summary(pods, found, share, made)
            | {
                "broken": self.broken,
                "limit": limit.name,
                "limit_reason": limit.reason,
                "decisions_by_plugin": {name: value for name, value in found.items() if name.endswith("_us")},
                "cores": {name: round(value, 3) for name, value in limits.shares(used, after_use).items()},
                "scheduling_throughput": scheduling_throughput(pods.bound_ns, start_ns, end_ns),
            }
        )

    def _is_prompt(self, phase: Phase) -> bool:
        """Whether the last pod had its node soon after it was due."""
        due_s = self._pods_created() / phase.rates_ops_s[0]
        return (self._tally.last_ns - self._tally.start_ns) / 1e9 < due_s + STILL_S

    def _pods_created(self) -> int:
        return 0 if self._creators is None else self._creators.created

    def _await_nodes(self, creators: Creators, pods: Pods) -> None:
        """Until nothing is created any more and each pod has a node, or was twice found to fit nowhere."""
        caller = Caller(self.target.access)
        bound, still_since, looks = -1, time.monotonic(), 0
        try:
            while creators.running() or pods.waiting:
                time.sleep(POLL_S)
                now = time.monotonic()
                if len(pods.bound_ns) != bound or (creators.running() and pods.under_way == 0):
                    bound, still_since, looks = len(pods.bound_ns), now, 0
                if self._stops > 1 or (self._stopped_ns and now * 1e9 > self._stopped_ns + self.plan.timeout_s * 1e9):
                    creators.stop()
                    return
                if now - still_since > STILL_S:
                    still_since, looks = now, looks + 1
                    pods.note_unfit(pending_pods(caller))
                    if looks > 1 and not creators.running() and pods.under_way == 0:
                        return
        finally:
            caller.close()

    def _refused(self) -> None:
        """Raise what the API server says of an object that it will never take."""
        if self._creators is not None and self._creators.refused:
            raise EngineError(f"the API server refuses an object of the workload: {self._creators.refused}")

    def _summary(self, pods: Pods, found: dict[str, Any], share: float, requests: float) -> dict[str, Any]:
        """What every phase that places pods says of them."""
        attempts, bound = found["attempts"], len(pods.bound_ns)
        rooms = self._rooms()
        return {
            "nodes": len(rooms),
            "created": self._pods_created(),
            "bound": bound,
            "running": len(pods.bound),
            "unplaced": pods.unplaced(),
            "conflicts": attempts.get("error", 0),
            "refused": {},
            "replaced": 0,
            "evicted": pods.gone,
            "left_out": pods.lost,
            "requests_per_pod": requests / bound if bound and requests else None,
            "decisions": sum(attempts.values()),
            "decision_ns": None if found["decision_us"] is None else 1e3 * found["decision_us"],
            "deciding_share": share,
            "restarts_s": [],
            "lists": self._watch.lists,
            "use": extent(self._node_use.columns(rooms)),
            "compactions": 0,
            "service_levels": {},
        }

    def _rooms(self) -> dict[str, Requested]:
        """By node, its CPU and memory."""
        rooms = {node.name: dict(node.resources) for node in self.workload.nodes}
        return {name: (room["cpu"], room["memory"]) for name, room in rooms.items()}

    def poll(self) -> tuple[Progress, PhaseResult | None]:
        """Counters now, and the seconds that became final since the last poll: all, once the phase's threads ended."""
        return self._progress(), self._take(everything=not self.running())

    def _take(self, everything: bool = False) -> PhaseResult | None:
        part = self._tally.take(everything)
        if part is not None:
            self._total.add(part)
        return part

    def _progress(self) -> Progress:
        """``completed`` are pods with a node (nodes written)."""
        created = self._pods_created()
        nodes = self.phase.name == NODES
        return Progress(
            elapsed_s=max(0, time.monotonic_ns() - self._tally.start_ns) / 1e9,
            offered=created if self._creators is None else self._creators.next,
            completed=created if nodes else len(self._pods.bound_ns),
            errors=0,
            in_flight=0 if nodes else max(self._pods.under_way, 0),
            connected=self.workload.store.connections,
        )

    def seen(self) -> Seen:
        """When pods got their nodes, and creations failed, since the last call."""
        return self._tally.take_timeline(OPERATIONS.index(POD), round(1e9 * self.plan.rules.deadline_s))

    def running(self) -> bool:
        """Whether the phase goes on."""
        return self._thread is not None and self._thread.is_alive()

    def stop_phase(self) -> None:
        """Create nothing new and await nodes for what is there; called a second time, do not wait either."""
        self._stops += 1
        self._stopped_ns = self._stopped_ns or time.monotonic_ns()
        if self._creators is not None:
            self._creators.stop()

    def finish_phase(self) -> PhaseResult:
        """Wait for the threads and return the whole phase's result. Raises EngineError when it could not go on."""
        if self._thread is not None:
            self._thread.join()
        self._take(everything=True)
        if self._failure:
            raise EngineError(self._failure)
        tally, ended = self._tally, END_REASONS.index(self._ended)
        duration_ns, load_ns = durations(
            self.phase, tally.start_ns, ended, tally.last_sent_ns, tally.last_ns, self._stopped_ns
        )
        cpu_ns = time.process_time_ns() - self._cpu_ns
        return replace(
            self._total.result(),
            duration_ns=duration_ns,
            load_ns=load_ns,
            threads=[self._use],
            in_flight_cap=self.workload.store.pods_at_once,
            keys_touched=len(self.workload.nodes) + self._pods_created(),
            cpu_ns=cpu_ns,
            end_reason=self._ended,
        )

    def pods_now(self) -> dict[str, Any]:
        """The queue and the nodes at this moment."""
        waiting, unfit = len(self._pods.waiting), len(self._pods.unfit)
        created = self._pods_created()
        queue = {"created": created, "bound": len(self._pods.bound_ns), "pending": waiting, "unfit": unfit}
        return queue | quartiles(self._node_use.columns(self._rooms()))

    def figures(self) -> dict[str, Any] | None:
        """What the measured phase that is over says about scheduling; None of the others."""
        return self._figures

    def check_history(self, journal: Journal) -> Followed | None:
        """Compare the store with what the API server acknowledged."""
        return None if self._check is None else self._check.judge(self._evicted(), journal)

    def _evicted(self) -> set[str]:
        """The pods that may be gone: those that were reported as deleted and that another pod could preempt."""
        if self._check is None or not self.workload.options.preemption:
            return set()
        specs, deleted = self.workload.specs, self._check.deleted
        highest = max(spec.priority for spec in specs)
        return {key for key, spec in self._batch.spec_of.items() if key in deleted and specs[spec].priority < highest}

    def connections_per_address(self) -> dict[str, int]:
        """All go to the API server."""
        return dict.fromkeys(self.target.addresses_for_load(), self.workload.store.connections)

    def close(self) -> None:
        """End the watch. Safe to call twice."""
        if self._creators is not None:
            self._creators.stop()
        self._stops = 2
        if self._thread is not None:
            self._thread.join()
        self._watch.close()
        if self._check is not None:
            self._check.close()
