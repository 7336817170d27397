"""The relay's model of the network: one link for each direction between two nodes."""

import random
from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

CLIENT_NODE = -1
"""All clients together. Members are the nodes from 0 on."""
CHUNK_BYTES = 1 << 16
WINDOW_BYTES = 4 << 20
"""The most that one connection has in flight on a link, as with Linux's default limit on send buffers."""
BUFFER_S = 0.05
"""How much traffic queues up before a bandwidth limit; the rest waits at the sender."""
_PACKET_BYTES = 1500

Pair = tuple[int, int]
"""(from, to)."""


class Route(NamedTuple):
    """Where the connections to one of the relay's ports go."""

    caller: int | None
    """The node that uses this port; None: it is looked up for each connection."""
    callee: int
    port: int
    """The callee's real port."""
    retry_s: float = 0.0
    """How long to keep dialing a port that refuses. The caller cannot do so itself: the relay has accepted already."""
    rewrite: tuple[str, str] | None = None
    """Text to replace in the caller's first message."""


class Impairment(NamedTuple):
    """What is wrong with a link. The default is a healthy one."""

    held: bool = False
    """Nothing arrives, and the sender is not told."""
    closed: bool = False
    """Connections are reset."""
    delay_s: float = 0.0
    jitter_s: float = 0.0
    bytes_per_s: float = 0.0
    """0: unlimited."""


HEALTHY = Impairment()


def combined(impairments: Sequence[Impairment]) -> Impairment:
    """The effect of several impairments on one link."""
    return Impairment(
        any(each.held for each in impairments),
        any(each.closed for each in impairments),
        sum(each.delay_s for each in impairments),
        sum(each.jitter_s for each in impairments),
        min((each.bytes_per_s for each in impairments if each.bytes_per_s), default=0.0),
    )


@dataclass
class Link:
    """The state that all connections from one node to another share."""

    impairment: Impairment = HEALTHY
    busy_until: float = 0.0

    @property
    def chunk_bytes(self) -> int:
        """How much to read at a time, so that connections share a limited bandwidth fairly."""
        return min(CHUNK_BYTES, self._bytes_in(BUFFER_S / 10))

    @property
    def window_bytes(self) -> int:
        """How much of one connection may be in flight."""
        return self._bytes_in(self.impairment.delay_s + BUFFER_S)

    def transmit(self, size: int, now: float, source: random.Random) -> float:
        """Put a chunk on the link. Returns when it arrives."""
        _, _, delay_s, jitter_s, bytes_per_s = self.impairment
        self.busy_until = max(self.busy_until, now) + size / bytes_per_s if bytes_per_s else now
        return self.busy_until + delay_s + source.uniform(-jitter_s, jitter_s)

    def _bytes_in(self, seconds: float) -> int:
        rate = self.impairment.bytes_per_s
        return min(WINDOW_BYTES, max(_PACKET_BYTES, int(rate * seconds))) if rate else WINDOW_BYTES
