"""Client and server sessions against each other, on real sockets."""

import socket
from contextlib import ExitStack

import numpy as np
import pytest

from kvbench.tls import sessions
from kvbench.tls.certificates import Authority
from kvbench.tls.contexts import ClientContext, ServerContext
from kvbench.tls.library import reason_text

pytestmark = pytest.mark.kernels


@pytest.fixture(scope="module")
def identities(tmp_path_factory):
    folder = tmp_path_factory.mktemp("pki")
    authority = Authority(folder)
    return {
        "alice": authority.issue("alice"),
        "expired": authority.issue("expired", days=-1),
        "stranger": Authority(folder, "other").issue("stranger"),
    }


@pytest.fixture
def shake(identities):
    """Runs a handshake. Returns (OpenSSL, client, server, the first failure's reason)."""
    ssl, ca = sessions.new_openssl()[0], identities["alice"].ca

    def run(host, server, client):
        near, far = (stack.enter_context(s) for s in socket.socketpair(type=socket.SOCK_STREAM | socket.SOCK_NONBLOCK))
        ours = ClientContext(host, ca, *(identities[client][1:] if client else ()), http2=True)
        theirs = ServerContext(*identities[server][1:], ca)
        ends = (
            sessions.new_client(ssl, ours.address, near.fileno(), ours.server_name),
            sessions.new_server(ssl, theirs.address, far.fileno()),
        )
        for end in ends:
            stack.callback(sessions.close, ssl, end)
        failed = any(sessions.handshake(ssl, end) == sessions.FAILED for end in ends * 3)
        return ssl, *ends, reason_text(int(ssl["reason"])) if failed else ""

    with ExitStack() as stack:
        yield run


@pytest.mark.parametrize("host", ["localhost", "127.0.0.1", "::1"])
def test_data_and_the_clients_name_arrive(shake, host):
    ssl, client, server, failure = shake(host, "alice", "alice")
    assert not failure
    sent, got = np.arange(10, dtype=np.uint8), np.zeros(10, np.uint8)
    assert sessions.read(ssl, server, got.ctypes.data, 10) == sessions.WANT_READ
    assert sessions.write(ssl, client, sent.ctypes.data, 10) == 10
    assert sessions.read(ssl, server, got.ctypes.data, 4) == 4 and sessions.pending(ssl, server)
    assert sessions.read(ssl, server, got.ctypes.data + 4, 6) == 6 and not sessions.pending(ssl, server)
    assert bytes(got) == bytes(sent)
    assert bytes(got[: sessions.peer_common_name(ssl, server, got.ctypes.data, 10)]) == b"alice"
    assert sessions.peer_common_name(ssl, server, got.ctypes.data, 4) == 0, "a truncated name is another user's"


@pytest.mark.parametrize(
    ("host", "server", "client", "reason"),
    [
        ("localhost", "expired", "alice", "certificate has expired"),
        ("localhost", "stranger", "alice", "unable to get local issuer"),
        ("other.invalid", "alice", "alice", "hostname mismatch"),
        ("127.0.0.2", "alice", "alice", "ip address mismatch"),
        ("localhost", "alice", "expired", "certificate has expired"),
        ("localhost", "alice", "stranger", "unable to get local issuer"),
        ("localhost", "alice", "", "did not return a certificate"),
    ],
)
def test_a_bad_certificate_fails_with_openssls_reason(shake, host, server, client, reason):
    assert reason in shake(host, server, client)[-1].lower()
