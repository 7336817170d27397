"""Pods made in place of others: which event each belongs to, and when it ran. Its number ends its name."""

from kvbench.control.plane.objects import DOT
from kvbench.control.plane.plane_records import Plane
from kvbench.jit import kernel


@kernel
def find(plane: Plane, entry: int) -> int:
    """The position of a pod in ``replacements``, -1: it stands for no other, or that was forgotten."""
    phase, known = plane.phase[0], plane.entries[entry]
    if phase["replaced"] == 0 or known["key_bytes"] == 0:
        return -1
    begin = entry * int(phase["key_room"])
    at, number, factor = begin + int(known["key_bytes"]) - 1, 0, 1
    while at > begin and plane.keys[at] >= 48 and plane.keys[at] <= 57:
        number += factor * (int(plane.keys[at]) - 48)
        factor *= 10
        at -= 1
    if plane.keys[at] != DOT:
        return -1
    place = number % len(plane.replacements)
    return place if plane.replacements[place]["hash"] == known["hash"] else -1


@kernel
def add(plane: Plane, entry: int, number: int, hashed: int, event: int) -> None:
    """Note the replacement ``number`` of a pod that ``event`` ends; -1: that its kubelet has refused.

    One that is refused goes on standing for the pod that it was to replace.
    """
    phase, old = plane.phase[0], find(plane, entry)
    new = plane.replacements[number % len(plane.replacements)]
    if new["open"] == 1:
        phase["missing"] -= 1
    stands = old >= 0 and plane.replacements[old]["open"] == 1
    if event >= 0:
        plane.incidents[event]["pods"] += 1
        if stands:
            # The pod that it stood for is missing because of this event now.
            plane.incidents[int(plane.replacements[old]["event"])]["pods"] -= 1
    new["event"] = plane.replacements[old]["event"] if stands and event < 0 else event
    new["hash"] = hashed
    new["bound_ns"] = 0
    new["open"] = 1 if stands or event >= 0 else 0
    if stands:
        plane.replacements[old]["open"] = 0
    elif event >= 0:
        phase["missing"] += 1


@kernel
def close(plane: Plane, entry: int, now: int) -> None:
    """A pod runs, or (``now`` 0) never will: if it stands for another one, that one is missing no more."""
    place = find(plane, entry)
    if place < 0 or plane.replacements[place]["open"] == 0:
        return
    row = plane.replacements[place]
    row["open"] = 0
    plane.phase[0]["missing"] -= 1
    if now > 0:
        row["bound_ns"] = now
        incident = plane.incidents[row["event"]]
        incident["bound"] += 1
        incident["last_ns"] = now
