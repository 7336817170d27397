"""Leaving without failing a call: clients are told to go to other members, and what they have begun is answered.

Each connection goes through the stages of ``Leaving``. A client that has read that it is to leave sends its next calls
elsewhere; those that it had sent before are served as ever. Streams, which would never end, are ended then; clients
open them anew at another member. The connection itself is the client's to close, so that nothing on its way to the
client is lost.
"""

from kvbench.grpc_server import answers, intake, sockets
from kvbench.grpc_server.grpc_records import AWARE, DONE, GRPC, NOTIFIED, OPEN, UNKNOWN, Connections
from kvbench.jit import kernel
from kvbench.net import table
from kvbench.ops.store_errors import StoreError
from kvbench.rt import libc
from kvbench.store.keyspace.keyspace_records import Store
from kvbench.store.server import watches
from kvbench.store.server.server_records import Server
from kvbench.wire.http2_records import NO_ERROR, Http2

STOPPED = int(StoreError.STOPPED)
LEAVE_NS = 2_500_000_000
"""For how long clients are waited for in all; whoever stops this process may kill it after 5 s."""
AWARE_NS = 1_000_000_000
"""For how long a client is waited for that does not say that it has read what it was told."""
CLOSE_NS = 200_000_000
"""For how long a client without calls is waited for to close its connection."""


@kernel
def begin(server: Server, connections: Connections, now: int) -> None:
    """Accept no more connections, and ask the clients of all others to leave."""
    state = server.state[0]
    state["leave_by_ns"] = now + LEAVE_NS
    table.control(connections, libc.EPOLL_CTL_DEL, int(state["listener"]), 0, sockets.LISTENER_TAG)
    for position in range(int(connections.state[0]["link_used"])):
        link = connections.links[position]
        if link["state"] == OPEN and link["kind"] == GRPC:
            intake.ask_to_leave(connections, position)
        elif link["state"] == OPEN and link["kind"] == UNKNOWN:
            sockets.end_link(connections, position)


@kernel
def call_at(h2: Http2, place: int) -> int:
    """The call of the stream at a place, -1: none."""
    stream = h2["streams"][place]
    return int(stream["tag"]) if stream["id"] != 0 else -1


@kernel
def end_calls(server: Server, connections: Connections, store: Store, position: int) -> bool:
    """End a connection's streams if nothing but them is left of its calls. Returns whether all its calls are over."""
    h2 = connections.http2[position]
    for place in range(int(h2["ring"])):
        number = call_at(h2, place)
        if number >= 0 and not intake.is_streaming(int(connections.calls[number]["method"])):
            return False
    for place in range(int(h2["ring"])):
        number = call_at(h2, place)
        if number >= 0:
            watches.forget(server, connections, store, number)
            answers.fail_store(connections, number, STOPPED)
    return True


@kernel
def go_on(server: Server, connections: Connections, store: Store, now: int) -> bool:
    """A tick: take each connection to its next stage. Returns whether no client is left, or time is up."""
    is_late = bool(now >= server.state[0]["leave_by_ns"])
    is_empty = True
    for position in range(int(connections.state[0]["link_used"])):
        link = connections.links[position]
        if link["state"] != OPEN or link["kind"] != GRPC:
            continue
        is_empty = False
        waited = now - int(link["left_ns"])
        if link["leaving"] == AWARE or (link["leaving"] == NOTIFIED and waited > AWARE_NS):
            if link["calls"] == 0 or end_calls(server, connections, store, position):
                intake.say_goaway(connections, position, NO_ERROR)
                link["leaving"] = DONE
                link["left_ns"] = now
        elif link["leaving"] == DONE and waited > CLOSE_NS:
            sockets.end_link(connections, position)
    return is_empty or is_late
