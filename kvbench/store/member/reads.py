"""Reads: each waits for an index that the leader has confirmed, and until that is applied here.

They form one queue, [head, tail): those before ``confirmed`` know their index, those before ``asked`` wait for the
round that is out, the others for the next one. A keep-alive of a lease, or a question about one, is a read at the
leader: confirmed means that it still was the leader after the request came.
"""

from kvbench.jit import kernel
from kvbench.jit.records import Buffer
from kvbench.ops.store_errors import StoreError
from kvbench.rt.buffer import copy
from kvbench.store.keyspace import auth_table, leases, permissions, reads
from kvbench.store.keyspace.keyspace_records import NO_ROOM
from kvbench.store.member.codes import BUSY, LARGE
from kvbench.store.member.leases import SECOND_NS, is_due, renew, revoke, sort_by_deadline
from kvbench.store.member.member_records import ASK, NO_MEMBER, CommandKind, WaitingRead
from kvbench.store.member.outbox import queued, room
from kvbench.store.member.pending import FREE, await_lease, reply
from kvbench.store.member.state import MemberState
from kvbench.store.raft import core
from kvbench.store.raft.raft_records import LEADER
from kvbench.wire import peer
from kvbench.wire.etcd_methods import LEASE_KEEP_ALIVE, LEASE_LEASES, LEASE_TIME_TO_LIVE, RANGE
from kvbench.wire.protobuf import write_varint_field

LEADER_CHANGED, TIMEOUT = int(StoreError.LEADER_CHANGED), int(StoreError.TIMEOUT)
RESPONSE_TOO_LARGE = int(StoreError.RESPONSE_TOO_LARGE)
READ_AUTH = int(CommandKind.READ_AUTH)
NO_LEASE = -1
DONE, FULL, WAIT = 0, 1, 2
"""What became of a read: answered, no room for its answer now, it must wait."""
LARGE_BYTES = 16 << 20
"""A larger response to a Range is not buffered with the replies."""
ANSWER_BYTES_MIN = 1024
"""Room that any small answer has."""


@kernel
def enqueue(member: MemberState, now: int, handle: int, method: int, user: int, buf: Buffer, at: int, size: int) -> int:
    """A read whose request is the ``size`` bytes at ``buf[at]``. Returns 0, or BUSY."""
    state = member.state[0]
    tail, total = int(state["read_tail"]), len(member.read_bytes)
    if tail - int(state["read_head"]) == len(member.reads):
        return BUSY
    start = int(state["read_bytes_tail"])
    if tail == state["read_head"]:
        start = 0
        state["read_bytes_head"] = 0
    elif start % total + size > total:
        start += total - start % total
    if start + size - int(state["read_bytes_head"]) > total:
        return BUSY
    copy(member.read_bytes, start % total, buf, at, size)
    read = member.reads[tail % len(member.reads)]
    read["handle"] = handle
    read["method"] = method
    read["user"] = user
    read["at"] = start % total
    read["bytes"] = size
    read["bytes_end"] = start + size
    read["index"] = 0
    read["asker"] = NO_MEMBER
    read["boot"] = 0
    read["request"] = 0
    read["lease_id"] = 0
    read["ttl_s"] = ASK
    read["keys"] = 0
    read["deadline_ns"] = now + int(state["request_timeout_ns"])
    state["read_bytes_tail"] = start + size
    state["read_tail"] = tail + 1
    return 0


@kernel
def leave(member: MemberState) -> None:
    """The oldest read is answered."""
    state = member.state[0]
    head = int(state["read_head"])
    state["read_bytes_head"] = member.reads[head % len(member.reads)]["bytes_end"]
    state["read_head"] = head + 1
    state["read_confirmed"] = max(int(state["read_confirmed"]), head + 1)
    state["read_asked"] = max(int(state["read_asked"]), head + 1)


@kernel
def ask(member: MemberState, now: int) -> None:
    """Ask for a read index for all that have come since the last round, unless one is out that may still come back."""
    state = member.state[0]
    tail = int(state["read_tail"])
    if state["read_asked"] > state["read_confirmed"]:
        if now - int(state["read_ns"]) < int(state["election_ns"]) // 2:
            return
        state["read_asked"] = state["read_confirmed"]
    if state["read_asked"] == tail:
        return
    context = int(state["read_context"]) + 1
    if core.read(member.raft, context) == 0:
        state["read_context"] = context
        state["read_asked"] = tail
        state["read_ns"] = now
        member.statistics[0]["read_rounds"] += 1


@kernel
def ask_again(member: MemberState) -> None:
    """Term or leader changed: the round that is out will not come back.

    Questions about leases may wait for an entry that will never be applied now; they are answered all the same.
    """
    state = member.state[0]
    state["read_asked"] = state["read_confirmed"]
    for k in range(int(state["read_head"]), int(state["read_confirmed"])):
        read = member.reads[k % len(member.reads)]
        if read["lease_id"] != 0 and read["ttl_s"] == ASK:
            read["index"] = 0


@kernel
def confirm(member: MemberState) -> None:
    """Take the read indexes that ``raft`` has found."""
    state = member.state[0]
    raft = member.raft.state[0]
    for place in range(int(raft["read_count"])):
        found = member.raft.reads[place]
        if found["context"] != state["read_context"]:
            continue
        index = int(found["index"])
        for k in range(int(state["read_confirmed"]), int(state["read_asked"])):
            read = member.reads[k % len(member.reads)]
            read["index"] = max(int(read["index"]), index)
        state["read_confirmed"] = state["read_asked"]
    raft["read_count"] = 0


@kernel
def remaining_s(member: MemberState, now: int, read: WaitingRead) -> int:
    """What the leader says of a lease: its time to live in seconds, renewed by a keep-alive; NO_LEASE; ASK: wait.

    A lease that is due is waited for until it is revoked, or this member no longer leads.
    """
    slot = leases.find(member.store, int(read["lease_id"]))
    if slot < 0:
        return NO_LEASE
    if is_due(member, now, slot):
        if revoke(member, now, slot) == 0:
            read["index"] = member.raft.state[0]["last_index"]
        return ASK
    if read["method"] == LEASE_KEEP_ALIVE:
        renew(member, now, slot)
        member.statistics[0]["lease_keep_alives"] += 1
        return int(member.store.leases[slot]["ttl_s"])
    return (int(member.deadlines[slot]) - now) // SECOND_NS


@kernel
def write_lease(member: MemberState, read: WaitingRead, ttl_s: int) -> int:
    """The response about a lease, at the end of ``reply_bytes``. Returns its bytes, or NO_ROOM."""
    to, limit = int(member.state[0]["reply_end"]), len(member.reply_bytes)
    lease_id = int(read["lease_id"])
    if read["method"] == LEASE_KEEP_ALIVE:
        return leases.write_keep_alive(member.store, lease_id, max(ttl_s, 0), member.reply_bytes, to)
    size = write_varint_field(member.scratch, 0, 1, lease_id)
    size = write_varint_field(member.scratch, size, 2, int(read["keys"]))
    return leases.time_to_live(member.store, member.scratch, 0, size, ttl_s, member.reply_bytes, to, limit)


@kernel
def answer_asker(member: MemberState, read: WaitingRead, code: int, ttl_s: int) -> None:
    """Tell another member about a lease."""
    asker = int(read["asker"])
    to = room(member, asker, peer.FRAME_BYTES_MIN)
    if to < 0:
        return
    sender, boot, request = int(member.state[0]["member"]), int(read["boot"]), int(read["request"])
    index = int(member.state[0]["applied"])
    queued(member, asker, peer.write_answer(member.outbox, to, sender, boot, request, code, ttl_s, index))


@kernel
def answer_lease(member: MemberState, now: int, read: WaitingRead) -> int:
    """Answer a keep-alive, or a question about a lease. Returns DONE, FULL or WAIT.

    A client that asked this member when it led is answered by whoever leads now.
    """
    code = 0
    ttl_s = int(read["ttl_s"])
    if ttl_s == ASK:
        if member.raft.state[0]["role"] == LEADER:
            ttl_s = remaining_s(member, now, read)
            if ttl_s == ASK:
                return WAIT
        elif read["asker"] == NO_MEMBER:
            method, lease_id, keys = int(read["method"]), int(read["lease_id"]), int(read["keys"])
            return WAIT if await_lease(member, now, int(read["handle"]), method, lease_id, keys) == FREE else DONE
        else:
            code = LEADER_CHANGED
    if read["asker"] != NO_MEMBER:
        answer_asker(member, read, code, ttl_s)
        return DONE
    size = code if code < 0 else write_lease(member, read, ttl_s)
    return finish(member, read, size)


@kernel
def finish(member: MemberState, read: WaitingRead, size: int) -> int:
    """Reply with the ``size`` bytes that are there, or a refusal (size < 0). Returns DONE, or FULL: not now."""
    if size == NO_ROOM:
        if member.state[0]["reply_end"] > 0:
            return FULL
        size = RESPONSE_TOO_LARGE
    reply(member, int(read["handle"]), int(read["method"]), min(size, 0), max(size, 0))
    member.statistics[0]["reads"] += 1
    return DONE


@kernel
def answer(member: MemberState, now: int, read: WaitingRead) -> int:
    """Answer a read whose index is applied. Returns DONE, FULL or WAIT."""
    method = int(read["method"])
    if method == LEASE_KEEP_ALIVE or method == LEASE_TIME_TO_LIVE:
        return answer_lease(member, now, read)
    if method == -READ_AUTH:
        size = int(member.store.state[0]["auth_bytes"])
        copy(member.auth_exchange, 0, member.store.auth, 0, size)
        member.replies[member.state[0]["replies"]]["values"][0] = size
        return finish(member, read, 0)
    at = int(read["at"])
    end = at + int(read["bytes"])
    if auth_table.is_enabled(member.store):
        code = permissions.authorize(member.store, int(read["user"]), method, member.read_bytes, at, end)
        if code < 0:
            return finish(member, read, code)
    to, limit = int(member.state[0]["reply_end"]), len(member.reply_bytes)
    if method == LEASE_LEASES:
        count = leases.list_slots(member.store)
        if member.raft.state[0]["role"] == LEADER:
            sort_by_deadline(member, count)
        return finish(member, read, leases.lease_list(member.store, count, member.reply_bytes, to, limit))
    if not answer_keys(member, int(read["handle"]), method, member.read_bytes, at, end):
        return FULL
    member.statistics[0]["reads"] += 1
    return DONE


@kernel
def answer_keys(member: MemberState, handle: int, method: int, buf: Buffer, at: int, end: int) -> bool:
    """Reply to a Range or a read-only Txn from the current state. Returns False if there is no room for that now."""
    to, limit = int(member.state[0]["reply_end"]), len(member.reply_bytes)
    if method == RANGE:
        limit = min(limit, to + LARGE_BYTES)
    size = reads.read(member.store, method, buf, at, end, member.reply_bytes, to, limit)
    if size != NO_ROOM:
        reply(member, handle, method, min(size, 0), max(size, 0))
    elif member.store.state[0]["wanted_bytes"] > LARGE_BYTES and end - at <= limit - to:
        copy(member.reply_bytes, to, buf, at, end - at)
        reply(member, handle, method, LARGE, end - at)
    elif to == 0:
        reply(member, handle, method, RESPONSE_TOO_LARGE, 0)
    else:
        return False
    return True


@kernel
def read_large(member: MemberState, buf: Buffer, at: int, end: int, to: int, limit: int) -> int:
    """Answer the request of a LARGE reply, ``buf[at:end]``, into ``buf[to:limit]``. Returns the size, or a StoreError.

    The read is still linearizable: its read index was applied before that reply, and the client is still waiting.
    """
    size = reads.read(member.store, RANGE, buf, at, end, buf, to, limit)
    return RESPONSE_TOO_LARGE if size == NO_ROOM else size


@kernel
def serve(member: MemberState, now: int) -> int:
    """Answer what can be answered, up to a limit. Returns 1 when there is more to do."""
    state = member.state[0]
    confirm(member)
    ask(member, now)
    begin = int(state["reply_end"])
    while state["read_head"] < state["read_confirmed"] and state["loading"] == 0:
        read = member.reads[int(state["read_head"]) % len(member.reads)]
        if read["index"] > state["applied"]:
            return 0
        used = int(state["reply_end"])
        if used - begin > state["apply_bytes_max"]:
            return 1
        if used + ANSWER_BYTES_MIN > len(member.reply_bytes):
            return 1
        done = answer(member, now, read)
        if done != DONE:
            return 1 if done == FULL else 0
        leave(member)
    return 0


@kernel
def read_now(member: MemberState, now: int, handle: int, method: int, buf: Buffer, at: int, end: int) -> int:
    """Answer a serializable read from what is here. Returns 0, or BUSY."""
    if not answer_keys(member, handle, method, buf, at, end):
        return BUSY
    member.statistics[0]["reads_serializable"] += 1
    return 0


@kernel
def give_up_late(member: MemberState, now: int) -> None:
    """A tick: refuse reads that waited too long. They came in order, so the oldest is the first to be late."""
    state = member.state[0]
    while state["read_head"] < state["read_tail"]:
        read = member.reads[int(state["read_head"]) % len(member.reads)]
        if now < read["deadline_ns"]:
            return
        if read["asker"] == NO_MEMBER:
            reply(member, int(read["handle"]), int(read["method"]), TIMEOUT, 0)
            member.statistics[0]["reads_failed"] += 1
        leave(member)
