"""Ratios with their intervals on one axis: a forest plot."""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np

from kvbench.compare import numbers, ratio_text
from kvbench.compare.pairs import Ratio
from kvbench.report.axes import LOG, Axis
from kvbench.report.drawing import (
    Box,
    Dot,
    Drawing,
    Line,
    Plot,
    Shape,
    Text,
    folded,
    letter,
    series_ink,
    shortened,
    text_width,
)
from kvbench.report.figure import Entry
from kvbench.report.layout import NARROW, NORMAL, SMALL, legend_of

ROW, GROUP = 18.0, 22.0
NAMES_MAX = 230.0
BAND = 0.16
CHANCE = "noise: the largest deviation of any pair from the median pair"
"""Of the grey bands, which are there where ratios have intervals."""
SPAN_MIN = 1.25
"""The axis reaches at least so far to both sides: a difference of 1 % must not look like one of 100 %."""


@dataclass(frozen=True)
class Row:
    """One target beside the first."""

    place: int
    name: str
    ratio: Ratio | None
    why_not: str = ""


@dataclass(frozen=True)
class Group:
    """One figure of all targets."""

    title: str
    hint: str
    rows: tuple[Row, ...]


@dataclass(frozen=True)
class Forest:
    """A chart of ratios."""

    name: str
    title: str
    description: str
    reference: str
    """What 1 stands for."""
    groups: tuple[Group, ...]
    legend: tuple[Entry, ...] = ()


def forest_drawing(chart: Forest, width: float) -> Drawing:
    """The chart for a screen of any width."""
    is_wide = width > 1.5 * NARROW
    rows = [row for group in chart.groups for row in group.rows]
    longest = max(text_width(row.name, SMALL) for row in rows) + 26
    left = min(NAMES_MAX, longest) if is_wide else 18.0
    # Names that do not fit beside their ratios stand above them.
    items, y = legend_of(chart.legend, width) if longest > left else ([], 0.0)
    texts = [_said(row, is_wide) for row in rows]
    right = max(text_width(text, SMALL) for text in texts) + 10
    inner = width - left - right
    axis = _axis(chart)
    top = y
    y += 4
    ticks = axis.ticks(7 if is_wide else 4)
    marks: list[Shape] = []
    for group in chart.groups:
        y += GROUP
        marks += _grid(ticks, axis, inner, y - top, ROW * len(group.rows))
        items.append(Text(0, y - 6, group.title, NORMAL, "text", bold=True))
        hint = shortened(group.hint, SMALL, width - text_width(group.title, NORMAL, bold=True) - 8)
        items.append(Text(text_width(group.title, NORMAL, bold=True) + 8, y - 6, hint, SMALL))
        for row in group.rows:
            middle = y + ROW / 2
            items.append(Text(0, middle + 4, letter(row.place), SMALL, series_ink(row.place), bold=True))
            if is_wide:
                items.append(Text(18, middle + 4, shortened(row.name, SMALL, left - 24), SMALL, "text"))
            items.append(Text(width, middle + 4, _said(row, is_wide), SMALL, "text", "end"))
            marks += _marks(row, axis, inner, middle - top)
            y += ROW
    height = y + 4 - top
    items.insert(0, Plot(left, top, inner, height, tuple(marks)))
    for value, name in ticks:
        items.append(Text(left + float(axis.place(value)) * inner, y + 17, name, SMALL, anchor="middle"))
    reference = shortened(f"1 = {chart.reference}", SMALL, width)
    half = text_width(reference, SMALL) / 2
    middle = min(max(left + float(axis.place(1.0)) * inner, half), width - half)
    items.append(Text(middle, y + 31, reference, SMALL, anchor="middle"))
    y += 38
    if any(row.ratio and row.ratio.interval for row in rows):
        items.append(Box(0, y + 3, 16, 10, "quiet", BAND))
        for line in folded(CHANCE, SMALL, width - 22):
            items.append(Text(22, y + 12, line, SMALL))
            y += 14
        y += 4
    return Drawing(width, round(y), tuple(items))


def _grid(ticks: Sequence[tuple[float, str]], axis: Axis, inner: float, y: float, height: float) -> list[Shape]:
    """Lines behind a group's rows, and a stronger one at 1."""
    lines: list[Shape] = [Box(float(axis.place(value)) * inner - 0.5, y, 1.0, height, "grid") for value, _ in ticks]
    return [*lines, Box(float(axis.place(1.0)) * inner - 0.75, y, 1.5, height, "axis")]


def _axis(chart: Forest) -> Axis:
    """From the lowest to the highest bound, the same distance to both sides of 1 at least."""
    ratios = [row.ratio for group in chart.groups for row in group.rows if row.ratio is not None]
    ends = [1 / SPAN_MIN, SPAN_MIN]
    for ratio in ratios:
        ends += [ratio.estimate] + ([ratio.interval.low, ratio.interval.high] if ratio.interval else [])
    return Axis(LOG, min(ends) / 1.06, max(ends) * 1.06)


def _marks(row: Row, axis: Axis, inner: float, y: float) -> list[Shape]:
    if row.ratio is None:
        return []
    ink = series_ink(row.place)
    found: list[Shape] = []
    interval = row.ratio.interval
    if interval is not None:
        strayed = axis.place([1 / row.ratio.strayed, row.ratio.strayed]) * inner
        left, right = max(0.0, float(strayed[0])), min(inner, float(strayed[1]))
        found.append(Box(left, y - ROW / 2 + 1, right - left, ROW - 2, "quiet", BAND))
        ends = axis.place([interval.low, interval.high]) * inner
        found.append(Line(np.array([(ends[0], y), (ends[1], y)]), ink, 2.2))
    is_sure = interval is not None and interval.shows_difference
    found.append(Dot(float(axis.place(row.ratio.estimate)) * inner, y, 4.2, ink, hollow=not is_sure))
    return found


def _said(row: Row, is_wide: bool) -> str:
    """The ratio in figures."""
    if row.ratio is None:
        return row.why_not if is_wide else numbers.MISSING
    return (
        ratio_text.with_interval(row.ratio)
        if is_wide
        else ratio_text.times(row.ratio.estimate) + ratio_text.interval(row.ratio)
    )
