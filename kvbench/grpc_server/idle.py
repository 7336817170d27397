"""Connections without a call, the longest idle first: whose place a newcomer gets when all are taken.

The list goes through ``next`` and ``before`` of the connections: a gRPC connection is in it while it has no call.
"""

import socket

from kvbench.grpc_server.grpc_records import OPEN, Connections
from kvbench.jit import kernel
from kvbench.rt import libc

LOOKS_MAX = 64
"""Connections looked at for one newcomer."""
PEEK = int(socket.MSG_PEEK)


@kernel
def join(connections: Connections, position: int) -> None:
    """A connection has no call from now on: it is the last one of the list."""
    link, state = connections.links[position], connections.state[0]
    last = int(state["idle_last"])
    link["before"] = last
    link["next"] = -1
    if last < 0:
        state["idle_first"] = position
    else:
        connections.links[last]["next"] = position
    state["idle_last"] = position


@kernel
def leave(connections: Connections, position: int) -> None:
    """A connection of the list gets a call, or is closed."""
    link, state = connections.links[position], connections.state[0]
    before, following = int(link["before"]), int(link["next"])
    if before < 0:
        state["idle_first"] = following
    else:
        connections.links[before]["next"] = following
    if following < 0:
        state["idle_last"] = before
    else:
        connections.links[following]["before"] = before


@kernel
def is_at_rest(connections: Connections, position: int) -> bool:
    """Whether nothing of a connection without a call is under way: its greeting, half a frame, bytes either way."""
    link, h2 = connections.links[position], connections.http2[position]
    if link["state"] != OPEN or h2["settings_seen"] == 0 or h2["block_stream"] != 0:
        return False
    if link["unread_bytes"] > 0 or link["tx_end"] > link["tx_start"]:
        return False
    return libc.recv(int(link["fd"]), libc.address(connections.scratch, 0), 1, PEEK) <= 0


@kernel
def longest_idle(connections: Connections) -> int:
    """The connection at rest that has had no call for the longest time; -1: none was found among the first LOOKS_MAX.

    Those that are not at rest go to the list's end, so that the next search looks at others.
    """
    for _ in range(LOOKS_MAX):
        position = int(connections.state[0]["idle_first"])
        if position < 0 or is_at_rest(connections, position):
            return position
        leave(connections, position)
        join(connections, position)
    return -1
