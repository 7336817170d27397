"""Pods that have to leave their nodes, and what a node finds that has come back.

Nothing lists the pods of one node: now and then all pods are gone through, each once, as far as there is room for
requests. What has to be written of a pod is put together anew from what its object was made of.
"""

from kvbench.control.plane import cache, creating, kubelets, nodes, objects, requests
from kvbench.control.plane.plane_records import (
    BOUND,
    DELETE,
    DONE,
    DRAIN,
    DRAINED,
    EMPTIED,
    ENDING,
    HELD,
    HERE,
    MARK,
    MARKED,
    NONE,
    UNDER_WAY,
    WAITING_FOR_NODE,
    WANTED,
    PhaseState,
    Plane,
)
from kvbench.control.plane.requests import COMPARE_FAILED
from kvbench.jit import kernel
from kvbench.load.load_records import NEVER_NS

EVERY_NS = 20_000_000
HELD_NS = 100_000_000
"""What a disruption budget has refused is asked for again after so long."""


@kernel
def look(plane: Plane, now: int) -> int:
    """Go through the pods, if that is due. Returns when it is due again."""
    phase = plane.phase[0]
    if phase["sweep"] == DONE:
        return NEVER_NS
    if now < phase["sweep_ns"]:
        return int(phase["sweep_ns"])
    if phase["sweep_at"] == 0:
        phase["sweep_ns"] = now + EVERY_NS
        if nodes.count_unseen(plane) > 0:
            # Else pods would go from one node that is away to another.
            return int(phase["sweep_ns"])
        phase["sweep"] = UNDER_WAY
        phase["held"] = 0
        phase["sweep_quiet"] = 1 if phase["ending"] == 0 and phase["missing"] <= phase["unfit"] else 0
        for event in range(len(plane.incidents)):
            plane.incidents[event]["held"] = 0
        count_allowed(plane)
    while phase["sweep_at"] < len(plane.entries):
        if not requests.has_room(plane, phase) or phase["buffers"] == 0 or is_enough(phase):
            return now + EVERY_NS
        consider(plane, int(phase["sweep_at"]), now)
        phase["sweep_at"] += 1
    phase["sweep_at"] = 0
    phase["sweep_ns"] = now + (HELD_NS if phase["held"] > 0 else EVERY_NS)
    if phase["sweep"] == UNDER_WAY:
        phase["sweep"] = DONE
        if phase["held"] > 0:
            phase["sweep"] = HELD if phase["sweep_quiet"] == 1 and phase["ending"] == 0 else WANTED
    return int(phase["sweep_ns"])


@kernel
def is_enough(phase: PhaseState) -> bool:
    """Whether as many pods are on their way from one node to another as may be: more would hold up their bindings."""
    return bool(phase["ending"] + max(int(phase["missing"] - phase["unfit"]), 0) >= phase["at_once"])


@kernel
def count_allowed(plane: Plane) -> None:
    """Set how many pods each disruption budget lets go now: those that run beyond the least."""
    budgets = plane.sched.budgets
    count = len(budgets.least)
    for budget in range(count):
        budgets.left[budget] = -budgets.least[budget]
    for entry in range(len(plane.entries)):
        known = plane.entries[entry]
        if known["accepted"] == 0 or known["fate"] != NONE or not nodes.is_alive(plane, int(known["node"])):
            continue
        for budget in range(count):
            budgets.left[budget] += budgets.member[int(plane.sched.pods.spec[entry]) * count + budget]


@kernel
def may_go(plane: Plane, entry: int) -> bool:
    """Whether all disruption budgets let a pod go; they then count it as gone."""
    budgets, spec = plane.sched.budgets, int(plane.sched.pods.spec[entry])
    count = len(budgets.least)
    for budget in range(count):
        if budgets.member[spec * count + budget] == 1 and budgets.left[budget] <= 0:
            return False
    for budget in range(count):
        budgets.left[budget] -= budgets.member[spec * count + budget]
    return True


@kernel
def consider(plane: Plane, entry: int, now: int) -> None:
    """Do with a pod what its node's state asks for."""
    known = plane.entries[entry]
    if known["key_bytes"] == 0 or known["state"] != BOUND or known["gone"] == 1:
        return
    kubelet, fate = plane.kubelets[int(known["node"])], int(known["fate"])
    where = int(kubelet["state"])
    if kubelet["dirty"] != 0:
        # Schedulers are to learn of it first.
        return
    if where == EMPTIED and (fate == NONE or fate == WAITING_FOR_NODE):
        mark(plane, entry, now)
    elif where == DRAINED and fate == NONE and known["accepted"] == 1:
        if may_go(plane, entry):
            remove(plane, entry, DRAIN, now)
        else:
            plane.phase[0]["held"] += 1
            plane.incidents[int(kubelet["event"]) - 1]["held"] += 1
    elif where == HERE and fate == MARKED and known["requests"] == 0:
        remove(plane, entry, DELETE, now)
    elif where == HERE and fate == WAITING_FOR_NODE:
        known["fate"] = NONE
        buffer = cache.take_buffer(plane)
        size = rebuild(plane, entry, buffer)
        begin = buffer * int(plane.phase[0]["buffer_bytes"]) + int(plane.phase[0]["key_room"])
        kubelets.on_bound(plane, entry, plane.arena, begin, size, now)
        cache.give_buffer(plane, buffer)


@kernel
def rebuild(plane: Plane, entry: int, buffer: int) -> int:
    """Write a bound pod's key and object into a buffer, as its creator and its scheduler did. Returns its length."""
    phase, known = plane.phase[0], plane.entries[entry]
    key_bytes = requests.key_of(plane, entry, buffer)
    size = objects.compose(plane, buffer, key_bytes, int(plane.sched.pods.spec[entry]), int(known["created_ns"]))
    kubelet = plane.kubelets[int(known["node"])]
    begin = buffer * int(phase["buffer_bytes"]) + int(phase["key_room"])
    objects.set_node(plane.arena, begin, size, plane.texts, int(kubelet["name_at"]), int(kubelet["name_bytes"]))
    return size


@kernel
def mark(plane: Plane, entry: int, now: int) -> None:
    """Mark a pod for deletion: its node, which does not answer, cannot end it."""
    phase, known = plane.phase[0], plane.entries[entry]
    buffer = cache.take_buffer(plane)
    size = rebuild(plane, entry, buffer)
    begin = buffer * int(phase["buffer_bytes"]) + int(phase["key_room"])
    objects.set_phase(plane.arena, begin, objects.UNKNOWN)
    key_bytes, revision = int(known["key_bytes"]), int(known["revision"])
    begun(plane, entry, requests.prepare(plane, MARK, entry, buffer, key_bytes, size, revision, now))


@kernel
def begun(plane: Plane, entry: int, slot: int) -> None:
    """A pod's end is under way. The request notes which event is behind it: the pod may have no node any more then."""
    known = plane.entries[entry]
    plane.requests[slot]["for_entry"] = plane.kubelets[int(known["node"])]["event"] - 1
    known["requests"] += 1
    known["fate"] = ENDING
    plane.phase[0]["ending"] += 1


@kernel
def remove(plane: Plane, entry: int, kind: int, now: int) -> None:
    """Delete a pod."""
    slot = requests.delete(plane, kind, entry, cache.take_buffer(plane), now)
    if kind == DRAIN:
        begun(plane, entry, slot)
    else:
        plane.entries[entry]["requests"] += 1


@kernel
def on_answer(plane: Plane, slot: int, code: int, now: int) -> None:
    """A pod was evicted or marked: another one is made at once. Or it had changed, and is looked at again."""
    phase, request = plane.phase[0], plane.requests[slot]
    entry, buffer = int(request["entry"]), int(request["buffer"])
    known = plane.entries[entry]
    phase["ending"] -= 1
    known["requests"] -= 1
    if code != 0:
        known["fate"] = WAITING_FOR_NODE if code == COMPARE_FAILED and known["accepted"] == 0 else NONE
        phase["sweep"] = WANTED
        cache.give_buffer(plane, buffer)
    else:
        known["fate"] = MARKED
        phase["ringed"] += known["living"]
        if known["settled"] == 1:
            phase["settled"] -= 1
        known["settled"] = 1
        event, spec = int(request["for_entry"]), int(plane.sched.pods.spec[entry])
        creating.replace(plane, entry, buffer, int(request["key_bytes"]), spec, event, now)
    if known["gone"] == 1:
        cache.forget(plane, entry)
