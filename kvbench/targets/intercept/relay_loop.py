"""The relay process: forwards TCP connections on loopback, and holds, resets, delays or throttles them on request.

No byte of an open connection is ever dropped. Healthy links are served by the kernel in ``forwarding``; this
module is the slow path for everything else.
"""

import heapq
import itertools
import random
import select
import socket
import struct
import time
from collections import defaultdict, deque
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from kvbench.targets.intercept import control
from kvbench.targets.intercept.callers import caller_of
from kvbench.targets.intercept.forwarding import EVENTS_MAX, NO_SOCKET, Forwarder
from kvbench.targets.intercept.links import HEALTHY, Impairment, Link, Pair, Route

RETRY_S = 0.02
_END = b""
"""In a queue: the source has shut down its side."""


@dataclass(eq=False, slots=True)
class Pipe:
    """One direction of a connection."""

    source: socket.socket
    sink: socket.socket
    link: Link
    rewrite: tuple[str, str] | None = None
    reverse: "Pipe" = field(init=False)
    queue: deque[tuple[float, bytes]] = field(default_factory=deque)
    """Chunks in flight, with their arrival times."""
    queued_bytes: int = 0
    is_blocked: bool = False
    """Whether the sink's buffer is full."""
    has_timer: bool = False
    at_end: bool = False
    events: int = 0
    """What epoll watches the source for."""


@dataclass(eq=False)
class Call:
    """An accepted connection that is not connected to its callee yet."""

    accepted: socket.socket
    pair: Pair
    route: Route
    deadline: float


class RelayLoop:
    """The event loop. Its public methods are what ``relay.Relay`` calls through the control socket."""

    cpu_s = staticmethod(time.process_time)

    def __init__(self, channel: socket.socket) -> None:
        self._epoll = select.epoll()
        self._forwarder = Forwarder(self._epoll)
        self._pipes: dict[int, Pipe] = {}
        """By the descriptor of their source."""
        self._handlers: dict[int, Callable[[], None]] = {}
        """For all other descriptors."""
        self._links: defaultdict[Pair, Link] = defaultdict(Link)
        self._held_calls: set[Call] = set()
        self._pids: dict[int, int] = {}
        self._timers: list[tuple[float, int, Callable[[], None]]] = []
        self._timer_numbers = itertools.count()
        self._random = random.Random(0)
        self._watch(channel, select.EPOLLIN, partial(control.serve_one, channel, self))

    def listen(self, descriptor: int, route: list[Any]) -> None:
        """Serve a listening socket."""
        listener = socket.socket(fileno=descriptor)
        listener.setblocking(False)
        self._watch(listener, select.EPOLLIN, partial(self._accept, listener, Route(*route)))

    def identify(self, node: int, pid: int) -> None:
        """Note a member's process."""
        self._pids[node] = pid

    def impair(self, links: list[tuple[Pair, list[Any]]]) -> None:
        """Set the state of all links; those not listed are healthy."""
        for link in self._links.values():
            link.impairment = HEALTHY
        for (source, sink), impairment in links:
            self._links[source, sink].impairment = Impairment(*impairment)
        for pipe in list(self._pipes.values()):
            if pipe.link.impairment.closed:
                self._close(pipe, reset=True)
            else:
                self._flush(pipe)
        for call in list(self._held_calls):
            self._unhold(call)
            self._dial(call)

    def run(self) -> None:
        """Serve until the control socket closes, which raises ConnectionError."""
        while True:
            source, unsent = self._forwarder.run(self._timers[0][0] if self._timers else None)
            if unsent:
                self._enqueue(self._pipes[source], unsent)
            self._run_due_timers()
            handlers = []
            for descriptor, _ in self._epoll.poll(0, EVENTS_MAX):
                pipe = self._pipes.get(descriptor)
                if pipe is None:
                    handlers.append((descriptor, self._handlers.get(descriptor)))
                else:
                    self._flush(pipe.reverse)
                    self._read(pipe)
            # These run last because they open sockets, which may reuse the descriptor of an event above.
            for descriptor, handler in handlers:
                if handler is not None and self._handlers.get(descriptor) is handler:
                    handler()

    # -- moving bytes ---------------------------------------------------------------------------------------------

    def _read(self, pipe: Pipe) -> None:
        if not pipe.events & select.EPOLLIN:
            return
        try:
            data = pipe.source.recv(pipe.link.chunk_bytes)
        except BlockingIOError:
            return
        except OSError:
            data = _END
        if pipe.rewrite is not None:
            data, pipe.rewrite = data.replace(pipe.rewrite[0].encode(), pipe.rewrite[1].encode(), 1), None
        pipe.at_end = data == _END
        self._enqueue(pipe, data)

    def _enqueue(self, pipe: Pipe, data: bytes) -> None:
        pipe.queue.append((pipe.link.transmit(len(data), time.monotonic(), self._random), data))
        pipe.queued_bytes += len(data)
        self._flush(pipe)

    def _flush(self, pipe: Pipe) -> None:
        """Deliver the chunks that have arrived, then wait for whatever the connection needs next."""
        if pipe.source.fileno() < 0:
            return
        pipe.is_blocked = False
        try:
            self._deliver(pipe)
        except BlockingIOError:
            pipe.is_blocked = True
        except OSError:
            # The sink is gone. What it sent before that may still be in flight in the other direction.
            pipe.queue.clear()
            pipe.at_end = True
        if all(each.at_end and not each.queue for each in (pipe, pipe.reverse)):
            self._close(pipe)
        else:
            self._update_events(pipe)
            self._update_events(pipe.reverse)

    def _deliver(self, pipe: Pipe) -> None:
        impairment = pipe.link.impairment
        while pipe.queue and not impairment.held:
            due, data = pipe.queue[0]
            if impairment != HEALTHY and due > time.monotonic():
                if not pipe.has_timer:
                    pipe.has_timer = True
                    self._call_at(due, partial(self._arrive, pipe))
                return
            sent = pipe.sink.send(data)
            if data == _END:
                pipe.sink.shutdown(socket.SHUT_WR)
            pipe.queued_bytes -= sent
            if sent < len(data):
                pipe.queue[0] = due, data[sent:]
            else:
                pipe.queue.popleft()

    def _arrive(self, pipe: Pipe) -> None:
        pipe.has_timer = False
        self._flush(pipe)

    def _update_events(self, pipe: Pipe) -> None:
        link = pipe.link
        is_paused = pipe.at_end or pipe.is_blocked or link.impairment.held or pipe.queued_bytes >= link.window_bytes
        is_direct = link.impairment == HEALTHY and not (is_paused or pipe.queue or pipe.rewrite)
        self._forwarder.set_sink(pipe.source.fileno(), pipe.sink.fileno() if is_direct else NO_SOCKET)
        events = (0 if is_paused else select.EPOLLIN) | (select.EPOLLOUT if pipe.reverse.is_blocked else 0)
        if events != pipe.events:
            # An empty mask is not enough: epoll always reports a hang-up.
            if pipe.events:
                self._epoll.unregister(pipe.source)
            if events:
                self._epoll.register(pipe.source, events)
            pipe.events = events

    # -- opening and closing --------------------------------------------------------------------------------------

    def _accept(self, listener: socket.socket, route: Route) -> None:
        try:
            accepted, _ = listener.accept()
        except (BlockingIOError, ConnectionError):
            return
        caller = route.caller
        if caller is None:
            with suppress(OSError):
                caller = caller_of(accepted, self._pids)
        if caller is None:
            _reset(accepted)  # It could bypass a cut. A member that was not identified yet dials again.
        else:
            self._dial(Call(accepted, (caller, route.callee), route, time.monotonic() + route.retry_s))

    def _dial(self, call: Call) -> None:
        there, back = self._links[call.pair], self._links[call.pair[::-1]]
        if there.impairment.closed or back.impairment.closed:
            _reset(call.accepted)
        elif there.impairment.held or back.impairment.held:
            # A handshake needs both directions, so the callee must not see this connection yet.
            self._held_calls.add(call)
            self._watch(call.accepted, select.EPOLLRDHUP, partial(self._abandon, call))
        else:
            dialed = socket.socket(type=socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
            dialed.connect_ex((call.accepted.getsockname()[0], call.route.port))
            self._watch(dialed, select.EPOLLOUT, partial(self._connected, call, dialed))

    def _connected(self, call: Call, dialed: socket.socket) -> None:
        self._unwatch(dialed)
        there = Pipe(call.accepted, dialed, self._links[call.pair], call.route.rewrite)
        back = Pipe(dialed, call.accepted, self._links[call.pair[::-1]])
        if dialed.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) or there.link.impairment.closed:
            dialed.close()
            if time.monotonic() < call.deadline:
                self._call_at(time.monotonic() + RETRY_S, partial(self._dial, call))
            else:
                _reset(call.accepted)
            return
        there.reverse, back.reverse = back, there
        for pipe in (there, back):
            pipe.source.setblocking(False)
            pipe.source.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self._pipes[pipe.source.fileno()] = pipe
            self._update_events(pipe)

    def _unhold(self, call: Call) -> None:
        self._held_calls.remove(call)
        self._unwatch(call.accepted)

    def _abandon(self, call: Call) -> None:
        self._unhold(call)
        call.accepted.close()

    def _close(self, pipe: Pipe, reset: bool = False) -> None:
        for each in (pipe, pipe.reverse):
            self._forwarder.set_sink(each.source.fileno(), NO_SOCKET)
            if self._pipes.pop(each.source.fileno(), None) is not None and reset:
                _reset(each.source)
            each.source.close()
            each.events = 0

    # -- waiting --------------------------------------------------------------------------------------------------

    def _watch(self, watched: socket.socket, events: int, handler: Callable[[], None]) -> None:
        self._handlers[watched.fileno()] = handler
        self._epoll.register(watched, events)

    def _unwatch(self, watched: socket.socket) -> None:
        del self._handlers[watched.fileno()]
        self._epoll.unregister(watched)

    def _call_at(self, due: float, callback: Callable[[], None]) -> None:
        heapq.heappush(self._timers, (due, next(self._timer_numbers), callback))

    def _run_due_timers(self) -> None:
        now = time.monotonic()
        while self._timers and self._timers[0][0] <= now:
            heapq.heappop(self._timers)[2]()


def _reset(connection: socket.socket) -> None:
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    connection.close()


if __name__ == "__main__":
    with suppress(ConnectionError):
        RelayLoop(control.attach()).run()
