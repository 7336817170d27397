"""Addresses as people write them, and names that stand for several."""

import socket
from collections.abc import Callable

import pytest

from kvbench.admin.addresses import join_address, numeric_address, split_address

Found = list[tuple[socket.AddressFamily, socket.SocketKind, int, str, tuple[object, ...]]]


@pytest.mark.parametrize(
    ("text", "host", "port"),
    [
        ("localhost:2379", "localhost", 2379),
        ("[::1]:2379", "::1", 2379),
        ("http://10.0.0.1:2379", "10.0.0.1", 2379),
        (" HTTP://[fe80::1%eth0]:1/ ", "fe80::1%eth0", 1),
    ],
)
def test_addresses_that_people_write(text: str, host: str, port: int) -> None:
    assert split_address(text) == (host, port)
    assert split_address(join_address(host, port)) == (host, port)


@pytest.mark.parametrize(
    ("text", "why"),
    [("::1:2379", r"\[::1\]:2379"), ("https://h:1", "TLS")]
    + [(text, "is not a valid host:port") for text in ("h", "h:x", ":1", "h:65536", "h:²", "")],
)
def test_others_are_refused_with_the_reason(text: str, why: str) -> None:
    with pytest.raises(ValueError, match=why):
        split_address(text)


@pytest.fixture
def names(monkeypatch: pytest.MonkeyPatch) -> Callable[..., None]:
    """Have every name stand for the given addresses, in their order."""

    def stand_for(*addresses: str) -> None:
        def resolve(host: str, port: int, *rest: object, **options: object) -> Found:
            family = {True: socket.AF_INET6, False: socket.AF_INET}
            return [
                (family[":" in one], socket.SOCK_STREAM, 6, "", (one, port, 0, 0) if ":" in one else (one, port))
                for one in addresses
            ]

        monkeypatch.setattr(socket, "getaddrinfo", resolve)

    return stand_for


def test_of_several_addresses_the_one_that_answers_is_taken(names: Callable[..., None]) -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
        names("::1", "127.0.0.1")
        assert numeric_address(f"localhost:{port}") == f"127.0.0.1:{port}"
        names("127.0.0.1")
        assert numeric_address(f"localhost:{port}") == f"localhost:{port}"
    names("::1", "127.0.0.1")
    assert numeric_address(f"localhost:{port}") == f"localhost:{port}"
