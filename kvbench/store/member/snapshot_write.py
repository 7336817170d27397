"""Writing a snapshot of this member's state, piece by piece beside the live state; what it allows to be forgotten."""

from kvbench.jit import kernel
from kvbench.store.keyspace import snapshot
from kvbench.store.log import durability
from kvbench.store.log import snapshot as log_snapshot
from kvbench.store.log.snapshot import FRAME_BYTES
from kvbench.store.member.disk_commands import add_bytes, issue
from kvbench.store.member.log_writes import DELETED, DELETES_MAX
from kvbench.store.member.member_records import (
    REMOVED,
    RENAMED,
    DiskBuffer,
    DiskKind,
    File,
    NodeState,
    OwnStage,
    Purpose,
    Queue,
)
from kvbench.store.member.snapshot_send import is_sending
from kvbench.store.member.state import BY_SIZE, OFF, PIECE_MARGIN_BYTES, MemberState
from kvbench.store.raft import core

WRITE, RENAME, DELETE = int(DiskKind.WRITE), int(DiskKind.RENAME), int(DiskKind.DELETE)
OWN_FILE, SNAPSHOT_FILE, SEGMENT_FILE = int(File.OWN_SNAPSHOT), int(File.SNAPSHOT), int(File.SEGMENT)
PIECES, OWN = int(DiskBuffer.PIECES), int(Purpose.OWN)
SNAPSHOT_QUEUE, FILES_QUEUE = int(Queue.SNAPSHOT), int(Queue.FILES)
IDLE, DUMPING, ENDING, RENAMING, FAILED = (int(stage) for stage in OwnStage)
SYNC_EVERY_BYTES = 4 << 20
"""A snapshot is synced as it grows, so that its last sync does not hold up the log's for long."""
RETRY_NS = 3_000_000_000
"""After the disk had no room for a snapshot, this member's or the leader's. The log grows meanwhile."""
SECOND_NS = 1_000_000_000


@kernel
def is_due(member: MemberState, now: int) -> bool:
    """Whether a snapshot should be taken now. Not while one is being sent: its file would go."""
    state = member.state[0]
    applied, every = int(state["applied"]), int(state["snapshot_every"])
    if applied == state["snapshot_index"] or now < state["own_retry_ns"] or is_sending(member):
        return False
    if state["own_wanted"] != 0 or has_many_terms(member) or has_long_log(member):
        return True
    if every == OFF:
        return False
    if every != BY_SIZE:
        return applied - int(state["snapshot_index"]) >= in_turn(state, every)
    grown = int(member.log.state[0]["position"]) - int(state["snapshot_log_at"])
    return grown >= in_turn(state, max(int(state["snapshot_log_bytes"]), int(member.store.state[0]["used_bytes"])))


@kernel
def in_turn(state: NodeState, grown: int) -> int:
    """By how much the log must have grown since the last snapshot: ``grown``, or less before a member's first one.

    So members take turns, and while one of them writes the others are a majority with idle disks.
    """
    if state["snapshot_index"] != 0:
        return grown
    return grown * (int(state["member"]) + 1) // int(state["members"])


@kernel
def has_many_terms(member: MemberState) -> bool:
    """Whether half of the places for changes of term are taken: a start would have to find room for all of them."""
    return int(member.raft.state[0]["run_count"]) > len(member.raft.runs) // 2


@kernel
def has_long_log(member: MemberState) -> bool:
    """Whether half of the places for landmarks or for segments are taken: without any, no entry could be appended."""
    log = member.log.state[0]
    landmarks = int(log["landmark_end"]) - int(log["landmark_first"])
    segments = int(log["segment_number"]) - int(log["segment_first"])
    return landmarks > len(member.log.landmarks) // 2 or segments > len(member.log.segments) // 2


@kernel
def begin_own(member: MemberState) -> None:
    """Begin a snapshot of the state as it is now."""
    state = member.state[0]
    index = int(state["applied"])
    term = core.term_of(member.raft, index)
    if index == 0 or term < 0:
        return
    snapshot.snapshot_begin(member.store)
    revision = int(member.store.state[0]["revision"])
    cluster = int(state["cluster_id"])
    state["own_head"] = log_snapshot.begin_snapshot(member.own_stream, member.pieces, 0, cluster, index, term, revision)
    state["own_stage"] = DUMPING
    state["own_index"] = index
    state["own_term"] = term
    state["own_offset"] = 0
    state["own_out"] = 0
    state["own_wanted"] = 0
    state["own_log_at"] = member.log.state[0]["position"]


@kernel
def dump_piece(member: MemberState, now: int) -> None:
    """Write the next piece, in the half of ``pieces`` that is free, and say when the one after it may follow."""
    state = member.state[0]
    half = 1 if int(state["own_out"]) & 1 != 0 else 0
    size = int(state["piece_bytes"])
    at = half * (size + PIECE_MARGIN_BYTES)
    to = at + int(state["own_head"])
    dumped = snapshot.snapshot_some(member.store, member.pieces, to + FRAME_BYTES, to + FRAME_BYTES + size)
    if dumped > 0:
        end = to + log_snapshot.seal_frame(member.own_stream, member.pieces, to, dumped)
    else:
        end = to + log_snapshot.end_snapshot(member.own_stream, member.pieces, to)
        snapshot.snapshot_end(member.store)
        state["own_stage"] = ENDING
    offset = int(state["own_offset"])
    place = issue(member, WRITE, SNAPSHOT_QUEUE, OWN_FILE, 0, OWN, half)
    add_bytes(member, place, offset, PIECES, at, end - at)
    if dumped > 0 and offset // SYNC_EVERY_BYTES == (offset + end - at) // SYNC_EVERY_BYTES:
        member.disk[place]["sync"] = 0
    state["own_head"] = 0
    state["own_offset"] = offset + end - at
    state["own_out"] = int(state["own_out"]) | 1 << half
    begun = max(int(state["own_next_ns"]), now - int(state["tick_ns"]))
    state["own_next_ns"] = begun + (end - at) * SECOND_NS // int(state["snapshot_bytes_s"])
    member.statistics[0]["snapshot_bytes"] += end - at


@kernel
def give_up_own(member: MemberState) -> None:
    """The snapshot that is being written will not be finished."""
    state = member.state[0]
    if state["own_stage"] == DUMPING:
        snapshot.snapshot_end(member.store)
    if state["own_stage"] == DUMPING or state["own_stage"] == ENDING:
        state["own_stage"] = FAILED
        member.statistics[0]["snapshots_failed"] += 1
    end_failed(member)


@kernel
def end_failed(member: MemberState) -> None:
    """Remove the remains of a snapshot that was given up, once nothing of it is being written."""
    state = member.state[0]
    if state["own_stage"] == FAILED and state["own_out"] == 0:
        issue(member, DELETE, SNAPSHOT_QUEUE, OWN_FILE, 0, OWN, REMOVED)
        state["own_stage"] = IDLE


@kernel
def adopt(member: MemberState, index: int, term: int, size: int, revision: int, log_at: int) -> None:
    """A snapshot is durable under its name: it is kept if it is the newest, and the other one goes.

    It need not be: the leader's may have come while this member's own got its name.
    """
    state = member.state[0]
    before = int(state["snapshot_index"])
    if before > 0 and before != index:
        issue(member, DELETE, SNAPSHOT_QUEUE, SNAPSHOT_FILE, min(before, index), OWN, REMOVED)
    if before > index:
        return
    state["snapshot_index"] = index
    state["snapshot_term"] = term
    state["snapshot_bytes"] = size
    state["snapshot_revision"] = revision
    state["snapshot_log_at"] = log_at


@kernel
def own_written(member: MemberState, now: int, a: int, result: int) -> None:
    """A piece is written, or the whole renamed, or an old file removed."""
    state = member.state[0]
    if a == REMOVED:
        return
    if a == RENAMED:
        state["own_stage"] = IDLE
        if result >= 0:
            index, size = int(state["own_index"]), int(state["own_offset"])
            revision = int(member.own_stream[0]["revision"])
            adopt(member, index, int(state["own_term"]), size, revision, int(state["own_log_at"]))
            if has_many_terms(member):
                core.compacted(member.raft, index)
            member.statistics[0]["snapshots"] += 1
        return
    state["own_out"] = int(state["own_out"]) & ~(1 << a)
    if result < 0:
        state["own_retry_ns"] = now + RETRY_NS
        give_up_own(member)
    elif state["own_stage"] == ENDING and state["own_out"] == 0:
        place = issue(member, RENAME, SNAPSHOT_QUEUE, OWN_FILE, 0, OWN, RENAMED)
        member.disk[place]["to_file"] = SNAPSHOT_FILE
        member.disk[place]["to_number"] = state["own_index"]
        state["own_stage"] = RENAMING
    else:
        end_failed(member)


@kernel
def write_own(member: MemberState, now: int) -> None:
    """Begin a snapshot when one is due, and write the next piece when it is time for it.

    A piece never makes the loop hurry: the next one waits for a tick, or for whatever comes first.
    """
    state = member.state[0]
    if state["own_stage"] == IDLE and is_due(member, now):
        begin_own(member)
    if state["own_stage"] == DUMPING and state["own_out"] != 3 and now >= state["own_next_ns"]:
        dump_piece(member, now)


@kernel
def drop_log(member: MemberState) -> None:
    """Remove segments that the snapshot makes unnecessary, but for some of the log that others may still need.

    A snapshot that came from the leader may be ahead of what is applied, which is still read from the log.
    """
    state = member.state[0]
    log = member.log.state[0]
    dropped = False
    while state["deletes_out"] < DELETES_MAX and log["segment_first"] < log["segment_number"]:
        following = member.log.segments[(int(log["segment_first"]) + 1) % len(member.log.segments)]
        if int(following["begin"]) > int(log["position"]) - int(state["keep_bytes"]):
            break
        number = durability.drop_segment(member.log, min(int(state["snapshot_index"]), int(state["applied"])))
        if number == 0:
            break
        issue(member, DELETE, FILES_QUEUE, SEGMENT_FILE, number, DELETED, 0)
        state["deletes_out"] += 1
        member.statistics[0]["segments_deleted"] += 1
        dropped = True
    if dropped:
        core.compacted(member.raft, int(log["first_index"]) - 1)
