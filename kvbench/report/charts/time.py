"""Throughput and response time over time."""

from kvbench.ops.kinds import KIND_NAMES, Kind
from kvbench.report import series
from kvbench.report.axes import TIME, Axis
from kvbench.report.charts.elements import (
    MS,
    OPERATIONS_MAX,
    PERCENTILES,
    legend,
    of_runs,
    phase_spans,
    room_for,
    room_from_zero,
    trace,
    unnamed,
)
from kvbench.report.figure import Entry, Figure, Panel, Trace
from kvbench.report.marks import spans_of, ticks_of
from kvbench.report.views import ReportView
from kvbench.stats.verdict import POD

OFFERED_DASH = (5.0, 3.0)
WATCH = KIND_NAMES[Kind.WATCH]
BESIDE_PODS_MAX = 2
"""Operations of runs that place pods: creating and binding them."""


def throughput(view: ReportView) -> Figure | None:
    """Successes per second, all operations together; failures in a panel of their own when there are any."""
    if not view.phases():
        return None
    axis = Axis(TIME, 0.0, view.end_s)
    spans = (*phase_spans(view), *spans_of(view))
    traces = [trace(target, series.by_second(target.runs, series.successes)) for target in view.targets]
    entries = legend(view)
    if any(phase.entry["loop"] == "open" for phase in view.phases()):
        first = view.targets[0]
        offered = series.by_second(first.runs[:1], series.offered)
        traces.append(Trace(offered.xs, offered.ys, -1, "offered load", dash=OFFERED_DASH, has_letter=False))
        entries = (*entries, Entry(None, "offered load", OFFERED_DASH))
    panels = [
        Panel(
            "successful requests per second", axis, room_from_zero(traces), tuple(traces),
            spans=spans, ticks=ticks_of(view), height=210,
        )
    ]  # fmt: skip
    if any(bool(phase.result.errors.any()) for phase in view.phases()):
        failed = tuple(trace(target, series.by_second(target.runs, series.failures)) for target in view.targets)
        title = "failed requests per second"
        panels.append(Panel(title, axis, room_from_zero(failed), failed, spans=unnamed(spans), height=90))
    if WATCH in view.operations:
        events = tuple(trace(target, series.by_second(target.runs, series.completed(WATCH))) for target in view.targets)
        title = "watch events per second"
        panels.append(Panel(title, axis, room_from_zero(events), events, spans=unnamed(spans), height=90))
    return Figure(
        "throughput",
        "Throughput over time",
        "Requests that succeeded in each second. The last, partial second is left out." + of_runs(view, over_time=True),
        tuple(panels),
        entries,
    )


def response_time(view: ReportView) -> Figure | None:
    """p50, p99 and p99.9 of response time of every second, for each operation."""
    # How long pods wait is in a chart of their own.
    known = [name for name in view.operations if name != POD]
    most = OPERATIONS_MAX if known == view.operations else BESIDE_PODS_MAX
    operations = known[:most]
    if not operations:
        return None
    axis = Axis(TIME, 0.0, view.end_s)
    spans = (*phase_spans(view), *spans_of(view))
    panels: list[Panel] = []
    for operation in operations:
        for name, title in PERCENTILES.items():
            read = series.response_times(operation, name)
            found = tuple(
                trace(target, series.by_second(target.runs, read).scaled(MS))
                for target in view.targets
                if any(operation in phase.result.operations for run in target.runs for phase in run.phases)
            )
            panels.append(
                Panel(
                    f"{operation}, {title} (ms)", axis, room_for(found), found,
                    spans=unnamed(spans) if panels else spans, height=120,
                )
            )  # fmt: skip
    more = f" Shows the {most} most frequent of {len(known)} operations."
    return Figure(
        "response-time",
        "Response time over time",
        "Time from when a request was due until its response, plotted at the second of the response. Gaps are seconds"
        " without responses." + (more if len(known) > most else "") + of_runs(view, over_time=True),
        tuple(panels),
        legend(view),
    )
