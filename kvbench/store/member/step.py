"""A member's step: everything that its runner calls.

The runner hands over what came (``offer``, ``deliver``, ``written``, ``tick``, ``command``), then calls ``advance``
until it returns 0, and after each call takes what there is to do: disk commands, frames for other members, replies.
``now`` is a clock in ns that never goes back. The same calls in the same order give the same results.
"""

from enum import IntEnum

from kvbench.jit import entry, kernel
from kvbench.jit.records import Buffer
from kvbench.ops.entries import KIND_MASK, USER_SHIFT
from kvbench.store.keyspace import alarms
from kvbench.store.keyspace.changes import is_short
from kvbench.store.keyspace.compaction import compact_some
from kvbench.store.member import commands, pending, reads
from kvbench.store.member.applying import apply_some
from kvbench.store.member.disk_reading import CHUNK, PEER, begin_read, send_read_entries
from kvbench.store.member.disk_results import complete
from kvbench.store.member.lease_calls import send_questions
from kvbench.store.member.leases import expire, renew_all
from kvbench.store.member.log_writes import make_segment, write_log, write_mark
from kvbench.store.member.member_records import NO_MEMBER
from kvbench.store.member.proposing import ACTIVATE, DEACTIVATE, NOSPACE, begin_term, is_full, raise_alarm
from kvbench.store.member.reads import ask_again
from kvbench.store.member.receiving import receive
from kvbench.store.member.requests import admit
from kvbench.store.member.sending import send_all
from kvbench.store.member.snapshot_load import load_some
from kvbench.store.member.snapshot_receive import install, tick_receiving, verify_some
from kvbench.store.member.snapshot_send import give_up_sending, send_chunk, tick_sending
from kvbench.store.member.snapshot_write import drop_log, write_own
from kvbench.store.member.state import MemberState
from kvbench.store.raft import core
from kvbench.store.raft.raft_records import LEADER
from kvbench.wire import peer as frames

ALARM_REST_NS = 10_000_000_000
"""How long an alarm must not have been seen before it is forgotten whose it was."""
COMPACT_RECORDS = 256
"""Old versions looked at in one go."""


@kernel
def offer(member: MemberState, now: int, handle: int, method: int, user: int, buf: Buffer, at: int, end: int) -> int:
    """A client's request, a message of a method of ``wire.etcd_methods``, from the user with this id.

    Returns 0: taken, a REPLY with this handle will come, perhaps at once; 1: not now, nothing was taken; or a
    StoreError: refused, and certainly not done.
    """
    code = admit(member, now, handle, method, user, buf, at, end)
    counts = member.statistics[0]
    if code == 0:
        counts["offered"] += 1
    elif code > 0:
        counts["busy"] += 1
    else:
        counts["refused"] += 1
    return code


@kernel
def deliver(member: MemberState, now: int, sender: int, buf: Buffer, at: int, end: int) -> int:
    """A whole frame, not a HELLO, from a member. Returns 0, or a PeerError: break that connection."""
    if member.state[0]["failed"] != 0:
        return 0
    code = receive(member, now, sender, buf, at, end)
    observe(member, now)
    return code


@kernel
def greet(member: MemberState, buf: Buffer, at: int, end: int) -> int:
    """The position of the member whose HELLO this is, or a PeerError."""
    state = member.state[0]
    return frames.read_hello(buf, at, end, int(state["member"]), int(state["cluster_id"]), int(state["members"]))


@kernel
def disconnected(member: MemberState, now: int, peer: int) -> None:
    """What was on its way to a member is lost, and whether requests came through will be seen when they are applied."""
    link = member.links[peer]
    link["connected"] = 0
    link["start"] = 0
    link["end"] = 0
    link["count"] = 0
    core.unreachable(member.raft, peer)
    core.hung_up(member.raft, peer)
    give_up_sending(member, peer)
    pending.take_back(member, peer)


@kernel
def connected(member: MemberState, now: int, peer: int) -> None:
    """Frames for a member can leave from now on; its outbox is empty."""
    if member.links[peer]["connected"] != 0:
        disconnected(member, now, peer)
    member.links[peer]["connected"] = 1
    member.links[peer]["connected_ns"] = now


@kernel
def written(member: MemberState, now: int, sequence: int, result: int) -> None:
    """A DISK_COMMAND is done: ``result`` is the number of bytes read (READ) or 0, or -errno."""
    if member.state[0]["failed"] == 0:
        complete(member, now, sequence, result)


@kernel
def command(member: MemberState, now: int, kind: int, a: int, handle: int) -> int:
    """Take a command from Python: a CommandKind with its argument.

    Returns 0: a REPLY will come; 1: not now; or a StoreError.
    """
    code = commands.command(member, now, kind, a, handle)
    observe(member, now)
    return code


@kernel
def keep_alarm(member: MemberState, now: int) -> None:
    """A full disk is an alarm, and so is little room in memory, while there is still some for what was proposed.

    When there is room again, the alarm that this member raised for it is taken back.

    The mark keeps that it is this member's, from before it is raised: it may start anew meanwhile. It stays so for a
    while after the alarm was last seen, because one that was proposed may come late.
    """
    state = member.state[0]
    raft = member.raft.state[0]
    member_id = int(state["member_ids"][int(state["member"])])
    is_raised = alarms.is_raised(member.store, member_id, NOSPACE)
    if is_full(member):
        state["disk_alarm"] = 1
        state["alarm_rest"] = 0
        if not is_raised and state["mark_alarm"] != 0:
            raise_alarm(member, now, ACTIVATE)
    elif state["disk_alarm"] != 0:
        if is_raised:
            state["alarm_rest"] = 0
            if member.store.state[0]["used_bytes"] <= state["quota_bytes"] and not is_short(member.store, 2):
                raise_alarm(member, now, DEACTIVATE)
        elif raft["leader"] != NO_MEMBER and state["applied"] == raft["commit"]:
            state["alarm_rest"] += 1
            if int(state["alarm_rest"]) * int(state["tick_ns"]) > ALARM_REST_NS:
                state["disk_alarm"] = 0


@kernel
def tick(member: MemberState, now: int) -> None:
    """``tick_ns`` have passed."""
    if member.state[0]["failed"] != 0:
        return
    member.statistics[0]["ticks"] += 1
    core.tick(member.raft)
    observe(member, now)
    send_questions(member, now)
    pending.give_up_late(member, now)
    reads.give_up_late(member, now)
    expire(member, now)
    keep_alarm(member, now)
    tick_snapshots(member, now)


@kernel
def advance(member: MemberState, now: int) -> int:
    """Do what has become possible, a bounded part of it. Returns 1: there is more; 0: nothing until something comes."""
    state = member.state[0]
    if state["failed"] != 0:
        return 0
    observe(member, now)
    reads.ask(member, now)
    more = core.send_due(member.raft)
    send_all(member)
    write_mark(member, now)
    make_segment(member, now)
    write_log(member)
    more |= keep_snapshots(member, now)
    if state["loading"] == 0:
        more |= apply_some(member, now)
    if state["reader"] == PEER and state["reader_ready"] != 0:
        send_read_entries(member)
    more |= reads.serve(member, now)
    more |= commands.go_on(member, now)
    begin_read(member)
    return more


@kernel
def replies_taken(member: MemberState) -> None:
    """The runner has taken all replies and their bytes."""
    member.state[0]["replies"] = 0
    member.state[0]["reply_end"] = 0


class Call(IntEnum):
    """What ``call`` is to do."""

    OFFER = 0
    """a: handle, b: method | user << USER_SHIFT; the request's bytes"""
    DELIVER = 1
    """a: sender; the frame's bytes"""
    WRITTEN = 2
    """a: sequence, b: result"""
    TICK = 3
    ADVANCE = 4
    CONNECTED = 5
    """a: peer"""
    DISCONNECTED = 6
    """a: peer"""
    REPLIES_TAKEN = 7
    GREET = 8
    """The frame's bytes"""
    COMMAND = 9
    """a: handle, b: CommandKind; its argument in place of ``at``"""
    READ_LARGE = 10
    """a, b: start and limit of the response, in the buffer of the request's bytes"""


OFFER, DELIVER, WRITTEN, TICK, ADVANCE, CONNECTED, DISCONNECTED, REPLIES_TAKEN, GREET, COMMAND, READ_LARGE = (
    int(what) for what in Call
)


@entry
def call(member: MemberState, now: int, what: int, a: int, b: int, buf: Buffer, at: int, end: int) -> int:
    """All of the above behind one function, which is compiled once for all that call it: see ``compiled_step``."""
    code = 0
    if what == OFFER:
        code = offer(member, now, a, b & KIND_MASK, b >> USER_SHIFT, buf, at, end)
    elif what == DELIVER:
        code = deliver(member, now, a, buf, at, end)
    elif what == WRITTEN:
        written(member, now, a, b)
    elif what == TICK:
        tick(member, now)
    elif what == ADVANCE:
        code = advance(member, now)
    elif what == CONNECTED:
        connected(member, now, a)
    elif what == DISCONNECTED:
        disconnected(member, now, a)
    elif what == REPLIES_TAKEN:
        replies_taken(member)
    elif what == GREET:
        code = greet(member, buf, at, end)
    elif what == COMMAND:
        code = command(member, now, b, at, a)
    elif what == READ_LARGE:
        code = reads.read_large(member, buf, at, end, a, b)
    return code


@kernel
def observe(member: MemberState, now: int) -> None:
    """Look at ``raft`` after it has taken something in."""
    state = member.state[0]
    raft = member.raft.state[0]
    if raft["wants_noop"] != 0:
        begin_term(member, now)
    leads = 1 if raft["role"] == LEADER else 0
    if raft["term"] == state["term"] and raft["leader"] == state["leader"] and leads == state["leads"]:
        return
    pending.take_back(member, NO_MEMBER)
    ask_again(member)
    if raft["leader"] != state["leader"] and raft["leader"] != NO_MEMBER:
        member.statistics[0]["leader_changes"] += 1
        state["led_ns"] = now
    if leads != 0 and state["leads"] == 0:
        member.statistics[0]["elections_won"] += 1
        renew_all(member, now)
    state["term"] = raft["term"]
    state["leader"] = raft["leader"]
    state["leads"] = leads
    member.store.state[0]["raft_term"] = raft["term"]


@kernel
def keep_snapshots(member: MemberState, now: int) -> int:
    """Write, send, check, load; forget what is not needed any more. Returns 1 when there is more to do at once."""
    state = member.state[0]
    more = load_some(member, now)
    more |= verify_some(member)
    more |= install(member)
    if state["reader"] == CHUNK and state["reader_ready"] != 0:
        send_chunk(member)
    if state["loading"] == 0:
        write_own(member, now)
        more |= compact_some(member.store, COMPACT_RECORDS)
    drop_log(member)
    return more


@kernel
def tick_snapshots(member: MemberState, now: int) -> None:
    """A tick: time-outs of transfers."""
    tick_receiving(member)
    tick_sending(member)
