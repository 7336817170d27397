"""What a thread knows of the pods in the store: by key, with the queue of those that have no node."""

from kvbench.control.plane.plane_records import FREE, PENDING, UNFIT, Plane
from kvbench.jit import kernel
from kvbench.jit.records import Buffer
from kvbench.rt.buffer import copy, equal

PATIENCE_NS = 1_000_000_000


@kernel
def find(plane: Plane, hashed: int, keys: Buffer, at: int, size: int) -> int:
    """The entry of a key, or -1."""
    mask, room = len(plane.by_key) - 1, int(plane.phase[0]["key_room"])
    place = hashed & mask
    while plane.by_key[place] != 0:
        entry = int(plane.by_key[place]) - 1
        known = plane.entries[entry]
        if known["hash"] == hashed and known["key_bytes"] == size and equal(plane.keys, entry * room, keys, at, size):
            return entry
        place = (place + 1) & mask
    return -1


@kernel
def add(plane: Plane, hashed: int, keys: Buffer, at: int, size: int) -> int:
    """A new entry for a key, or -1: there is no room."""
    phase = plane.phase[0]
    if phase["entries"] == 0 or size > phase["key_room"]:
        return -1
    phase["entries"] -= 1
    entry = int(plane.free_entries[phase["entries"]])
    mask = len(plane.by_key) - 1
    place = hashed & mask
    while plane.by_key[place] != 0:
        place = (place + 1) & mask
    plane.by_key[place] = entry + 1
    copy(plane.keys, entry * int(phase["key_room"]), keys, at, size)
    known = plane.entries[entry]
    known["hash"] = hashed
    known["key_bytes"] = size
    known["state"] = FREE
    known["node"] = -1
    known["buffer"] = -1
    known["revision"] = 0
    known["bound_ns"] = 0
    known["queued"] = 0
    known["awaits"] = 0
    known["reports"] = 0
    known["accepted"] = 0
    known["settled"] = 0
    known["requests"] = 0
    known["gone"] = 0
    known["living"] = 0
    known["seen"] = 0
    known["fate"] = 0
    known["restored"] = 0
    return entry


@kernel
def remove(plane: Plane, entry: int) -> None:
    """Forget a key. Those behind it that had to give way to others move up."""
    mask, index = len(plane.by_key) - 1, plane.by_key
    hole = int(plane.entries[entry]["hash"]) & mask
    while index[hole] != entry + 1:
        hole = (hole + 1) & mask
    place = hole
    while True:
        place = (place + 1) & mask
        other = int(index[place])
        if other == 0:
            break
        home = int(plane.entries[other - 1]["hash"]) & mask
        if (place - home) & mask >= (place - hole) & mask:
            index[hole] = other
            hole = place
    index[hole] = 0
    release_buffer(plane, entry)
    plane.entries[entry]["state"] = FREE
    plane.entries[entry]["key_bytes"] = 0
    phase = plane.phase[0]
    plane.free_entries[phase["entries"]] = entry
    phase["entries"] += 1


@kernel
def take_buffer(plane: Plane) -> int:
    """Room for a key and its object, or -1."""
    phase = plane.phase[0]
    if phase["buffers"] == 0:
        return -1
    phase["buffers"] -= 1
    return int(plane.free_buffers[phase["buffers"]])


@kernel
def give_buffer(plane: Plane, buffer: int) -> None:
    """Take it back."""
    phase = plane.phase[0]
    plane.free_buffers[phase["buffers"]] = buffer
    phase["buffers"] += 1


@kernel
def release_buffer(plane: Plane, entry: int) -> None:
    """A pod's object is not needed any more."""
    known = plane.entries[entry]
    if known["buffer"] >= 0:
        give_buffer(plane, int(known["buffer"]))
        known["buffer"] = -1


@kernel
def enqueue(plane: Plane, entry: int, level: int) -> None:
    """Put a pod at the end of the queue of its priority; once, however often it is asked for."""
    known, row = plane.entries[entry], plane.levels[level]
    known["state"] = PENDING
    if known["queued"] == 1:
        return
    known["queued"] = 1
    known["next"] = -1
    if row["head"] < 0:
        row["head"] = entry
    else:
        plane.entries[int(row["tail"])]["next"] = entry
    row["tail"] = entry
    plane.phase[0]["pending"] += 1


@kernel
def dequeue(plane: Plane, now: int) -> int:
    """The pod whose turn it is, or -1. Some that are found in the queue have got a node, or are gone, meanwhile.

    Among several schedulers each pod has one that takes it at once; the others do when it has waited for long.
    """
    shared = plane.phase[0]["schedulers"] > 1
    for level in range(len(plane.levels)):
        row = plane.levels[level]
        patience = PATIENCE_NS if shared and level & 1 == 1 else 0
        while row["head"] >= 0:
            entry = int(row["head"])
            known = plane.entries[entry]
            if known["state"] == PENDING and known["gone"] == 0 and now - known["created_ns"] < patience:
                break
            row["head"] = known["next"]
            known["queued"] = 0
            plane.phase[0]["pending"] -= 1
            if known["gone"] == 1:
                forget(plane, entry)
            elif known["state"] == PENDING:
                return entry
    return -1


@kernel
def put_aside(plane: Plane, entry: int) -> None:
    """A pod fits nowhere as things are."""
    phase, known = plane.phase[0], plane.entries[entry]
    known["state"] = UNFIT
    known["queued"] = 1
    known["next"] = phase["unfit_head"]
    phase["unfit_head"] = entry
    phase["unfit"] += 1


@kernel
def bring_back(plane: Plane) -> int:
    """A pod that was put aside, taken from there, or -1: none is."""
    phase = plane.phase[0]
    entry = int(phase["unfit_head"])
    if entry >= 0:
        known = plane.entries[entry]
        phase["unfit_head"] = known["next"]
        known["queued"] = 0
    return entry


@kernel
def forget(plane: Plane, entry: int) -> None:
    """A pod is gone from the store: from here too, as soon as no list has it and no request is under way for it."""
    known = plane.entries[entry]
    known["gone"] = 1
    if known["queued"] == 0 and known["requests"] == 0 and known["living"] == 0:
        remove(plane, entry)
