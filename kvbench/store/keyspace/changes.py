"""One change of one key: a new version of it, or its deletion, with all that hangs on it."""

from kvbench.jit import kernel
from kvbench.jit.records import Buffer
from kvbench.rt.buffer import copy
from kvbench.store.keyspace import history, key_hash, tree, watch_subjects
from kvbench.store.keyspace.arena import allocate, allocate_far, join_when_due, release, room_bytes
from kvbench.store.keyspace.attachments import attach, detach
from kvbench.store.keyspace.keyspace_records import NONE, OUT_OF_MEMORY, UNIT_BYTES, Store
from kvbench.store.keyspace.layout import (
    COUNTED,
    LEASED,
    PREVIOUS,
    TOMBSTONE,
    create_of,
    flags_of,
    is_deleted,
    key_at,
    key_bytes,
    key_record_bytes,
    newest_of,
    number_of,
    set_newest,
    version_bytes,
    write_key_head,
    write_version_head,
)

SPARE_BYTES = 1 << 14
"""More than a change takes beside its key and value: tree nodes on a whole path, a block of history, an attachment."""
TOMBSTONE_BYTES = 24
"""More than a deletion takes, history included."""
GROWTH = 8
"""A byte of the log takes no more of the arena: of the smallest put in a transaction (11 bytes, with 3 of a new key and
a lease's id) 64, and TOMBSTONE_BYTES when the key is deleted."""


@kernel
def find_key(store: Store, buf: Buffer, at: int, size: int) -> int:
    """The key ``buf[at : at + size]``, deleted or not; 0 when there is no record of it."""
    return key_hash.find(store, key_hash.hash_key(store, buf, at, size), buf, at, size)


@kernel
def find_or_make_key(store: Store, buf: Buffer, at: int, size: int) -> int:
    """The key ``buf[at : at + size]``, new if it has to be; 0 when there is no room for it."""
    code = key_hash.hash_key(store, buf, at, size)
    key = key_hash.find(store, code, buf, at, size)
    if key != 0:
        return key
    key = allocate(store.spaces[0], store.arena, key_record_bytes(size))
    if key == 0:
        return 0
    write_key_head(store.arena, key, size)
    copy(store.arena, key_at(store.arena, key), buf, at, size)
    if tree.insert(store, key) < 0:
        return 0
    key_hash.insert(store, code, key)
    return key


@kernel
def has_room(store: Store, size: int) -> bool:
    """Whether changes of ``size`` bytes of keys and values in one are sure to find room."""
    return _has_bytes(store, size + (size >> 3) + SPARE_BYTES)


@kernel
def _has_bytes(store: Store, size: int) -> bool:
    """Whether there is room for so many bytes, after joining what is free if need be."""
    space = store.spaces[0]
    return room_bytes(space) >= size or (join_when_due(space, store.arena) and room_bytes(space) >= size)


@kernel
def may_copy(store: Store, copies: int) -> bool:
    """Whether ``copies`` puts with ignore_value, each copying the old value, may be in flight at once."""
    size = int(store.state[0]["value_bytes_max"])
    return 2 * copies * (size + (size >> 3)) <= GROWTH * int(store.state[0]["flight_bytes"])


@kernel
def is_short(store: Store, times: int) -> bool:
    """Whether memory may not suffice for ``times`` the writes in flight plus a delete of every key."""
    state = store.state[0]
    deletions = int(state["keys"]) * TOMBSTONE_BYTES + SPARE_BYTES
    flight = GROWTH * int(state["flight_bytes"])
    return not _has_bytes(store, times * (flight + (flight >> 1)) + deletions + (deletions >> 3))


@kernel
def put(store: Store, key: int, source: Buffer, value_at: int, value_bytes: int, slot: int) -> int:
    """Give a key a new value, of the lease in ``slot`` (NONE: no lease). Returns 0 or OUT_OF_MEMORY.

    The value may lie in the arena itself.
    """
    state, arena = store.state[0], store.arena
    mod = int(state["revision"]) + 1
    previous = newest_of(arena, key)
    flags, create, number = 0, mod, 1
    lease_id = 0
    lives = previous != 0 and not is_deleted(arena, key)
    if previous != 0:
        flags |= PREVIOUS
    if lives:
        flags |= COUNTED
        create = create_of(arena, previous)
        number = number_of(arena, previous) + 1
    if slot != NONE:
        flags |= LEASED
        lease_id = int(store.leases[slot]["id"])
    state["value_bytes_max"] = max(int(state["value_bytes_max"]), value_bytes)
    version = allocate_far(store.spaces[0], arena, version_bytes(flags, value_bytes))
    if version == 0:
        return OUT_OF_MEMORY
    to = write_version_head(arena, version, key, mod, flags, previous, create, number, lease_id, value_bytes)
    copy(arena, to, source, value_at, value_bytes)
    return publish(store, key, version, slot, True)


@kernel
def delete(store: Store, key: int) -> int:
    """Delete a key that exists. Returns 0 or OUT_OF_MEMORY."""
    state, arena = store.state[0], store.arena
    previous = newest_of(arena, key)
    flags = TOMBSTONE | PREVIOUS
    version = allocate(store.spaces[0], arena, version_bytes(flags, 0))
    if version == 0:
        return OUT_OF_MEMORY
    write_version_head(arena, version, key, int(state["revision"]) + 1, flags, previous, 0, 0, 0, 0)
    return publish(store, key, version, NONE, True)


@kernel
def publish(store: Store, key: int, version: int, slot: int, is_change: bool) -> int:
    """Make a version the newest of its key, attached to a lease, known to history. Returns 0 or OUT_OF_MEMORY."""
    state, arena = store.state[0], store.arena
    previous = newest_of(arena, key)
    deleted = flags_of(arena, version) & TOMBSTONE != 0
    if previous != 0 and not is_deleted(arena, key):
        state["keys"] -= 1
        if flags_of(arena, previous) & LEASED:
            detach(store, previous)
    if not deleted:
        state["keys"] += 1
    set_newest(arena, key, version, deleted)
    if slot != NONE and attach(store, slot, key, version) < 0:
        return OUT_OF_MEMORY
    if is_change:
        if history.append(store, version) < 0:
            return OUT_OF_MEMORY
        if state["watchers"] > 0:
            watch_subjects.notify(store, key, int(state["revision"]) + 1)
        state["changes"] += 1
        state["now"] = int(state["revision"]) + 1
    return 0


@kernel
def forget_key(store: Store, key: int) -> None:
    """A deleted key of which no version is left but the deletion: no trace remains."""
    arena, space = store.arena, store.spaces[0]
    at, size = key_at(arena, key), key_bytes(arena, key)
    tree.remove(store, key)
    key_hash.remove(store, key_hash.hash_key(store, arena, at, size), key)
    release(space, arena, newest_of(arena, key), version_bytes(TOMBSTONE | PREVIOUS, 0))
    release(space, arena, key, key_record_bytes(size))


@kernel
def end_entry(store: Store) -> None:
    """All changes of an entry are made: they become the next revision."""
    state = store.state[0]
    if state["changes"] > 0:
        state["revision"] += 1
        state["changes"] = 0
    state["now"] = state["revision"]
    state["leaf_hint"] = 0
    count_bytes(store)


@kernel
def count_bytes(store: Store) -> None:
    """Say how much of the arena is in use.

    Free records that the system had the memory of are taken for the last to be used again.
    """
    state = store.state[0]
    state["used_bytes"] = store.spaces[0]["used_units"] * UNIT_BYTES
    space = store.spaces[0]
    idle = min(int(space["idle_units"]), int(space["free_units"]))
    state["extent_bytes"] = (space["top"] + space["units"] - space["end"] - idle) * UNIT_BYTES
