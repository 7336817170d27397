"""Handles frames from other members: Raft messages, forwarded requests, leases, snapshot pieces."""

from kvbench.jit import kernel
from kvbench.jit.records import Buffer
from kvbench.ops.entries import PREFIX_BYTES
from kvbench.ops.store_errors import StoreError, is_store_error
from kvbench.rt.buffer import load_le32
from kvbench.store.log import append as log_append
from kvbench.store.member.codes import BUSY, DIVERGED, TWO_LEADERS
from kvbench.store.member.disk_commands import fail
from kvbench.store.member.lease_calls import on_lease_answer, on_lease_ask
from kvbench.store.member.pending import FREE, give_up, waiting
from kvbench.store.member.proposing import on_forward
from kvbench.store.member.snapshot_receive import on_chunk, want_snapshot
from kvbench.store.member.snapshot_send import on_wanted
from kvbench.store.member.state import MemberState
from kvbench.store.raft import core, raft_records
from kvbench.store.raft.raft_records import APPEND, ENTRIES, SNAPSHOT_WANTED, Message
from kvbench.wire import peer

TOO_MANY_REQUESTS = int(StoreError.TOO_MANY_REQUESTS)


@kernel
def entries_bytes(buf: Buffer, at: int, end: int) -> int:
    """Bytes of the payloads of a message's entries, or ENTRIES when one is too short to be one."""
    total = 0
    while at < end:
        size = load_le32(buf, at)
        if size < PREFIX_BYTES:
            return peer.ENTRIES
        total += size
        at += peer.ENTRY_HEADER_BYTES + size
    return total


@kernel
def store_entries(member: MemberState, buf: Buffer, at: int, message: Message) -> None:
    """Append what ``raft`` accepted of an APPEND to the log."""
    raft = member.raft.state[0]
    first, last = int(raft["accept_from"]), int(raft["accept_to"])
    if raft["truncated"] != 0:
        log_append.truncate(member.log, first)
        member.statistics[0]["truncations"] += 1
    run, runs = 0, int(message["run_count"])
    for index in range(int(message["first"]), last + 1):
        while run + 1 < runs and message["runs"][run + 1]["index"] <= index:
            run += 1
        size = load_le32(buf, at)
        at += peer.ENTRY_HEADER_BYTES
        if index >= first:
            log_append.append(member.log, index, int(message["runs"][run]["term"]), buf, at, size)
            core.entry_bytes(member.raft, index, size)
            member.statistics[0]["appended"] += 1
        at += size


@kernel
def on_message(member: MemberState, now: int, buf: Buffer, at: int, end: int) -> int:
    """MESSAGE: let ``raft`` take it in, and store its entries. One whose entries find no room counts as lost."""
    message = member.incoming[0]
    start = peer.read_message(buf, at, end, message)
    if start < 0:
        return start
    if start < end:
        total = entries_bytes(buf, start, end)
        if total < 0 or message["kind"] != APPEND:
            return peer.ENTRIES
        count = int(message["last"]) - int(message["first"]) + 1
        if not log_append.has_room_for(member.log, count, total):
            member.statistics[0]["messages_dropped"] += 1
            return 0
    stepped = core.step(member.raft, message)
    if stepped == ENTRIES:
        store_entries(member, buf, start, message)
    elif stepped == SNAPSHOT_WANTED:
        want_snapshot(member, now, int(message["sender"]), int(message["index"]), int(message["log_term"]))
    elif stepped == raft_records.DIVERGED:
        fail(member, DIVERGED, 0, 0, int(message["index"]), 0)
    elif stepped == raft_records.TWO_LEADERS:
        fail(member, TWO_LEADERS, 0, int(message["sender"]), int(message["term"]), 0)
    return 0


@kernel
def on_refused(member: MemberState, buf: Buffer, at: int) -> int:
    """FORWARD_REFUSED: the client's request was not proposed. Without a reason of its own it is offered again."""
    code = peer.number(buf, at, peer.REFUSED_CODE)
    if not is_store_error(code):
        return peer.BODY_SIZE
    slot = waiting(member, peer.number(buf, at, peer.REFUSED_BOOT), peer.number(buf, at, peer.REFUSED_REQUEST))
    if slot != FREE:
        give_up(member, slot, BUSY if code == TOO_MANY_REQUESTS else code)
    return 0


@kernel
def receive(member: MemberState, now: int, sender: int, buf: Buffer, at: int, end: int) -> int:
    """A whole frame from a member. Returns 0, or a PeerError."""
    kind = peer.open_frame(buf, at, end)
    if kind < 0:
        return kind
    if peer.sender_of(buf, at) != sender:
        return peer.NOT_A_MEMBER
    member.statistics[0]["messages_received"] += 1
    if kind == peer.MESSAGE:
        return on_message(member, now, buf, at, end)
    if kind == peer.FORWARD:
        return on_forward(member, now, sender, buf, at, end)
    if kind == peer.FORWARD_REFUSED:
        return on_refused(member, buf, at)
    if kind == peer.LEASE_ASK:
        return on_lease_ask(member, now, sender, buf, at)
    if kind == peer.LEASE_ANSWER:
        return on_lease_answer(member, now, buf, at)
    if kind == peer.SNAPSHOT_CHUNK:
        return on_chunk(member, sender, buf, at, end)
    if kind == peer.SNAPSHOT_WANTED:
        return on_wanted(member, sender, buf, at)
    return peer.UNKNOWN_KIND
