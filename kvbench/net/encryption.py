"""TLS on the table's connections. Buffers hold plain text, so protocols and loops do not notice it.

OpenSSL does the handshake and all writing on the socket itself. Input is read by the table, which keeps the kernel's
arrival time stamps, and is decrypted in place.
"""

from collections.abc import Sequence

from kvbench.jit import kernel
from kvbench.net.net_records import CONNECTING, Connection, Net
from kvbench.tls import sessions
from kvbench.tls.contexts import ClientContext
from kvbench.tls.library import reason_text

HANDSHAKES_MAX = 8
"""Handshakes that one thread has under way with one member. More would starve the member's heartbeats."""
HANDSHAKE_WAIT_NS = 2_000_000
"""How soon a connection that had to wait for its turn asks again."""


def enable(net: Net, contexts: Sequence[ClientContext]) -> None:
    """Make every new connection use the context of its address. The caller keeps the contexts alive."""
    net.openssl[:] = sessions.new_openssl()
    net.endpoints["context"] = [context.address for context in contexts]
    net.endpoints["server_name"] = [context.server_name for context in contexts]


def last_failure(net: Net) -> str:
    """OpenSSL's reason why a member that is still unreachable failed last; "" if there is none."""
    return next((reason_text(int(reason)) for reason in net.endpoints["reason"] if reason), "")


@kernel
def must_wait(net: Net, record: Connection) -> bool:
    """Whether too many handshakes with the connection's member are under way to begin another."""
    endpoint = net.endpoints[record["endpoint"]]
    return endpoint["context"] != 0 and endpoint["connecting"] >= HANDSHAKES_MAX


@kernel
def handshake(net: Net, record: Connection) -> int:
    """Begin or continue the handshake of a connected socket. Returns as ``sessions.handshake``; DONE without TLS."""
    ssl, endpoint = net.openssl[0], net.endpoints[record["endpoint"]]
    if endpoint["context"] == 0:
        return sessions.DONE
    if record["session"] == 0:
        record["session"] = sessions.new_client(ssl, endpoint["context"], int(record["fd"]), endpoint["server_name"])
        if record["session"] == 0:
            return sessions.FAILED
    status = sessions.handshake(ssl, record["session"])
    if status == sessions.DONE:
        sessions.detach_input(ssl, record["session"])
    elif status == sessions.FAILED:
        _note_failure(net, record)
    return status


@kernel
def decrypt(net: Net, record: Connection, address: int, received: int, room: int) -> int:
    """Replace the ``received`` bytes at ``address`` by up to ``room`` bytes of plain text.

    Returns how many, possibly 0, or -1 when the session has ended. What did not fit is ``held``.
    """
    ssl, session = net.openssl[0], record["session"]
    if received > 0:
        sessions.feed(ssl, session, address, received)
    size, more = 0, True
    while more and size < room:
        result = sessions.read(ssl, session, address + size, room - size)
        if result == sessions.FAILED:
            # Answers that came before the end are delivered first; ``held`` brings the caller back.
            _note_failure(net, record)
            _hold(net, record, 1)
            return size if size > 0 else -1
        size += max(result, 0)
        more = result > 0 and sessions.pending(ssl, session)
    if size > 0:
        net.endpoints[record["endpoint"]]["reason"] = 0
    _hold(net, record, 1 if more else 0)
    return size


@kernel
def release(net: Net, record: Connection) -> None:
    """The connection is about to be closed: end its session and give up its turn to connect."""
    if record["state"] == CONNECTING:
        net.endpoints[record["endpoint"]]["connecting"] -= 1
    if record["session"] != 0:
        sessions.close(net.openssl[0], record["session"])
        record["session"] = 0
        _hold(net, record, 0)


@kernel
def _hold(net: Net, record: Connection, held: int) -> None:
    net.held[0] += held - record["held"]
    record["held"] = held


@kernel
def _note_failure(net: Net, record: Connection) -> None:
    if net.openssl[0]["reason"] != 0:
        net.endpoints[record["endpoint"]]["reason"] = net.openssl[0]["reason"]
