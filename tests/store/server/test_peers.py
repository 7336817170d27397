"""Connections between members: who may make one, and how long one that broke without a word is believed in."""

import ctypes
import socket
import struct
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from pathlib import Path

import pytest

from kvbench.store.raft.raft_records import HEARTBEAT
from kvbench.store.server.identity import make_identity, make_proofs
from kvbench.store.server.process import Exit
from kvbench.store.server.settings import MemberSettings
from kvbench.wire.peer import FORMAT, HELLO_BYTES
from kvbench.wire.proto import messages, methods
from tests.grpc_server.connections_driver import fields_block
from tests.naive import http2
from tests.naive import peer as naive
from tests.naive.http2 import END_HEADERS, HEADERS, PREFACE, frame
from tests.ports import free_ports
from tests.store.server.members import Members, closing, wait_until
from tests.store.server.serving import Serve, until

TOKEN = MemberSettings.token
"""The one that members have when none is given: everybody knows it."""
ADDRESSES = [("127.0.0.1", 1001), ("127.0.0.1", 1002), ("127.0.0.1", 1003)]
SO_ATTACH_FILTER = 26
DROP_ALL = struct.pack("=HBBI", 6, 0, 0, 0)
"""A socket filter of one instruction: return 0, which drops the packet before TCP sees it."""
TIMEOUT_S = 20.0


def test_proofs_fit_the_other_end_and_no_third() -> None:
    sides = [make_proofs("secret", make_identity("t", ADDRESSES, place)) for place in range(3)]
    shown = {(place, other): sides[place][other][0] for place in range(3) for other in range(3) if place != other}
    assert all(sides[other][place][1] == proof for (place, other), proof in shown.items())
    assert len(set(shown.values())) == 6
    assert make_proofs("other", make_identity("t", ADDRESSES, 0))[1] != sides[0][1]
    assert make_proofs("secret", make_identity("u", ADDRESSES, 0))[1] != sides[0][1]


@pytest.fixture
def members(tmp_path: Path) -> Iterator[Members]:
    with closing(Members(tmp_path, 3)) as started:
        yield started


def hello(addresses: Sequence[tuple[str, int]], sender: int, to: int, secret: str) -> bytes:
    """How a member greets another one: with a proof of the secret, and what every response tells."""
    identity = make_identity(TOKEN, list(addresses), sender)
    proof = make_proofs(secret, identity)[to][0]
    return naive.frame(naive.HELLO, sender, [FORMAT, identity.cluster_id, len(addresses), 1, to, *proof])


def connect(address: tuple[str, int]) -> socket.socket:
    """A connection to a member."""
    return socket.create_connection(address, timeout=TIMEOUT_S)


def is_closed(connection: socket.socket) -> bool:
    """Wait until the member hangs up; False when it does not."""
    try:
        return connection.recv(1) == b""
    except ConnectionResetError:
        return True
    except TimeoutError:
        return False


@pytest.mark.slow
def test_only_who_knows_the_secret_speaks_as_a_member(members: Members) -> None:
    """One frame of a member can stop another: a second leader in its term. A client's does nothing."""
    leader = members.leader()
    liar = (leader + 1) % 3
    addresses = members.settings[leader].addresses
    header = members.sides[leader].raw(methods.STATUS, messages.StatusRequest()).header
    assert header.cluster_id == make_identity(TOKEN, list(addresses), leader).cluster_id
    lie = {"kind": HEARTBEAT, "to": leader, "term": header.raft_term, "boot": 1 << 40}
    heartbeat = naive.message(lie, liar, [], [])
    with connect(addresses[leader]) as connection:
        connection.sendall(hello(addresses, liar, leader, "a guess") + heartbeat)
        assert is_closed(connection)
    wait_until(lambda: "another member was refused: it does not know" in members.log.read_text(), "a notice")
    assert members.put(leader, b"key") > 0
    assert members.leader() == leader
    with connect(addresses[leader]) as connection:
        connection.sendall(hello(addresses, liar, leader, TOKEN) + heartbeat)
        assert members.process(leader).wait(TIMEOUT_S) == Exit.FAILED
    assert "the member stopped for good: code -1503 TWO_LEADERS" in members.log.read_text()


@pytest.mark.slow
def test_a_cluster_that_is_started_as_a_whole_has_a_secret_that_no_token_tells(tmp_path: Path) -> None:
    first = free_ports(3)[0]
    addresses = [("127.0.0.1", first + place) for place in range(3)]
    options = [f"--data-dir={tmp_path / 'data'}", "--members=3", f"--listen=127.0.0.1:{first}", "--fsync=off"]
    server = Serve(*options, log=tmp_path / "log")
    try:
        server.ready()
        with connect(addresses[0]) as connection:
            connection.sendall(hello(addresses, 1, 0, TOKEN))
            assert is_closed(connection)
        until(lambda: "another member was refused: it does not know" in server.said())
    finally:
        server.close()


@pytest.mark.slow
def test_a_member_that_connects_again_takes_its_own_place(members: Members) -> None:
    """Connections that broke without a word hold no places, however many there were."""
    leader = members.leader()
    away = (leader + 1) % 3
    addresses = members.settings[leader].addresses
    greeting = hello(addresses, away, leader, TOKEN)
    members.kill(away)
    with ExitStack() as stack:
        before: socket.socket | None = None
        for _ in range(20):
            connection = stack.enter_context(connect(addresses[leader]))
            connection.sendall(greeting)
            assert before is None or is_closed(before)
            before = connection
        assert before is not None
        members.start(away)
        assert is_closed(before)
    assert members.put(away, b"key") > 0


@pytest.mark.slow
def test_members_get_in_where_clients_hold_all_places(tmp_path: Path) -> None:
    """In places of their own: a client that comes to one is hung up on as soon as it speaks."""
    watch = PREFACE + http2.settings() + frame(HEADERS, END_HEADERS, 1, fields_block(methods.WATCH.path))
    with closing(Members(tmp_path, 3, connections=16)) as members, ExitStack() as stack:
        leader = members.leader()
        away = (leader + 1) % 3
        addresses = members.settings[leader].addresses
        members.kill(away)

        def is_turned_away() -> bool:
            client = stack.enter_context(connect(addresses[leader]))
            client.sendall(watch)
            return is_closed(client)

        while not is_turned_away():
            pass
        assert all(is_turned_away() for _ in range(20))
        with connect(addresses[leader]) as connection:
            connection.settimeout(1)
            connection.sendall(hello(addresses, away, leader, TOKEN))
            assert not is_closed(connection)
        members.start(away)
        assert members.put(away, b"key") > 0


def greeted(listener: socket.socket) -> tuple[int, socket.socket]:
    """The next member that connects, by its HELLO, and the connection. Raises TimeoutError."""
    connection, _ = listener.accept()
    said = connection.recv(HELLO_BYTES, socket.MSG_WAITALL)
    assert said[8] == naive.HELLO
    return said[9], connection


@pytest.mark.slow
def test_a_connection_whose_packets_are_lost_is_replaced(members: Members) -> None:
    """The test takes a member's address; then nothing that the leader sends arrives there or is acknowledged."""
    leader = members.leader()
    away = (leader + 1) % 3
    members.kill(away)
    with socket.create_server(members.settings[away].address) as listener, ExitStack() as stack:
        listener.settimeout(TIMEOUT_S)
        came = dict(greeted(listener) for _ in range(2))
        for connection in came.values():
            stack.enter_context(connection)
        program = ctypes.create_string_buffer(DROP_ALL)
        pointer = struct.pack("HP", 1, ctypes.addressof(program))
        came[leader].setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, pointer)
        sender, again = greeted(listener)
        stack.enter_context(again)
        assert sender == leader
