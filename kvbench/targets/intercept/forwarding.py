"""The relay's fast path: a kernel that copies bytes over healthy links until something else needs attention."""

import select
from pathlib import Path
from typing import NamedTuple

import numpy as np

from kvbench.jit import ahead, bundle, compile_for, kernel
from kvbench.jit.records import Buffer, Numbers
from kvbench.net.net_records import EVENT_BYTES, EVENT_DATA_AT
from kvbench.rt import libc
from kvbench.rt.buffer import load_le32
from kvbench.targets.intercept.links import CHUNK_BYTES

KERNELS = ahead.Group("the relay", "targets.intercept.forwarding", "compile_kernels")
EVENTS_MAX = 64
DESCRIPTORS_MAX = 1 << 17
"""Higher descriptors take the slow path."""
NO_SOCKET = -1


@bundle
class Forwarding(NamedTuple):
    """The kernel's state."""

    sinks: Numbers
    """By the descriptor of a source: where its bytes go, or NO_SOCKET if it takes the slow path."""
    events: Buffer
    chunk: Buffer


def new_forwarding() -> Forwarding:
    """A state in which every socket takes the slow path."""
    sinks = np.full(DESCRIPTORS_MAX, NO_SOCKET, np.int64)
    return Forwarding(sinks, np.zeros(EVENTS_MAX * EVENT_BYTES, np.uint8), np.zeros(CHUNK_BYTES, np.uint8))


@kernel
def forward(state: Forwarding, epoll: int) -> tuple[int, int, int]:
    """Forward until an event needs the slow path. Epoll is level-triggered, so the caller will see that event again.

    Returns (source, start, end) if a sink did not take ``chunk[start:end]``; otherwise the source is NO_SOCKET.
    """
    chunk = libc.address(state.chunk, 0)
    needs_slow_path = False
    while not needs_slow_path:
        count = libc.epoll_wait(epoll, libc.address(state.events, 0), EVENTS_MAX, -1)
        needs_slow_path = count < 0
        for event in range(count):
            source = load_le32(state.events, event * EVENT_BYTES + EVENT_DATA_AT)
            sink = int(state.sinks[source]) if source < DESCRIPTORS_MAX else NO_SOCKET
            is_direct = sink != NO_SOCKET and load_le32(state.events, event * EVENT_BYTES) == libc.EPOLLIN
            size = libc.recv(source, chunk, CHUNK_BYTES, 0) if is_direct else 0
            if size <= 0:
                needs_slow_path = True
                continue
            sent = libc.send(sink, chunk, size, libc.MSG_NOSIGNAL)
            if sent < size:
                return source, max(sent, 0), size
    return NO_SOCKET, 0, 0


def compile_kernels(folder: Path) -> None:
    """Compile KERNELS."""
    compile_for(forward, (new_forwarding(), 0))


class Forwarder:
    """Runs the kernel on an event loop's epoll instance, to which it adds a timer."""

    def __init__(self, epoll: select.epoll) -> None:
        self._epoll = epoll
        self._state = new_forwarding()
        self._timer = libc.timerfd_create(libc.CLOCK_MONOTONIC, libc.TFD_NONBLOCK_CLOEXEC)
        self._itimerspec = np.zeros(4, np.int64)
        epoll.register(self._timer, select.EPOLLIN)

    def set_sink(self, source: int, sink: int) -> None:
        """Put a socket on the fast path, or take it off with NO_SOCKET."""
        if 0 <= source < DESCRIPTORS_MAX:
            self._state.sinks[source] = sink

    def run(self, deadline: float | None) -> tuple[int, bytes]:
        """Call ``forward``, at most until a time.monotonic() deadline. Returns a source and its unsent bytes."""
        self._itimerspec[2:] = divmod(round((deadline or 0.0) * 1e9), 10**9)  # Zero disarms the timer.
        libc.timerfd_settime(self._timer, libc.TFD_TIMER_ABSTIME, libc.address(self._itimerspec, 0), 0)
        source, start, end = forward(self._state, self._epoll.fileno())
        return source, self._state.chunk[start:end].tobytes()
