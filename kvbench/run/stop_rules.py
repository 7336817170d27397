"""``--stop-if``: limits on response time and errors that end a run before it harms a cluster's other users."""

import re
from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np

from kvbench.config.source import ConfigError
from kvbench.load.interface import Progress
from kvbench.ops.errors import ErrorCode
from kvbench.ops.results import ERROR, RESPONSE, PhaseResult
from kvbench.stats import histograms, percentiles, verdict

WINDOW_S = 3
"""Limits apply to the requests that ended in the last few whole seconds."""
SILENCE_NS_MIN = 1_000_000_000
UNITS_NS = {"us": 1e3, "µs": 1e3, "ms": 1e6, "s": 1e9}
PERCENTILES_PPM = {"p50": 500_000, "p90": 900_000, "p95": 950_000, "p99": 990_000, "p99.9": 999_000, "max": 1_000_000}
ERRORS = "errors"
STOP_REMEDY = "the results so far are kept; lower the load with --max-rate, or raise the limit"


@dataclass(frozen=True)
class StopRule:
    """One ``--stop-if``."""

    text: str
    figure: str
    """ERRORS, or a key of PERCENTILES_PPM."""
    limit: float
    """A share of the requests, or nanoseconds."""


def parse_stop_rule(text: str) -> StopRule:
    """Parse "p99:200ms" or "errors:1%". Raises ConfigError."""
    figure, _, limit = re.sub(r"[=>]", ":", "".join(text.lower().split())).partition(":")
    # A comma before three digits may be a thousands separator, so it is not taken for a decimal one.
    found = re.fullmatch(r"(\d*\.?\d+|\d+,\d\d?)(\D*)", limit)
    number, unit = (float(found[1].replace(",", ".")), found[2]) if found else (0.0, None)
    if figure == ERRORS:
        if not ((unit == "%" and number < 100) or (unit == "" and number == 0)):
            raise ConfigError(f"--stop-if {text}: give a percentage below 100, such as errors:1%")
        return StopRule(text, figure, number / 100)
    if figure not in PERCENTILES_PPM:
        raise ConfigError(f'--stop-if {text}: unknown figure "{figure}"; use {", ".join(PERCENTILES_PPM)} or {ERRORS}')
    if unit not in UNITS_NS or number == 0:
        raise ConfigError(f"--stop-if {text}: give a time above 0 in us, ms or s, such as {figure}:200ms")
    return StopRule(text, figure, number * UNITS_NS[unit])


class StopMonitor:
    """Applies the rules to one phase while it runs."""

    def __init__(self, rules: Sequence[StopRule]) -> None:
        self._rules = rules
        self._window: list[PhaseResult] = []
        self._answers, self._answered_s = 0, 0.0

    def poll(self, progress: Progress, part: PhaseResult | None, expects_answers: bool = True) -> str:
        """Take in one poll of an engine. Returns which limit is exceeded and by what, or ""."""
        answers = progress.completed + progress.errors
        if answers > self._answers or not progress.in_flight or not expects_answers:
            self._answers, self._answered_s = answers, progress.elapsed_s
        breach = "" if part is None else self.breach(part)
        return breach or self.breach_by_silence((progress.elapsed_s - self._answered_s) * 1e9)

    def breach(self, part: PhaseResult) -> str:
        """Add the seconds that became final. Returns which limit is exceeded and by what, or ""."""
        if not self._rules:
            return ""
        self._window = [*(each for each in self._window if _end(each) > _end(part) - WINDOW_S), part]
        for rule in self._rules:
            value = self._error_share() if rule.figure == ERRORS else self._percentile_ns(rule.figure)
            if value > rule.limit:
                shown = f"{100 * value:.3g} %" if rule.figure == ERRORS else f"{value / 1e6:,.2f} ms"
                return f"{rule.figure} reached {shown} (--stop-if {rule.text})"
        return ""

    def breach_by_silence(self, silence_ns: float) -> str:
        """The same for a server that answers nothing, which would show in no percentile until requests time out."""
        for rule in self._rules:
            if rule.figure != ERRORS and silence_ns > max(rule.limit, SILENCE_NS_MIN):
                return f"no request was answered for {silence_ns / 1e9:.1f} s (--stop-if {rule.text})"
        return ""

    def _error_share(self) -> float:
        failed = ended = 0
        for part in self._window:
            requests = verdict.request_columns(part.operations)
            errors = part.errors[:, requests]
            # Losing a compare-and-swap is a correct answer.
            failed += int(errors.sum() - errors[:, :, ErrorCode.COMPARE_FAILED].sum())
            ended += int(errors.sum() + part.completed[:, requests].sum())
        return failed / max(ended, 1)

    def _percentile_ns(self, figure: str) -> int:
        """Of all requests, since those that time out are the slowest."""
        rows = np.concatenate([part.histograms for part in self._window])
        rows = rows[np.isin(rows["operation"], verdict.request_columns(self._window[0].operations))]
        rows["time"][rows["time"] == ERROR] = RESPONSE
        buckets, counts = histograms.of(rows, RESPONSE)
        return percentiles.value_at(buckets, counts, PERCENTILES_PPM[figure]) if len(buckets) else 0


def _end(part: PhaseResult) -> int:
    return part.first_second + len(part.offered)
