"""Reading back from the disk, one read at a time: entries to apply or for a peer that lags, and pieces of snapshots.

An entry is known by its index and term: records with its index and another term were replaced later, and are skipped.
"""

from kvbench.jit import kernel
from kvbench.store.log import append as log_append
from kvbench.store.log import durability
from kvbench.store.log import record_format as log_record
from kvbench.store.log.log_records import INCOMPLETE, NOT_IN_MEMORY
from kvbench.store.member.codes import LOG_DAMAGED
from kvbench.store.member.disk_commands import add_bytes, fail, issue
from kvbench.store.member.member_records import MEMBERS_MAX, DiskBuffer, DiskKind, File, Purpose, Queue, Reader
from kvbench.store.member.outbox import room
from kvbench.store.member.sending import MESSAGE_BYTES_MAX, begin_piece, end_piece, queued_at, run_last
from kvbench.store.member.state import READ_AT, MemberState
from kvbench.store.raft import core
from kvbench.wire import peer as frames

READ, FILES_QUEUE, READING = int(DiskKind.READ), int(Queue.FILES), int(DiskBuffer.READING)
READ_PURPOSE, SEGMENT_FILE = int(Purpose.READ), int(File.SEGMENT)
SNAPSHOT_FILE, FOREIGN_FILE = int(File.SNAPSHOT), int(File.FOREIGN_SNAPSHOT)
NOBODY, APPLY, PEER, LOAD, CHUNK, STALE = (int(reader) for reader in Reader)
TURNS = 2 + 2 * MEMBERS_MAX


@kernel
def release(member: MemberState) -> None:
    """``reading`` is free for whoever comes next."""
    state = member.state[0]
    state["reader"] = NOBODY
    state["reader_ready"] = 0


@kernel
def abandon(member: MemberState) -> None:
    """The log begins anew: entries that were read, or are being read, are of no use."""
    state = member.state[0]
    if state["reader"] != APPLY and state["reader"] != PEER:
        return
    if state["reader_ready"] != 0:
        release(member)
    else:
        state["reader"] = STALE


@kernel
def read(member: MemberState, reader: int, peer: int, file: int, number: int, offset: int, size: int) -> None:
    """Read up to ``size`` bytes for somebody."""
    state = member.state[0]
    state["reader"] = reader
    state["reader_peer"] = peer
    state["reader_ready"] = 0
    state["reader_number"] = number
    state["reader_offset"] = offset
    state["reader_at"] = READ_AT
    state["reader_end"] = READ_AT
    place = issue(member, READ, FILES_QUEUE, file, number, READ_PURPOSE, 0)
    add_bytes(member, place, offset, READING, READ_AT, min(size, len(member.reading) - READ_AT))


@kernel
def read_entries(member: MemberState, reader: int, peer: int, index: int) -> None:
    """Read entries from ``index`` on; those that are not durable yet are not on disk for certain: later."""
    log = member.log.state[0]
    if index > log["durable_index"] or durability.find_on_disk(member.log, index) != 0:
        return
    member.state[0]["reader_index"] = index
    member.state[0]["reader_crc"] = log["found_checksum"]
    offset = int(log["found_offset"])
    read(member, reader, peer, SEGMENT_FILE, int(log["found_number"]), offset, int(log["segment_bytes"]) - offset)


@kernel
def read_on(member: MemberState) -> None:
    """The entry looked for lies further on in the same file."""
    state = member.state[0]
    offset = int(state["reader_offset"]) + int(state["reader_at"]) - READ_AT
    left = int(member.log.state[0]["segment_bytes"]) - offset
    number = int(state["reader_number"])
    read(member, int(state["reader"]), int(state["reader_peer"]), SEGMENT_FILE, number, offset, left)


@kernel
def find_entry(member: MemberState, index: int) -> int:
    """Find an entry in what was read: 1, then the log's ``record_*`` say where; 0: not in here.

    When it must be further on, that is read; when it cannot be, the log is damaged.
    """
    state = member.state[0]
    log = member.log.state[0]
    if state["reader_number"] < log["segment_first"]:
        release(member)
        return 0
    seed = int(member.log.segments[int(state["reader_number"]) % len(member.log.segments)]["seed"])
    term = core.term_of(member.raft, index)
    while True:
        at, end = int(state["reader_at"]), int(state["reader_end"])
        offset = int(state["reader_offset"]) + at - READ_AT
        size = INCOMPLETE
        if at < end:
            crc = int(state["reader_crc"])
            size = log_record.read_record(member.log, seed, offset, crc, member.reading, at, end)
        if size < 0:
            if state["reader_index"] != index:
                release(member)
            elif size == INCOMPLETE and at > READ_AT:
                read_on(member)
            else:
                fail(member, LOG_DAMAGED, SEGMENT_FILE, int(state["reader_number"]), offset, 0)
            return 0
        state["reader_at"] = at + size
        state["reader_crc"] = log["record_checksum"]
        if log["record_index"] == index and log["record_term"] == term:
            member.statistics[0]["entries_read"] += 1
            return 1


@kernel
def next_entry(member: MemberState, index: int) -> int:
    """The entry that is to be applied next, if it has been read: 1, then the log's ``record_*`` say where it is."""
    state = member.state[0]
    if state["reader"] != APPLY or state["reader_ready"] == 0:
        return 0
    return find_entry(member, index)


@kernel
def end_reading(member: MemberState) -> None:
    """Nothing that was read is left to be applied."""
    state = member.state[0]
    if state["reader"] == APPLY and state["reader_ready"] != 0:
        release(member)


@kernel
def send_read_entries(member: MemberState) -> None:
    """Entries for a peer were read: send them as a piece of the oldest APPEND that waits."""
    state = member.state[0]
    peer = int(state["reader_peer"])
    link = member.links[peer]
    place = queued_at(member, peer)
    message = member.queued[place]
    first = int(message["first"])
    current = message["term"] == member.raft.state[0]["term"] and message["last"] >= first
    # What the core has forgotten meanwhile, the peer gets by a snapshot.
    current = current and core.term_of(member.raft, first) >= 0
    if link["count"] == 0 or first != state["reader_index"] or not current:
        release(member)
        return
    limit = int(state["frame_bytes_max"])
    at = room(member, peer, limit)
    if at < 0:
        if link["connected"] == 0:
            release(member)
        return
    to = begin_piece(member, place, at, first)
    end = run_last(message)
    last = first - 1
    while last < end and find_entry(member, last + 1) == 1:
        size = int(member.log.state[0]["record_bytes"])
        if last >= first and to + frames.ENTRY_HEADER_BYTES + size - at > limit - MESSAGE_BYTES_MAX:
            break
        to = frames.put_entry(member.outbox, to, member.reading, int(member.log.state[0]["record_at"]), size)
        last += 1
    if last >= first:
        begin_piece(member, place, at, last)
        end_piece(member, peer, place, at, to, last)
        release(member)


@kernel
def peer_lacks(member: MemberState, peer: int) -> bool:
    """Whether the oldest APPEND that waits for a peer needs entries from the disk."""
    link = member.links[peer]
    if link["count"] == 0:
        return False
    message = member.queued[queued_at(member, peer)]
    if message["last"] < message["first"] or message["term"] != member.raft.state[0]["term"]:
        return False
    return log_append.payload_of(member.log, int(message["first"])) == NOT_IN_MEMORY


@kernel
def read_for(member: MemberState, turn: int) -> None:
    """Begin a read for whoever's turn it is, if he needs one."""
    state = member.state[0]
    size = int(state["piece_bytes"])
    if turn == 0:
        if state["load_offset"] < state["load_bytes"]:
            offset = int(state["load_offset"])
            if state["loading"] != 0:
                read(member, LOAD, 0, SNAPSHOT_FILE, int(state["load_index"]), offset, len(member.reading))
            else:
                read(member, LOAD, 0, FOREIGN_FILE, 0, offset, len(member.reading))
    elif turn == 1:
        index = int(state["applied"]) + 1
        wanted = state["loading"] == 0 and index <= member.raft.state[0]["commit"]
        if wanted and log_append.payload_of(member.log, index) == NOT_IN_MEMORY:
            read_entries(member, APPLY, 0, index)
    elif turn < 2 + MEMBERS_MAX:
        peer = turn - 2
        if peer_lacks(member, peer):
            read_entries(member, PEER, peer, int(member.queued[queued_at(member, peer)]["first"]))
    else:
        peer = turn - 2 - MEMBERS_MAX
        link = member.links[peer]
        if link["snapshot_index"] > 0 and link["snapshot_offset"] >= 0:
            read(member, CHUNK, peer, SNAPSHOT_FILE, int(link["snapshot_index"]), int(link["snapshot_offset"]), size)


@kernel
def begin_read(member: MemberState) -> None:
    """If nothing is being read, let the next one who needs it read."""
    state = member.state[0]
    for _ in range(TURNS):
        if state["reader"] != NOBODY:
            return
        turn = int(state["reader_next"])
        state["reader_next"] = turn + 1 if turn + 1 < TURNS else 0
        read_for(member, turn)
