"""The TCP relay in front of a cluster's ports, as kvbench controls it. ``relay_loop`` is the process itself."""

import socket
from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager

from kvbench.targets.cache import Progress, silent
from kvbench.targets.intercept.links import Impairment, Pair, Route, combined
from kvbench.targets.intercept.sidecar import Sidecar
from kvbench.targets.ports import LOOPBACK

BACKLOG = 4096


class Relay(Sidecar):
    """Its methods raise TargetError when the process is gone."""

    def __init__(self, cpus: Sequence[int] = (), progress: Progress = silent) -> None:
        # Imported here so that clusters without a relay do not load LLVM.
        from kvbench.jit.ahead import compile_ahead
        from kvbench.targets.intercept import forwarding, relay_loop

        compile_ahead([forwarding.KERNELS], progress)
        super().__init__("relay", relay_loop.__name__, cpus)
        self._listeners: dict[tuple[int | None, int], socket.socket] = {}
        self._routes: set[Route] = set()
        self._impairments: list[tuple[Collection[Pair], Impairment]] = []

    def reserve(self, caller: int | None, port: int) -> int:
        """The port that ``route`` returns for this caller and real port."""
        with self._lock:
            if (caller, port) not in self._listeners:
                self._listeners[caller, port] = socket.create_server((LOOPBACK, 0), backlog=BACKLOG)
            return int(self._listeners[caller, port].getsockname()[1])

    def route(self, route: Route) -> int:
        """The port to dial instead of ``route.port``. It is opened on first use."""
        with self._lock:
            port = self.reserve(route.caller, route.port)
            if route not in self._routes:
                self._routes.add(route)
                self.call("listen", self._listeners[route.caller, route.port].fileno(), route=route)
            return port

    def identify(self, node: int, pid: int) -> None:
        """Name a member's process, for routes that look up their caller."""
        self.call("identify", node=node, pid=pid)

    @contextmanager
    def impaired(self, pairs: Collection[Pair], impairment: Impairment) -> Iterator[None]:
        """Impair links for the duration of a block. Overlapping blocks add up."""
        self._impairments.append((pairs, impairment))
        try:
            self._send_impairments()
            yield
        finally:
            self._impairments.remove((pairs, impairment))
            self._send_impairments()

    def close(self) -> None:
        """End the process and free its ports."""
        super().close()
        for listener in self._listeners.values():
            listener.close()

    def _send_impairments(self) -> None:
        with self._lock:
            by_pair: dict[Pair, list[Impairment]] = {}
            for pairs, impairment in list(self._impairments):
                for pair in pairs:
                    by_pair.setdefault(pair, []).append(impairment)
            self.call("impair", links=[(pair, combined(each)) for pair, each in by_pair.items()])
