"""What ``raft`` says to other members, made into frames.

A message leaves only when the term and vote that it stands on are durable. APPENDs to a peer wait in a queue of their
own when there is no room, or when their entries must be read back from the disk; everything else is sent at once, or
dropped, which ``raft`` can bear. An APPEND may go out in pieces, each of which is one itself.
"""

from kvbench.jit import kernel
from kvbench.store.log import append as log_append
from kvbench.store.log.log_records import NOT_IN_MEMORY
from kvbench.store.member.outbox import queued, room
from kvbench.store.member.state import MemberState
from kvbench.store.raft import core
from kvbench.store.raft.raft_records import APPEND, LEADER, RUNS_IN_MESSAGE, SNAPSHOT, Message
from kvbench.wire import peer as frames

MESSAGE_BYTES_MAX = frames.HEADER_BYTES + 8 * (frames.MESSAGE_NUMBERS + 2 * RUNS_IN_MESSAGE)
PIECE = 1
"""Place in ``incoming`` of the APPEND that is being written."""


@kernel
def lose(member: MemberState, message: Message) -> None:
    """A message cannot be sent: ``raft`` must know of those that it counts on."""
    to = int(message["to"])
    if message["kind"] == APPEND:
        core.unreachable(member.raft, to)
    elif message["kind"] == SNAPSHOT:
        core.report_snapshot(member.raft, to, 0)
    member.statistics[0]["messages_dropped"] += 1


@kernel
def write(member: MemberState, message: Message) -> int:
    """Write the frame of a message without entries. Returns 1, or 0 when there is no room."""
    to = int(message["to"])
    at = room(member, to, MESSAGE_BYTES_MAX)
    if at < 0:
        return 0
    end = frames.put_message(member.outbox, at, message)
    queued(member, to, frames.seal(member.outbox, at, end, frames.MESSAGE, int(member.state[0]["member"])))
    return 1


@kernel
def announce_snapshot(member: MemberState, message: Message) -> None:
    """SNAPSHOT: tell the peer which snapshot it can ask for: the newest."""
    state = member.state[0]
    link = member.links[int(message["to"])]
    wanted = int(message["index"])
    message["index"] = state["snapshot_index"]
    message["log_term"] = state["snapshot_term"]
    if state["snapshot_index"] < wanted or write(member, message) == 0:
        message["index"] = wanted
        lose(member, message)
        return
    link["snapshot_announced"] = wanted
    link["snapshot_index"] = state["snapshot_index"]
    link["snapshot_bytes"] = state["snapshot_bytes"]
    link["snapshot_term"] = state["snapshot_term"]
    link["snapshot_offset"] = -1
    link["snapshot_waits"] = 0


@kernel
def drop_superseded(member: MemberState, message: Message) -> None:
    """Forget the queued APPENDs that start at or after this one's entries: ``raft`` has gone back to resend them.

    Every heartbeat repeats a probe. If the disk takes longer than that to read its entries, the copies would fill the
    queue and keep it full, and the peer would hardly catch up.
    """
    to, queued_max = int(message["to"]), int(member.state[0]["queued_max"])
    link = member.links[to]
    while link["count"] > 0 and message["last"] >= message["first"]:
        newest = member.queued[to * queued_max + (int(link["head"]) + int(link["count"]) - 1) % queued_max]
        if newest["first"] < message["first"]:
            return
        link["count"] -= 1


@kernel
def send_message(member: MemberState, place: int) -> None:
    """Send ``raft.outbox[place]``, or queue it, or lose it."""
    message = member.raft.outbox[place]
    to = int(message["to"])
    link = member.links[to]
    if link["connected"] == 0:
        lose(member, message)
    elif message["kind"] == APPEND:
        drop_superseded(member, message)
        queued_max = int(member.state[0]["queued_max"])
        count = int(link["count"])
        if count == queued_max:
            lose(member, message)
            return
        member.queued[to * queued_max + (int(link["head"]) + count) % queued_max] = message
        link["count"] = count + 1
    elif message["kind"] == SNAPSHOT:
        announce_snapshot(member, message)
    elif write(member, message) == 0:
        lose(member, message)


@kernel
def take_messages(member: MemberState) -> None:
    """Take what may leave of ``raft``'s messages; the others stay until the mark is durable."""
    raft = member.raft.state[0]
    durable = int(member.state[0]["mark_hard_state"])
    count = int(raft["messages"])
    place = 0
    while place < count and durable > 0 and member.raft.outbox[place]["hard_state"] <= durable:
        send_message(member, place)
        place += 1
    if place > 0:
        for rest in range(place, count):
            member.raft.outbox[rest - place] = member.raft.outbox[rest]
        raft["messages"] = count - place


@kernel
def drop_queued(member: MemberState, peer: int) -> None:
    """Forget the oldest APPEND that waits."""
    link = member.links[peer]
    link["head"] = (int(link["head"]) + 1) % int(member.state[0]["queued_max"])
    link["count"] -= 1


@kernel
def queued_at(member: MemberState, peer: int) -> int:
    """The place of the oldest APPEND that waits for a peer."""
    queued_max = int(member.state[0]["queued_max"])
    return peer * queued_max + int(member.links[peer]["head"])


@kernel
def run_last(message: Message) -> int:
    """The last of an APPEND's entries that has the term of the first: a piece holds one term's entries."""
    return int(message["runs"][1]["index"]) - 1 if message["run_count"] > 1 else int(message["last"])


@kernel
def begin_piece(member: MemberState, place: int, at: int, last: int) -> int:
    """Write the numbers of the APPEND of ``queued[place]`` with entries up to ``last``. Returns where those begin."""
    member.incoming[PIECE] = member.queued[place]
    piece = member.incoming[PIECE]
    piece["last"] = last
    piece["run_count"] = 1 if last >= piece["first"] else 0
    return frames.put_message(member.outbox, at, piece)


@kernel
def end_piece(member: MemberState, peer: int, place: int, at: int, end: int, last: int) -> None:
    """The piece is written: send it. What remains of the APPEND stays in the queue."""
    queued(member, peer, frames.seal(member.outbox, at, end, frames.MESSAGE, int(member.state[0]["member"])))
    message = member.queued[place]
    if last >= message["last"]:
        drop_queued(member, peer)
        return
    message["index"] = last
    message["log_term"] = message["runs"][0]["term"]
    message["first"] = last + 1
    if last == run_last(message):
        runs = int(message["run_count"]) - 1
        message["run_count"] = runs
        for run in range(runs):
            message["runs"][run]["index"] = message["runs"][run + 1]["index"]
            message["runs"][run]["term"] = message["runs"][run + 1]["term"]
    else:
        message["runs"][0]["index"] = last + 1


@kernel
def send_from_memory(member: MemberState, peer: int, place: int) -> int:
    """Send the next piece of an APPEND whose entries are in memory. Returns 1, or 0 when there is no room."""
    message = member.queued[place]
    first, end = int(message["first"]), run_last(message)
    limit = int(member.state[0]["frame_bytes_max"]) - MESSAGE_BYTES_MAX
    total, last = 0, first - 1
    while last < end:
        log_append.payload_of(member.log, last + 1)
        size = frames.ENTRY_HEADER_BYTES + int(member.log.state[0]["found_bytes"])
        if total > 0 and total + size > limit:
            break
        total += size
        last += 1
    at = room(member, peer, MESSAGE_BYTES_MAX + total)
    if at < 0:
        return 0
    to = begin_piece(member, place, at, last)
    for index in range(first, last + 1):
        log_append.payload_of(member.log, index)
        log = member.log.state[0]
        to = frames.put_entry(member.outbox, to, member.log.ring, int(log["found_at"]), int(log["found_bytes"]))
    end_piece(member, peer, place, at, to, last)
    return 1


@kernel
def send_queued(member: MemberState, peer: int) -> None:
    """Send the APPENDs that wait for a peer, as far as there is room and their entries are in memory."""
    raft = member.raft.state[0]
    link = member.links[peer]
    while link["count"] > 0:
        place = queued_at(member, peer)
        message = member.queued[place]
        if message["term"] != raft["term"] or raft["role"] != LEADER:
            drop_queued(member, peer)
            continue
        if message["last"] >= message["first"]:
            found = log_append.payload_of(member.log, int(message["first"]))
            if found == NOT_IN_MEMORY and core.term_of(member.raft, int(message["first"])) >= 0:
                return
            if found != 0:
                lose(member, message)
                drop_queued(member, peer)
                continue
        if send_from_memory(member, peer, place) == 0:
            return


@kernel
def send_all(member: MemberState) -> None:
    """Take ``raft``'s messages, and send what waits."""
    take_messages(member)
    for peer in range(int(member.state[0]["members"])):
        if member.links[peer]["count"] > 0:
            send_queued(member, peer)
