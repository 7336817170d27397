"""Traffic as the readers collect it: real keys, and only the sizes of values. It stays in memory."""

from dataclasses import dataclass, field
from typing import NamedTuple

import numpy as np
import numpy.typing as npt

from kvbench.config.source import ConfigError
from kvbench.load.recording import DURATION_S_MAX, ROWS_MAX
from kvbench.record.clock import LeaseClock

STORES, DELETES = ("create", "update", "put"), ("delete", "remove")
MARGIN_S = 0.001
"""Keeps the last request inside the recording."""


class Request(NamedTuple):
    """One request, with a verb of ``load.recording.VERBS``."""

    at: float
    """In a History its position; in Traffic the seconds since the start."""
    verb: str
    key: bytes
    value_bytes: int = 0
    limit: int = 0


@dataclass
class History:
    """Writes in order, without times."""

    initial: dict[bytes, int] = field(default_factory=dict)
    """The value sizes of the keys that exist before the first write."""
    writes: list[Request] = field(default_factory=list)
    clock: LeaseClock = field(default_factory=LeaseClock)
    notes: list[str] = field(default_factory=list)


@dataclass
class Traffic:
    """Requests with times."""

    initial: dict[bytes, int]
    requests: list[Request]
    duration_s: float
    start_s: float | None
    """Unix time, if leases gave it."""
    notes: list[str]


def check_size(rows: int) -> None:
    """Raises ConfigError if a recording cannot have so many rows."""
    if rows > ROWS_MAX:
        raise ConfigError(
            f"a recording holds at most {ROWS_MAX:,} keys and requests: use fewer log segments, or backups that are"
            " closer together"
        )


def with_times(history: History, duration_s: float | None = None, last_s: float | None = None) -> Traffic:
    """Time the writes by the leases, or spread them over ``duration_s``, and keep the ``last_s``.

    Earlier writes become part of the initial keys. Raises ConfigError.
    """
    positions = np.array([write.at for write in history.writes], np.float64)
    if duration_s is None:
        times = _lease_times(history, positions)
        known = times[np.isfinite(times)]
        start_s, end_s = float(known[0]), float(known[-1]) + MARGIN_S
    else:
        times = (positions - positions[0]) / (positions[-1] - positions[0] + 1) * duration_s
        start_s, end_s = 0.0, duration_s
    start_s = max(start_s, end_s - (last_s or np.inf))
    if end_s - start_s > DURATION_S_MAX:
        raise ConfigError(f"a recording lasts at most {DURATION_S_MAX:,} s: keep only the end, as with --last 1h")
    initial, requests = dict(history.initial), []
    for write, time_s in zip(history.writes, times.tolist(), strict=True):
        if time_s >= end_s:
            break
        if time_s >= start_s:
            requests.append(Request(time_s - start_s, *write[1:]))
        elif write.verb in STORES:
            initial[write.key] = write.value_bytes
        elif write.verb in DELETES:
            initial.pop(write.key, None)
    if all(request.verb == "compact" for request in requests):
        raise ConfigError(f"nothing was written in the last {end_s - start_s:g} s: give a longer time with --last")
    return Traffic(initial, requests, end_s - start_s, start_s if duration_s is None else None, history.notes)


def _lease_times(history: History, positions: npt.NDArray[np.float64]) -> npt.NDArray[np.float64]:
    """Unix times; infinite before the first renewal and after the last."""
    ticks, tick_times = history.clock.ticks()
    times = np.interp(positions, ticks, tick_times, -np.inf, np.inf) if ticks else np.zeros(0)
    if len(np.unique(times[np.isfinite(times)])) < 2:
        reason = "they are encrypted" if history.clock.is_encrypted else "there are fewer than two renewals"
        raise ConfigError(
            f"etcd stores no times, and Kubernetes' leases cannot supply them because {reason}. Say how long these"
            f" {len(positions):,} writes took, as in --duration 10m"
        )
    if untimed := int(np.isinf(times).sum()):
        history.notes.append(f"{untimed:,} writes before the first lease renewal or after the last are not replayed")
    return times
