"""Wrappers around ``step.call``, through which server and simulator share one compiled member.

So a member is compiled once, whoever runs it, and its runners without it.
"""

from kvbench.jit import kernel
from kvbench.jit.records import Buffer
from kvbench.ops.entries import USER_SHIFT
from kvbench.store.member.state import MemberState
from kvbench.store.member.step import Call, call

OFFER, DELIVER, WRITTEN, TICK = int(Call.OFFER), int(Call.DELIVER), int(Call.WRITTEN), int(Call.TICK)
ADVANCE, CONNECTED, DISCONNECTED = int(Call.ADVANCE), int(Call.CONNECTED), int(Call.DISCONNECTED)
COMMAND, READ_LARGE = int(Call.COMMAND), int(Call.READ_LARGE)


@kernel
def offer(member: MemberState, now: int, handle: int, method: int, user: int, buf: Buffer, at: int, end: int) -> int:
    """See ``step.offer``."""
    return call(member, now, OFFER, handle, method | user << USER_SHIFT, buf, at, end)


@kernel
def deliver(member: MemberState, now: int, sender: int, buf: Buffer, at: int, end: int) -> int:
    """See ``step.deliver``."""
    return call(member, now, DELIVER, sender, 0, buf, at, end)


@kernel
def written(member: MemberState, now: int, sequence: int, result: int) -> None:
    """See ``step.written``."""
    call(member, now, WRITTEN, sequence, result, member.scratch, 0, 0)


@kernel
def tick(member: MemberState, now: int) -> None:
    """See ``step.tick``."""
    call(member, now, TICK, 0, 0, member.scratch, 0, 0)


@kernel
def advance(member: MemberState, now: int) -> int:
    """See ``step.advance``."""
    return call(member, now, ADVANCE, 0, 0, member.scratch, 0, 0)


@kernel
def connected(member: MemberState, now: int, peer: int) -> None:
    """See ``step.connected``."""
    call(member, now, CONNECTED, peer, 0, member.scratch, 0, 0)


@kernel
def disconnected(member: MemberState, now: int, peer: int) -> None:
    """See ``step.disconnected``."""
    call(member, now, DISCONNECTED, peer, 0, member.scratch, 0, 0)


@kernel
def command(member: MemberState, now: int, kind: int, a: int, handle: int) -> int:
    """See ``step.command``."""
    return call(member, now, COMMAND, handle, kind, member.scratch, a, 0)


@kernel
def read_large(member: MemberState, buf: Buffer, at: int, end: int, to: int, limit: int) -> int:
    """See ``reads.read_large``."""
    return call(member, 0, READ_LARGE, to, limit, buf, at, end)
