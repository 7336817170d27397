"""Response time against load."""

import numpy as np

from kvbench.compare import metrics
from kvbench.compare.comparison import Side
from kvbench.compare.curve import LOADS_MIN, knee_of, offered_load
from kvbench.compare.metrics import Metric
from kvbench.report.axes import for_values
from kvbench.report.charts.elements import MS, legend, room_for
from kvbench.report.figure import Figure, Panel, Point, Trace
from kvbench.report.views import ReportView

PERCENTILES = (metrics.P50, metrics.P99, metrics.P999)


def load_curve(view: ReportView) -> Figure | None:
    """A point for each measured phase at its own load, with the knee where there is one."""
    if len(view.phase_names) < LOADS_MIN or not view.operations:
        return None
    operation = view.operations[0]
    panels = []
    for metric in PERCENTILES:
        traces, points = [], []
        for target, side in zip(view.targets, view.comparison.sides, strict=True):
            known = _curve(view, side, operation, metric)
            if not known:
                continue
            xs, ys = (np.array(each, dtype=np.float64) for each in zip(*known.values(), strict=True))
            traces.append(Trace(xs, ys, target.place, target.label, dots=True))
            knee = knee_of(view.comparison, side)
            if knee is not None and knee.phase in known:
                named = f"knee of {target.letter}" if metric is PERCENTILES[0] else ""
                points.append(Point(*known[knee.phase], named, target.place))
        if traces:
            across = for_values([each.xs for each in traces])
            panels.append(
                Panel(
                    f"{operation}, {metric.name} (ms)", across, room_for(traces), tuple(traces), points=tuple(points),
                    x_title="offered requests per second", height=170,
                )
            )  # fmt: skip
    if not panels:
        return None
    return Figure(
        "load-curve",
        "Response time against load",
        "Each point is one phase of the run at its own load. Beyond the knee, more load raises response time rather"
        " than throughput.",
        tuple(panels),
        legend(view),
    )


def _curve(view: ReportView, side: Side, operation: str, metric: Metric) -> dict[str, tuple[float, float]]:
    """(offered load, ms) by phase."""
    found = {}
    for phase in view.phase_names:
        runs = [run for run in side.of_phase(phase).values() if operation in run["operations"]]
        figure = view.comparison.figure(side, phase, operation, metric) if runs else None
        if figure is not None:
            load = float(np.median([offered_load(run, operation) for run in runs]))
            found[phase] = (load, figure.median / MS)
    return found
