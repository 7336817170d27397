"""Send buffers, one per peer: encoded frames that the peer's socket has not taken yet."""

from kvbench.jit import kernel
from kvbench.rt.buffer import copy
from kvbench.store.member.state import MemberState

NO_ROOM = -1


@kernel
def room(member: MemberState, peer: int, size: int) -> int:
    """Where in ``outbox`` a frame of at most ``size`` bytes for ``peer`` goes; NO_ROOM also when not connected."""
    state = member.state[0]
    link = member.links[peer]
    if link["connected"] == 0:
        return NO_ROOM
    total = int(state["outbox_bytes"])
    base = peer * total
    start, end = int(link["start"]), int(link["end"])
    if start == end:
        start, end = 0, 0
    elif total - end < size and total - (end - start) >= size:
        copy(member.outbox, base, member.outbox, base + start, end - start)
        start, end = 0, end - start
    if total - end < size:
        return NO_ROOM
    link["start"] = start
    link["end"] = end
    return base + end


@kernel
def queued(member: MemberState, peer: int, end: int) -> None:
    """A frame was written up to ``end`` of ``outbox``."""
    state = member.state[0]
    link = member.links[peer]
    size = end - peer * int(state["outbox_bytes"]) - int(link["end"])
    link["end"] += size
    member.statistics[0]["messages_sent"] += 1
    member.statistics[0]["peer_bytes_sent"] += size
