"""Requests that wait for their entry, and the answers that clients get.

A change of leader ends no request: what the old one had proposed may well be committed by the new one. But a log's
terms never fall. Once an entry of a later term is applied, what was proposed in an earlier one and has not been applied
never will be, whoever leads, and can be offered again without being done twice.
"""

from kvbench.jit import kernel
from kvbench.ops.store_errors import StoreError
from kvbench.store.member.codes import BUSY
from kvbench.store.member.member_records import NO_MEMBER
from kvbench.store.member.state import MemberState

TIMEOUT, LEADER_FAILED = int(StoreError.TIMEOUT), int(StoreError.TIMEOUT_LEADER_FAILED)
CONNECTION_LOST = int(StoreError.TIMEOUT_CONNECTION_LOST)
FREE = -1
NO_REQUEST = -2
"""A request that nobody waits for."""
SWEEPS = 64
"""In so many ticks every request's deadline is looked at once."""


@kernel
def reply(member: MemberState, handle: int, method: int, code: int, size: int) -> None:
    """Answer a client: with a refusal (code < 0), BUSY, or the ``size`` bytes at the end of ``reply_bytes``."""
    state = member.state[0]
    place = int(state["replies"])
    answer = member.replies[place]
    answer["handle"] = handle
    answer["method"] = method
    answer["code"] = code
    answer["at"] = state["reply_end"]
    answer["bytes"] = size
    state["replies"] = place + 1
    state["reply_end"] += size


@kernel
def owed(member: MemberState) -> int:
    """Answers that clients are still to get."""
    state = member.state[0]
    return len(member.pending) - int(state["pending_free"]) + int(state["read_tail"]) - int(state["read_head"])


@kernel
def may_owe_more(member: MemberState) -> bool:
    """Whether, when everyone who waits were answered now, there were still room for another answer."""
    return int(member.state[0]["replies"]) + owed(member) + len(member.commands) < len(member.replies)


@kernel
def await_entry(member: MemberState, now: int, handle: int, method: int) -> int:
    """A new request of a client. Returns its place in ``pending`` (its number is in there), or FREE: not now.

    That is when ``pending`` is full, and before the number of this start is durable: after a power loss the next start
    would have the same one, and take answers to these requests for answers to its own.
    """
    state = member.state[0]
    count = int(state["pending_free"])
    if count == 0 or state["mark_hard_state"] == 0:
        return FREE
    slot = int(member.free[count - 1])
    state["pending_free"] = count - 1
    state["request_count"] += 1
    entry = member.pending[slot]
    entry["request"] = int(state["request_count"]) * len(member.pending) + slot
    entry["handle"] = handle
    entry["method"] = method
    entry["term"] = 0
    entry["forwarded"] = NO_MEMBER
    entry["lease_id"] = 0
    entry["keys"] = 0
    entry["bytes"] = 0
    entry["deadline_ns"] = now + int(state["request_timeout_ns"])
    return slot


@kernel
def waiting(member: MemberState, boot: int, request: int) -> int:
    """The place of the request of this member with that number, or FREE: nobody waits for it (any more)."""
    if boot != member.state[0]["boot"] or request < 0:
        return FREE
    slot = request % len(member.pending)
    return slot if member.pending[slot]["request"] == request else FREE


@kernel
def let_go(member: MemberState, slot: int) -> None:
    """The request has been answered."""
    state = member.state[0]
    entry = member.pending[slot]
    if entry["forwarded"] != NO_MEMBER:
        member.links[int(entry["forwarded"])]["forwarded_bytes"] -= entry["bytes"]
    entry["request"] = FREE
    member.free[int(state["pending_free"])] = slot
    state["pending_free"] += 1


@kernel
def give_back(member: MemberState, slot: int) -> None:
    """The request that was just given this place is not taken after all."""
    member.pending[slot]["forwarded"] = NO_MEMBER
    let_go(member, slot)


@kernel
def give_up(member: MemberState, slot: int, code: int) -> None:
    """Answer a request with a refusal, or give it back to be offered again (BUSY)."""
    entry = member.pending[slot]
    reply(member, int(entry["handle"]), int(entry["method"]), code, 0)
    member.statistics[0]["proposals_failed"] += 1 if code < 0 else 0
    let_go(member, slot)


@kernel
def await_lease(member: MemberState, now: int, handle: int, method: int, lease_id: int, keys: int) -> int:
    """A question about a lease that the leader is to be asked. Returns as ``await_entry``."""
    slot = await_entry(member, now, handle, method)
    if slot != FREE:
        member.pending[slot]["lease_id"] = lease_id
        member.pending[slot]["keys"] = keys
        member.state[0]["questions_unsent"] = 1
    return slot


@kernel
def take_back(member: MemberState, peer: int) -> None:
    """``peer`` (NO_MEMBER: whoever it was) will not answer any more: ask about leases again, and wait for the rest."""
    if owed(member) == 0:
        return
    for slot in range(len(member.pending)):
        entry = member.pending[slot]
        if entry["request"] < 0 or entry["forwarded"] == NO_MEMBER:
            continue
        if peer == NO_MEMBER or entry["forwarded"] == peer:
            member.links[int(entry["forwarded"])]["forwarded_bytes"] -= entry["bytes"]
            entry["bytes"] = 0
            entry["forwarded"] = NO_MEMBER
            if entry["term"] == 0:
                member.state[0]["questions_unsent"] = 1


@kernel
def return_lost(member: MemberState, term: int) -> None:
    """An entry of ``term`` is applied: give back what was proposed in earlier ones and will never be applied."""
    state = member.state[0]
    if term <= state["applied_term"]:
        return
    state["applied_term"] = term
    if owed(member) == 0:
        return
    for slot in range(len(member.pending)):
        entry = member.pending[slot]
        if entry["request"] >= 0 and 0 < entry["term"] < term:
            give_up(member, slot, BUSY)


@kernel
def give_up_skipped(member: MemberState) -> None:
    """A snapshot replaces the state: whether it holds what was proposed is not known, nor will be."""
    if owed(member) == 0:
        return
    for slot in range(len(member.pending)):
        entry = member.pending[slot]
        if entry["request"] >= 0 and entry["term"] > 0:
            give_up(member, slot, TIMEOUT)


@kernel
def has_majority_since(member: MemberState, since_ns: int) -> bool:
    """Whether this member has been connected to a majority, itself included, since then."""
    members = int(member.state[0]["members"])
    count = 1
    for peer in range(members):
        link = member.links[peer]
        if link["connected"] != 0 and link["connected_ns"] <= since_ns:
            count += 1
    return 2 * count > members


@kernel
def why_late(member: MemberState, deadline_ns: int) -> int:
    """Why a write may have had no answer in time, as etcd guesses (etcdserver/server.go, parseProposeCtxErr)."""
    state = member.state[0]
    began, led = deadline_ns - int(state["request_timeout_ns"]), int(state["led_ns"])
    if led - 2 * int(state["election_ns"]) < began < led:
        return LEADER_FAILED
    leader = int(state["leader"])
    if leader == NO_MEMBER:
        return TIMEOUT
    if leader == state["member"]:
        return TIMEOUT if has_majority_since(member, began) else CONNECTION_LOST
    link = member.links[leader]
    return TIMEOUT if link["connected"] != 0 and link["connected_ns"] <= began else CONNECTION_LOST


@kernel
def give_up_late(member: MemberState, now: int) -> None:
    """A tick: refuse requests that waited too long, a part of the table at a time."""
    state = member.state[0]
    total = len(member.pending)
    swept = int(state["pending_swept"])
    for _ in range((total + SWEEPS - 1) // SWEEPS):
        entry = member.pending[swept]
        if entry["request"] >= 0 and now >= entry["deadline_ns"]:
            give_up(member, swept, why_late(member, int(entry["deadline_ns"])) if entry["term"] > 0 else TIMEOUT)
        swept = swept + 1 if swept + 1 < total else 0
    state["pending_swept"] = swept
