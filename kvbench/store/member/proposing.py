"""Entries: a leader's proposals, and what other members forward to it."""

from kvbench.jit import kernel
from kvbench.jit.records import Buffer
from kvbench.ops.entries import ALARM, AUTH, KIND_MASK, NO_ORIGIN, NOOP, PREFIX_BYTES, PUT
from kvbench.ops.store_errors import StoreError
from kvbench.rt import rng
from kvbench.store.keyspace import leases, requests
from kvbench.store.keyspace.apply import ENTRY_METHODS
from kvbench.store.keyspace.changes import is_short, may_copy
from kvbench.store.keyspace.requests import needs_space
from kvbench.store.log import append as log_append
from kvbench.store.member.codes import BUSY
from kvbench.store.member.member_records import NO_MEMBER
from kvbench.store.member.outbox import queued, room
from kvbench.store.member.pending import NO_REQUEST
from kvbench.store.member.state import MemberState
from kvbench.store.raft import core
from kvbench.store.raft.raft_records import LEADER
from kvbench.store.raft.terms import size_between
from kvbench.wire import etcd_methods, peer
from kvbench.wire.protobuf import write_varint_field

NO_SPACE, TOO_MANY_REQUESTS = int(StoreError.NO_SPACE), int(StoreError.TOO_MANY_REQUESTS)
ALARM_EVERY_NS = 1_000_000_000
ACTIVATE, DEACTIVATE, NOSPACE = 1, 2, 1
"""Actions of an AlarmRequest, and the kind of alarm."""


@kernel
def is_full(member: MemberState) -> bool:
    """Whether this member's disk or memory has no room for new data."""
    return bool(member.state[0]["disk_full"] != 0) or is_short(member.store, 1)


@kernel
def choose_lease(member: MemberState) -> int:
    """The id of a lease that does not exist."""
    state = member.state[0]
    while True:
        state["lease_count"] += 1
        lease_id = rng.integer(int(state["lease_seed"]), int(state["lease_count"]))
        if lease_id != 0 and leases.find(member.store, lease_id) < 0:
            return lease_id


@kernel
def count_copies(member: MemberState, size: int, copies: int) -> bool:
    """Whether a request may be proposed although it and those on their way copy values that are there; it counts then.

    What they copy is not in the log, which bounds everything else.
    """
    state, store = member.state[0], member.store.state[0]
    store["value_bytes_max"] = max(int(store["value_bytes_max"]), size)
    if copies == 0:
        return True
    if state["applied"] >= state["copy_index"]:
        state["copies"] = 0
    copies += int(state["copies"])
    if not may_copy(member.store, copies):
        return False
    state["copies"] = copies
    state["copy_index"] = int(member.raft.state[0]["last_index"]) + 1
    return True


@kernel
def propose(
    member: MemberState,
    now: int,
    kind: int,
    origin: int,
    boot: int,
    request: int,
    buf: Buffer,
    at: int,
    size: int,
    copies: int,
) -> int:
    """A leader appends an entry. Returns its index, 0 when there is no room for it, or a negative code of ``raft``."""
    if not log_append.has_room(member.log, PREFIX_BYTES + size):
        return 0
    method = int(ENTRY_METHODS[kind & KIND_MASK])
    if not count_copies(member, size, copies):
        return 0
    lease_id = 0
    if method == etcd_methods.LEASE_GRANT and leases.lease_id_of(member.store, method, buf, at, at + size) == 0:
        lease_id = choose_lease(member)
    index = core.propose(member.raft, PREFIX_BYTES + size)
    if index < 0:
        return index
    term = int(member.raft.state[0]["term"])
    log_append.append_request(member.log, index, term, kind, origin, boot, request, now, lease_id, buf, at, size)
    member.statistics[0]["proposals"] += 1
    return index


@kernel
def begin_term(member: MemberState, now: int) -> None:
    """A new leader's first entry, as soon as there is room for it."""
    if not log_append.has_room(member.log, PREFIX_BYTES):
        return
    index = core.noop(member.raft, PREFIX_BYTES)
    if index > 0:
        term = int(member.raft.state[0]["term"])
        log_append.append_request(member.log, index, term, NOOP, NO_ORIGIN, 0, NO_REQUEST, now, 0, member.scratch, 0, 0)


@kernel
def submit(member: MemberState, now: int, kind: int, slot: int, buf: Buffer, at: int, size: int, copies: int) -> int:
    """Have an entry made of a request of this member: the one at ``slot`` of ``pending``, or one that nobody awaits.

    ``kind`` includes the user (``entries.USER_SHIFT``); ``copies`` is the result of ``requests.copies``.
    Returns 0, or BUSY: nothing was done.
    """
    state = member.state[0]
    raft = member.raft.state[0]
    boot, request = int(state["boot"]), NO_REQUEST
    if slot >= 0:
        request = int(member.pending[slot]["request"])
        member.pending[slot]["term"] = raft["term"]
    if raft["role"] == LEADER:
        tail = size_between(member.raft, int(raft["commit"]), int(raft["last_index"]))
        if slot >= 0 and tail > 0 and tail + size > state["own_bytes_max"]:
            return BUSY
        index = propose(member, now, kind, int(state["member"]), boot, request, buf, at, size, copies)
        return BUSY if index <= 0 else 0
    leader = int(raft["leader"])
    if leader == NO_MEMBER or leader == state["member"]:
        return BUSY
    link = member.links[leader]
    if link["forwarded_bytes"] > 0 and link["forwarded_bytes"] + size > state["forward_bytes_max"]:
        return BUSY
    to = room(member, leader, size + peer.FRAME_BYTES_MIN)
    if to < 0:
        return BUSY
    term = int(raft["term"])
    end = peer.write_forward(member.outbox, to, int(state["member"]), kind, boot, request, term, buf, at, size)
    queued(member, leader, end)
    if slot >= 0:
        member.pending[slot]["forwarded"] = leader
        member.pending[slot]["bytes"] = size
        link["forwarded_bytes"] += size
    member.statistics[0]["forwarded"] += 1
    return 0


@kernel
def refuse(member: MemberState, sender: int, boot: int, request: int, code: int) -> None:
    """Tell a member that its request was not proposed; when that does not go out, its client's deadline will pass."""
    to = room(member, sender, peer.FRAME_BYTES_MIN)
    if request < 0 or to < 0:
        return
    queued(member, sender, peer.write_refused(member.outbox, to, int(member.state[0]["member"]), boot, request, code))
    member.statistics[0]["forwards_refused"] += 1


@kernel
def is_repeated(member: MemberState, sender: int, boot: int, request: int) -> bool:
    """Whether a request came before, or others after it: members number theirs in the order in which they send them.

    It may have been proposed then, so it must not be again, nor be refused as if it had not.
    """
    term = int(member.raft.state[0]["term"])
    link = member.links[sender]
    is_known = link["heard_term"] == term and boot <= link["heard_boot"]
    if request < 0:
        return False
    if is_known and (boot < link["heard_boot"] or request <= link["heard_request"]):
        return True
    link["heard_term"] = term
    link["heard_boot"] = boot
    link["heard_request"] = request
    return False


@kernel
def on_forward(member: MemberState, now: int, sender: int, buf: Buffer, at: int, end: int) -> int:
    """FORWARD: propose it, if this is the leader of the term that the sender believes in."""
    state = member.state[0]
    raft = member.raft.state[0]
    kind = peer.number(buf, at, peer.FORWARD_KIND)
    boot = peer.number(buf, at, peer.FORWARD_BOOT)
    request = peer.number(buf, at, peer.FORWARD_REQUEST)
    start = peer.bytes_at(at, peer.FORWARD_NUMBERS)
    if not PUT <= kind & KIND_MASK <= AUTH or kind >> 32 != 0 or end - start > state["request_bytes_max"]:
        return peer.BODY_SIZE
    if raft["role"] != LEADER or peer.number(buf, at, peer.FORWARD_TERM) != raft["term"]:
        # The sender will see by the next leader's first entry that this was not proposed, or that it was before.
        return 0
    if is_repeated(member, sender, boot, request):
        return 0
    if state["stopping"] != 0:
        refuse(member, sender, boot, request, TOO_MANY_REQUESTS)
        return 0
    method = int(ENTRY_METHODS[kind & KIND_MASK])
    if is_full(member) and needs_space(member.store, method, buf, start, end):
        refuse(member, sender, boot, request, NO_SPACE)
        return 0
    copies = requests.copies(member.store, method, buf, start, end)
    index = propose(member, now, kind, sender, boot, request, buf, start, end - start, copies)
    if index <= 0:
        refuse(member, sender, boot, request, TOO_MANY_REQUESTS)
    return 0


@kernel
def write_alarm(member: MemberState, action: int) -> int:
    """An AlarmRequest about NOSPACE of this member, in ``scratch``. Returns its length."""
    state = member.state[0]
    end = write_varint_field(member.scratch, 0, 1, action)
    end = write_varint_field(member.scratch, end, 2, int(state["member_ids"][int(state["member"])]))
    return write_varint_field(member.scratch, end, 3, NOSPACE)


@kernel
def raise_alarm(member: MemberState, now: int, action: int) -> None:
    """Propose that NOSPACE holds, or no longer; not more often than once a second."""
    state = member.state[0]
    if now < state["alarm_ns"]:
        return
    state["alarm_ns"] = now + ALARM_EVERY_NS
    if submit(member, now, ALARM, -1, member.scratch, 0, write_alarm(member, action), 0) == 0:
        member.statistics[0]["alarms_raised"] += 1
