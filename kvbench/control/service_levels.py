"""Kubernetes' scalability SLOs, judged for each pair of resource and verb in its worst minute.

See api_call_latency.md and pod_startup_latency.md in kubernetes/community, sig-scalability/slos.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any

import numpy as np

from kvbench.ops.errors import ErrorCode
from kvbench.ops.results import RESPONSE, PhaseResult
from kvbench.stats import histograms, percentiles
from kvbench.stats.buckets import bucket_of

MINUTE_S = 60
P99 = 990_000
LIST_LIMIT_S, START_LIMIT_S = 30.0, 5.0
POD_START = "pod start"
"""From a pod's creation until the watch shows its kubelet's last report."""
LEVELS: dict[str, tuple[float, dict[str, tuple[str, ...]]]] = {
    "one object": (
        1.0,
        {
            "POST pods": ("create",),
            "POST pods/binding": ("bind",),
            "PATCH pods/status": ("status", "refuse"),
            "POST pods/eviction": ("drain",),
            "DELETE pods": ("delete", "evict", "mark"),
            "GET pods": ("get",),
            "POST events": ("event",),
            "PUT leases": ("lease",),
            "PATCH nodes/status": ("node_status",),
        },
    ),
    "list": (LIST_LIMIT_S, {"LIST pods": ("list",), "LIST nodes": ("list_nodes",), "LIST leases": ("list_leases",)}),
    POD_START: (START_LIMIT_S, {POD_START: (POD_START,)}),
}
"""For each level: its limit for p99 in seconds, and its calls with the operations that stand for them."""
CALL_OF = {name: call for _, calls in LEVELS.values() for call, names in calls.items() for name in names}


@dataclass
class Window:
    """The outcomes of one call over some time."""

    times: list[histograms.Histograms] = field(default_factory=list)
    """Response times of the successes."""
    failed: int = 0

    def judged(self, limit_s: float) -> dict[str, Any]:
        """p99 of the successes, and whether 99 % of all calls succeeded within the limit."""
        buckets, counts = histograms.of(histograms.added(self.times), RESPONSE)
        calls = int(counts.sum()) + self.failed
        p99_s = percentiles.value_at(buckets, counts, P99) / 1e9 if len(buckets) else 0.0
        late = int(counts[buckets > bucket_of(int(limit_s * 1e9))].sum())
        return {"p99_s": p99_s, "calls": calls, "failed": self.failed, "kept": 100 * (late + self.failed) <= calls}


def merged(windows: Sequence[Window]) -> Window:
    """The sum of several windows."""
    times = [rows for window in windows for rows in window.times]
    return Window([histograms.added(times)], sum(window.failed for window in windows))


class ServiceLevels:
    """Collects the parts of a phase as they become final."""

    def __init__(self) -> None:
        self._minutes: dict[str, dict[int, Window]] = defaultdict(dict)
        self._recent: dict[str, dict[int, Window]] = defaultdict(dict)
        """By call and second: what is less than a minute old and not yet part of ``_minutes``."""
        self._last_second = 0

    def add(self, part: PhaseResult) -> None:
        """Take in some seconds. A conflict is a valid answer, not a failure."""
        responses = part.histograms[part.histograms["time"] == RESPONSE]
        failures = part.errors.sum(axis=2) - part.errors[:, :, ErrorCode.COMPARE_FAILED]
        for place, name in enumerate(part.operations):
            if name not in CALL_OF:
                continue
            own = responses[responses["operation"] == place]
            for second in np.unique(own["second"]).tolist():
                rows = own[own["second"] == second]
                rows["second"] = rows["operation"] = 0
                self._second(CALL_OF[name], second).times.append(rows)
            for row in np.flatnonzero(failures[:, place]).tolist():
                self._second(CALL_OF[name], part.first_second + row).failed += int(failures[row, place])
        for call, seconds in self._recent.items():
            for second in [each for each in seconds if each <= self._last_second - MINUTE_S]:
                minutes, minute = self._minutes[call], second // MINUTE_S
                minutes[minute] = merged([minutes.get(minute, Window()), seconds.pop(second)])

    def _second(self, call: str, second: int) -> Window:
        self._last_second = max(self._last_second, second)
        return self._recent[call].setdefault(second, Window())

    def _windows(self, call: str) -> Iterator[tuple[int, Window]]:
        """Each minute with its number from 1. The last is the final 60 seconds, so that it is never a fragment."""
        last, recent = self._last_second // MINUTE_S, self._recent[call]
        for minute in range(last):
            own = [window for second, window in recent.items() if second // MINUTE_S == minute]
            yield minute + 1, merged([self._minutes[call].get(minute, Window()), *own])
        yield last + 1, merged(list(recent.values()))

    def figures(self, not_started: int = 0) -> dict[str, Any]:
        """For each level its worst call, and every call under "calls_by_name". ``not_started``: pods that never ran."""
        found: dict[str, Any] = {}
        for level, (limit_s, names) in LEVELS.items():
            calls = {}
            for call in names:
                minutes = [{**window.judged(limit_s), "minute": minute} for minute, window in self._windows(call)]
                worst = max(minutes, key=severity)
                if call == POD_START and not_started:
                    calls[call] = {**worst, "kept": False, "not_started": not_started}
                elif worst["calls"]:
                    calls[call] = worst
            if calls:
                call, worst = max(calls.items(), key=lambda item: severity(item[1]))
                found[level] = {"limit_s": limit_s, **worst, "worst": call, "calls_by_name": calls}
        return found


def severity(judged: dict[str, Any]) -> tuple[bool, float, int]:
    """Sort key under which the worst comes last."""
    return not judged["kept"], judged["p99_s"], judged["calls"]
