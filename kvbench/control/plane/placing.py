"""The scheduler: takes pods from the queue, decides, and binds each on the revision that it saw."""

from kvbench.control.plane import cache, informer, objects, requests
from kvbench.control.plane.plane_records import BIND, BINDING, EVICT, STALE, UNFIT, Plane
from kvbench.jit import kernel
from kvbench.rt import clock
from kvbench.sched import service
from kvbench.sched.service import PLACE

RETRY_UNFIT_NS = 1_000_000_000
"""Pods that fit nowhere are tried again when others have left nodes since, but not more often than this."""


@kernel
def place_pending(plane: Plane, now: int) -> None:
    """Decide about pods in the queue, as far as there is room for requests."""
    phase = plane.phase[0]
    if phase["unfit"] > 0 and phase["freed"] != phase["freed_seen"] and now >= phase["retry_unfit_ns"]:
        retry_unfit(plane, now)
    if phase["pending"] == 0:
        return
    decided = 0
    while phase["slots"] > phase["reserve"] and requests.has_room(plane, phase):
        entry = cache.dequeue(plane, now)
        if entry < 0:
            break
        decided += 1
        asked_ns = clock.monotonic_ns(plane.scratch)
        node = service.ask(plane.sched, PLACE, entry, 0)
        phase["deciding_ns"] += clock.monotonic_ns(plane.scratch) - asked_ns
        if node < 0:
            cache.put_aside(plane, entry)
            continue
        known = plane.entries[entry]
        known["node"] = node
        known["state"] = BINDING
        known["awaits"] = 0
        victims = int(plane.sched.general[0]["victims"])
        if victims > 0:
            evict(plane, entry, victims, now)
        if known["awaits"] == 0:
            bind(plane, entry, now)
    phase["decisions"] += decided


@kernel
def retry_unfit(plane: Plane, now: int) -> None:
    """Put all pods that fit nowhere back into the queue."""
    phase = plane.phase[0]
    phase["freed_seen"] = phase["freed"]
    phase["retry_unfit_ns"] = now + RETRY_UNFIT_NS
    entry = cache.bring_back(plane)
    while entry >= 0:
        known = plane.entries[entry]
        if known["gone"] == 1:
            cache.forget(plane, entry)
        elif known["state"] == UNFIT:
            phase["unfit"] -= 1
            cache.enqueue(plane, entry, informer.level_of(plane, entry))
        entry = cache.bring_back(plane)


@kernel
def bind(plane: Plane, entry: int, now: int) -> None:
    """Write the pod's object back with its node's name in it, if it is still as it was seen."""
    phase, known = plane.phase[0], plane.entries[entry]
    kubelet = plane.kubelets[int(known["node"])]
    buffer, size = int(known["buffer"]), int(known["value_bytes"])
    begin = buffer * int(phase["buffer_bytes"]) + int(phase["key_room"])
    name_at, name_bytes = int(kubelet["name_at"]), int(kubelet["name_bytes"])
    if buffer < 0 or not objects.set_node(plane.arena, begin, size, plane.texts, name_at, name_bytes):
        phase["left_out"] += 1
        known["state"] = STALE
        return
    revision = int(known["revision"])
    requests.prepare(plane, BIND, entry, buffer, int(known["key_bytes"]), size, revision, now)
    known["requests"] += 1


@kernel
def evict(plane: Plane, entry: int, victims: int, now: int) -> None:
    """Delete the pods that give way; ``entry`` is bound when all are gone."""
    phase = plane.phase[0]
    phase["evicted"] += victims
    for at in range(victims):
        victim = int(plane.sched.work.victims[at])
        buffer = cache.take_buffer(plane)
        if buffer < 0 or phase["slots"] == 0:
            phase["left_out"] += 1
            return
        slot = requests.delete(plane, EVICT, victim, buffer, now)
        plane.requests[slot]["for_entry"] = entry
        plane.entries[victim]["requests"] += 1
        plane.entries[entry]["awaits"] += 1
        plane.entries[entry]["requests"] += 1
