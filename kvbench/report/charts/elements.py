"""Elements of several charts: legends, traces, axes with room for them, spans of phases."""

from collections.abc import Sequence

from kvbench.report.axes import Axis, for_values, from_zero
from kvbench.report.figure import Entry, Span, Trace
from kvbench.report.series import Series
from kvbench.report.views import ReportView, TargetView
from kvbench.stats.verdict import POD

OPERATIONS_MAX = 4
PERCENTILES = {"p50": "p50", "p99": "p99", "p999": "p99.9"}
"""Name in artifacts -> on charts."""
LONG = " In long runs, the faint line shows every second and the bold line a moving median."
LONG_S = 330.0
"""About as long as a chart's seconds can be told apart (layout.DENSE)."""
MS, MIB = 1e6, float(1 << 20)


def legend(view: ReportView) -> tuple[Entry, ...]:
    """Every target in its colour."""
    return tuple(Entry(target.place, target.label) for target in view.targets)


def called(operation: str) -> str:
    """An operation in a title."""
    return "pod, created to bound" if operation == POD else operation


def trace(target: TargetView, series: Series, dash: tuple[float, ...] = (), named: str = "") -> Trace:
    """A target's series."""
    name = f"{target.label}{named}"
    return Trace(series.xs, series.ys, target.place, name, series.low, series.high, dash, has_letter=not dash)


def room_for(traces: Sequence[Trace]) -> Axis:
    """A y axis for all of them."""
    return for_values([each.drawn for each in traces])


def room_from_zero(traces: Sequence[Trace]) -> Axis:
    """The same for what adds up."""
    return from_zero([each.drawn for each in traces])


def of_runs(view: ReportView, over_time: bool = False) -> str:
    """What a line is, where there are several runs or long ones."""
    said = " Lines are medians over the runs; bands span the lowest to the highest." if view.repeats > 1 else ""
    return said + (LONG if over_time and view.end_s > LONG_S else "")


def phase_spans(view: ReportView) -> tuple[Span, ...]:
    """Where each measured phase begins, when there are several."""
    if len(view.phase_names) < 2:
        return ()
    longest = max((run for target in view.targets for run in target.runs), key=lambda run: len(run.phases))
    return tuple(Span(phase.start_s, phase.start_s, phase.name, "axis") for phase in longest.phases)


def unnamed(spans: Sequence[Span]) -> tuple[Span, ...]:
    """The same without their names, for panels below the first."""
    return tuple(Span(span.start, span.end, "", span.ink) for span in spans)
