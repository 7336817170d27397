"""The control socket between kvbench and a sidecar process: one JSON message per datagram, with descriptors."""

import json
import resource
import socket
import sys
from collections.abc import Sequence
from typing import Any

_MESSAGE_BYTES_MAX = 1 << 16


def send(channel: socket.socket, message: object, descriptors: Sequence[int] = ()) -> None:
    """Send one message."""
    socket.send_fds(channel, [json.dumps(message).encode()], descriptors)


def receive(channel: socket.socket) -> tuple[Any, list[int]]:
    """The next message and its descriptors. Raises ConnectionError when the other process is gone."""
    data, descriptors, _, _ = socket.recv_fds(channel, _MESSAGE_BYTES_MAX, 1)
    if not data:
        raise ConnectionResetError("the control socket was closed")
    return json.loads(data), descriptors


def attach() -> socket.socket:
    """In a sidecar: lift the soft limit on open files, and return the control socket, which is standard input."""
    _, limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
    return socket.socket(fileno=sys.stdin.fileno())


def serve_one(channel: socket.socket, handler: object) -> None:
    """In a sidecar: call the method of ``handler`` that the next message names, and reply with its result."""
    (method, arguments), descriptors = receive(channel)
    send(channel, getattr(handler, method)(*descriptors, **arguments))
