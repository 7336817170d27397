"""The lease renewals and node statuses that kubelets send on a fixed schedule, however slow the store is."""

from kvbench.control.plane import kubelets, nodes, requests
from kvbench.control.plane.plane_records import HEARTBEATS_MAX, LEASE, NODE, Plane, Pulse
from kvbench.jit import kernel
from kvbench.load.load_records import NEVER_NS

BATCH_NS = 1_000_000
"""The thread wakes for heartbeats at most this often."""


@kernel
def due_ns(start_ns: int, number: int, every_ns: int, nodes: int) -> int:
    """When heartbeat ``number`` is due. The nodes take turns, spread evenly over the interval."""
    return start_ns + number // nodes * every_ns + number % nodes * every_ns // nodes


@kernel
def send_due(plane: Plane, pulse: Pulse, kind: int, now: int) -> int:
    """Issue the heartbeats of one kind (LEASE or NODE) that are due. Returns when to call again.

    Latency counts from the due time. Like a kubelet, a node skips its turn while its previous write is unanswered.
    """
    phase, count = plane.phase[0], len(plane.kubelets) - int(plane.phase[0]["spare_nodes"])
    if pulse["every_ns"] == 0:
        return NEVER_NS
    while True:
        due = due_ns(int(phase["start_ns"]), int(pulse["next"]), int(pulse["every_ns"]), count)
        if due > now or (kind == LEASE and phase["heartbeats"] >= HEARTBEATS_MAX):
            return max(due, now + BATCH_NS)
        node = int(pulse["next"]) % count
        busy = plane.kubelets[node]["renewing"] if kind == LEASE else plane.kubelets[node]["writing"]
        if nodes.is_alive(plane, node) and busy == 0:
            slot = kubelets.write_status(plane, node, due) if kind == NODE else kubelets.write_lease(plane, node, due)
            if slot < 0:
                return now + BATCH_NS
            plane.requests[slot]["heartbeat"] = 1
            phase["heartbeats"] += 1
        pulse["next"] += 1


@kernel
def abandon(plane: Plane, pulse: Pulse, kind: int, until_ns: int, now: int) -> None:
    """Count the heartbeats that were due by ``until_ns`` but never issued as failed."""
    count = len(plane.kubelets) - int(plane.phase[0]["spare_nodes"])
    while pulse["every_ns"] > 0:
        due = due_ns(int(plane.phase[0]["start_ns"]), int(pulse["next"]), int(pulse["every_ns"]), count)
        if due > until_ns:
            return
        if nodes.is_alive(plane, int(pulse["next"]) % count):
            requests.count_not_sent(plane, kind, due, now)
        pulse["next"] += 1
