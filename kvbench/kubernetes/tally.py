"""Counts and times of what several threads do, by the second: a PhaseResult in parts."""

import threading
import time
from dataclasses import dataclass, field
from typing import Any

import numpy as np
import numpy.typing as npt

from kvbench.ops.errors import ERROR_CODES
from kvbench.ops.results import ERROR, HISTOGRAM_COUNT, RESPONSE, SERVICE, WAIT, PhaseResult
from kvbench.stats import buckets, histograms
from kvbench.stats.outages import SEEN, STEP_NS, Seen

SECOND_NS = 1_000_000_000


@dataclass
class _Events:
    """What happened since the last part. Times are CLOCK_MONOTONIC."""

    issued: list[tuple[int, int, int]] = field(default_factory=list)
    """(operation, when it was due, when it was sent)"""
    done: list[tuple[int, int, int, int]] = field(default_factory=list)
    """(operation, due, sent, answered)"""
    failed: list[tuple[int, int, int, int]] = field(default_factory=list)
    """(operation, error code, due, failed)"""


class Tally:
    """What threads count in. Hundreds or thousands a second, not millions."""

    def __init__(self, phase: str, operations: tuple[str, ...], start_ns: int) -> None:
        self.phase = phase
        self.operations = operations
        self.start_ns = start_ns
        self.last_ns = start_ns
        """Of the last answer or failure."""
        self.last_sent_ns = 0
        self._lock = threading.Lock()
        self._events = _Events()
        self._origin_ns = start_ns
        """The start of the phase; ``start_ns`` may be moved to that of the load."""
        self._outcomes: list[tuple[int, int, int, int]] = []
        """For the timeline: (operation, error code or 0, due, ended)."""

    def issued(self, operation: int, due_ns: int, sent_ns: int) -> None:
        """A request is sent for the first time."""
        with self._lock:
            self._events.issued.append((operation, due_ns, sent_ns))
            self.last_sent_ns = max(self.last_sent_ns, sent_ns)

    def done(self, operation: int, due_ns: int, sent_ns: int, answered_ns: int) -> None:
        """A request succeeded."""
        with self._lock:
            self._events.done.append((operation, due_ns, sent_ns, answered_ns))
            self._outcomes.append((operation, 0, due_ns, answered_ns))
            self.last_ns = max(self.last_ns, answered_ns)

    def failed(self, operation: int, code: int, due_ns: int, failed_ns: int) -> None:
        """A request failed with an ErrorCode."""
        with self._lock:
            self._events.failed.append((operation, code, due_ns, failed_ns))
            self._outcomes.append((operation, code, due_ns, failed_ns))
            self.last_ns = max(self.last_ns, failed_ns)

    def take(self, everything: bool = False) -> PhaseResult | None:
        """What came in seconds that are over since the last call, or ``everything``; None: nothing did."""
        until_ns = time.monotonic_ns() if everything else self._second_ns(time.monotonic_ns())
        with self._lock:
            events, self._events = self._events, _Events()
            for name, place in (("issued", 2), ("done", 3), ("failed", 3)):
                rows = getattr(events, name)
                if not everything:
                    getattr(self._events, name).extend(row for row in rows if row[place] >= until_ns)
                    setattr(events, name, [row for row in rows if row[place] < until_ns])
            last_ns = self.last_ns if everything else min(self.last_ns, until_ns)
        if not (events.issued or events.done or events.failed):
            return None
        return self._part(events, last_ns)

    def take_timeline(self, operation: int, deadline_ns: int) -> Seen:
        """One operation's successes since the last call. Failures of any operation count as steps towards it."""
        with self._lock:
            outcomes, self._outcomes = self._outcomes, []
        _, code, due_ns, ended_ns = self._rows([row for row in outcomes if row[0] == operation or row[1]], 4).T
        rows = np.zeros(len(code), SEEN)
        rows["operation"], rows["code"], rows["count"] = operation, code, 1
        rows["first_ns"] = rows["last_ns"] = ended_ns - self._origin_ns
        rows["step"], rows["due"] = rows["last_ns"] // STEP_NS, (due_ns - self._origin_ns) // STEP_NS
        rows["late"] = (code == 0) & (ended_ns - due_ns > deadline_ns)
        return rows

    def _second_ns(self, now_ns: int) -> int:
        """When the second began that ``now_ns`` is in."""
        return now_ns - (now_ns - self.start_ns) % SECOND_NS

    def _rows(self, rows: list[tuple[int, ...]], width: int) -> npt.NDArray[np.int64]:
        return np.array(rows, np.int64).reshape(-1, width)

    def _part(self, events: _Events, last_ns: int) -> PhaseResult:
        issued = self._rows([*events.issued], 3)
        done, failed = self._rows([*events.done], 4), self._rows([*events.failed], 4)
        seconds = {
            "offered": self._seconds(issued[:, 1]), "sent": self._seconds(issued[:, 2]),
            "completed": self._seconds(done[:, 3]), "errors": self._seconds(failed[:, 3]),
        }  # fmt: skip
        present = np.concatenate(list(seconds.values()))
        first, shape = int(present.min()), (int(np.ptp(present)) + 1, len(self.operations))
        counts: dict[str, Any] = {name: np.zeros(shape, np.int64) for name in ("offered", "sent", "completed")}
        for name, rows in (("offered", issued), ("sent", issued), ("completed", done)):
            np.add.at(counts[name], (seconds[name] - first, rows[:, 0]), 1)
        errors = np.zeros((*shape, ERROR_CODES), np.int64)
        np.add.at(errors, (seconds["errors"] - first, failed[:, 0], failed[:, 1]), 1)
        times = [
            (seconds["completed"], done[:, 0], WAIT, done[:, 2] - done[:, 1]),
            (seconds["completed"], done[:, 0], SERVICE, done[:, 3] - done[:, 2]),
            (seconds["completed"], done[:, 0], RESPONSE, done[:, 3] - done[:, 1]),
            (seconds["errors"], failed[:, 0], ERROR, failed[:, 3] - failed[:, 2]),
        ]
        return PhaseResult(
            phase=self.phase,
            operations=self.operations,
            start_ns=self.start_ns,
            duration_ns=last_ns - self.start_ns,
            first_second=first,
            errors=errors,
            histograms=histograms.added(_histogram(*each) for each in times),
            **counts,
        )

    def _seconds(self, times_ns: npt.NDArray[np.int64]) -> npt.NDArray[np.int64]:
        found: npt.NDArray[np.int64] = np.maximum(times_ns - self.start_ns, 0) // SECOND_NS
        return found


def _histogram(
    seconds: npt.NDArray[np.int64], operations: npt.NDArray[np.int64], time_of: int, values: npt.NDArray[np.int64]
) -> npt.NDArray[np.void]:
    rows = np.zeros(len(values), HISTOGRAM_COUNT)
    rows["second"], rows["operation"], rows["time"] = seconds, operations, time_of
    rows["bucket"], rows["count"] = buckets.bucket_of(values), 1
    return rows
