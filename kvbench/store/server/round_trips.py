"""How far away the other members are: the kernel's smoothed round-trip time of each connection, asked now and then."""

import os
import socket
import struct
import time

import numpy as np

from kvbench.jit.records import Table
from kvbench.store.server.durations import Durations
from kvbench.store.server.server_records import CONNECTED, Way

EVERY_S = 5.0
"""Between two looks (etcd: 30 s)."""
BOUNDS_S = tuple(0.0001 * 2**power for power in range(16))
"""The buckets of etcd's histogram (rafthttp/metrics.go)."""
RTT_AT = 68
"""Where ``tcpi_rtt``, in µs, is in struct tcp_info (linux/tcp.h)."""


class RoundTrips:
    """A histogram for each other member, by its position."""

    def __init__(self, ways: Table[Way]) -> None:
        """``ways``: WAY[MEMBERS_MAX], written by the loop."""
        self._ways = ways
        self._looked_s = time.monotonic() - EVERY_S
        self._counts = np.zeros((len(ways), len(BOUNDS_S) + 1), np.int64)
        self._sums_ns = np.zeros((len(ways), 1), np.int64)

    def of(self, position: int) -> Durations:
        """What was found so far."""
        return Durations(BOUNDS_S, self._counts[position], self._sums_ns[position])

    def look(self) -> None:
        """Ask the kernel about all connections, if the last time was EVERY_S ago."""
        now = time.monotonic()
        if now - self._looked_s < EVERY_S:
            return
        self._looked_s = now
        for position, way in enumerate(self._ways):
            if way["state"] == CONNECTED:
                self._note(position, round_trip_s(int(way["fd"])))

    def _note(self, position: int, seconds: float) -> None:
        if seconds > 0:
            self._counts[position, np.searchsorted(BOUNDS_S, seconds)] += 1
            self._sums_ns[position] += int(seconds * 1e9)


def round_trip_s(descriptor: int) -> float:
    """The smoothed round-trip time of a TCP connection, 0: it is gone (the loop may close it at any time)."""
    try:
        with socket.socket(fileno=os.dup(descriptor)) as connection:
            info = connection.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, RTT_AT + 4)
    except OSError:
        return 0.0
    return float(struct.unpack_from("<I", info, RTT_AT)[0]) / 1e6
