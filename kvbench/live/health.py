"""The definition of "Healthy": 99 % of the last second's requests were answered in time, and nothing is lost."""

import math
from collections import deque
from typing import NamedTuple

import numpy as np

from kvbench.ops.errors import ErrorCode
from kvbench.stats.outages import STEP_NS, Seen

HEALTHY_SHARE = 0.99
WINDOW_S = 1.0
CHART_S, CHART_STEP_S = 60.0, 0.25


class Counts(NamedTuple):
    """The outcomes of some requests."""

    in_time: int = 0
    late: int = 0
    failed: int = 0


def count_outcomes(rows: Seen, deadline_s: float) -> Counts:
    """A failure long after the deadline is left out: that request was counted when it became overdue."""
    answered = np.isin(rows["code"], (0, ErrorCode.COMPARE_FAILED))
    is_recent = (rows["step"] - rows["due"]) * STEP_NS <= (deadline_s + WINDOW_S) * 1e9
    late = int(rows["late"].sum())
    return Counts(int(rows["count"][answered].sum()) - late, late, int(rows["count"][~answered & is_recent].sum()))


class Health:
    """The health of one service, now and over the run."""

    def __init__(self, deadline_s: float) -> None:
        self.deadline_s = deadline_s
        self.is_healthy, self.reason, self.rate = True, "no requests yet", 0.0
        self.observed_s = self.unhealthy_s = 0.0
        self.chart: deque[tuple[float, int, bool]] = deque(maxlen=round(CHART_S / CHART_STEP_S) + 1)
        self._window: deque[tuple[float, Counts]] = deque([(0.0, Counts())])
        """Each entry has the outcomes since the entry before it; the first one only marks the window's start."""

    def update(self, now_s: float, counts: Counts, overdue: int, loss: str = "") -> None:
        """Take in the outcomes since the last call.

        ``overdue``: unanswered requests whose deadline passed in the last second. ``loss``: what is lost, if anything.
        """
        elapsed_s = now_s - self._window[-1][0]
        self._window.append((now_s, counts))
        while self._window[1][0] <= now_s - WINDOW_S:
            self._window.popleft()
        (start_s, _), *entries = self._window
        in_time, late, failed = map(sum, zip(*(counts for _, counts in entries), strict=True))
        self.rate = (in_time + late) / (now_s - start_s)
        if loss:
            self.is_healthy, self.reason = False, loss
        elif total := in_time + late + failed + overdue:
            # Otherwise nothing was decided in this second, as when all clients wait, and the last verdict stands.
            self.is_healthy = in_time >= HEALTHY_SHARE * total
            percent = math.floor(1000 * in_time / total) / 10
            self.reason = f"{percent:g} % answered within {1000 * self.deadline_s:,.0f} ms"
        self.observed_s += elapsed_s
        self.unhealthy_s += 0.0 if self.is_healthy else elapsed_s
        if start_s and (not self.chart or now_s >= self.chart[-1][0] + CHART_STEP_S):
            self.chart.append((round(now_s, 2), round(self.rate), self.is_healthy))
