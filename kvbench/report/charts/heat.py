"""How response times were spread in each stretch of time."""

import numpy as np

from kvbench.artifact import schema
from kvbench.ops.results import RESPONSE
from kvbench.report.axes import LOG, TIME, Axis
from kvbench.report.charts.elements import MS, called, legend, phase_spans, unnamed
from kvbench.report.drawing import Floats
from kvbench.report.figure import Figure, Panel, Patch
from kvbench.report.marks import spans_of
from kvbench.report.views import PhaseView, ReportView, RunView, TargetView
from kvbench.stats import buckets, histograms

ROWS = 34
PANELS_MAX = 8


def heat_map(view: ReportView) -> Figure | None:
    """A panel for each target: all response times of the most frequent operation, its first run."""
    if not view.operations:
        return None
    operation = view.operations[0]
    shown = [target for target in view.targets[:PANELS_MAX] if _range(target.runs[0], operation) is not None]
    ranges = [found for target in shown if (found := _range(target.runs[0], operation))]
    if not shown:
        return None
    low, high = min(low for low, _ in ranges), max(high for _, high in ranges)
    times = Axis(LOG, low / MS, max(high, 2 * low) / MS)
    panels = tuple(
        Panel(
            f"{target.letter}  {target.label}: {called(operation)} (ms)",
            Axis(TIME, 0.0, view.end_s),
            times,
            patches=tuple(_patches(target, operation, times)),
            spans=(*unnamed(phase_spans(view)), *spans_of(view, [target])),
            height=110,
        )
        for target in shown
    )
    which = " Shows each target's first run." if view.repeats > 1 else ""
    return Figure(
        "heat-map",
        "Heat map of response time",
        "The stronger the colour, the larger the share of requests with that response time." + which,
        panels,
        legend(view) if len(shown) < len(view.targets) else (),
    )


def _rows(phase: PhaseView, operation: str) -> histograms.Histograms:
    rows = phase.result.histograms
    if operation not in phase.result.operations:
        return rows[:0]
    place = phase.result.operations.index(operation)
    chosen: histograms.Histograms = rows[(rows["time"] == RESPONSE) & (rows["operation"] == place)]
    return chosen


def _range(run: RunView, operation: str) -> tuple[float, float] | None:
    """The shortest and the longest response time in ns."""
    numbers = np.concatenate([_rows(phase, operation)["bucket"] for phase in run.phases])
    if len(numbers) == 0:
        return None
    return max(1.0, float(buckets.lowest_of(numbers.min()))), float(buckets.highest_of(numbers.max()))


def _patches(target: TargetView, operation: str, times: Axis) -> list[Patch]:
    found = []
    for phase in target.runs[0].phases:
        rows = _rows(phase, operation)
        seconds = max(phase.seconds, 1)
        if len(rows) == 0:
            continue
        length = max(1, -(-len(phase.result.offered) // schema.STRETCHES))
        columns = -(-seconds // length)
        table = _counted(rows, length, columns, times)
        totals = table.sum(axis=0)
        shares = table / np.maximum(totals, 1)
        # Most cells hold little; the root brings out what is rare, which is what one looks for.
        strength = np.sqrt(shares / max(float(shares.max()), 1e-9))
        strength[(table > 0) & (strength < 0.14)] = 0.14
        end = phase.start_s + columns * length
        found.append(Patch(phase.start_s, end, times.low, times.high, strength, target.place))
    return found


def _counted(rows: histograms.Histograms, length: int, columns: int, times: Axis) -> Floats:
    """float64[ROWS, columns]: requests by response time, the longest in row 0, and by stretch of ``length`` seconds."""
    middle = buckets.middle_of(rows["bucket"]) / MS
    row = np.clip(((1 - times.place(middle)) * ROWS).astype(np.int64), 0, ROWS - 1)
    column = rows["second"] // length
    inside = column < columns
    table = np.zeros((ROWS, columns))
    np.add.at(table, (row[inside], column[inside]), rows["count"][inside])
    return table
