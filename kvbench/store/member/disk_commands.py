"""Issues commands for the disk threads, and stops the member after a fatal error. Does no IO itself."""

from kvbench.jit import kernel
from kvbench.store.member.member_records import Purpose
from kvbench.store.member.state import MemberState

NOTHING = int(Purpose.NOTHING)


@kernel
def issue(member: MemberState, kind: int, queue: int, file: int, number: int, purpose: int, a: int) -> int:
    """A new DISK_COMMAND without bytes. Returns its place in ``disk``, where the caller adds what it is about."""
    state = member.state[0]
    slot = 0
    while member.issued[slot]["purpose"] != NOTHING:
        slot += 1
    sequence = (int(state["sequence"]) + 1) * len(member.issued) + slot
    state["sequence"] += 1
    member.issued[slot]["sequence"] = sequence
    member.issued[slot]["purpose"] = purpose
    member.issued[slot]["a"] = a
    member.issued[slot]["file"] = file
    member.issued[slot]["number"] = number
    place = int(state["commands"])
    state["commands"] = place + 1
    command = member.disk[place]
    command["sequence"] = sequence
    command["kind"] = kind
    command["queue"] = queue
    command["file"] = file
    command["number"] = number
    command["offset"] = 0
    command["buffer"] = 0
    command["at"] = 0
    command["bytes"] = 0
    command["sync"] = state["fsync"]
    command["to_file"] = 0
    command["to_number"] = 0
    return place


@kernel
def add_bytes(member: MemberState, place: int, offset: int, buffer: int, at: int, size: int) -> None:
    """What a DISK_COMMAND writes, and where; or reads."""
    command = member.disk[place]
    command["offset"] = offset
    command["buffer"] = buffer
    command["at"] = at
    command["bytes"] = size


@kernel
def fail(member: MemberState, code: int, file: int, number: int, offset: int, errno: int) -> None:
    """This member stops for good; the first reason counts."""
    state = member.state[0]
    if state["failed"] != 0:
        return
    state["failed"] = code
    state["failed_file"] = file
    state["failed_number"] = number
    state["failed_offset"] = offset
    state["failed_errno"] = errno
