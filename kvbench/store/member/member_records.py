"""Records of a member: what it asks its runner to do, what it tells clients, and what it keeps meanwhile.

Positions, sizes and times are int64; times are in ns of the clock that the runner passes in, which never steps.
"""

from enum import IntEnum
from typing import Annotated, TypedDict

import numpy as np

from kvbench.jit.records import Int64, Numbers, dtype_of

MEMBERS_MAX = 5
NO_MEMBER = -1
ASK = -2


class DiskKind(IntEnum):
    """What a DISK_COMMAND asks for."""

    WRITE = 1
    """Write ``bytes`` bytes of ``buffer`` from ``at`` on to ``offset`` of the file; then as SYNC if ``sync`` is 1."""
    SYNC = 2
    """fdatasync the file, when ``sync`` is 1; with 0 (fsync=off) it is answered without doing anything."""
    CREATE = 3
    """Make the file with ``bytes`` bytes of zeros, allocated and (``sync``) synced, and sync its folder."""
    RENAME = 4
    """Give the file the name of ``(to_file, to_number)``, replacing what is there, and (``sync``) sync the folder."""
    DELETE = 5
    """Remove the file; one that is not there is no error."""
    READ = 6
    """Read up to ``bytes`` bytes at ``offset`` of the file into ``buffer`` at ``at``; the result is how many came."""


class File(IntEnum):
    """Kinds of files in a member's folder. ``number`` tells those of one kind apart."""

    SEGMENT = 1
    """``log/<number>.log``"""
    MARK = 2
    """``mark``"""
    SNAPSHOT = 3
    """``snapshot/<number>.snap``, the number being the snapshot's index"""
    OWN_SNAPSHOT = 4
    """``snapshot/own.part``: being written by this member"""
    FOREIGN_SNAPSHOT = 5
    """``snapshot/foreign.part``: being received"""


class DiskBuffer(IntEnum):
    """Which array of the member ``at`` and ``bytes`` of a DISK_COMMAND are in."""

    NOTHING = 0
    RING = 1
    """``member.log.ring``"""
    MARK = 2
    """``member.mark``"""
    PIECES = 3
    """``member.pieces``: a snapshot's bytes on their way to the disk"""
    READING = 4
    """``member.reading``: what was read"""


class Queue(IntEnum):
    """Commands of one queue are carried out one after the other, in order; queues do not wait for each other."""

    LOG = 0
    """Writing segments and the mark."""
    FILES = 1
    """Making and removing segments, and reads."""
    SNAPSHOT = 2
    """Writing snapshots."""


QUEUES = len(Queue)


class DiskCommand(TypedDict):
    """Something that a member's disk must do. It is answered by one call of ``written``."""

    sequence: Int64  # given back to ``written``
    kind: Int64  # DiskKind
    queue: Int64  # Queue
    file: Int64  # File
    number: Int64
    offset: Int64  # in the file
    buffer: Int64  # DiskBuffer; its bytes stay as they are until the command is answered
    at: Int64
    bytes: Int64
    sync: Int64
    to_file: Int64  # RENAME
    to_number: Int64


DISK_COMMAND = dtype_of(DiskCommand)


class Reply(TypedDict):
    """An answer to a client."""

    handle: Int64  # as given to ``offer`` or ``command``
    code: Int64  # 0, a StoreError, or BUSY: it was not done and never will be; it may be offered again
    at: Int64  # the response message: ``member.reply_bytes[at : at + bytes]``
    bytes: Int64
    method: Int64  # wire.etcd_methods, or -CommandKind
    values: Annotated[Numbers, np.int64, 4]  # of commands: see CommandKind


class CommandKind(IntEnum):
    """Commands from Python (a hash, a snapshot, handing over, stopping), and what their REPLY's ``values`` hold."""

    TRANSFER = 1
    """Hand leadership to member position ``a``. Answered when it is done or given up."""
    HASH_KV = 2
    """Hash of all keys as of revision ``a`` (0: now): hash, compacted revision, revision hashed, current revision."""
    SNAPSHOT = 3
    """Write a snapshot of the state as it is when this is taken: its index, bytes of its file, revision."""
    STOP = 4
    """Take no more writes, note what was acknowledged, hand leadership over: answered when the member may end."""
    DEFRAGMENT = 5
    """Give unused memory back to the system; done by the runner, whose memory it is."""
    READ_AUTH = 6
    """Copy the table of users and roles to ``member.auth_exchange``, as a linearizable read: its length."""
    WRITE_AUTH = 7
    """Propose the first ``a`` bytes of ``member.auth_exchange`` as the next version of that table."""


class Command(TypedDict):
    """A command from Python under way."""

    kind: Int64  # CommandKind, 0: free
    handle: Int64
    a: Int64
    stage: Int64  # STOP: how far it is
    begun: Int64  # HASH_KV: 1: it is this one's turn
    index: Int64  # SNAPSHOT: what it must hold
    failures: Int64  # SNAPSHOT: those that had failed before
    deadline_ns: Int64


class Pending(TypedDict):
    """A client's request that waits for its entry to be applied, or for the leader to answer about a lease."""

    request: Int64  # -1: free; else count * slots + slot
    handle: Int64
    method: Int64
    term: Int64  # in which it was proposed, or sent to the leader to be; 0: a question about a lease
    forwarded: Int64  # the leader that has it, NO_MEMBER: this member; or a question that is not sent yet
    lease_id: Int64
    keys: Int64
    bytes: Int64  # of what the leader keeps room for
    deadline_ns: Int64


class WaitingRead(TypedDict):
    """A read that waits for a read index; they leave in the order in which they came."""

    handle: Int64
    method: Int64
    user: Int64  # id of the caller
    at: Int64  # the request's bytes in ``member.read_bytes``
    bytes: Int64
    bytes_end: Int64  # position behind them
    index: Int64  # must be applied before
    asker: Int64  # a lease's keep-alive or question of another member: its position; NO_MEMBER
    boot: Int64  # which start of the asker, and which of its requests
    request: Int64
    lease_id: Int64
    ttl_s: Int64  # remaining time to live as the leader said; ASK: to be found here, where the leader is
    keys: Int64  # LEASE_TIME_TO_LIVE: 1: its keys are wanted too
    deadline_ns: Int64


class PeerLink(TypedDict):
    """The way to another member."""

    connected: Int64
    connected_ns: Int64  # since when
    start: Int64  # bytes to send: ``member.outbox[peer * outbox_bytes + start : ... + end]``
    end: Int64
    head: Int64  # APPENDs that wait for room or for the disk: a ring in ``member.queued``
    count: Int64
    forwarded_bytes: Int64  # of this member's requests that the peer has and that are not applied yet
    heard_term: Int64  # the last FORWARD that came from there: which term, start and request
    heard_boot: Int64
    heard_request: Int64
    snapshot_announced: Int64  # index that ``raft`` announced, 0: none
    snapshot_index: Int64  # of the snapshot that is sent instead, the newest there was
    snapshot_term: Int64
    snapshot_bytes: Int64  # of its file
    snapshot_offset: Int64  # what the peer asked for; -1: nothing now
    snapshot_waits: Int64  # ticks since it asked last


class Issued(TypedDict):
    """A disk command that is not answered yet."""

    sequence: Int64
    purpose: Int64  # Purpose
    a: Int64  # see Purpose
    file: Int64
    number: Int64


class Purpose(IntEnum):
    """Why a disk command was given."""

    NOTHING = 0
    LOG_WRITE = 1
    LOG_SYNC = 2
    """The last of a group. a: the log's position up to which it makes all durable"""
    SEGMENT = 3
    MARK = 4
    """a: which copy"""
    READ = 5
    OWN = 6
    """Of the snapshot that this member writes. a: which half of ``pieces``, or RENAMED, or REMOVED"""
    FOREIGN = 7
    """Of the snapshot that it receives. a: 0 a piece, or SYNCED, RENAMED, REMOVED"""
    DELETE = 8


RENAMED, SYNCED, REMOVED = 2, 3, 4


class OwnStage(IntEnum):
    """How far this member's snapshot is."""

    IDLE = 0
    DUMPING = 1
    ENDING = 2
    """All is given out; the last piece is synced with all before."""
    RENAMING = 3
    FAILED = 4
    """It is given up as soon as nothing of it is being written any more."""


class ReceiveStage(IntEnum):
    """How far a snapshot from the leader is."""

    IDLE = 0
    RECEIVING = 1
    SYNCING = 2
    VERIFYING = 3
    """It is read back and its checksums are checked."""
    RENAMING = 4
    INSTALLING = 5
    """It is durable; what is being written of the log it replaces must end first."""


class Reader(IntEnum):
    """Who uses ``member.reading``."""

    NOBODY = 0
    APPLY = 1
    """Entries to be applied."""
    PEER = 2
    """Entries for a member that lags behind."""
    LOAD = 3
    """A snapshot that is to be loaded, or verified."""
    CHUNK = 4
    """A piece of a snapshot for another member."""
    STALE = 5
    """Nobody any more, but the read is not answered yet."""


class NodeState(TypedDict):
    """Everything about a member that has one value."""

    # what this member is
    member: Int64
    members: Int64
    cluster_id: Int64
    boot: Int64
    member_ids: Annotated[Numbers, np.int64, MEMBERS_MAX]
    fsync: Int64
    auth_required: Int64  # 1: clients are served only while authentication is enabled
    # limits
    request_bytes_max: Int64
    frame_bytes_max: Int64  # that another member may send
    quota_bytes: Int64
    forward_bytes_max: Int64  # of requests that the leader has of this member
    own_bytes_max: Int64  # of a leader's uncommitted tail, when it takes its own clients' requests
    apply_bytes_max: Int64  # applied in one call of ``advance``
    outbox_bytes: Int64  # of each peer
    queued_max: Int64  # of each peer
    syncs_out_max: Int64
    request_timeout_ns: Int64
    election_ns: Int64
    tick_ns: Int64
    ttl_s_min: Int64
    snapshot_every: Int64  # 0: off; -1: by size; else entries
    snapshot_log_bytes: Int64
    snapshot_bytes_s: Int64  # written of a snapshot
    piece_bytes: Int64
    keep_bytes: Int64  # of log behind a snapshot, for members that lag a little
    # outputs
    replies: Int64  # how many in ``member.replies``
    reply_end: Int64  # bytes used of ``member.reply_bytes``
    commands: Int64  # how many in ``member.disk``
    # the member's condition
    failed: Int64  # not 0: a MemberError, with which it stopped for good
    failed_file: Int64
    failed_number: Int64
    failed_offset: Int64
    failed_errno: Int64
    loading: Int64  # 1: the store is being filled from a snapshot and cannot be read
    stopping: Int64
    hashing: Int64
    term: Int64  # as of the last look: a change ends what was forwarded
    leader: Int64
    leads: Int64  # 1: this member
    led_ns: Int64  # when this leader was first heard of
    applied: Int64
    applied_term: Int64  # the latest term of an applied entry, as of the last look
    sequence: Int64  # of the last disk command
    issued: Int64
    syncs_out: Int64
    deletes_out: Int64
    # the mark
    mark_hard_state: Int64  # number of the pair (term, vote) that is durable, 0: none of this start
    mark_acknowledged: Int64  # durable
    mark_out: Int64  # 1: being written
    mark_out_hard_state: Int64
    mark_out_acknowledged: Int64
    mark_alarm: Int64  # ``disk_alarm`` as it is durable
    mark_out_alarm: Int64
    mark_ns: Int64  # when the last one was given out
    # requests
    request_count: Int64
    questions_unsent: Int64  # 1: there are questions about leases that the leader has yet to be asked
    pending_free: Int64  # free places, listed in ``member.free``
    pending_swept: Int64  # where the search for those too late goes on
    lease_count: Int64  # of ids chosen
    lease_swept: Int64
    lease_seed: Int64
    # reads
    read_head: Int64  # counts of WAITING_READs: head <= confirmed <= asked <= tail
    read_confirmed: Int64
    read_asked: Int64
    read_tail: Int64
    read_bytes_head: Int64  # positions; position p lies at p % len(read_bytes)
    read_bytes_tail: Int64
    read_context: Int64  # of the round that is out
    read_ns: Int64  # when it was asked for
    # the one read from disk
    reader: Int64  # Reader
    reader_peer: Int64
    reader_ready: Int64  # 1: the bytes are there
    reader_index: Int64  # entry looked for
    reader_number: Int64  # segment or snapshot
    reader_offset: Int64  # in the file, of the first byte in ``reading``
    reader_at: Int64
    reader_end: Int64
    reader_next: Int64  # whose turn is next
    reader_crc: Int64
    # snapshots
    snapshot_index: Int64  # the newest whole one, 0: none
    snapshot_term: Int64
    snapshot_bytes: Int64  # of its file
    snapshot_revision: Int64
    snapshot_log_at: Int64  # the log's end when it was taken
    own_stage: Int64  # OwnStage
    own_index: Int64  # of the one being written
    own_term: Int64
    own_head: Int64  # bytes of the file's header that go before the next frame
    own_offset: Int64
    own_log_at: Int64
    own_out: Int64  # bits of the halves of ``pieces`` that are being written
    own_wanted: Int64  # 1: a client asked for one
    own_retry_ns: Int64
    own_next_ns: Int64  # when the next piece may be written
    load_index: Int64  # of the one being loaded, or verified
    load_bytes: Int64
    load_offset: Int64  # what to read next
    load_left: Int64  # bytes of the last frame that the store has not taken, in ``scratch`` at LEFT_AT
    receive_stage: Int64  # ReceiveStage
    receive_index: Int64
    receive_term: Int64
    receive_from: Int64
    receive_offset: Int64
    receive_bytes: Int64  # of the file, 0: not known yet
    receive_out: Int64  # 1: a piece is being written
    receive_waits: Int64  # ticks since the last piece came
    receive_retry_ns: Int64  # no snapshot from the leader is begun before
    # puts that copy a value that is there, as a leader proposed them
    copies: Int64  # up to ``copy_index``, since all before were applied
    copy_index: Int64
    # disk space
    disk_full: Int64
    disk_alarm: Int64  # 1: this member raised NOSPACE for its disk or memory, and is to take it back
    alarm_rest: Int64  # ticks since that alarm was last seen
    create_retry_ns: Int64
    alarm_ns: Int64


class Statistics(TypedDict):
    """Counters since the start, for /metrics and Status."""

    ticks: Int64
    offered: Int64
    refused: Int64
    busy: Int64
    proposals: Int64
    proposals_failed: Int64  # answered UNAVAILABLE
    forwarded: Int64
    forwards_refused: Int64
    appended: Int64
    applied: Int64
    applied_silently: Int64  # this member was the origin, and nobody waited any more
    reads: Int64
    reads_serializable: Int64
    read_rounds: Int64
    reads_failed: Int64
    log_writes: Int64
    log_bytes: Int64
    log_syncs: Int64
    marks: Int64
    leader_changes: Int64
    elections_won: Int64
    truncations: Int64
    messages_sent: Int64
    messages_received: Int64
    messages_dropped: Int64
    peer_bytes_sent: Int64
    entries_read: Int64
    snapshots: Int64
    snapshots_failed: Int64
    snapshot_bytes: Int64
    snapshots_sent: Int64
    snapshots_received: Int64
    snapshots_loaded: Int64
    leases_expired: Int64
    lease_keep_alives: Int64
    alarms_raised: Int64
    segments_created: Int64
    segments_deleted: Int64
    disk_full: Int64


STATISTICS = dtype_of(Statistics)
