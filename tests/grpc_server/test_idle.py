"""Connections without a call, in the order in which they became so."""

from typing import Any

from hypothesis import given, settings
from hypothesis import strategies as st

from kvbench.grpc_server import idle
from kvbench.grpc_server.grpc_records import GONE
from kvbench.jit import JIT_ENABLED
from tests.grpc_server.connections_driver import Server, request
from tests.naive.http2 import HEADERS, frame

PLACES = 4
STEPS = st.lists(st.tuples(st.sampled_from(["connect", "call", "answer", "close"]), st.integers(0, 3)), max_size=30)


def listed(server: Server) -> list[int]:
    """The list, read forwards; backwards it has to say the same."""
    forwards, backwards = walk(server, "idle_first", "next"), walk(server, "idle_last", "before")
    assert forwards == backwards[::-1]
    return forwards


def walk(server: Server, first: str, following: str) -> list[int]:
    found: list[int] = []
    position = int(server.state[first])
    while position >= 0:
        found.append(position)
        position = int(server.end.links[position][following])
    return found


@settings(max_examples=100 if JIT_ENABLED else 20, deadline=None)
@given(STEPS)
def test_the_list_holds_who_has_no_call(steps: list[tuple[str, int]]) -> None:
    server = Server(connections=PLACES)
    expected: list[int] = []
    calls: dict[int, list[int]] = {}
    stream = 1
    for what, chosen in steps:
        if what == "connect" and len(server.peers) < PLACES:
            position = server.connect().position
            calls[position] = []
            expected.append(position)
        elif what == "call" and chosen in server.peers:
            server.peers[chosen].send(request(stream, b"ask"))
            server.turn()
            calls[chosen].append(server.requests.pop()[0])
            stream += 2
            expected = [one for one in expected if one != chosen]
        elif what == "answer" and calls.get(chosen):
            assert server.answer(calls[chosen].pop(), b"answer")
            server.flush()
            expected += [] if calls[chosen] else [chosen]
        elif what == "close" and chosen in server.peers:
            server.drop(chosen, GONE)
            calls[chosen] = []
            expected = [one for one in expected if one != chosen]
        assert listed(server) == expected
    server.close()


def test_who_has_something_under_way_is_passed_over() -> None:
    server = Server(connections=6)
    assert idle.longest_idle(server.end) == -1
    halfway, unread, unsent, silent, resting, last = (server.connect(greeted=number != 3) for number in range(6))
    halfway.send(frame(HEADERS, 4, 1, b"\x82" * 50)[:20])
    server.turn()
    unread.send(request(1, b"ask"))
    link: Any = unsent.link
    link["tx_end"] += 1
    assert idle.longest_idle(server.end) == resting.position
    assert listed(server) == [one.position for one in (resting, last, halfway, unread, unsent, silent)]
    link["tx_end"] -= 1
    server.drop(resting.position, GONE)
    server.drop(last.position, GONE)
    assert idle.longest_idle(server.end) == unsent.position
    server.close()
