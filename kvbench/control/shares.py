"""The threads that place pods: what each of them has, and what it is told for a phase."""

import time
from dataclasses import replace

import numpy as np
import numpy.typing as npt

from kvbench.config.pods import MEASURED, PodsWorkload
from kvbench.config.pods_events import DIE, DRAIN
from kvbench.config.pods_run import FILL, NODES
from kvbench.control.plane.loop import run
from kvbench.control.plane.plane_records import BOUND, OPERATION_NAMES, POD, Action, PhaseState, Plane
from kvbench.control.tables import Store, entries_of, new_plane
from kvbench.jit.records import Numbers
from kvbench.load import seen
from kvbench.load.interface import EngineError
from kvbench.load.plan import Phase, Plan
from kvbench.load.threads import CLOSING, OPENING, WORKING, LoopThread, end_ns
from kvbench.sched.columns import ClusterError
from kvbench.sched.scheduler import Scheduler
from kvbench.sched.state import Reason

KEPT = (
    "object_bytes", "head_bytes", "key_room", "buffer_bytes", "node_bytes", "resources", "entries", "buffers", "wide",
    "seed", "schedulers", "connected", "unfit_head", "unfit", "pending", "living_head", "living_tail", "replaced",
    "synced", "changes_nodes", "listing_ns", "deleted_up_to_ns",
)  # fmt: skip
"""Fields of PhaseState that carry over to the next phase."""


class Share(LoopThread):
    """One control-plane thread. Number 0 creates the pods and runs the kubelets."""

    role = "control"
    row: PhaseState

    def __init__(self, number: int, scheduler_number: int, plane: Plane, scheduler: Scheduler) -> None:
        super().__init__(number, plane.phase[0], plane.shared, plane.api.net, plane.api.etcd)
        self.scheduler_number = scheduler_number
        """-1: it does not schedule."""
        self.plane = plane
        self.scheduler = scheduler
        self.taker = seen.Taker(plane.record.seen)
        self.begun_ns = time.monotonic_ns()

    def pods(self, chosen: npt.NDArray[np.bool_]) -> dict[str, str]:
        """The keys of the ``chosen`` entries of its cache, each with its node's name, or "" while it has none."""
        plane, room = self.plane, int(self.row["key_room"])
        names = [*(node.name for node in self.scheduler.nodes), ""]
        places = np.flatnonzero(chosen & (plane.entries["gone"] == 0) & (plane.entries["key_bytes"] > 0))
        entries = plane.entries[places]
        nodes = np.where(entries["state"] == BOUND, entries["node"], -1)
        return {
            bytes(plane.keys[at * room : at * room + size]).decode(): names[node]
            for at, size, node in zip(places.tolist(), entries["key_bytes"].tolist(), nodes.tolist(), strict=True)
        }

    def run_loop(self) -> None:
        """Run one phase."""
        run(self.plane)


def new_share(workload: PodsWorkload, store: Store, common: Numbers, number: int) -> Share:
    """A thread that knows nothing yet. Raises EngineError for nodes that no scheduler takes."""
    pods = len(workload.spec_of)
    room = np.zeros(entries_of(workload), np.int64)
    # What the pods that will be seen look like is only known of those that are to be created.
    room[:pods] = workload.spec_of
    try:
        scheduler = Scheduler(workload.nodes, workload.specs, room, workload.options)
    except ClusterError as problem:
        raise EngineError(f"{workload.name}: {problem}") from None
    first = number % len(store.addresses)
    rotated = replace(store, addresses=store.addresses[first:] + store.addresses[:first])
    plane = new_plane(workload, scheduler, rotated, common)
    close_absent(scheduler, plane)
    # Where schedulers are killed, the first thread has none.
    return Share(number, number - workload.kills_schedulers, plane, scheduler)


def close_absent(scheduler: Scheduler, plane: Plane) -> None:
    """Nodes that have yet to join take no pods."""
    closed = plane.kubelets["closed"] == 1
    reasons = scheduler.state.views.reason.reshape(-1, len(closed))
    reasons[(reasons == Reason.FITS) & closed] = Reason.UNSCHEDULABLE


def operations_of(workload: PodsWorkload, phase: Phase) -> tuple[tuple[str, ...], Numbers]:
    """The recorder's operations, those that this workload has, and which of them each Action is."""
    store = workload.store
    has = {
        Action.CREATE: True,
        Action.BIND: True,
        Action.REPORT: store.reports > 0,
        Action.REFUSE: workload.schedulers > 1
        or workload.kills_schedulers
        or workload.changes_nodes
        or bool(workload.faults),
        Action.LEASE: store.lease_s > 0,
        Action.NODE: store.node_status_s > 0 or workload.changes_nodes,
        Action.DELETE: store.lifetime_s > 0 or store.filled,
        Action.EVICT: workload.options.preemption and len({spec.priority for spec in workload.specs}) > 1,
        Action.EVENT: store.events > 0,
        Action.READ: store.reads > 0,
        Action.LIST: store.restart_s > 0 or workload.kills_schedulers,
        Action.DRAIN: any(event.what == DRAIN for event in workload.events),
        Action.MARK: any(event.what == DIE for event in workload.events),
    }
    if phase.name == NODES:
        has = {Action.LEASE: True, Action.NODE: True}
    kinds = [kind for kind in Action if has.get(kind)]
    operation_of = np.zeros(len(Action) + 1, np.int64)
    operation_of[Action.LIST] = -1
    for place, kind in enumerate(kinds):
        operation_of[kind] = place
    operation_of[-1] = 0 if phase.name == NODES else len(kinds)
    names = tuple(OPERATION_NAMES[kind] for kind in kinds)
    if phase.name == NODES:
        return names, operation_of
    return (*names, POD, *(("list_nodes", "list_leases") if store.restart_s else ())), operation_of


def reserve(workload: PodsWorkload) -> int:
    """Requests kept free for pods that give way, of which one node may have many."""
    if not workload.options.preemption or len({spec.priority for spec in workload.specs}) == 1:
        return 0
    return min(max(node.pods_max for node in workload.nodes), 2000)


def set_phase(share: Share, workload: PodsWorkload, plan: Plan, phase: Phase, purpose: str, start_ns: int) -> None:
    """Fill the phase record. Connections, watch and cache stay as they are."""
    plane, store = share.plane, workload.store
    kept = {name: int(plane.phase[name][0]) for name in KEPT}
    plane.phase[:] = 0
    nodes = purpose == WORKING and phase.name == NODES
    pods = purpose == WORKING and not nodes
    leads, schedules = share.number == 0, pods and share.scheduler_number >= 0
    goes_on = pods and phase.name != FILL
    first = len(workload.spec_of) if store.filled and goes_on else 0
    slots = len(plane.requests)
    fields = {
        **kept,
        "start_ns": start_ns,
        "end_ns": end_ns(plan, phase, purpose, start_ns),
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
        "pace_ns": plan.pace_ns * (workload.schedulers + workload.kills_schedulers),
        "timeout_ns": int(plan.timeout_s * 1e9),
        "reports": store.reports if goes_on else 0,
        "reads": store.reads if goes_on else 0,
        "events": store.events if goes_on else 0,
        "lifetime_ns": int(store.lifetime_s * 1e9),
        "leases": (int(store.lease_s * 1e9) if goes_on else 0, 0),
        "statuses": (int(store.node_status_s * 1e9) if goes_on else 0, 0),
        # Preemption needs its victims to be in the store first.
        "prefills": pods and phase.name == FILL and not reserve(workload),
        "restores": workload.restores,
        "slots": slots,
        "steps": len(plane.steps) if leads and phase.name == MEASURED else 0,
    }
    for name, value in fields.items():
        plane.phase[name] = value
    plane.shared[:] = 0
    plane.requests["state"] = 0
    plane.kubelets["writing"] = plane.kubelets["renewing"] = 0
    plane.free_slots[:] = np.arange(slots)[::-1]
