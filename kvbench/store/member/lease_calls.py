"""Keep-alives of leases and questions about them, here and on their way to the leader and back."""

from kvbench.jit import kernel
from kvbench.jit.records import Buffer
from kvbench.ops.store_errors import StoreError
from kvbench.store.keyspace import leases
from kvbench.store.keyspace.auth_table import ANONYMOUS
from kvbench.store.member.codes import BUSY
from kvbench.store.member.member_records import NO_MEMBER
from kvbench.store.member.outbox import queued, room
from kvbench.store.member.pending import FREE, await_lease, give_up, let_go, reply, waiting
from kvbench.store.member.reads import ANSWER_BYTES_MIN, NO_LEASE, enqueue
from kvbench.store.member.state import MemberState
from kvbench.store.raft.raft_records import LEADER
from kvbench.wire import peer
from kvbench.wire.etcd_methods import LEASE_KEEP_ALIVE, LEASE_TIME_TO_LIVE
from kvbench.wire.protobuf import VARINT, next_field

LEADER_CHANGED, TOO_MANY_REQUESTS = int(StoreError.LEADER_CHANGED), int(StoreError.TOO_MANY_REQUESTS)
KEYS_TAG = 2 << 3 | VARINT


@kernel
def wants_keys(buf: Buffer, at: int, end: int) -> int:
    """Whether a LeaseTimeToLiveRequest asks for the lease's keys."""
    keys = 0
    while 0 <= at < end:
        tag, value, at = next_field(buf, at, end)
        if at >= 0 and tag == KEYS_TAG:
            keys = 1 if value != 0 else 0
    return keys


@kernel
def read_lease(member: MemberState, now: int, handle: int, method: int, lease_id: int, keys: int) -> int:
    """A question about a lease becomes a read at this member. Returns its place among the reads, or -1: not now."""
    if enqueue(member, now, handle, method, ANONYMOUS, member.scratch, 0, 0) != 0:
        return -1
    place = (int(member.state[0]["read_tail"]) - 1) % len(member.reads)
    member.reads[place]["lease_id"] = lease_id
    member.reads[place]["keys"] = keys
    return place


@kernel
def offer_lease(member: MemberState, now: int, handle: int, method: int, buf: Buffer, at: int, end: int) -> int:
    """A client's keep-alive of a lease, or question about it: for this member if it leads, else for the leader."""
    lease_id = leases.lease_id_of(member.store, method, buf, at, end)
    keys = wants_keys(buf, at, end) if method == LEASE_TIME_TO_LIVE else 0
    if member.raft.state[0]["role"] == LEADER:
        return BUSY if read_lease(member, now, handle, method, lease_id, keys) < 0 else 0
    slot = await_lease(member, now, handle, method, lease_id, keys)
    if slot == FREE:
        return BUSY
    send_question(member, now, slot)
    return 0


@kernel
def send_question(member: MemberState, now: int, slot: int) -> bool:
    """Ask the leader what a waiting request wants to know. Returns False when that is not possible now."""
    raft, entry = member.raft.state[0], member.pending[slot]
    method, lease_id = int(entry["method"]), int(entry["lease_id"])
    if raft["role"] == LEADER:
        if read_lease(member, now, int(entry["handle"]), method, lease_id, int(entry["keys"])) < 0:
            return False
        let_go(member, slot)
        return True
    leader = int(raft["leader"])
    to = room(member, leader, peer.FRAME_BYTES_MIN) if leader != NO_MEMBER else -1
    if to < 0:
        return False
    entry["forwarded"] = leader
    own, boot, term = int(member.state[0]["member"]), int(member.state[0]["boot"]), int(raft["term"])
    end = peer.write_ask(member.outbox, to, own, method, boot, int(entry["request"]), term, lease_id)
    queued(member, leader, end)
    return True


@kernel
def send_questions(member: MemberState, now: int) -> None:
    """A tick: ask the leader what it has yet to be asked: there was none, or another one."""
    state = member.state[0]
    if state["questions_unsent"] == 0:
        return
    state["questions_unsent"] = 0
    for slot in range(len(member.pending)):
        entry = member.pending[slot]
        is_unsent = entry["request"] >= 0 and entry["term"] == 0 and entry["forwarded"] == NO_MEMBER
        if is_unsent and not send_question(member, now, slot):
            state["questions_unsent"] = 1
            return


@kernel
def on_lease_ask(member: MemberState, now: int, sender: int, buf: Buffer, at: int) -> int:
    """LEASE_ASK: a read for another member."""
    state = member.state[0]
    raft = member.raft.state[0]
    method = peer.number(buf, at, peer.ASK_METHOD)
    boot, request = peer.number(buf, at, peer.ASK_BOOT), peer.number(buf, at, peer.ASK_REQUEST)
    if method != LEASE_KEEP_ALIVE and method != LEASE_TIME_TO_LIVE:
        return peer.BODY_SIZE
    code = 0
    if raft["role"] != LEADER or raft["term"] != peer.number(buf, at, peer.ASK_TERM):
        code = LEADER_CHANGED
    place = -1
    if code == 0:
        place = read_lease(member, now, 0, method, peer.number(buf, at, peer.ASK_LEASE), 0)
        code = TOO_MANY_REQUESTS if place < 0 else 0
    if code != 0:
        to = room(member, sender, peer.FRAME_BYTES_MIN)
        if to >= 0:
            end = peer.write_answer(member.outbox, to, int(state["member"]), boot, request, code, 0, 0)
            queued(member, sender, end)
        return 0
    read = member.reads[place]
    read["asker"] = sender
    read["boot"] = boot
    read["request"] = request
    return 0


@kernel
def on_lease_answer(member: MemberState, now: int, buf: Buffer, at: int) -> int:
    """LEASE_ANSWER: what the leader says. The keys of a lease are this member's, once it is as far as the leader."""
    state = member.state[0]
    boot, request = peer.number(buf, at, peer.ANSWER_BOOT), peer.number(buf, at, peer.ANSWER_REQUEST)
    slot = waiting(member, boot, request)
    if slot == FREE:
        return 0
    entry = member.pending[slot]
    code, ttl_s = peer.number(buf, at, peer.ANSWER_CODE), peer.number(buf, at, peer.ANSWER_TTL_S)
    method, handle = int(entry["method"]), int(entry["handle"])
    if method != LEASE_KEEP_ALIVE and method != LEASE_TIME_TO_LIVE:
        return 0
    if code < 0:
        # Another one leads, or this one has too much to do: ask again with the next tick.
        entry["forwarded"] = NO_MEMBER
        state["questions_unsent"] = 1
        return 0
    to = int(state["reply_end"])
    if method == LEASE_KEEP_ALIVE and to + ANSWER_BYTES_MIN <= len(member.reply_bytes):
        lease_id = int(entry["lease_id"])
        let_go(member, slot)
        size = leases.write_keep_alive(member.store, lease_id, max(ttl_s, 0), member.reply_bytes, to)
        reply(member, handle, method, 0, size)
        return 0
    place = read_lease(member, now, handle, method, int(entry["lease_id"]), int(entry["keys"]))
    if place < 0:
        give_up(member, slot, TOO_MANY_REQUESTS)
        return 0
    read = member.reads[place]
    read["ttl_s"] = max(ttl_s, NO_LEASE)
    read["index"] = peer.number(buf, at, peer.ANSWER_INDEX)
    let_go(member, slot)
    return 0
