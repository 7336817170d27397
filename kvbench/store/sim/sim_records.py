"""Records of the simulated world, and the options that a seed chooses."""

from enum import IntEnum
from typing import Annotated, NamedTuple, TypedDict

import numpy as np
import numpy.typing as npt

from kvbench.jit import bundle
from kvbench.jit.records import Buffer, Int64, Numbers, Table, dtype_of, new_table
from kvbench.ops.history import HistoryRow, Span, Watched
from kvbench.store.member.member_records import MEMBERS_MAX, QUEUES, DiskCommand
from kvbench.wire.protobuf import new_fields

SECTOR_BYTES = 512
"""What a disk writes whole or not at all."""
SLOT_BYTES = 1 << 19
"""Room for a file of a simulated disk."""
SLOTS = 32
"""Files on a member's disk."""
QUEUE_DEPTH = 64
"""Commands that may wait in one queue of a member's disk."""
PACKET_BYTES = 1 << 14
PACKETS = 2048
CLIENTS_MAX = 8
WATCHERS_MAX = 4
WATCHED_MAX = 1 << 16
"""Events that watching clients may see in a run."""
SPANS_MAX = 512
ANSWERS_KEPT = 64
"""READ_INDEX_ANSWERs to each member of which the network keeps a copy."""
ANSWER_BYTES = 512
EVENTS_MAX = 1 << 13
INDEXES_MAX = 1 << 14
"""Log indexes of which the world remembers what was committed there."""


class Happening(IntEnum):
    """Kinds of events."""

    TICK = 1
    """A member looks at its clock."""
    PACKET = 2
    """a: the packet; it arrives at ``member``."""
    DISK = 3
    """a: the queue of the member's disk whose first command is done."""
    CLIENT = 4
    """a: the client that begins an operation."""
    FAULT = 5
    """The next adversity."""
    ROOM = 6
    """There is room on ``member``'s disk again."""
    RESTART = 7
    """``member`` starts, at first or after a crash."""
    LINK = 8
    """a: another member, b: 1 when ``member`` is connected to it, 0 when it learns that it is not."""
    TIMEOUT = 9
    """a: a client, b: its operation: it waits no longer."""
    STRIKE_DOWN = 11
    """``member``, which gave its vote a moment ago, crashes and starts again at once."""
    ISOLATE = 10
    """``member``, which was elected a moment ago, is cut off from all others."""
    LOOK_AWAY = 12
    """Whether ``member``, which is kept away, has missed enough."""
    STRIKE_INSTALL = 13
    """``member`` was seen to begin to receive a snapshot: something happens in the middle of it."""
    WATCH = 14
    """a: the watching client that does something."""


class Met(IntEnum):
    """What a run met, counted: faults that the world made, and mechanisms of the store that had to deal with them."""

    LOSS = 0
    DELAY = 1
    """A message that took more than ten times the usual."""
    REORDER = 2
    """A message that arrived before one sent earlier on the same link."""
    DUPLICATE = 3
    PARTITION = 4
    ONE_WAY_PARTITION = 5
    PAUSE = 6
    CRASH = 7
    UNSYNCED_LOSS = 8
    """A crash that lost bytes which were written and not synced."""
    TORN_TAIL = 9
    """A recovery that cut an incomplete record off."""
    BIT_FLIP = 10
    """A bit of a crashed member's log was flipped."""
    REFUSED = 11
    """A recovery that refused a damaged log."""
    FULL_DISK = 12
    CLOCK_STEP = 13
    ELECTION = 14
    TRUNCATION = 15
    """Entries of a log that were replaced by another leader's."""
    SNAPSHOT = 16
    SNAPSHOT_INSTALL = 17
    COMPACTION = 18
    LEASE_EXPIRY = 19
    READ_ACROSS_LEADERS = 20
    """A linearizable read that was answered in a later term than it was asked in."""
    FORWARD = 21
    """A write that a follower passed on."""
    UNKNOWN_OUTCOME = 22
    RESTART = 23
    KEPT_AWAY = 24
    """A member that was kept away until its leader had compacted what it lacks."""
    INSTALL_CRASH = 25
    """A crash of a member that was receiving a snapshot, or loading it."""
    INSTALL_LEADER_CHANGE = 26
    """A member that was receiving a snapshot found itself with another leader."""
    INSTALL_FULL_DISK = 27
    """A piece of a snapshot that found no room."""
    OLD_READ_ANSWER = 28
    """A READ_INDEX_ANSWER to an earlier life of a member that came when it had asked with the same number again."""
    READ_ANSWER_ACROSS_LEADERS = 29
    """A READ_INDEX_ANSWER that came when another leader had been elected since."""
    WATCH_EVENT = 30
    WATCH_RESUMED = 31
    """A watch that went on at another member, or at one that had started anew."""
    WATCH_ACROSS_INSTALL = 32
    """A watch on a member whose state was replaced by a snapshot."""
    WATCH_COMPACTED = 33
    """A watch that was cancelled, because what it should have had was compacted."""
    WATCH_PROGRESS = 34
    SLOW_LINK = 35
    SLOW_DISK = 36
    DISK_ERROR = 37
    """A write or sync failed with EIO, and the member stopped itself."""


METS = len(Met)
LOADING = 8
"""``receiving`` of a member whose store is being filled from the snapshot that it received."""


class Options(TypedDict):
    members: Int64
    clients: Int64
    keys: Int64
    loss_per_mille: Int64
    duplicate_per_mille: Int64
    delay_ns: Int64  # usual delay of a message
    straggle_per_mille: Int64  # messages that take up to 50 times that
    disk_ns: Int64  # usual time of a disk command
    fault_gap_ns: Int64  # usual time between two adversities
    faults_end_ns: Int64  # when the world heals
    end_ns: Int64  # when the run is given up: no progress
    partitions: Int64  # weights of the adversities
    one_ways: Int64
    pauses: Int64
    crashes: Int64
    all_crashes: Int64  # every member at once
    full_disks: Int64
    clock_steps: Int64
    degradations: Int64  # slow links, slow disks and failing disks
    usurps: Int64  # 1: new leaders are often cut off soon
    flips: Int64  # 1: a bit of one crashed member's log may be flipped
    election_ticks: Int64
    message_bytes: Int64  # most bytes of entries in a message; the least lets one entry in
    snapshot_every: Int64
    leases: Int64
    compactions: Int64
    segment_bytes: Int64
    keep_bytes: Int64  # log behind a snapshot
    aways: Int64  # weight: a member is kept away until the others have compacted what it lacks
    old_answers: Int64  # 1: READ_INDEX_ANSWERs come again, or very late
    watchers: Int64  # clients that watch


class WorldState(TypedDict):
    seed: Int64
    draws: Int64
    trace: Int64
    order: Int64
    scheduled: Int64
    now_ns: Int64
    healed: Int64  # 1: no more adversities
    quiet_ns: Int64  # when the last client had all its answers, 0: not yet
    packets_free: Int64
    operations: Int64  # rows used of ``history``
    values: Int64  # values written, counted
    events: Int64
    failure: Int64  # a Failure
    failure_member: Int64
    failure_index: Int64
    damaged: Int64  # the member whose log was flipped, -1: none
    leader: Int64  # the member that was last seen to lead
    leader_term: Int64  # the highest in which one was
    away: Int64  # the member that is kept away, -1: none
    away_way: Int64  # faults.Way
    away_ns: Int64  # since when
    watched: Int64  # rows used of ``watched``
    spans: Int64  # and of ``spans``
    compacted: Int64  # the highest revision that a client asked to compact
    options: Options
    met: Annotated[Numbers, np.int64, METS]
    sent_order: Annotated[Numbers, np.int64, MEMBERS_MAX * MEMBERS_MAX]  # of each link, of the last packet delivered
    cut: Annotated[Numbers, np.int64, MEMBERS_MAX * MEMBERS_MAX]  # 1: the link loses everything


class Event(TypedDict):
    at_ns: Int64
    order: Int64
    kind: Int64  # Happening
    member: Int64
    a: Int64
    b: Int64


class SimMember(TypedDict):
    up: Int64
    resumes_ns: Int64  # it does nothing before
    incarnation: Int64  # events of an earlier one are void
    doomed: Int64  # 1: it crashes when its disk next has something done
    clock_ns: Int64  # how far its clock is ahead of the world's
    full: Int64  # 1: its disk has no room for new files
    link_delay_ns: Int64  # added to every message to or from it, until ``slow_link_until_ns``
    slow_link_until_ns: Int64
    disk_delay_ns: Int64  # added to every disk command, until ``slow_disk_until_ns``
    slow_disk_until_ns: Int64
    failing_until_ns: Int64  # until then its writes and syncs fail
    applied: Int64  # entries already compared with the world's
    voted_term: Int64  # the last in which it was seen to vote for another
    base_index: Int64  # what it has compacted, as of its last step
    last_index: Int64  # the end of its log
    receiving: Int64  # 0, or member.records.ReceiveStage, or LOADING
    receive_term: Int64  # the term in which it began to receive
    alarms: Int64  # that it knows of
    noted: Annotated[Numbers, np.int64, METS]  # what the world's ``met`` has of this incarnation's statistics
    queue_head: Annotated[Numbers, np.int64, QUEUES]
    queue_count: Annotated[Numbers, np.int64, QUEUES]


class SimFile(TypedDict):
    """A file of a simulated disk; its bytes lie in the slot of the same position."""

    kind: Int64  # member.records.File, 0: the slot is free
    number: Int64
    bytes: Int64  # its length
    durable_bytes: Int64


class Packet(TypedDict):
    sender: Int64
    bytes: Int64
    order: Int64
    sent_ns: Int64
    answer_term: Int64  # READ_INDEX_ANSWER: the highest term with a leader when it was sent; else 0


PACKET = dtype_of(Packet)


class Answer(TypedDict):
    """A copy of a READ_INDEX_ANSWER."""

    context: Int64  # 0: none
    incarnation: Int64  # of the member that it went to
    sender: Int64
    bytes: Int64


class WatchClient(TypedDict):
    """A client that watches."""

    member: Int64  # where its stream is, -1: it has none
    incarnation: Int64
    stream: Int64
    taken: Int64  # the watcher that has something for it, -1: none
    slow: Int64  # 1: it does not read at the moment
    opened: Int64  # streams so far
    notify: Int64  # 1: it asked to be told of progress
    extent: Int64  # history.Extent
    key: Int64
    next: Int64  # the first revision that it has not had; 0: from now on
    span: Int64  # its row of ``spans``


class Client(TypedDict):
    operation: Int64  # how many it began; the upper part of its handles
    wish: Int64  # clients.Wish of the operation under way, 0: none
    method: Int64
    member: Int64  # which was asked
    incarnation: Int64  # of that member, when it was asked
    term: Int64
    key: Int64
    row: Int64  # of ``history``; -1: not in it
    began_ns: Int64
    done: Int64  # operations answered since the world healed
    revision: Int64  # of the last answer
    seen_key: Int64  # the register that it read last, and what was in it
    seen_value: Int64
    seen_bytes: Int64
    found_value: Int64  # in the answer just read
    found_revision: Int64
    found_bytes: Int64
    lease_id: Int64
    lease_stage: Int64  # 0: no lease
    lease_ns: Int64  # it lives from here for its time to live at least


CLIENT = dtype_of(Client)


class Failure(IntEnum):
    """What a run proved wrong."""

    NONE = 0
    DIVERGED = 1
    """Two members applied different entries at the same index."""
    NO_PROGRESS = 2
    """The healed world did not answer its clients."""
    CONTENTS_DIFFER = 3
    """Members that applied the same entries hold different keys."""
    MEMBER_FAILED = 4
    """A member stopped itself although nothing was wrong with its disk."""
    RECOVERY_REFUSED = 5
    """A member refused a log that nobody damaged."""
    DAMAGE_ACCEPTED = 6
    """A member started from a log with a flipped bit and lost what it had acknowledged."""
    LEASE_LOST = 7
    """A key went before its lease could have expired."""
    LEASE_KEPT = 8
    """A key outlived its lease."""
    BAD_ANSWER = 9
    """An answer that cannot be decoded."""
    WORLD_FULL = 10
    """The simulation itself ran out of room."""
    WATCH_WRONG = 11
    """An answer to a watch that cannot be right."""
    DISK_ERROR_IGNORED = 12
    """A member carried on after a write or sync had failed."""


@bundle
class World(NamedTuple):
    """Everything that is not a member."""

    state: Table[WorldState]
    """One row"""
    events: Table[Event]
    heap: npt.NDArray[np.int32]
    """int32[n]: slots of scheduled events as a heap, then free ones"""
    members: Table[SimMember]
    """MEMBERS_MAX rows"""
    files: Table[SimFile]
    """MEMBERS_MAX * SLOTS rows"""
    current: Buffer
    """What a member reads back: uint8[MEMBERS_MAX * SLOTS * SLOT_BYTES]"""
    durable: Buffer
    """What a crash leaves"""
    dirty: Buffer
    """uint8[... / SECTOR_BYTES]: 1: the sector was written and not synced"""
    commands: Table[DiskCommand]
    """MEMBERS_MAX * QUEUES * QUEUE_DEPTH rows"""
    packets: Table[Packet]
    """PACKETS rows"""
    packet_bytes: Buffer
    """uint8[PACKETS * PACKET_BYTES]"""
    packets_free: npt.NDArray[np.int32]
    """int32[PACKETS]: free ones"""
    clients: Table[Client]
    """CLIENTS_MAX rows"""
    history: Table[HistoryRow]
    committed: Numbers
    """int64[INDEXES_MAX]: checksum of the entry that was applied first at each index, plus 1; 0: none yet"""
    scratch: Buffer
    """uint8[n]: a request under construction"""
    fields: Numbers
    """int64[4 * protobuf.FIELDS]: the fields of the message just read"""
    answers: Table[Answer]
    """MEMBERS_MAX * ANSWERS_KEPT rows: by the member that they went to, and their contexts"""
    answer_bytes: Buffer
    """uint8[MEMBERS_MAX * ANSWERS_KEPT * ANSWER_BYTES]"""
    watching: Table[WatchClient]
    """WATCHERS_MAX rows"""
    watched: Table[Watched]
    """What they saw"""
    spans: Table[Span]
    response: Buffer
    """uint8[n]: a response to a watch"""


def new_world(operations: int = 1 << 13) -> World:
    """Room for runs of at most ``operations`` client operations; one world serves any number of runs."""
    slots = MEMBERS_MAX * SLOTS
    return World(
        state=new_table(WorldState, 1),
        events=new_table(Event, EVENTS_MAX),
        heap=np.zeros(EVENTS_MAX, np.int32),
        members=new_table(SimMember, MEMBERS_MAX),
        files=new_table(SimFile, slots),
        current=np.zeros(slots * SLOT_BYTES, np.uint8),
        durable=np.zeros(slots * SLOT_BYTES, np.uint8),
        dirty=np.zeros(slots * SLOT_BYTES // SECTOR_BYTES, np.uint8),
        commands=new_table(DiskCommand, MEMBERS_MAX * QUEUES * QUEUE_DEPTH),
        packets=new_table(Packet, PACKETS),
        packet_bytes=np.zeros(PACKETS * PACKET_BYTES, np.uint8),
        packets_free=np.zeros(PACKETS, np.int32),
        clients=new_table(Client, CLIENTS_MAX),
        history=new_table(HistoryRow, operations),
        committed=np.zeros(INDEXES_MAX, np.int64),
        scratch=np.zeros(1 << 14, np.uint8),
        fields=new_fields(),
        answers=new_table(Answer, MEMBERS_MAX * ANSWERS_KEPT),
        answer_bytes=np.zeros(MEMBERS_MAX * ANSWERS_KEPT * ANSWER_BYTES, np.uint8),
        watching=new_table(WatchClient, WATCHERS_MAX),
        watched=new_table(Watched, WATCHED_MAX),
        spans=new_table(Span, SPANS_MAX),
        response=np.zeros(1 << 15, np.uint8),
    )
