"""ZooKeeper's four-letter words: a question on a connection of its own, answered as text, without a session."""

import ssl
import time

from kvbench.admin.addresses import open_socket


def ask_zookeeper(address: str, word: str, timeout_s: float, tls: ssl.SSLContext | None = None) -> str:
    """The answer to ``srvr`` and the like. Raises OSError when it is not whole within ``timeout_s``."""
    deadline = time.monotonic() + timeout_s
    with open_socket(address, timeout_s, tls) as connection:
        connection.sendall(word.encode())
        parts: list[bytes] = []
        while True:
            connection.settimeout(max(0.001, deadline - time.monotonic()))
            part = connection.recv(65_536)
            if not part:
                return b"".join(parts).decode("utf-8", "replace")
            parts.append(part)
