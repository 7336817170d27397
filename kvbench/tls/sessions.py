"""Kernels for TLS sessions on non-blocking sockets. A session is the address of OpenSSL's SSL object.

OpenSSL writes to the socket without MSG_NOSIGNAL, so SIGPIPE must stay ignored, as Python sets it up.
"""

from typing import TypedDict

from kvbench.jit import kernel
from kvbench.jit.records import Int64, Table, new_table
from kvbench.rt.foreign import call
from kvbench.tls.library import address_of

DONE = 1
WANT_READ, WANT_WRITE = -2, -3
"""Call again when the socket is readable, or writable. These are the negated SSL_ERROR_* codes."""
FAILED = -1
"""The peer closed the session, or it broke: see ``OpenSsl.reason``."""

_CTRL_SERVER_NAME = 55
_NID_COMMON_NAME = 13


class OpenSsl(TypedDict):
    """One thread's access to OpenSSL: the last failure, and the addresses of the functions."""

    reason: Int64  # of the last FAILED, for ``library.reason_text``; 0: the connection was merely closed
    SSL_new: Int64
    SSL_free: Int64
    SSL_set_fd: Int64
    SSL_ctrl: Int64
    SSL_set_connect_state: Int64
    SSL_set_accept_state: Int64
    SSL_do_handshake: Int64
    SSL_read: Int64
    SSL_write: Int64
    SSL_pending: Int64
    SSL_shutdown: Int64
    SSL_get_error: Int64
    SSL_get_verify_result: Int64
    SSL_get_rbio: Int64
    SSL_set0_rbio: Int64
    SSL_get1_peer_certificate: Int64
    X509_get_subject_name: Int64
    X509_NAME_get_text_by_NID: Int64
    X509_free: Int64
    BIO_s_mem: Int64
    BIO_new: Int64
    BIO_write: Int64
    BIO_ctrl_pending: Int64
    ERR_get_error: Int64
    ERR_clear_error: Int64


def new_openssl(load: bool = True) -> Table[OpenSsl]:
    """A table of one record. Without ``load`` it is a placeholder for plain text, and OpenSSL is not needed."""
    table = new_table(OpenSsl, 1)
    if load:
        for name in OpenSsl.__required_keys__ - {"reason"}:
            table[name] = address_of(name)
    return table


@kernel
def _call_int(function: int, a: int, b: int, c: int, d: int) -> int:
    """``call`` for a function that returns a C int."""
    return ((call(function, a, b, c, d) & 0xFFFFFFFF) ^ 0x80000000) - 0x80000000


@kernel
def _status(ssl: OpenSsl, session: int, result: int) -> int:
    """``result`` if it is positive, else WANT_READ, WANT_WRITE or FAILED."""
    if result > 0:
        return result
    status = -_call_int(ssl["SSL_get_error"], session, result, 0, 0)
    if status == WANT_READ or status == WANT_WRITE:
        return status
    verdict = call(ssl["SSL_get_verify_result"], session, 0, 0, 0)
    ssl["reason"] = -verdict if verdict != 0 else call(ssl["ERR_get_error"], 0, 0, 0, 0)
    # The queue belongs to the thread: an error left in it would be blamed on the next session.
    call(ssl["ERR_clear_error"], 0, 0, 0, 0)
    return FAILED


@kernel
def _new(ssl: OpenSsl, context: int, fd: int, set_role: int) -> int:
    session = call(ssl["SSL_new"], context, 0, 0, 0)
    if session != 0:
        call(ssl["SSL_set_fd"], session, fd, 0, 0)
        call(set_role, session, 0, 0, 0)
    return session


@kernel
def new_client(ssl: OpenSsl, context: int, fd: int, server_name: int) -> int:
    """A session for a ClientContext's ``address`` and ``server_name`` on a connected socket; 0: out of memory."""
    session = _new(ssl, context, fd, ssl["SSL_set_connect_state"])
    if session != 0 and server_name != 0:
        call(ssl["SSL_ctrl"], session, _CTRL_SERVER_NAME, 0, server_name)
    return session


@kernel
def new_server(ssl: OpenSsl, context: int, fd: int) -> int:
    """A session for a ServerContext's ``address`` on an accepted socket; 0: out of memory."""
    return _new(ssl, context, fd, ssl["SSL_set_accept_state"])


@kernel
def handshake(ssl: OpenSsl, session: int) -> int:
    """Continue the handshake. Returns DONE, WANT_READ, WANT_WRITE or FAILED."""
    return _status(ssl, session, _call_int(ssl["SSL_do_handshake"], session, 0, 0, 0))


@kernel
def read(ssl: OpenSsl, session: int, address: int, size: int) -> int:
    """Decrypt up to ``size`` bytes of one record. Returns how many, or WANT_READ, WANT_WRITE or FAILED."""
    return _status(ssl, session, _call_int(ssl["SSL_read"], session, address, size, 0))


@kernel
def write(ssl: OpenSsl, session: int, address: int, size: int) -> int:
    """Send as much as the socket takes. Returns how many bytes, possibly 0, or FAILED.

    Part of the rest is encrypted already, so the next call must offer it again. It may have moved or grown.
    """
    sent = 0
    while sent < size:
        result = _status(ssl, session, _call_int(ssl["SSL_write"], session, address + sent, size - sent, 0))
        if result < 0:
            return FAILED if result == FAILED else sent
        sent += result
    return sent


@kernel
def pending(ssl: OpenSsl, session: int) -> bool:
    """Whether input waits inside OpenSSL, where epoll cannot see it."""
    if call(ssl["BIO_ctrl_pending"], call(ssl["SSL_get_rbio"], session, 0, 0, 0), 0, 0, 0) > 0:
        return True
    return _call_int(ssl["SSL_pending"], session, 0, 0, 0) > 0


@kernel
def detach_input(ssl: OpenSsl, session: int) -> None:
    """From now on the caller reads the socket and calls ``feed``: one system call instead of two per record."""
    memory = call(ssl["BIO_new"], call(ssl["BIO_s_mem"], 0, 0, 0, 0), 0, 0, 0)
    call(ssl["SSL_set0_rbio"], session, memory, 0, 0)


@kernel
def feed(ssl: OpenSsl, session: int, address: int, size: int) -> None:
    """Copy received bytes into a session whose input is detached."""
    call(ssl["BIO_write"], call(ssl["SSL_get_rbio"], session, 0, 0, 0), address, size, 0)


@kernel
def peer_common_name(ssl: OpenSsl, session: int, address: int, size: int) -> int:
    """Copy the common name of the peer's verified certificate. Returns its length; 0: none, or it does not fit."""
    certificate = call(ssl["SSL_get1_peer_certificate"], session, 0, 0, 0)
    if certificate == 0:
        return 0
    subject = call(ssl["X509_get_subject_name"], certificate, 0, 0, 0)
    length = _call_int(ssl["X509_NAME_get_text_by_NID"], subject, _NID_COMMON_NAME, 0, 0)
    call(ssl["X509_NAME_get_text_by_NID"], subject, _NID_COMMON_NAME, address, size)
    call(ssl["X509_free"], certificate, 0, 0, 0)
    return length if 0 < length < size else 0


@kernel
def close(ssl: OpenSsl, session: int) -> None:
    """Send close_notify if that needs no waiting, and free the session. The caller closes the socket afterwards."""
    call(ssl["SSL_shutdown"], session, 0, 0, 0)
    call(ssl["SSL_free"], session, 0, 0, 0)
    call(ssl["ERR_clear_error"], 0, 0, 0, 0)
