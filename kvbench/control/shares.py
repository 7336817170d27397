"""The threads that place pods: what each of them has, and what it is told for a phase."""

import os
import threading
import time
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any

import numpy as np

from kvbench.admin.credentials import Credentials
from kvbench.config.pods import MEASURED, PodsWorkload
from kvbench.config.pods_events import DIE, DRAIN
from kvbench.config.pods_run import FILL, NODES
from kvbench.control.api.api_records import Api, new_api
from kvbench.control.plane import kubelets, nodes
from kvbench.control.plane.loop import run
from kvbench.control.plane.plane_records import OPERATION_NAMES, POD, Column, Kind, Plane
from kvbench.control.tables import entries_of, new_plane
from kvbench.load import recorder
from kvbench.load.interface import EngineError
from kvbench.load.load_records import NEVER_NS
from kvbench.load.plan import Phase, Plan
from kvbench.measure.threads import own_tid, schedstat
from kvbench.ops.results import ThreadUse
from kvbench.sched.columns import ClusterError
from kvbench.sched.scheduler import Scheduler
from kvbench.sched.state import Reason

CLOSE_TIMEOUT_S = 2.0
OPENING, CLOSING, WORKING = "opening", "closing", "working"
"""What threads are set going for."""
KEPT = (
    "object_bytes", "head_bytes", "key_room", "buffer_bytes", "node_bytes", "resources", "entries", "buffers", "wide",
    "seed", "schedulers", "connected", "unfit_head", "unfit", "pending", "living_head", "living_tail", "replaced",
    "synced", "changes_nodes",
)  # fmt: skip
"""Of a PHASE: what outlasts it."""


@dataclass(frozen=True)
class Store:
    """Where the pods go."""

    protocol: int
    addresses: tuple[tuple[str, int], ...]
    credentials: Credentials


@dataclass
class Share:
    """One thread: its arrays, and the thread while a phase runs."""

    number: int
    """0 creates pods and has the kubelets."""
    scheduler_number: int
    """-1: it has no scheduler."""
    plane: Plane
    scheduler: Scheduler
    api: Api
    record: Any = None
    drain: recorder.Drain | None = None
    thread: threading.Thread | None = None
    use: ThreadUse | None = None
    failure: BaseException | None = None
    begun_ns: int = field(default_factory=time.monotonic_ns)

    @property
    def row(self) -> Any:
        """Its PHASE record."""
        return self.plane.phase[0]

    def start(self, cpus: Sequence[int]) -> None:
        """Begin the phase that its record tells."""
        self.failure = self.use = None
        self.thread = threading.Thread(target=self._run, args=(cpus,), name=f"control-{self.number}")
        self.thread.start()

    def _run(self, cpus: Sequence[int]) -> None:
        """Pin the thread, run the kernel, and note what that cost."""
        thread_id = own_tid()
        try:
            if cpus:
                os.sched_setaffinity(thread_id, {cpus[self.number % len(cpus)]})
            cpu, delay = schedstat(thread_id)
            start = time.monotonic_ns()
            run(self.plane, self.scheduler.state, self.api, self.record)
            wall = time.monotonic_ns() - start
            cpu_end, delay_end = schedstat(thread_id)
            lag, waited = int(self.row["send_lag_ns_max"]), int(self.row["waited_ns"])
            self.use = ThreadUse(wall, cpu_end - cpu, delay_end - delay, lag, waited)
        except BaseException as error:
            self.failure = error

    def join(self) -> None:
        """Wait for the thread. Raises EngineError when it failed."""
        if self.thread is not None:
            self.thread.join()
            self.thread = None
        if self.failure is not None:
            raise EngineError(f"control thread {self.number} failed: {self.failure}") from self.failure


def new_share(workload: PodsWorkload, store: Store, common: Column, number: int) -> Share:
    """A thread that knows nothing yet. Raises EngineError for nodes that no scheduler takes."""
    pods = len(workload.spec_of)
    room = np.zeros(entries_of(workload), np.int64)
    # What the pods that will be seen look like is only known of those that are to be created.
    room[:pods] = workload.spec_of
    try:
        scheduler = Scheduler(workload.nodes, workload.specs, room, workload.options)
    except ClusterError as problem:
        raise EngineError(f"{workload.name}: {problem}") from None
    plane = new_plane(workload, scheduler.nodes, common)
    close_absent(scheduler, plane)
    place = number % len(store.addresses)
    api = new_api(
        store.protocol,
        [*store.addresses[place:], *store.addresses[:place]],
        connections=workload.store.connections,
        slots=len(plane.requests),
        object_bytes=max(int(plane.phase[0]["buffer_bytes"]), workload.store.node_bytes + 512),
        listed_bytes=int(plane.phase[0]["buffer_bytes"]),
        objects=len(plane.entries),
        prefix=kubelets.PODS.decode(),
        beside=nodes.NODES.decode() if workload.changes_nodes else "",
        user=store.credentials.user,
        password=store.credentials.password,
    )
    # Where schedulers are killed, the first thread has none.
    return Share(number, number - workload.kills_schedulers, plane, scheduler, api)


def close_absent(scheduler: Scheduler, plane: Plane) -> None:
    """Nodes that have yet to join take no pods."""
    closed = plane.kubelets["closed"] == 1
    reasons = scheduler.state.views.reason.reshape(-1, len(closed))
    reasons[(reasons == Reason.FITS) & closed] = Reason.UNSCHEDULABLE


def operations_of(workload: PodsWorkload, phase: Phase) -> tuple[tuple[str, ...], Column]:
    """The recorder's operations, those that this workload has, and which of them each Kind is."""
    store = workload.store
    has = {
        Kind.CREATE: True,
        Kind.BIND: True,
        Kind.REPORT: store.reports > 0,
        Kind.REFUSE: workload.schedulers > 1 or workload.kills_schedulers or workload.changes_nodes,
        Kind.LEASE: store.lease_s > 0,
        Kind.NODE: store.node_status_s > 0,
        Kind.DELETE: store.lifetime_s > 0 or store.filled,
        Kind.EVICT: workload.options.preemption and len({spec.priority for spec in workload.specs}) > 1,
        Kind.EVENT: store.events > 0,
        Kind.LIST: store.restart_s > 0 or workload.kills_schedulers,
        Kind.DRAIN: any(event.what == DRAIN for event in workload.events),
        Kind.MARK: any(event.what == DIE for event in workload.events),
    }
    if phase.name == NODES:
        has = {Kind.LEASE: True, Kind.NODE: True}
    kinds = [kind for kind in Kind if has.get(kind)]
    operation_of = np.zeros(len(Kind) + 1, np.int64)
    operation_of[Kind.LIST] = -1
    for place, kind in enumerate(kinds):
        operation_of[kind] = place
    operation_of[-1] = 0 if phase.name == NODES else len(kinds)
    names = tuple(OPERATION_NAMES[kind] for kind in kinds)
    return names if phase.name == NODES else (*names, POD), operation_of


def reserve(workload: PodsWorkload) -> int:
    """Requests kept free for pods that give way, of which one node may have many."""
    if not workload.options.preemption or len({spec.priority for spec in workload.specs}) == 1:
        return 0
    return min(max(node.pods_max for node in workload.nodes), 2000)


def set_phase(share: Share, workload: PodsWorkload, plan: Plan, phase: Phase, purpose: str, start_ns: int) -> None:
    """Fill the PHASE record. Connections, watch and cache stay as they are."""
    plane, store, row = share.plane, workload.store, share.row
    kept = {name: int(row[name]) for name in KEPT}
    plane.phase[:] = 0
    nodes = purpose == WORKING and phase.name == NODES
    pods = purpose == WORKING and not nodes
    leads, schedules = share.number == 0, pods and share.scheduler_number >= 0
    goes_on = pods and phase.name != FILL
    first = len(workload.spec_of) if store.filled and goes_on else 0
    seconds = {OPENING: plan.timeout_s, CLOSING: min(plan.timeout_s, CLOSE_TIMEOUT_S)}.get(purpose, phase.duration_s)
    slots = len(plane.requests)
    fields = {
        **kept,
        "start_ns": start_ns,
        "end_ns": start_ns + int(seconds * 1e9) if seconds else NEVER_NS,
        "opening": purpose == OPENING,
        "closing": purpose == CLOSING,
        "leads": leads,
        "creates": pods and leads,
        "schedules": schedules,
        "nodes": nodes and leads,
        "kubelets": pods and leads,
        "scheduler": max(share.scheduler_number, 0),
        "first": first,
        "next": first,
        # Pods that fitted nowhere before: of these nobody waits for any.
        "issued": kept["unfit"],
        "count": len(workload.nodes) if nodes else len(workload.spec_of),
        "endless": goes_on and (store.lifetime_s > 0 or (store.filled and store.duration_s > 0)),
        "keep": len(workload.spec_of) if store.filled else 0,
        "at_once": store.pods_at_once,
        "reserve": reserve(workload),
        "gap_ns": int(1e9 / phase.rates_ops_s[0]) if phase.rates_ops_s else 0,
        "timeout_ns": int(plan.timeout_s * 1e9),
        "reports": store.reports,
        "events": store.events,
        "lifetime_ns": int(store.lifetime_s * 1e9),
        "lease_ns": int(store.lease_s * 1e9),
        "status_ns": int(store.node_status_s * 1e9),
        "restart_ns": int(store.restart_s * 1e9) if leads and goes_on else 0,
        "restart_at_ns": start_ns + int(store.restart_s * 1e9),
        "slots": slots,
        "steps": len(plane.steps) if leads and phase.name == MEASURED else 0,
    }
    for name, value in fields.items():
        row[name] = value
    plane.shared[:] = 0
    plane.requests["state"] = 0
    plane.kubelets["writing"] = 0
    plane.free_slots[:] = np.arange(slots)[::-1]
