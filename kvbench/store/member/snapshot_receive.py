"""A snapshot from the leader: piece by piece into a file, which is checked, made durable, and then replaces the log."""

from kvbench.jit import kernel
from kvbench.jit.records import Buffer
from kvbench.rt.buffer import copy
from kvbench.store.log import durability
from kvbench.store.member.codes import LOG_DAMAGED
from kvbench.store.member.disk_commands import add_bytes, fail, issue
from kvbench.store.member.disk_reading import LOAD, abandon, release
from kvbench.store.member.member_records import (
    REMOVED,
    RENAMED,
    SYNCED,
    DiskBuffer,
    DiskKind,
    File,
    Purpose,
    Queue,
    ReceiveStage,
)
from kvbench.store.member.outbox import queued, room
from kvbench.store.member.pending import give_up_skipped
from kvbench.store.member.snapshot_load import DAMAGED, MORE, begin_file, begin_load, go_through
from kvbench.store.member.snapshot_write import IDLE as NO_OWN
from kvbench.store.member.snapshot_write import RETRY_NS, adopt, give_up_own
from kvbench.store.member.state import PIECE_MARGIN_BYTES, MemberState
from kvbench.store.raft import core
from kvbench.wire import peer as frames

WRITE, SYNC, RENAME, DELETE = (int(DiskKind[name]) for name in ("WRITE", "SYNC", "RENAME", "DELETE"))
FOREIGN_FILE, SNAPSHOT_FILE, SEGMENT_FILE = int(File.FOREIGN_SNAPSHOT), int(File.SNAPSHOT), int(File.SEGMENT)
PIECES, FOREIGN, SNAPSHOT_QUEUE = int(DiskBuffer.PIECES), int(Purpose.FOREIGN), int(Queue.SNAPSHOT)
IDLE, RECEIVING, SYNCING, VERIFYING, RENAMING, INSTALLING = (int(stage) for stage in ReceiveStage)
PIECE = 0
GIVEN_UP = -1
"""In place of the offset of the next piece."""
SYNC_EVERY_BYTES = 4 << 20
ASK_TICKS = 20
ELECTIONS_MAX = 4
"""Election time-outs without another piece after which a transfer is given up."""


@kernel
def ask(member: MemberState) -> None:
    """Ask for the next piece, or say that all is there."""
    state = member.state[0]
    peer = int(state["receive_from"])
    to = room(member, peer, frames.FRAME_BYTES_MIN)
    if to >= 0:
        index, offset = int(state["receive_index"]), int(state["receive_offset"])
        queued(member, peer, frames.write_wanted(member.outbox, to, int(state["member"]), index, offset))


@kernel
def decline(member: MemberState, peer: int, index: int) -> None:
    """Tell the leader that its snapshot cannot be had now. It keeps the file until then, and may announce it again."""
    to = room(member, peer, frames.FRAME_BYTES_MIN)
    if to >= 0:
        queued(member, peer, frames.write_wanted(member.outbox, to, int(member.state[0]["member"]), index, GIVEN_UP))
    core.refuse_snapshot(member.raft)


@kernel
def want_snapshot(member: MemberState, now: int, sender: int, index: int, term: int) -> None:
    """The leader has announced a snapshot that this member needs."""
    state = member.state[0]
    stage = state["receive_stage"]
    if stage > RECEIVING or state["loading"] != 0:
        return
    if now < state["receive_retry_ns"]:
        decline(member, sender, index)
        return
    is_same = state["receive_index"] == index and state["receive_term"] == term and state["receive_from"] == sender
    if stage == IDLE or not is_same:
        state["receive_stage"] = RECEIVING
        state["receive_index"] = index
        state["receive_term"] = term
        state["receive_from"] = sender
        state["receive_offset"] = 0
        state["receive_bytes"] = 0
        state["receive_waits"] = 0
    ask(member)


@kernel
def give_up_receiving(member: MemberState) -> None:
    """What there is of the snapshot is of no use."""
    state = member.state[0]
    if state["receive_stage"] == IDLE:
        return
    state["receive_stage"] = IDLE
    issue(member, DELETE, SNAPSHOT_QUEUE, FOREIGN_FILE, 0, FOREIGN, REMOVED)
    decline(member, int(state["receive_from"]), int(state["receive_index"]))


@kernel
def on_chunk(member: MemberState, sender: int, buf: Buffer, at: int, end: int) -> int:
    """SNAPSHOT_CHUNK: the next piece, when it is the one that was asked for."""
    state = member.state[0]
    start = frames.bytes_at(at, frames.CHUNK_NUMBERS)
    size, offset = end - start, frames.number(buf, at, frames.CHUNK_OFFSET)
    total = frames.number(buf, at, frames.CHUNK_FILE_BYTES)
    if size < 1 or size > state["piece_bytes"] or offset < 0 or size > total - offset:
        return frames.BODY_SIZE
    is_wanted = state["receive_stage"] == RECEIVING and state["receive_out"] == 0 and sender == state["receive_from"]
    if not is_wanted or offset != state["receive_offset"]:
        return 0
    if frames.number(buf, at, frames.CHUNK_INDEX) != state["receive_index"]:
        return 0
    if frames.number(buf, at, frames.CHUNK_TERM) != state["receive_term"]:
        return 0
    place_at = 2 * (int(state["piece_bytes"]) + PIECE_MARGIN_BYTES)
    copy(member.pieces, place_at, buf, start, size)
    place = issue(member, WRITE, SNAPSHOT_QUEUE, FOREIGN_FILE, 0, FOREIGN, PIECE)
    add_bytes(member, place, offset, PIECES, place_at, size)
    if offset // SYNC_EVERY_BYTES == (offset + size) // SYNC_EVERY_BYTES:
        member.disk[place]["sync"] = 0
    state["receive_out"] = 1
    state["receive_offset"] = offset + size
    state["receive_bytes"] = total
    state["receive_waits"] = 0
    return 0


@kernel
def piece_written(member: MemberState) -> None:
    """A piece is in the file: ask for the next one; behind the last one, make all durable."""
    state = member.state[0]
    state["receive_out"] = 0
    if state["receive_stage"] != RECEIVING:
        return
    ask(member)
    if state["receive_bytes"] > 0 and state["receive_offset"] == state["receive_bytes"]:
        issue(member, SYNC, SNAPSHOT_QUEUE, FOREIGN_FILE, 0, FOREIGN, SYNCED)
        state["receive_stage"] = SYNCING


@kernel
def foreign_written(member: MemberState, now: int, a: int, result: int) -> None:
    """A piece is written, or all is synced, or the file has its name."""
    state = member.state[0]
    if a == REMOVED:
        return
    if result < 0:
        state["receive_out"] = 0
        state["receive_retry_ns"] = now + RETRY_NS
        give_up_receiving(member)
    elif a == PIECE:
        piece_written(member)
    elif a == SYNCED:
        state["receive_stage"] = VERIFYING
        begin_file(member, int(state["receive_index"]), int(state["receive_bytes"]))
    elif a == RENAMED:
        index, size = int(state["receive_index"]), int(state["receive_bytes"])
        term, revision = int(state["receive_term"]), int(member.load_stream[0]["revision"])
        adopt(member, index, term, size, revision, int(member.log.state[0]["position"]))
        state["receive_stage"] = INSTALLING
        member.statistics[0]["snapshots_received"] += 1


@kernel
def verify_some(member: MemberState) -> int:
    """Go on checking what was received. Returns 1 when more was read already."""
    state = member.state[0]
    if state["receive_stage"] != VERIFYING or state["reader"] != LOAD or state["reader_ready"] == 0:
        return 0
    found = go_through(member)
    if found == MORE:
        return 1
    state["load_bytes"] = 0
    if found == DAMAGED:
        release(member)
    if found == DAMAGED or member.load_stream[0]["term"] != state["receive_term"]:
        give_up_receiving(member)
        return 1
    place = issue(member, RENAME, SNAPSHOT_QUEUE, FOREIGN_FILE, 0, FOREIGN, RENAMED)
    member.disk[place]["to_file"] = SNAPSHOT_FILE
    member.disk[place]["to_number"] = state["receive_index"]
    state["receive_stage"] = RENAMING
    return 1


@kernel
def install(member: MemberState) -> int:
    """Let the snapshot replace the log, once nothing of either state is being written. Returns 1 when that is done."""
    state = member.state[0]
    log = member.log.state[0]
    if state["receive_stage"] != INSTALLING:
        return 0
    if state["own_stage"] != NO_OWN:
        give_up_own(member)
        return 0
    if log["synced"] != log["position"]:
        return 0
    index, term = int(state["receive_index"]), int(state["receive_term"])
    state["receive_stage"] = IDLE
    if core.install(member.raft, index, term) == 0:
        return 1
    if durability.restart(member.log, index, term) != 0:
        fail(member, LOG_DAMAGED, SEGMENT_FILE, int(log["segment_number"]), 0, 0)
        return 0
    abandon(member)
    give_up_skipped(member)
    begin_load(member, index, int(state["receive_bytes"]))
    return 1


@kernel
def tick_receiving(member: MemberState) -> None:
    """A tick: ask again, or give up."""
    state = member.state[0]
    if state["receive_stage"] != RECEIVING or state["receive_out"] != 0:
        return
    state["receive_waits"] += 1
    if int(state["receive_waits"]) * int(state["tick_ns"]) > ELECTIONS_MAX * int(state["election_ns"]):
        give_up_receiving(member)
    elif int(state["receive_waits"]) % ASK_TICKS == 0:
        ask(member)
