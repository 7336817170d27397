"""Reads and writes a socket, in plain text or through a TLS session."""

from kvbench.grpc_server.grpc_records import GONE, NAME_BYTES_MAX, Connections, Link
from kvbench.jit import kernel
from kvbench.rt import libc
from kvbench.tls import sessions

RECORD_BYTES_MAX = 17 << 10
"""More than a TLS record. OpenSSL may hold the start of one from an earlier read."""


@kernel
def receive(connections: Connections, link: Link, address: int, size: int) -> int:
    """Read up to ``size`` bytes, which must be well over RECORD_BYTES_MAX. Returns how many, possibly 0, or GONE."""
    is_plain = link["session"] == 0
    # With TLS, take no more than is sure to fit once decrypted: epoll would not report what stays inside OpenSSL.
    got = libc.recv(int(link["fd"]), address, size if is_plain else size - RECORD_BYTES_MAX, 0)
    if got <= 0:
        return _after_error() if got < 0 else GONE
    if is_plain:
        return got
    sessions.feed(connections.ssl[0], int(link["session"]), address, got)
    return _decrypt(connections, link, address, size)


@kernel
def send(connections: Connections, fd: int, session: int, address: int, size: int) -> int:
    """Send what the socket takes. Returns how many bytes, possibly 0, or GONE."""
    if session != 0:
        sent = sessions.write(connections.ssl[0], session, address, size)
        return sent if sent >= 0 else GONE
    sent = libc.send(fd, address, size, libc.MSG_NOSIGNAL)
    return sent if sent >= 0 else _after_error()


@kernel
def close(connections: Connections, fd: int, session: int) -> None:
    """Close a socket and its session, if it has one."""
    if session != 0:
        sessions.close(connections.ssl[0], session)
    libc.close(fd)


@kernel
def accept_tls(connections: Connections, link: Link, context: int, address: int, size: int) -> int:
    """Start TLS on a connection whose first ``size`` bytes of handshake were read already. Returns 0 or GONE.

    ``receive`` continues the handshake, and returns data only once the peer is verified.
    """
    ssl = connections.ssl[0]
    session = sessions.new_server(ssl, context, int(link["fd"]))
    if session == 0:
        return GONE
    link["context"], link["session"] = context, session
    sessions.detach_input(ssl, session)
    sessions.feed(ssl, session, address, size)
    return _after_status(connections, sessions.handshake(ssl, session))


@kernel
def keep_common_name(connections: Connections, link: Link) -> None:
    """Note whose certificate a client presented, after the handshake."""
    if link["session"] != 0:
        name = libc.address(link["name"], 0)
        link["name_bytes"] = sessions.peer_common_name(connections.ssl[0], int(link["session"]), name, NAME_BYTES_MAX)


@kernel
def count_failure(connections: Connections) -> None:
    """Keep OpenSSL's reason for the operator, unless the peer merely hung up."""
    state, reason = connections.state[0], connections.ssl[0]["reason"]
    if reason != 0:
        state["tls_reason"] = reason
        state["tls_failures"] += 1


@kernel
def _decrypt(connections: Connections, link: Link, address: int, size: int) -> int:
    ssl, session, total = connections.ssl[0], int(link["session"]), 0
    while True:
        got = sessions.read(ssl, session, address + total, size - total)
        if got < 0:
            code = _after_status(connections, got)
            return total if total > 0 else code
        total += got
        if not sessions.pending(ssl, session):
            return total


@kernel
def _after_status(connections: Connections, status: int) -> int:
    """0 if a session waits for input. A peer that does not even take the handshake's few bytes is GONE."""
    if status == sessions.FAILED:
        count_failure(connections)
    return 0 if status == sessions.WANT_READ else GONE


@kernel
def _after_error() -> int:
    error = libc.errno()
    return 0 if error == libc.EAGAIN or error == libc.EINTR else GONE
