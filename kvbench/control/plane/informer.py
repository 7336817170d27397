"""What a list or a watch brings, taken into the cache: who is pending, who runs where, who is gone.

The scheduler's own books follow from it. A pod that this thread has placed counts as placed at once; the watch then
confirms that, or says that somebody else was faster.
"""

from kvbench.control.api.api_records import IN_ARENA, IN_READS, Found
from kvbench.control.plane import cache, kubelets, nodes, objects, replacements
from kvbench.control.plane.plane_records import BINDING, BOUND, FAILED, FREE, PENDING, STALE, UNFIT, Plane
from kvbench.jit import kernel
from kvbench.jit.records import Buffer
from kvbench.rt.buffer import copy
from kvbench.rt.hash import hash_bytes
from kvbench.sched import service
from kvbench.sched.service import PUT, REMOVE


@kernel
def observe(plane: Plane, found: Found, now: int) -> None:
    """One object, from the list or the watch."""
    lists = int(plane.api.reader[0]["lists"])
    if found["where"] == IN_ARENA:
        observe_in(plane, plane.api.etcd.arena, plane.api.etcd.arena, found, lists, now)
    elif found["where"] == IN_READS:
        observe_in(plane, plane.api.reads, plane.api.net.rx, found, lists, now)
    else:
        observe_in(plane, plane.api.net.rx, plane.api.net.rx, found, lists, now)


@kernel
def sweep(plane: Plane, lists: int) -> None:
    """A list is complete: what it did not have was deleted while nobody watched."""
    for entry in range(len(plane.entries)):
        known = plane.entries[entry]
        if known["key_bytes"] > 0 and known["revision"] > 0 and known["gone"] == 0 and known["seen"] != lists:
            on_deleted(plane, entry)


@kernel
def observe_in(plane: Plane, keys: Buffer, values: Buffer, found: Found, lists: int, now: int) -> None:
    """The same, with the arrays that hold its key and its value."""
    phase = plane.phase[0]
    key_at, key_bytes = int(found["key_at"]), int(found["key_bytes"])
    if phase["changes_nodes"] == 1 and nodes.is_node(keys, key_at, key_bytes):
        if found["value_bytes"] > 0:
            at, size = int(found["value_at"]), int(found["value_bytes"])
            nodes.observe(plane, keys, key_at, key_bytes, values, at, size, now)
        return
    hashed = hash_bytes(keys, key_at, key_bytes, 0)
    entry = cache.find(plane, hashed, keys, key_at, key_bytes)
    if found["deleted"] == 1:
        if entry >= 0:
            phase["deleted_up_to_ns"] = max(phase["deleted_up_to_ns"], plane.entries[entry]["created_ns"])
            on_deleted(plane, entry)
        return
    at, size, revision = int(found["value_at"]), int(found["value_bytes"]), int(found["revision"])
    from_backup = phase["restores"] == 1 and phase["listing_ns"] > 0
    if entry >= 0:
        known = plane.entries[entry]
        known["seen"] = lists
        if from_backup and (known["revision"] > revision or known["gone"] == 1):
            roll_back(plane, entry)
        elif known["revision"] >= revision:
            return
    if size == 0:
        return
    if not objects.is_pod(values, at, size):
        phase["foreign"] += 1
        return
    name_bytes = objects.node_name_bytes(values, at, size)
    node = -1
    if name_bytes > 0:
        node = objects.look_up(plane.node_index, hash_bytes(values, at + objects.NODE_AT, name_bytes, 0))
    if entry < 0:
        spec = objects.look_up(plane.spec_index, objects.kind_hash(values, at, size))
        if spec < 0 or (node < 0 and name_bytes > 0):
            phase["foreign"] += 1
            return
        entry = cache.add(plane, hashed, keys, key_at, key_bytes)
        if entry < 0:
            phase["left_out"] += 1
            return
        plane.sched.pods.spec[entry] = spec
        plane.entries[entry]["created_ns"] = objects.created_ns(values, at)
        plane.entries[entry]["seen"] = lists
        if from_backup and plane.entries[entry]["created_ns"] <= phase["deleted_up_to_ns"]:
            # Pods are deleted oldest first, so this one had been deleted.
            plane.entries[entry]["restored"] = 1
            phase["issued"] += 1
    known = plane.entries[entry]
    known["revision"] = revision
    if objects.has_failed(values, at):
        on_failed(plane, entry)
    elif node >= 0:
        on_bound(plane, entry, node, values, at, size, now)
    else:
        on_pending(plane, entry, values, at, size)


@kernel
def roll_back(plane: Plane, entry: int) -> None:
    """A list shows a pod in an earlier state than the cache has: forget what has happened to it since."""
    known = plane.entries[entry]
    vacate(plane, entry)
    plane.phase[0]["settled"] -= known["settled"]
    known["state"] = FREE
    known["settled"] = 0
    known["gone"] = 0
    known["restored"] = 1


@kernel
def vacate(plane: Plane, entry: int) -> None:
    """Take a pod out of the books of its kubelet and of the scheduler."""
    kubelets.drop(plane, entry)
    leave_unfit(plane, entry)
    take_away(plane, entry)


@kernel
def take_away(plane: Plane, entry: int) -> None:
    """A pod is on its node no longer, as far as this thread's scheduler knew of it."""
    phase, known = plane.phase[0], plane.entries[entry]
    if plane.sched.pods.node[entry] >= 0:
        service.ask(plane.sched, REMOVE, entry, 0)
        phase["freed"] += 1
    known["node"] = -1


@kernel
def leave_unfit(plane: Plane, entry: int) -> None:
    """A pod that was counted among those that fit nowhere has another state now."""
    if plane.entries[entry]["state"] == UNFIT:
        plane.phase[0]["unfit"] -= 1


@kernel
def on_deleted(plane: Plane, entry: int) -> None:
    """The object is gone. Nobody waits for a pod that never ran any more."""
    if plane.entries[entry]["settled"] == 0:
        plane.entries[entry]["settled"] = 1
        plane.phase[0]["settled"] += 1
        replacements.close(plane, entry, 0)
    vacate(plane, entry)
    plane.entries[entry]["state"] = FREE
    cache.forget(plane, entry)


@kernel
def on_failed(plane: Plane, entry: int) -> None:
    """The pod's kubelet has refused it."""
    vacate(plane, entry)
    cache.release_buffer(plane, entry)
    plane.entries[entry]["state"] = FAILED


@kernel
def on_bound(plane: Plane, entry: int, node: int, values: Buffer, at: int, size: int, now: int) -> None:
    """The pod has a node."""
    phase, known = plane.phase[0], plane.entries[entry]
    is_marked = objects.is_marked(values, at)
    if is_marked and plane.sched.pods.node[entry] >= 0:
        # Its node is closed, and nothing else asks for a pod that ends.
        service.ask(plane.sched, REMOVE, entry, 0)
    if known["state"] != BOUND or known["node"] != node:
        leave_unfit(plane, entry)
        if phase["schedules"] == 1 and plane.sched.pods.node[entry] != node and not is_marked:
            take_away(plane, entry)
            service.ask(plane.sched, PUT, entry, node)
        known["state"] = BOUND
        known["node"] = node
        cache.release_buffer(plane, entry)
    if phase["kubelets"] == 1:
        kubelets.on_bound(plane, entry, values, at, size, now)


@kernel
def on_pending(plane: Plane, entry: int, values: Buffer, at: int, size: int) -> None:
    """The pod waits for a node: keep its object, which whoever binds it writes back."""
    phase, known = plane.phase[0], plane.entries[entry]
    if phase["schedules"] == 0 or known["state"] == BOUND or known["state"] == FAILED:
        return
    if known["buffer"] < 0:
        known["buffer"] = cache.take_buffer(plane)
        if known["buffer"] < 0 or size > phase["buffer_bytes"] - phase["key_room"]:
            phase["left_out"] += 1
            return
    begin = int(known["buffer"]) * int(phase["buffer_bytes"])
    copy(plane.arena, begin, plane.keys, entry * int(phase["key_room"]), int(known["key_bytes"]))
    copy(plane.arena, begin + int(phase["key_room"]), values, at, size)
    known["value_bytes"] = size
    if known["state"] == BINDING:
        # The answer to the binding that is under way, which will be a refusal, puts it back into the queue.
        return
    if known["state"] == FREE or known["state"] == STALE or known["state"] == PENDING:
        cache.enqueue(plane, entry, level_of(plane, entry))


@kernel
def level_of(plane: Plane, entry: int) -> int:
    """The queue of a pod: by priority, and among several schedulers first those that are nobody else's."""
    phase = plane.phase[0]
    level = int(plane.specs[int(plane.sched.pods.spec[entry])]["level"])
    if phase["schedulers"] == 1:
        return level
    own = int(plane.entries[entry]["hash"]) % int(phase["schedulers"]) == phase["scheduler"]
    return 2 * level + (0 if own else 1)
