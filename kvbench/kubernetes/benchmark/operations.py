"""Carries out a benchmark's operations through the API server."""

import contextlib
import sys
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from fnmatch import fnmatchcase
from http.client import HTTPException
from typing import TypeVar

from kvbench.config.api_objects import Content, labels_of, nested, node_of, reading
from kvbench.config.scheduler_perf import opcodes as op
from kvbench.config.scheduler_perf import templates
from kvbench.config.scheduler_perf.benchmark import Operation
from kvbench.config.scheduler_perf.translation import churn_ticks
from kvbench.config.scheduler_perf.workload import BenchmarkWorkload
from kvbench.config.source import ConfigError
from kvbench.kubernetes.batches import Requested
from kvbench.kubernetes.benchmark import devices
from kvbench.kubernetes.benchmark.client import Client
from kvbench.kubernetes.benchmark.jobs import PodJobs, with_signature
from kvbench.kubernetes.benchmark.volumes import csi_node
from kvbench.kubernetes.creating import CREATE, Creators, Job, code_of
from kvbench.kubernetes.node_use import NodeUse
from kvbench.kubernetes.pods import Pods
from kvbench.kubernetes.watching import PENDING, key_of, listed, verdict_of
from kvbench.load.interface import EngineError
from kvbench.ops.errors import ErrorCode
from kvbench.sched.objects import Labels
from kvbench.targets.kubernetes import LocalKubernetes
from kvbench.targets.kubernetes_api import ApiError
from kvbench.targets.versions import minor_version

POLL_S = 0.02
LOOK_S = 1.0
"""Pending pods are listed when none got a node for so long."""
UNFIT_S = 30.0
"""Awaited pods that stay unschedulable for so long end the run: three times kube-scheduler's longest backoff."""
STALLED_S = 600.0
"""The same for pods that kube-scheduler says nothing about."""
FAILURES = (OSError, HTTPException, ApiError)
Item = TypeVar("Item")


class Operations:
    """One after the other. Those that go on in the background do so until ``close``."""

    def __init__(self, workload: BenchmarkWorkload, target: LocalKubernetes, use: NodeUse, pods: Pods) -> None:
        self.pods = pods
        """The measured pods of the current phase, and its tally."""
        self.rooms: dict[str, Requested] = {}
        """By node, its CPU and memory."""
        self.created = 0
        """Objects so far, without churn."""
        self.waited_from_ns = 0
        """When the last wait for pods began."""
        self.stopping = threading.Event()
        self.client = Client(target.access)
        self._benchmark, self._store, self._use = workload.benchmark, workload.store, use
        self._signs_all = not (0, 0) < minor_version(target.version.partition("+")[0]) < (1, 37)
        self._claims = devices.ClaimController(self.client)
        self._jobs: dict[int, PodJobs] = {}
        self._objects: dict[int, list[Content]] = {}
        self._pending: dict[str, Labels] = {}
        """Pods that were created and have no node yet."""
        self._steady: PodJobs | None = None
        self._retired: list[str] = []
        self._deleted_at = 0.0
        self._failure = ""
        self._threads: list[threading.Thread] = []
        self._cleaners = ThreadPoolExecutor(4, "cleaner")

    def prepare(self, operation: Operation) -> None:
        """Render an operation's objects, so that this takes none of the measured time. Raises EngineError."""
        with self._reporting(operation.where):
            if operation.opcode == op.CREATE_PODS:
                pods = self._paced(templates.pods(operation))
                size = operation.fields["signatureBatchSize"] or int(self._signs_all)
                if size and operation.fields["podTemplatePath"]:
                    pods = (with_signature(pod, index, size) for index, pod in enumerate(pods))
                self._jobs[operation.number] = PodJobs(operation, pods, self.client, self._claims, self._use)
            elif operation.opcode == op.CREATE_NODES:
                self._objects[operation.number] = list(self._paced(templates.nodes(operation, self._benchmark)))
            elif operation.opcode == op.CHURN or "templatePath" in operation.fields:
                self._objects[operation.number] = list(self._paced(templates.objects(operation)))
        self._raise_failure()

    def carry_out(self, operation: Operation) -> None:
        """Do one that is prepared. Raises EngineError, also for what failed in the background."""
        creating = (op.CREATE_NODES, op.CREATE_ANY, op.CREATE_GROUPS, op.CREATE_COMPOSITES, op.CREATE_CLAIMS)
        handlers: Mapping[str, Callable[[Operation], object]] = {
            **dict.fromkeys(creating, self._create_objects),
            op.CREATE_NAMESPACES: self._create_namespaces,
            op.CREATE_PODS: self._create_pods,
            op.CREATE_DRIVER: self._create_driver,
            op.ALLOCATE_CLAIMS: self._allocate_claims,
            op.UPDATE_ANY: self._update,
            op.DELETE_PODS: self._delete_pods,
            op.BARRIER: self._barrier,
            op.CHURN: lambda each: self._in_background(each, lambda: self._churn(each)),
            op.SLEEP: lambda each: self.stopping.wait(each.duration_s),
        }
        if operation.opcode not in op.MARKERS and not self.stopping.is_set():
            with self._reporting(operation.where):
                handlers[operation.opcode](operation)
        self._raise_failure()

    def was_bound(self, key: str) -> None:
        """A pod got a node."""
        if (steady := self._steady) is not None and key in steady.labels:
            self._cleaners.submit(self._retire, steady, key)
        self._pending.pop(key, None)  # Last, as it may end the operation.

    def was_deleted(self, key: str) -> None:
        """A pod that had a node is gone."""
        self._cleaners.submit(self._reporting(key)(self._claims.release), key)

    def close(self) -> None:
        """End what goes on."""
        self.stopping.set()
        for thread in self._threads:
            thread.join()
        self._cleaners.shutdown(cancel_futures=True)
        self.client.close()

    @contextlib.contextmanager
    def _reporting(self, where: str) -> Iterator[None]:
        """Keep the first failure of any thread, and have all of them stop."""
        try:
            with reading(where):
                yield
        except (*FAILURES, EngineError, ConfigError) as error:
            self._failure = self._failure or (str(error) if isinstance(error, ConfigError) else f"{where}: {error}")
            self.stopping.set()

    def _raise_failure(self) -> None:
        if self._failure:
            raise EngineError(self._failure)

    def _in_background(self, operation: Operation, work: Callable[[], None]) -> None:
        self._threads.append(threading.Thread(target=self._reporting(operation.where)(work), daemon=True))
        self._threads[-1].start()

    def _paced(self, items: Iterable[Item], interval_s: float = 0.0) -> Iterator[Item]:
        """One item per interval, until the run stops. Missed ticks are dropped, as Go's ticker drops them."""
        due = time.monotonic()
        for item in items:
            now = time.monotonic()
            due = max(due + interval_s, now)
            if self.stopping.wait(due - now):
                return
            yield item

    # -- objects --------------------------------------------------------------------------------------------------

    def _create_namespaces(self, operation: Operation) -> None:
        for content in self._paced(templates.namespaces(operation)):
            self.client.create_namespace(content)

    def _create(self, content: Content, namespace: str = "") -> Content:
        """Create an object, and count that."""
        tally, sent_ns = self.pods.tally, time.monotonic_ns()
        tally.issued(CREATE, sent_ns, sent_ns)
        stored = self.client.create(content, namespace)
        tally.done(CREATE, sent_ns, sent_ns, time.monotonic_ns())
        self.created += 1
        self._claims.created(stored)
        self._note_room(stored)
        return stored

    def _note_room(self, content: Content) -> None:
        if content["kind"] == "Node":
            room = dict(node_of(content).resources)
            self.rooms[content["metadata"]["name"]] = room.get("cpu", 0), room.get("memory", 0)

    def _create_objects(self, operation: Operation) -> None:
        for content in self._paced(self._objects.pop(operation.number)):
            stored = self._create(content, operation.namespace)
            if strategy := operation.fields.get("nodeAllocatableStrategy"):
                self._create(csi_node(stored["metadata"]["name"], strategy))

    def _create_driver(self, operation: Operation) -> None:
        fields = operation.fields
        for node in self._paced([name for name in self.rooms if fnmatchcase(name, fields["nodes"])]):
            self._create(devices.resource_slice(fields["driverName"], node, fields["maxClaimsPerNode"]))

    def _allocate_claims(self, operation: Operation) -> None:
        """kube-scheduler allocates each claim for a pod, which is then deleted."""
        path = self.client.collection(devices.CLAIM, operation.namespace)
        names = [claim["metadata"]["name"] for claim, _ in listed(self.client.caller, path)]
        jobs = PodJobs(operation, map(devices.placeholder_pod, names), self.client, self._claims, self._use)
        self._send_pods(operation, jobs, None)
        self._await(list(jobs.labels))
        for name, key in self._paced(zip(names, jobs.labels, strict=True)):
            self._retire(jobs, key)
            self.client.send("PATCH", f"{path}/{name}/status", {"status": {"reservedFor": None}})

    def _update(self, operation: Operation) -> None:
        for content in self._paced(self._objects.pop(operation.number), operation.interval_s):
            path = self.client.path(content, operation.namespace)
            self.client.send("PUT", "/".join((path, *operation.fields["subresources"])), content)
            self._note_room(self.client.send("PUT", f"{path}/status", content))

    def _churn(self, operation: Operation) -> None:
        """Objects come, and in the mode "recreate" go again. A failure counts as an error, and the churn goes on."""
        paths: dict[tuple[int, int], str] = {}
        for slot, _ in self._paced(churn_ticks(operation), operation.interval_s):
            for index, content in enumerate(self._objects[operation.number]):
                sent_ns = time.monotonic_ns()
                try:
                    if (index, slot) in paths:
                        self.client.delete(paths.pop((index, slot)))
                    else:
                        paths[index, slot] = self.client.path(self.client.create(content, operation.namespace))
                except FAILURES as error:
                    code = code_of(error.status) if isinstance(error, ApiError) else ErrorCode.CONNECTION_LOST
                    self.pods.tally.issued(CREATE, sent_ns, sent_ns)
                    self.pods.tally.failed(CREATE, code, sent_ns, time.monotonic_ns())

    # -- pods -----------------------------------------------------------------------------------------------------

    def _create_pods(self, operation: Operation) -> None:
        jobs = self._jobs.pop(operation.number)
        self.client.create_namespace({"metadata": {"name": operation.namespace}})
        self._steady, self._retired = jobs if operation.fields["steadyState"] else None, []
        self._send_pods(operation, jobs, self._benchmark.collector(operation))
        if not operation.fields["skipWaitToCompletion"]:
            self._await(list(jobs.labels))
        self._steady = None

    def _send_pods(self, operation: Operation, jobs: PodJobs, collector: Operation | None) -> None:
        """As fast as they are taken; in a steady state, one more for each that was bound and deleted."""

        def issued(job: Job, due_ns: int) -> None:
            labels = self._pending[job.key] = jobs.labels[job.key]
            if collector is not None and collector.selects(operation.namespace, labels):
                self.pods.created(job, due_ns)

        lost: list[Job] = []
        is_steady, before = self._steady is not None, self.created
        creators: Creators = Creators(
            self.client.access, self.pods.tally, CREATE, sys.maxsize if is_steady else len(jobs), jobs.job_of,
            threads=min(self._store.connections, len(jobs)),
            timeout_s=self._store.timeout_s,
            end_ns=time.monotonic_ns() + round(1e9 * operation.duration_s) if is_steady else 0,
            has_room=lambda: creators.next < len(jobs) + len(self._retired),
            on_issue=issued,
            on_lost=lost.append,
        )  # fmt: skip
        creators.start()
        while creators.running() and not lost and not self.stopping.wait(POLL_S):
            self.created = before + creators.created
        creators.stop()
        creators.join()
        self.created = before + creators.created
        if creators.refused or (lost and not self.stopping.is_set()):
            raise EngineError(f"a pod could not be created: {creators.refused or 'the API server did not take it'}")

    def _retire(self, jobs: PodJobs, key: str) -> None:
        """Delete a pod at once, with its claims."""
        with self._reporting(key):
            self.pods.forget(key)
            self.client.delete(f"{jobs.path}/{key.partition('/')[2]}?gracePeriodSeconds=0")
            self._claims.release(key)
            self._retired.append(key)

    def _delete_pods(self, operation: Operation) -> None:
        path = f"/api/v1/namespaces/{operation.namespace}/pods"
        found = listed(self.client.caller, path)
        keys = [key_of(pod) for pod, _ in found if operation.selects(operation.namespace, labels_of(pod))]

        def delete() -> None:
            for key in self._paced(keys, operation.interval_s):
                self._pending.pop(key, None)
                self.pods.forget(key)
                self.client.delete(f"{path}/{key.partition('/')[2]}")
                self._deleted_at = time.monotonic()

        if operation.fields["skipWaitToCompletion"]:
            self._in_background(operation, delete)
        else:
            delete()

    def _barrier(self, operation: Operation) -> None:
        pending = self._pending.copy().items()
        keys = [key for key, labels in pending if operation.selects(key.partition("/")[0], labels)]
        self._await(keys, only_attempted=operation.fields["stageRequirement"] == "Attempted")

    def _await(self, keys: list[str], only_attempted: bool = False) -> None:
        """Until each pod has a node, or was tried. Raises EngineError when that will not happen."""
        self.waited_from_ns = time.monotonic_ns()
        progress_at = time.monotonic()
        while keys and not self.stopping.is_set():
            count, look_at = len(keys), time.monotonic() + LOOK_S
            while keys and time.monotonic() < look_at and not self.stopping.wait(POLL_S):
                while keys and keys[-1] not in self._pending:
                    keys.pop()
            keys = [key for key in keys if key in self._pending]
            if keys and only_attempted:
                pods = self._list_pending()
                keys = [key for key in keys if not nested(pods, key, "status", "conditions")]
            if len(keys) < count:
                progress_at = time.monotonic()
            elif (stalled_s := time.monotonic() - max(progress_at, self._deleted_at)) > UNFIT_S:
                self._check_stall(keys, stalled_s)

    def _list_pending(self) -> dict[str, Content]:
        return {key_of(pod): pod for pod, _ in listed(self.client.caller, f"/api/v1/pods?{PENDING}")}

    def _check_stall(self, keys: list[str], stalled_s: float) -> None:
        pods = self._list_pending()
        reasons = [verdict_of(pods.get(key, {})) for key in keys]
        if all(reasons) and not any(nested(pods, key, "status", "nominatedNodeName") for key in keys):
            raise EngineError(f"waits for {len(keys):,} pods that fit nowhere: {reasons[0]}")
        if stalled_s > STALLED_S:
            raise EngineError(f"none of {len(keys):,} pods, such as {keys[0]}, got a node in {STALLED_S:g} s")
