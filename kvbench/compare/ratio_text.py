"""Ratios in words: the same ones in the terminal, in a page and in a gate's verdict."""

from collections.abc import Iterable

from kvbench.compare import numbers
from kvbench.compare.comparison import Compared, Comparison, Side
from kvbench.compare.curve import knee_of
from kvbench.compare.metrics import P99, THROUGHPUT
from kvbench.compare.numbers import MISSING
from kvbench.compare.pairs import Ratio

REFERENCE = "1 (reference)"


def times(ratio: float) -> str:
    """A ratio as a number: 12.3, 1.79, 0.60, 0.074."""
    return numbers.significant(ratio, 3 if ratio >= 1 else 2)


def interval(ratio: Ratio) -> str:
    """ " (1.62 to 1.95)", or nothing."""
    return f" ({times(ratio.interval.low)} to {times(ratio.interval.high)})" if ratio.interval else ""


def with_interval(ratio: Ratio, unit: str = "x") -> str:
    """ "1.79 x (1.62 to 1.95)", or the estimate alone."""
    return f"{times(ratio.estimate)} {unit}{interval(ratio)}"


def how_sure(ratio: Ratio) -> str:
    """The interval's level and the number of pairs, or why there is no interval."""
    if ratio.pairs == 0:
        return "not run in pairs, so there is no confidence interval"
    pairs = f"{ratio.pairs} pair{'s' if ratio.pairs > 1 else ''}"
    if ratio.interval is None:
        return f"{pairs}: too few for a confidence interval"
    return f"{pairs}, {100 * ratio.interval.level:.0f} % intervals"


def how_sure_of_all(ratios: Iterable[Ratio | None]) -> str:
    """The same for several ratios, of which some may be within one result and others between results."""
    known = [ratio for ratio in ratios if ratio is not None]
    if not known:
        return "they cannot be compared"
    paired = [ratio for ratio in known if ratio.pairs]
    if not paired or len(paired) == len(known):
        return how_sure(known[0])
    return f"within one result {how_sure(paired[0])}; ratios between results are not paired and have no interval"


def cell(found: Compared) -> str:
    """A ratio in a table."""
    if found.ratio is None:
        return f"{MISSING} ({found.why_not})" if found.why_not else MISSING
    if found.ratio.interval is not None:
        return with_interval(found.ratio)
    return f"{with_interval(found.ratio)} ({'not in pairs' if found.ratio.pairs == 0 else 'too few to say'})"


def sentences(comparison: Comparison) -> list[str]:
    """How each side compares with the first, per phase and operation."""
    first, *others = comparison.sides or (None,)
    if first is None:
        return []
    return [
        said
        for phase in comparison.phases
        for operation in comparison.operations(phase)
        for side in others
        if (said := _sentence(comparison, first, side, phase, operation))
    ]


def knees(comparison: Comparison) -> list[str]:
    """Where each side's response time turns up, for workloads that are a load curve."""
    found = []
    for side in comparison.sides:
        knee = knee_of(comparison, side)
        if knee is None:
            continue
        at = f"{knee.throughput_ops_s:,.0f} requests/s"
        turns = f"response time rises sharply beyond {at} ({knee.phase})" if knee.phase else f"no knee up to {at}"
        found.append(f"{side.name}: {turns}")
    return found


def _sentence(comparison: Comparison, first: Side, side: Side, phase: str, operation: str) -> str:
    """Empty where there is nothing to compare."""
    rate = comparison.compared(side, phase, operation, THROUGHPUT).ratio
    time = comparison.compared(side, phase, operation, P99).ratio
    if rate is None:
        return ""
    compared = f"{with_interval(rate, 'times')} the throughput"
    sure = how_sure(rate)
    if time is not None:
        compared += f" and {with_interval(time, 'times')} the p99 response time"
        if time.pairs != rate.pairs:
            sure += f"; p99: {how_sure(time)}"
    return f"{phase}, {operation}: {side.name} has {compared} of {first.name} ({sure})"
