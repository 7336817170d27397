"""Adds up partial results of one phase, from several threads, processes or seconds, to one PhaseResult."""

from typing import Any

import numpy as np

from kvbench.jit.records import Numbers
from kvbench.load.load_records import END_REASONS
from kvbench.ops.results import COUNTS, SUMMED, PhaseResult
from kvbench.stats import histograms


def add(a: PhaseResult, b: PhaseResult) -> PhaseResult:
    """The result of two shares of one phase as if one had run it. Exact for every count and histogram.

    Associative, and commutative but for the order of ``threads``. Arrays span the seconds of both; histograms are
    summed bucket by bucket; ``duration_ns`` and ``load_ns`` are the longer. All counters and ``cpu_ns`` are sums.
    ``in_flight_cap`` is a sum too: shares have slots of their own; so is ``in_flight_max``, which makes it an upper
    bound (the shares' maxima need not have met). ``keys_touched`` is a sum: a share counts only keys that no other
    share counts, or nothing. A part of a share carries what happened since the last part, so what belongs to the whole
    (threads, caps, maxima, CPU) stands in one of them. A phase that failed in one share failed. Of two error texts one
    stays, the same one in either order.

    Raises ValueError when the two are not shares of the same phase.
    """
    for name in ("phase", "operations", "start_ns"):
        if getattr(a, name) != getattr(b, name):
            raise ValueError(
                f"cannot add results of different phases: {name} is {getattr(a, name)!r} in one and "
                f"{getattr(b, name)!r} in the other"
            )
    first = min(a.first_second, b.first_second)
    seconds = max(a.first_second + len(a.offered), b.first_second + len(b.offered)) - first
    sums: dict[str, Any] = {name: _spanning_sum(a, b, name, first, seconds) for name in COUNTS}
    sums |= {name: getattr(a, name) + getattr(b, name) for name in SUMMED}
    return PhaseResult(
        phase=a.phase,
        operations=a.operations,
        start_ns=a.start_ns,
        duration_ns=max(a.duration_ns, b.duration_ns),
        first_second=first,
        load_ns=max(a.load_ns, b.load_ns),
        histograms=histograms.added((a.histograms, b.histograms)),
        threads=[*a.threads, *b.threads],
        end_reason=max(a.end_reason, b.end_reason, key=END_REASONS.index),
        error_text=max(a.error_text, b.error_text),
        missing_by_operation=_added(a.missing_by_operation, b.missing_by_operation),
        **sums,
    )


def _added(a: tuple[int, ...], b: tuple[int, ...]) -> tuple[int, ...]:
    """Sums by position; an empty one counts as zeros."""
    return tuple(left + right for left, right in zip(a, b, strict=True)) if a and b else a or b


def _spanning_sum(a: PhaseResult, b: PhaseResult, name: str, first: int, seconds: int) -> Numbers:
    """Both results' array ``name``, added over the ``seconds`` seconds from ``first`` on."""
    total = np.zeros((seconds, *getattr(a, name).shape[1:]), np.int64)
    for result in (a, b):
        rows = getattr(result, name)
        total[result.first_second - first :][: len(rows)] += rows
    return total
