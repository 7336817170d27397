"""TLS in the connection table, against Python's ssl module on real sockets."""

import contextlib
import os
import socket
import ssl
import time
from concurrent.futures import ThreadPoolExecutor

import numpy as np
import pytest

from kvbench.net import encryption, table
from kvbench.net.net_records import CLOSED, CONNECTING, OPEN
from kvbench.tls.certificates import Authority
from kvbench.tls.contexts import ClientContext
from tests.net.test_table import LONG_NS, NOW, closing, listening

pytestmark = pytest.mark.kernels


@pytest.fixture(scope="module")
def identity(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("pki")).issue("server")


@pytest.fixture(params=[ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
def connect(request, identity):
    """Connects to a server that runs ``serve(socket)``. Returns the table and the future of what that returns."""
    theirs = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    theirs.maximum_version = request.param
    theirs.load_cert_chain(identity.cert, identity.key)

    def accept(serve):
        with theirs.wrap_socket(listener.accept()[0], server_side=True) as peer:
            return serve(peer)

    def run(serve, host="localhost"):
        net = stack.enter_context(closing(table.new_net(1, [listener.getsockname()], 1000, 100_000)))
        context = ClientContext(host, identity.ca)
        encryption.enable(net, [context])
        served = pool.submit(accept, serve)
        state = table.start_connect(net, 0, NOW)
        while state == CONNECTING:
            assert table.wait_until(net, LONG_NS, 0) > 0
            state = table.finish_connect(net, 0, NOW)
        return net, served

    with listening() as listener, ThreadPoolExecutor(1) as pool, contextlib.ExitStack() as stack:
        yield run


@pytest.mark.parametrize("read", [table.read, table.read_stamped])
def test_records_larger_than_the_buffer_arrive_while_the_socket_is_silent(connect, read):
    sent, got = os.urandom(50_000), b""
    net, served = connect(lambda peer: peer.sendall(sent) or peer.recv(1))
    row = net.connections[0]
    while len(got) < len(sent):
        assert table.wait_until(net, LONG_NS, 0) > 0
        assert read(net, 0, time.monotonic_ns()) >= 0
        got += bytes(net.rx[row["rx_start"] : row["rx_end"]])
        row["rx_start"] = row["rx_end"]
    assert got == sent
    assert table.wait_until(net, 0, 0) == 0
    table.disconnect(net, 0)
    assert served.result() == b""


def test_the_last_answer_is_delivered_before_the_end(connect):
    net, _ = connect(lambda peer: peer.sendall(b"bye") or peer.unwrap())
    while table.read(net, 0, NOW) != table.READ_CLOSED:
        assert table.wait_until(net, LONG_NS, 0) > 0
    assert bytes(net.rx[: net.connections[0]["rx_end"]]) == b"bye"
    table.disconnect(net, 0)
    assert net.held[0] == 0


def test_blocked_writes_continue_after_the_buffer_moved(connect):
    left = sent = os.urandom(400_000)
    net, served = connect(lambda peer: b"".join(iter(lambda: peer.recv(5000), b"")))
    row = net.connections[0]
    table.set_option(net, int(row["fd"]), socket.SOL_SOCKET, socket.SO_SNDBUF, 8192)
    while left or row["tx_end"]:
        size = min(table.room(net, 0), len(left))
        net.tx[row["tx_end"] :][:size], left = np.frombuffer(left[:size], np.uint8), left[size:]
        row["tx_end"] += size
        assert table.flush(net, 0, NOW) == 0
        table.wait(net, LONG_NS * int(row["wants_write"]))
        table.read(net, 0, NOW)
    with socket.socket(fileno=os.dup(row["fd"])) as same:
        same.shutdown(socket.SHUT_WR)
    assert served.result() == sent


def test_a_failed_handshake_keeps_its_reason(connect):
    net, _ = connect(lambda peer: None, "other.invalid")
    assert net.connections[0]["state"] != OPEN
    assert encryption.last_failure(net).lower() == "hostname mismatch"


def test_handshakes_with_one_member_take_turns(identity):
    most, context = encryption.HANDSHAKES_MAX, ClientContext("localhost", identity.ca)
    with listening() as listener, closing(table.new_net(most + 1, [listener.getsockname()])) as net:
        encryption.enable(net, [context])
        assert [table.start_connect(net, each, NOW) for each in range(most + 1)] == [CONNECTING] * most + [CLOSED]
        assert not net.connections["failures"].any()
        table.disconnect(net, 0)
        assert table.start_connect(net, most, NOW) == CONNECTING
