"""Addresses of servers as people write them: host:port, [::1]:port, http://host:port."""

import socket
import ssl

HTTP = "http://"
PROBE_TIMEOUT_S = 1.0


def split_address(text: str) -> tuple[str, int]:
    """(host, port) of an address. Raises ValueError, which says what is wrong with it."""
    address = text.strip()
    if address.lower().startswith("https://"):
        raise ValueError(f"{text!r} asks for TLS; write host:port, or the plain port's http://host:port")
    if address.lower().startswith(HTTP):
        address = address[len(HTTP) :].rstrip("/")
    host, separator, port = address.rpartition(":")
    bracketed = host.startswith("[") and host.endswith("]")
    bare = host[1:-1] if bracketed else host
    if not separator or not bare or not (port.isascii() and port.isdigit()) or int(port) > 65535:
        raise ValueError(f"{text!r} is not a valid host:port; write 127.0.0.1:2379")
    if ":" in bare and not bracketed:
        raise ValueError(f"{text!r} is not a valid host:port; put IPv6 addresses in brackets: [{host}]:{port}")
    return bare, int(port)


def join_address(host: str, port: int) -> str:
    """host:port, with an address of IPv6 in brackets."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def numeric_address(address: str) -> str:
    """``address`` with its host's first address that takes a connection, in digits; as it is when none does.

    A name can have several, and which comes first is the machine's affair: localhost is often ::1 before 127.0.0.1.
    """
    host, port = split_address(address)
    try:
        found = {str(info[4][0]) for info in socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)}
        if len(found) > 1:
            with socket.create_connection((host, port), timeout=PROBE_TIMEOUT_S) as connection:
                return join_address(*connection.getpeername()[:2])
    except OSError:
        pass
    return address


def open_socket(address: str, timeout_s: float, tls: ssl.SSLContext | None = None) -> socket.socket:
    """A connection to host:port, with the handshake done if it uses TLS. Raises OSError."""
    host, port = split_address(address)
    connection = socket.create_connection((host, port), timeout_s)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return connection if tls is None else tls.wrap_socket(connection, server_hostname=host)
