"""Pods that were placed through a store: the queue, and how the nodes are used."""

from collections.abc import Callable

import numpy as np

from kvbench.report import series
from kvbench.report.axes import TIME, Axis
from kvbench.report.charts.elements import MS, legend, of_runs, phase_spans, room_for, room_from_zero, trace, unnamed
from kvbench.report.figure import Figure, Panel, Trace
from kvbench.report.marks import spans_of
from kvbench.report.series import Series
from kvbench.report.views import ReportView, TargetView
from kvbench.stats.verdict import POD

PERCENT = 0.01
USE = {
    "cpu_requested": ("CPU requested per node (%)", PERCENT),
    "memory_requested": ("memory requested per node (%)", PERCENT),
    "node_pods": ("pods per node", 1.0),
}


def queue(view: ReportView) -> Figure | None:
    """Pods bound and waiting, how long that took, and what the store had to do for it."""
    if POD not in view.operations:
        return None
    spans = (*phase_spans(view), *spans_of(view))
    panels: list[Panel] = []

    def add(title: str, read: Callable[[TargetView], Series], scale: float = 1.0, height: float = 110) -> None:
        known = [(target, read(target).scaled(scale)) for target in view.targets]
        traces = tuple(trace(target, each) for target, each in known if len(each.xs))
        if any(np.nanmax(each.ys, initial=0.0) > 0 for each in traces):
            own = unnamed(spans) if panels else spans
            room = room_for(traces) if "(ms)" in title else room_from_zero(traces)
            panels.append(Panel(title, Axis(TIME, 0.0, view.end_s), room, traces, spans=own, height=height))

    add("pods bound per second", _bound, height=170)
    add("pending pods", lambda target: series.over_time(target.runs, series.pods_level("pending")))
    for name in ("p50", "p99"):
        add(f"created to bound, {name} (ms)", _waited(name), MS)
    add("requests to the store per second", _noted("requests"))
    add("binding conflicts per second", _noted("conflicts"))
    if not panels:
        return None
    return Figure(
        "pods-over-time",
        "Pods over time",
        "Pods bound, pods pending, and the time from creation to binding. Requests to the store include the nodes'"
        " leases." + of_runs(view, over_time=True),
        tuple(panels),
        legend(view),
    )


def _noted(column: str) -> Callable[[TargetView], Series]:
    return lambda target: series.over_time(target.runs, series.pods_rate(column))


def _waited(percentile: str) -> Callable[[TargetView], Series]:
    return lambda target: series.by_second(target.runs, series.response_times(POD, percentile))


def _bound(target: TargetView) -> Series:
    """As the run noted it; older runs have whole seconds only."""
    noted = _noted("bound")(target)
    return noted if len(noted.xs) else series.by_second(target.runs, series.completed(POD))


def node_use(view: ReportView) -> Figure | None:
    """What pods request of the nodes, from the emptiest to the fullest."""
    panels: list[Panel] = []
    for column, (title, scale) in USE.items():
        traces = [each for target in view.targets for each in _spread(target, column, scale)]
        if traces:
            spans = spans_of(view)
            panels.append(
                Panel(title, Axis(TIME, 0.0, view.end_s), room_from_zero(traces), tuple(traces),
                      spans=unnamed(spans) if panels else spans, height=130)
            )  # fmt: skip
    if not panels:
        return None
    which = " Shows each target's first run." if view.repeats > 1 else ""
    return Figure(
        "node-use",
        "Node utilization",
        "The line is the median node. Half of all nodes are in the darker band, and all of them in the lighter one."
        + which,
        tuple(panels),
        legend(view),
    )


def _spread(target: TargetView, column: str, scale: float) -> list[Trace]:
    """The median with the quartiles, and behind it the whole range."""
    run = target.runs[0]
    known = {
        place: series.over_time([run], series.pods_level(f"{column}_{place}")).scaled(scale)
        for place in ("min", "p25", "p50", "p75", "max")
    }
    xs = known["p50"].xs
    if not len(xs):
        return []
    range_of_all = Series(xs, np.full(len(xs), np.nan), known["min"].ys, known["max"].ys)
    return [trace(target, range_of_all), trace(target, Series(xs, known["p50"].ys, known["p25"].ys, known["p75"].ys))]
