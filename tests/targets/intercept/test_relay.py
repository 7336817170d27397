"""The relay, between real sockets."""

import os
import random
import select
import socket
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing

import pytest

from kvbench.targets.intercept.callers import inode_by_netlink, inode_by_proc
from kvbench.targets.intercept.links import HEALTHY, Impairment, Link, Route, combined
from kvbench.targets.intercept.relay import Relay
from kvbench.targets.ports import LOOPBACK
from kvbench.targets.running import TargetError

THERE, BACK = (0, 1), (1, 0)
HELD, CLOSED = Impairment(held=True), Impairment(closed=True)
TIMEOUT_S = 60


class Network:
    """A server, node 1, behind a relay."""

    def __init__(self, stack: ExitStack) -> None:
        self.keep = stack.enter_context
        self.relay = self.keep(closing(Relay()))
        self.server = self.keep(socket.create_server((LOOPBACK, 0)))
        self.server.settimeout(TIMEOUT_S)
        self.route = Route(0, 1, self.server.getsockname()[1])

    def dial(self, route: Route | None = None) -> socket.socket:
        return self.keep(socket.create_connection((LOOPBACK, self.relay.route(route or self.route)), TIMEOUT_S))

    def accept(self) -> socket.socket:
        accepted = self.keep(self.server.accept()[0])
        accepted.settimeout(TIMEOUT_S)
        return accepted


@pytest.fixture
def network() -> Iterator[Network]:
    with ExitStack() as stack:
        yield Network(stack)


def is_silent(connection: socket.socket) -> bool:
    return not select.select([connection], [], [], 0.1)[0]


def read_all(connection: socket.socket) -> bytes:
    return b"".join(iter(lambda: connection.recv(1 << 16), b""))


def send_all(connection: socket.socket, data: bytes) -> None:
    connection.sendall(data)
    connection.shutdown(socket.SHUT_WR)


@pytest.mark.parametrize("impairment", [HEALTHY, Impairment(delay_s=0.01, jitter_s=0.01), Impairment(bytes_per_s=1e8)])
def test_every_byte_arrives_in_order_when_buffers_fill_and_links_flap(network: Network, impairment: Impairment) -> None:
    ends, data = (network.dial(), network.accept()), random.Random(1).randbytes(12 << 20)
    with ThreadPoolExecutor(4) as pool, network.relay.impaired([THERE, BACK], impairment):
        for end in ends:
            pool.submit(send_all, end, data)
        for end in ends:  # The second direction backs up meanwhile.
            received = pool.submit(read_all, end)
            with network.relay.impaired([THERE, BACK], HELD):
                pass
            assert received.result() == data


@pytest.mark.parametrize("impairment", [HELD, Impairment(delay_s=3600), Impairment(bytes_per_s=0.001)])
def test_one_direction_stalls_until_it_is_repaired(network: Network, impairment: Impairment) -> None:
    client, server = network.dial(), network.accept()
    with network.relay.impaired([THERE], impairment):
        with network.relay.impaired([THERE], Impairment(delay_s=0.001)):
            send_all(client, b"late")
        server.sendall(b"now")
        assert client.recv(9) == b"now" and is_silent(server)
    assert read_all(server) == b"late"


def test_no_connection_is_made_across_a_held_link(network: Network) -> None:
    with network.relay.impaired([BACK], HELD):
        network.dial().sendall(b"waited")
        assert is_silent(network.server)
    assert network.accept().recv(9) == b"waited"


def test_closing_resets_old_and_new_connections_of_that_pair_only(network: Network) -> None:
    client, _ = network.dial(), network.accept()
    bystander, its_server = network.dial(network.route._replace(caller=2)), network.accept()
    with network.relay.impaired([THERE, BACK], CLOSED):
        for connect in (lambda: client, network.dial):
            with pytest.raises(ConnectionResetError):
                connect().recv(1)
        bystander.sendall(b"x")
        assert its_server.recv(1) == b"x"


def test_callers_of_a_shared_port_are_identified_by_their_process(network: Network) -> None:
    shared = network.route._replace(caller=None)
    with pytest.raises(ConnectionResetError):
        network.dial(shared).recv(1)
    network.relay.identify(7, os.getpid())
    client, server = network.dial(shared), network.accept()
    with network.relay.impaired([(7, 1)], HELD):
        client.sendall(b"x")
        assert is_silent(server)
    ends, inode = (client.getsockname(), client.getpeername()), os.fstat(client.fileno()).st_ino
    assert inode_by_proc(*ends) == inode and inode_by_netlink(*ends) in (inode, 0)


def test_only_the_first_message_is_rewritten(network: Network) -> None:
    client, server = network.dial(network.route._replace(rewrite=(":1", ":2"))), network.accept()
    for expected in (b"host:2", b"host:1"):
        client.sendall(b"host:1")
        assert server.recv(9) == expected


def test_a_port_that_refuses_is_dialed_again_only_on_request(network: Network) -> None:
    network.server = network.keep(socket.socket())
    network.server.bind((LOOPBACK, 0))
    port = network.server.getsockname()[1]
    network.dial(Route(2, 1, port, retry_s=TIMEOUT_S)).sendall(b"x")
    with pytest.raises(ConnectionResetError):
        network.dial(Route(0, 1, port)).recv(1)
    network.server.listen()
    assert network.accept().recv(1) == b"x"


def test_a_relay_that_is_gone_is_named(network: Network) -> None:
    network.relay.close()
    with pytest.raises(TargetError, match=r"relay .* does not answer"):
        network.relay.cpu_s()


def test_chunks_queue_behind_a_bandwidth_limit_and_delays_add_up() -> None:
    link = Link(combined([Impairment(delay_s=1, bytes_per_s=100), Impairment(delay_s=2, bytes_per_s=500), HEALTHY]))
    assert [link.transmit(200, now, random.Random(1)) for now in (10, 10, 20)] == [15, 17, 25]


def test_a_delayed_chunk_arrives_while_a_healthy_link_keeps_the_fast_path_busy(network: Network) -> None:
    client, server = network.dial(), network.accept()
    with network.relay.impaired([THERE], Impairment(delay_s=0.05)):
        client.sendall(b"late")
        for _ in range(1_000_000):
            server.sendall(b"x")
            assert client.recv(1) == b"x"
            if select.select([server], [], [], 0)[0]:
                break
        else:
            pytest.fail("the timer never interrupted the fast path")
        assert server.recv(4) == b"late"
