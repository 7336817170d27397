"""Records of the state machine, and its capacities. Sizes and positions are int64; revisions are below 2**47.

Keys, versions, tree nodes and history blocks lie in one arena of bytes. A *reference* is a place there in units of 4
bytes; 0 is none. What a reference of each kind points to is described in ``layout``.
"""

import mmap
from enum import IntEnum
from typing import Annotated, NamedTuple, TypedDict, cast

import numpy as np
import numpy.typing as npt

from kvbench.jit import bundle, kernel
from kvbench.jit.records import Buffer, Int64, Numbers, R, Table, dtype_of, new_table
from kvbench.rt.buffer import fill
from kvbench.rt.rng import mix
from kvbench.wire import protobuf
from kvbench.wire.protobuf import write_varint


class StoreCode(IntEnum):
    """What kernels of this package return beside StoreErrors; all in rt.codes.STORE."""

    NO_ROOM = -1100
    """A response does not fit into what the caller offers; nothing has happened."""
    OUT_OF_MEMORY = -1101
    """The arena is full. The state may be half changed: the member must stop, and its log stays good."""
    TABLE_FULL = -1102
    """No more leases, watchers or streams than the table holds."""
    DAMAGED = -1103
    """Bytes that are no dump of a state."""


NO_ROOM, OUT_OF_MEMORY, TABLE_FULL, DAMAGED = (int(code) for code in StoreCode)

NONE = -1
UNIT_BYTES = 4
SMALL_UNITS = 256
"""Records of up to so many units have a class of their own size; larger ones share classes, 8 to each doubling."""
CLASSES = 416
"""Enough for records of 2**28 bytes."""
RECORD_BYTES_MAX = 1 << 27
KEY_BYTES_MIN = 28
"""No key takes less of the arena: its record, a version, its place in the tree."""
HEADER_BYTES_MAX = 64
"""Room that any response's header needs."""
PATH_LEVELS = 16
"""More than the levels of a tree of 2**32 keys."""
VISITS_MAX = 256
"""More than the levels of a treap of as many ranges as there can be watchers (about 50)."""
CHAIN_EVENTS = 64
"""Events of one key that a watcher collects at a time from the key's versions."""
TXN_DEPTH_MAX = 130
"""etcd's limit of 128 operations, nested ones counted against what is left, allows no deeper nesting."""
WALK_MAX = 1 << 22
"""Keys that a transaction's ranges may go through before the last one: nobody is served meanwhile."""
HISTORY_BLOCK_ENTRIES = 1024
LOOKUPS = 32
"""Log entries whose keys are looked up together."""
BUCKETS_MIN = 64
LEAF_UNITS = 64
ROOT_AT, ROOT_UNITS = 16, LEAF_UNITS
"""Where the leaf of an empty tree is."""
FIELDS = 4 * protobuf.FIELDS


class Space(TypedDict):
    """What is used and free of an array of bytes."""

    units: Int64  # capacity; behind it the array has a bit for each unit, and one more
    spare_units: Int64  # free records are split and joined before less than this is left untouched
    large_units: Int64  # more than twice the largest record: free ones from this size on have room for any
    top: Int64  # first unit untouched
    end: Int64  # behind the last one
    used_units: Int64
    free_units: Int64  # in the lists below
    room_units: Int64  # in those of ``large_units`` or more
    released_units: Int64  # given back since free records were joined last
    idle_units: Int64  # of free records, whose memory the system had back when it was last given any
    free: Annotated[Numbers, np.int64, CLASSES]  # first free record of each class


SPACE = dtype_of(Space)


class Lease(TypedDict):
    id: Int64  # 0: this slot is free
    ttl_s: Int64  # as granted
    keys: Int64  # attached now
    first: Int64  # reference of the first ATTACHMENT
    next: Int64  # slot: next in its bucket, or next free one
    bucket: Int64  # 1 + slot: first of this bucket (which has nothing to do with this lease), 0: none


class Lookup(TypedDict):
    """The search for the key of a log entry that is about to be applied: see ``ahead``."""

    stage: Int64
    key_at: Int64
    key_bytes: Int64
    hash: Int64
    record: Int64  # reference of the key or tree node that the next step reads
    level: Int64  # of that node, 0: a leaf
    low: Int64  # the words of that node that are still to be searched
    high: Int64
    leaf: Int64  # the result: where the key belongs if it is new, else 0


class Query(TypedDict):
    """A range request, and what was found."""

    key_at: Int64
    key_bytes: Int64
    end_at: Int64
    end_bytes: Int64
    extent: Int64  # layout.ONE_KEY, UP_TO or FROM
    limit: Int64
    revision: Int64
    sort_order: Int64
    sort_target: Int64
    serializable: Int64
    keys_only: Int64
    count_only: Int64
    min_mod: Int64
    max_mod: Int64
    min_create: Int64
    max_create: Int64
    found: Int64  # references in ``found``
    count: Int64  # keys in the range
    more: Int64


class TxnOp(TypedDict):
    """A transaction flattened: each transaction before its comparisons, those before its operations, in order."""

    kind: Int64  # OP_RANGE, ..., OP_TXN, OP_COMPARE, or 0 for an operation that is none
    at: Int64  # its message
    end: Int64
    parent: Int64  # the transaction that it is in, NONE for the outermost one
    branch: Int64  # SUCCESS or FAILURE of its parent
    depth: Int64
    outcome: Int64  # of a transaction: 1 as long as all comparisons hold
    active: Int64  # whether it is to be done
    left: Int64  # of a transaction: operations that each one nested in it may have
    numbers: Annotated[Numbers, np.int64, 4]  # of a transaction: comparisons (1), operations (SUCCESS, FAILURE)
    key_at: Int64
    key_bytes: Int64
    end_at: Int64
    end_bytes: Int64
    opened_at: Int64  # of a transaction: where its response began


class Watcher(TypedDict):
    """One watcher. Where it is in what it is to be sent:

                            state        position   skip  doomed  next_revision
    has had everything (1)  ASLEEP       NONE       0     0       <= revision + 1
    at a revision           LATE, TAKEN  NONE       0     0       any
    within history          LATE, TAKEN  <= end     0     0       >= least_revision, <= that of the change at position
    the same, after a load  LATE, TAKEN  NONE       > 0   0       >= least_revision
    to be cancelled         LATE, TAKEN  NONE       0     1       where it was to begin

    (1) When it fell asleep; its subject knows of later events.
    """

    stream: Int64  # NONE: this place is free
    watch_id: Int64
    state: Int64  # ASLEEP, LATE or TAKEN
    subject: Int64  # the SUBJECT that it watches
    next_revision: Int64  # no event before it is still to be sent
    position: Int64  # the change in history to look at next, NONE: the first of ``next_revision``
    skip: Int64  # without position: changes of ``next_revision`` that it has had
    least_revision: Int64  # events before it are of no interest (a watch that begins in the future)
    doomed: Int64  # 1: it began below the compacted revision
    synced: Int64  # 1: it has once had everything, so that its events are new
    progress: Int64  # 1: wants progress notifications
    quiet: Int64  # 1: no event was sent since the last notification was due
    prev_kv: Int64
    fragment: Int64  # 1: large responses are to come in fragments
    fragment_revisions: Int64  # that are whole in the fragments sent of a response
    filters: Int64  # bit 0: no puts, bit 1: no deletes
    owes_progress: Int64  # 1: its stream's progress answer waits for it
    before: Int64  # watcher: in the list of sleepers or of late ones, NONE at its ends
    next: Int64
    stream_before: Int64  # watcher: in its stream's list
    stream_next: Int64
    id_next: Int64  # watcher: next in its bucket by stream and watch id
    bucket: Int64  # 1 + watcher: first of this bucket, 0: none


class WatchStream(TypedDict):
    """One Watch call with its watchers."""

    used: Int64
    handle: Int64  # the server's name of the call
    user: Int64  # id of the caller, set by the server
    first: Int64  # watcher, NONE: none
    next_id: Int64
    waiting: Int64  # watchers that a progress answer waits for
    progress_revision: Int64  # what that answer will say
    next_free: Int64


class Subject(TypedDict):
    """A key, or a range of keys, that watchers watch."""

    hash: Int64  # of one key: as in the table of keys
    extent: Int64  # layout.ONE_KEY, UP_TO or FROM
    key: Int64  # reference in ``names`` of the key, or of the range's first one; and of its end
    key_bytes: Int64
    range_end: Int64
    end_bytes: Int64
    watchers: Int64
    last_revision: Int64  # no event is newer
    burst_revision: Int64  # of the first event since all sleepers had everything
    queued: Int64
    queue_before: Int64  # subject: in the queue of those whose sleepers are to be asked
    queue_next: Int64
    first: Int64  # watcher: sleepers, in order of the revision up to which they have everything
    last: Int64
    next: Int64  # subject: next in its bucket, or next free one
    bucket: Int64  # 1 + subject: first of this bucket, 0: none
    left: Int64  # subject: of a range, in the tree of ranges; NONE: none
    right: Int64
    parent: Int64
    reach: Int64  # that subject at or below it whose range ends last


class Batch(TypedDict):
    """What goes into one response of a watcher."""

    in_history: Int64  # whether candidates are changes in history, or versions of one key
    begin: Int64  # first candidate
    stop: Int64  # behind the last one
    end: Int64  # behind the last one that goes into the response
    events: Int64
    bytes: Int64  # of the events
    revision: Int64  # of the last event
    partial: Int64  # 1: it is a fragment, and not the last one of its response
    revisions: Int64  # that are whole in the fragments so far


class Alarm(TypedDict):
    """An alarm raised; kind 0: none."""

    member: Int64
    kind: Int64


ALARMS_MAX = 16
AUTH_BYTES_MAX = 1 << 20
"""Size limit of the table of users and roles."""


class StoreState(TypedDict):
    """What there is one of."""

    # What clients and the member see.
    revision: Int64
    compacted: Int64  # the revision that etcd calls compacted, -1: none yet
    applied_index: Int64
    keys: Int64  # that exist now
    leases: Int64
    watchers: Int64
    streams: Int64
    alarms: Int64  # bit 0: some member has NOSPACE, bit 1: CORRUPT
    used_bytes: Int64  # of the arena, without what is free
    extent_bytes: Int64  # of the arena, in memory
    wanted_bytes: Int64  # after NO_ROOM: the room that would do, 0: unknown
    lease_slot: Int64  # the lease that the entry applied last granted or revoked, NONE: none
    raft_term: Int64  # set by the member, for headers
    lease_ttl_min_s: Int64  # set by the member
    flight_bytes: Int64  # set by the member: of the log, proposed but not applied yet, at most
    value_bytes_max: Int64  # no value is larger, nor one proposed here
    header_bytes: Int64  # length of ``header``
    # Users and roles (``auth_table``).
    auth_enabled: Int64
    auth_version: Int64
    auth_bytes: Int64
    auth_copy_bytes: Int64
    # The entry being applied.
    now: Int64  # revision of what reads see: one more than ``revision`` once a transaction changed anything
    changes: Int64
    walked: Int64  # keys, and newer versions of them, that the transaction's ranges went through
    walk_max: Int64  # beyond which no further range is begun; the same on all members
    # Hash table.
    seed: Int64
    level_buckets: Int64  # a power of two: buckets at the beginning of this round of splits
    split: Int64  # next bucket to split
    entries: Int64  # key records, of deleted keys too
    # Tree of keys.
    root: Int64
    height: Int64  # levels of inner nodes
    leaf_hint: Int64  # the leaf that a new key of the current entry probably belongs in, 0: unknown
    # History: changes by number, in order of revision.
    first: Int64
    end: Int64
    cut_next: Int64  # the next change at the floor whose predecessor may be superfluous
    dropped_revision: Int64  # of the last change that history has lost
    pins: Int64  # cursors that need all versions to stay
    # Leases.
    lease_free: Int64
    lease_top: Int64
    # Watchers.
    watcher_free: Int64
    watcher_top: Int64
    stream_free: Int64
    stream_top: Int64
    subject_free: Int64
    subject_top: Int64
    exact: Int64  # watchers of one key
    subject_first: Int64  # subjects with events that a sleeping watcher has not had, a queue
    subject_last: Int64
    late_first: Int64  # watchers that are to be asked, a queue
    late_last: Int64
    turn: Int64  # which of these queues is asked first next time
    range_root: Int64  # subject: of the tree of ranges, NONE: there are none
    visits: Int64  # subjects still to be looked at by the search for ranges
    # The snapshot being written.
    snapshot_phase: Int64
    snapshot_index: Int64
    snapshot_revision: Int64
    snapshot_floor: Int64
    snapshot_key: Int64  # the key looked at last, 0: none yet
    snapshot_version: Int64  # where among its versions to go on, 0: with the next key
    snapshot_next: Int64
    snapshot_start: Int64  # its part of history
    snapshot_end: Int64
    snapshot_leases: Int64
    snapshot_count: Int64  # records written
    snapshot_source: Int64  # the version whose key and value are being written
    snapshot_left: Int64  # bytes of them still to write
    # The dump being loaded.
    loading: Int64  # 1: from the beginning of a load to its end
    loaded: Int64  # 1: it is complete
    load_revision: Int64
    load_numbers: Annotated[Numbers, np.int64, 8]  # of the record at hand
    load_phase: Int64
    load_count: Int64  # records read
    load_kind: Int64
    load_key_bytes: Int64
    load_value_bytes: Int64
    load_mod: Int64
    load_create: Int64
    load_number: Int64
    load_lease: Int64
    load_key: Int64
    load_version: Int64
    load_done: Int64  # bytes of the key or value read
    # The hash being computed.
    hash: Int64
    hash_revision: Int64
    hash_compacted: Int64
    hash_key: Int64  # the key looked at last, 0: none yet
    hash_version: Int64  # where among its versions to go on, 0: with the next key
    hash_floor_seen: Int64  # 1: a version of this key is of the compacted revision
    hash_running: Int64
    header: Annotated[Buffer, np.uint8, 32]  # fields cluster_id and member_id as they stand in every header
    fields: Annotated[Numbers, np.int64, FIELDS]  # of the request's message
    inner: Annotated[Numbers, np.int64, FIELDS]  # of a message in it
    path: Annotated[Numbers, np.int64, 2 * PATH_LEVELS]  # of the last descent: nodes, then positions in them
    visit: Annotated[Numbers, np.int64, VISITS_MAX]
    chain: Annotated[Numbers, np.int64, CHAIN_EVENTS]  # versions of one key, newest first
    batch: Batch
    stack: Annotated[Numbers, np.int64, 4 * TXN_DEPTH_MAX]


@bundle
class Store(NamedTuple):
    """The state machine."""

    state: Table[StoreState]
    """One row"""
    spaces: Table[Space]
    """2 rows: of ``arena``, of ``names``"""
    arena: Buffer
    """Keys, versions, tree, history, attachments."""
    names: Buffer
    """Keys of watchers, which outlive the loading of another state."""
    buckets: npt.NDArray[np.uint32]
    """First key record of each bucket of the hash table."""
    history: npt.NDArray[np.uint32]
    """References of the blocks of history, a ring by block number."""
    leases: Table[Lease]
    watchers: Table[Watcher]
    streams: Table[WatchStream]
    subjects: Table[Subject]
    alarms: Table[Alarm]
    """ALARMS_MAX rows"""
    lease_copy: Numbers
    """Id and ttl of each lease when a snapshot began."""
    alarm_copy: Table[Alarm]
    """ALARMS_MAX rows when a snapshot began."""
    auth: Buffer
    """The table of users and roles."""
    auth_copy: Buffer
    """The table of the snapshot that is being written or loaded."""
    query: Table[Query]
    """One row"""
    lookups: Table[Lookup]
    """LOOKUPS rows"""
    ops: Table[TxnOp]
    """The transaction at hand."""
    found: npt.NDArray[np.uint32]
    """References of versions or keys: what a range found, what a lease is attached to; two halves, for sorting."""


def reserve(dtype: npt.DTypeLike, count: int) -> np.ndarray:
    """An array of zeros of which only what is touched takes memory, not even counted as promised before that."""
    kind = np.dtype(dtype)
    flags = mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS | 0x4000
    area = mmap.mmap(-1, max(kind.itemsize * count, 1), flags=flags)
    return np.frombuffer(area, kind, count)


def reserve_table(record: type[R], length: int) -> Table[R]:
    """A table of ``length`` zeroed records in memory from ``reserve``."""
    return cast(Table[R], reserve(dtype_of(record), length))


def _power_of_two(count: int) -> int:
    return 1 << max(count - 1, 1).bit_length()


def new_store(
    arena_bytes: int = 1 << 34,
    keys_max: int = 1 << 28,
    leases_max: int = 1 << 20,
    watchers_max: int = 1 << 18,
    streams_max: int = 1 << 16,
    operations_max: int = 1 << 19,
    seed: int = 0,
) -> Store:
    """An empty store. Raises ValueError when the arena is larger than references reach, or too small to be of use.

    ``keys_max`` is how many keys are found in one step; how many there can be is a matter of the arena alone.
    """
    if not 1 << 16 <= arena_bytes <= 1 << 34:
        raise ValueError(f"an arena has 64 KiB to 16 GiB, not {arena_bytes} bytes")
    names_bytes = min(arena_bytes, 1 << 31)
    store = Store(
        state=new_table(StoreState, 1),
        spaces=new_table(Space, 2),
        arena=reserve(np.uint8, arena_bytes),
        names=reserve(np.uint8, names_bytes),
        buckets=reserve(np.uint32, _power_of_two(keys_max)),
        history=reserve(np.uint32, _power_of_two(arena_bytes // UNIT_BYTES // HISTORY_BLOCK_ENTRIES)),
        leases=reserve_table(Lease, _power_of_two(leases_max)),
        watchers=reserve_table(Watcher, _power_of_two(watchers_max)),
        streams=reserve_table(WatchStream, streams_max),
        subjects=reserve_table(Subject, _power_of_two(watchers_max)),
        alarms=new_table(Alarm, ALARMS_MAX),
        lease_copy=reserve(np.int64, 2 * _power_of_two(leases_max)),
        alarm_copy=new_table(Alarm, ALARMS_MAX),
        auth=reserve(np.uint8, AUTH_BYTES_MAX),
        auth_copy=reserve(np.uint8, AUTH_BYTES_MAX),
        query=new_table(Query, 1),
        lookups=new_table(Lookup, LOOKUPS),
        ops=reserve_table(TxnOp, operations_max),
        found=reserve(np.uint32, 2 * max(keys_max, arena_bytes // KEY_BYTES_MIN)),
    )
    state = store.state[0]
    state["seed"] = seed
    state["raft_term"] = 1
    state["walk_max"] = WALK_MAX
    for name in ("subject_first", "subject_last", "late_first", "late_last", "range_root"):
        store.state[name] = NONE
    for name in ("watcher_free", "stream_free", "subject_free"):
        store.state[name] = NONE
    for space, area in zip(store.spaces, (store.arena, store.names), strict=True):
        space["units"] = (len(area) // UNIT_BYTES - 1) * 32 // 33
        space["spare_units"] = space["units"] // 4
        space["large_units"] = min(1 << 20, space["units"] // 64)
        space["top"] = ROOT_AT
        space["end"] = space["units"]
    reset(store)
    return store


@kernel
def lease_bucket(store: Store, lease_id: int) -> int:
    """The bucket of a lease in the table of leases, whose size is a power of two."""
    return mix(lease_id, 0) & len(store.leases) - 1


@kernel
def reset(store: Store) -> None:
    """Forget all data: no keys, no history, no leases, no alarms. Streams, watchers and users stay."""
    state, space = store.state[0], store.spaces[0]
    state["revision"] = 1
    state["now"] = 1
    state["compacted"] = NONE
    state["applied_index"] = 0
    state["changes"] = 0
    state["keys"] = 0
    state["entries"] = 0
    state["level_buckets"] = BUCKETS_MIN
    state["split"] = 0
    for bucket in range(BUCKETS_MIN):
        store.buckets[bucket] = 0
    state["first"] = 0
    state["end"] = 0
    state["cut_next"] = 0
    state["dropped_revision"] = 0
    state["pins"] = 0
    state["snapshot_phase"] = 0
    state["hash_running"] = 0
    for slot in range(state["lease_top"]):
        if store.leases[slot]["id"] != 0:
            store.leases[lease_bucket(store, int(store.leases[slot]["id"]))]["bucket"] = 0
            store.leases[slot]["id"] = 0
    state["leases"] = 0
    state["lease_free"] = NONE
    state["lease_top"] = 0
    state["alarms"] = 0
    for position in range(ALARMS_MAX):
        store.alarms[position]["kind"] = 0
    space["used_units"] = ROOT_UNITS
    space["free_units"] = 0
    space["room_units"] = 0
    space["released_units"] = 0
    space["top"] = ROOT_AT + ROOT_UNITS
    space["end"] = space["units"]
    for kind in range(CLASSES):
        space["free"][kind] = 0
    # An empty leaf: no keys, no leaf behind it.
    state["root"] = ROOT_AT
    state["height"] = 0
    fill(store.arena, ROOT_AT * UNIT_BYTES, 8, 0)


def set_identity(store: Store, cluster_id: int, member_id: int) -> None:
    """What every response's header says; ids are unsigned 64-bit numbers."""
    header, at = np.zeros(32, np.uint8), 0
    for number, identifier in ((1, cluster_id), (2, member_id)):
        if identifier != 0:
            header[at] = number << 3
            at = write_varint(header, at + 1, identifier - (1 << 64) if identifier >> 63 else identifier)
    store.state["header"][0] = header
    store.state["header_bytes"] = at
