"""Puts a figure's panels, axes and names in their places, for a screen of any width."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

import numpy as np

from kvbench.report.drawing import (
    Area,
    Box,
    Cells,
    Dot,
    Drawing,
    Floats,
    Group,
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
from kvbench.report.figure import CLIENT, Entry, Figure, Panel, Ticks, Trace
from kvbench.report.thinning import smoothed, thinned, thinned_band

WIDE, NARROW = 760.0, 336.0
"""Of a desk's screen or a sheet of paper, and of a phone's."""
SMALL, NORMAL = 10.5, 11.5
TITLE = 18.0
ROW = 13.0
GAP = 16.0
LETTERS = 16.0
"""Room right of a plot for the letters of its lines."""
DETAIL_COLUMNS = 12_000
"""Columns that all lines of a panel share, so that few lines keep what a zoom shows and many stay small."""
DETAIL_MAX = 3.0
SPAN_ROWS_MAX = 16
COUNTED_FROM = 20
"""So many ticks in a row may lie over each other, and are counted in words."""
DENSE = 0.5
"""Values for each pixel from which on a line is a thicket."""
SMOOTH = 5.0
"""Pixels that share a median then."""
LETTER_ROOM = 11.0
END = -1.0
"""Texts that stand at the end of a line are no use in a part of it."""


def drawing_of(figure: Figure, width: float) -> Drawing:
    """The figure with its legend above."""
    columns = figure.columns if width > 1.5 * NARROW else 1
    items, y = legend_of(figure.legend, width)
    cell = (width - GAP * (columns - 1)) / columns
    margins = [_margin(figure.panels[column::columns]) for column in range(columns)]
    for first in range(0, len(figure.panels), columns):
        heights = []
        for column, panel in enumerate(figure.panels[first : first + columns]):
            corner = (column * (cell + GAP), y)
            shapes, height = _panel(panel, corner, cell, margins[column])
            items.append(Group(tuple(shapes)))
            heights.append(height)
        y += max(heights) + GAP * 0.6
    return Drawing(width, round(y), tuple(items))


def legend_of(entries: Sequence[Entry], width: float) -> tuple[list[Shape], float]:
    """(shapes, height) of a legend: letter and colour of each target, in as many lines as it takes."""
    items: list[Shape] = []
    x, y = 0.0, 12.0
    for entry in entries:
        ink = "quiet" if entry.place is None or entry.place == CLIENT else series_ink(entry.place)
        mark = letter(entry.place) if entry.place is not None and entry.place != CLIENT else ""
        before = 22.0 + (text_width(f"{mark} ", NORMAL, bold=True) if mark else 0.0)
        lines = folded(entry.text, NORMAL, width - before)
        room = before + max(text_width(each, NORMAL) for each in lines) + 14
        if x and x + room > width + 14:
            x, y = 0.0, y + 17
        items.append(Line(np.array([(x, y - 4), (x + 16, y - 4)]), ink, 3.0 if not entry.dash else 1.6, entry.dash))
        if mark:
            items.append(Text(x + 21, y, mark, NORMAL, ink, bold=True))
        for place, each in enumerate(lines):
            items.append(Text(x + before, y + 14 * place, each, NORMAL, "text"))
        x += room
        y += 14 * (len(lines) - 1)
    return items, y + 12 if entries else 0.0


def _margin(panels: Sequence[Panel]) -> float:
    """Room for the longest name of a tick."""
    names = [name for panel in panels for _, name in panel.y.ticks(_tick_rows(panel))]
    return max([text_width(name, SMALL) for name in names] + [LETTERS]) + 7


def _tick_rows(panel: Panel) -> int:
    return max(4, int(panel.height / 32))


@dataclass(frozen=True)
class _Frame:
    """Where a plot area is."""

    panel: Panel
    left: float
    top: float
    width: float
    right: float
    """Room beside the plot."""

    def xs(self, values: Floats | float) -> Floats:
        """Pixels from the plot's left."""
        return self.panel.x.place(values) * self.width

    def ys(self, values: Floats | float) -> Floats:
        """Pixels from the plot's top."""
        return (1.0 - self.panel.y.place(values)) * self.panel.height


def _panel(panel: Panel, corner: tuple[float, float], width: float, margin: float) -> tuple[list[Shape], float]:
    """(shapes, height) of a panel with its title and the names of its ticks."""
    left, y = corner
    items: list[Shape] = []
    if panel.title:
        items.append(Text(left, y + 12, shortened(panel.title, NORMAL, width), NORMAL, "text", bold=True))
        if panel.y.kind == "log":
            room = width - text_width(panel.title, NORMAL, bold=True) - 10
            items.append(Text(left + width, y + 12, shortened("log scale", SMALL, room), SMALL, anchor="end"))
        y += TITLE
    has_letters = any(trace.has_letter for trace in panel.traces)
    right = LETTERS if has_letters else 4.0
    inner = width - margin - right
    frame = _Frame(panel, left + margin, y, inner, right)
    names, rows = _span_names(frame)
    y += ROW * rows
    frame = _Frame(panel, left + margin, y, inner, right)
    items += [Text(name.x, name.y + y, name.text, name.size, name.ink, at=name.at) for name in names]
    items += _y_names(frame) + [_plot(frame)] + (_end_letters(frame) if has_letters else [])
    y += panel.height
    shapes, y = _tick_rows_of(frame, y)
    items += shapes
    items += _x_names(frame, y + 13)
    y += 16 + ROW * max((label.count("\n") for label in panel.x.labels), default=0)
    if panel.x_title:
        items.append(
            Text(left + margin + inner / 2, y + 11, shortened(panel.x_title, SMALL, width), SMALL, anchor="middle")
        )
        y += 14
    return items, y - corner[1]


def _y_names(frame: _Frame) -> list[Shape]:
    return [
        Text(frame.left - 6, frame.top + float(frame.ys(value)) + 3.6, name, SMALL, anchor="end")
        for value, name in frame.panel.y.ticks(_tick_rows(frame.panel))
    ]


def _x_names(frame: _Frame, y: float) -> list[Shape]:
    """Names of ticks along the bottom; of a time the last one has the unit."""
    panel = frame.panel
    ticks = panel.x.ticks(max(3, int(frame.width / 62)))
    items: list[Shape] = []
    free = -1e9
    for place, (value, name) in enumerate(ticks):
        if panel.over_time and place == len(ticks) - 1:
            name = f"{name} {panel.x.unit}"
        x = float(frame.xs(value))
        lines = name.split("\n")
        half = max(text_width(line, SMALL) for line in lines) / 2
        # The outermost names stay within the picture.
        x = min(max(x, half - frame.left), frame.width + frame.right - half)
        if x - half < free:
            continue
        free = x + half + 4
        at = value if panel.over_time else None
        for row, line in enumerate(lines):
            items.append(Text(frame.left + x, y + ROW * row, line, SMALL, anchor="middle", at=at))
    return items


def _plot(frame: _Frame) -> Plot:
    panel = frame.panel
    items: list[Shape] = []
    for span in panel.spans:
        start, end = (float(frame.xs(value)) for value in (span.start, span.end))
        if end - start < 1:
            items.append(Box(start - 0.5, 0, 1.2, panel.height, span.ink, 0.75))
        else:
            items.append(Box(start, 0, end - start, panel.height, span.ink, 0.1))
    for value, _ in panel.y.ticks(_tick_rows(panel)):
        y = float(frame.ys(value))
        items.append(Line(np.array([(0, y), (frame.width, y)]), "grid", 1.0))
    items.append(Line(np.array([(0, panel.height - 0.5), (frame.width, panel.height - 0.5)]), "axis", 1.0))
    for patch in panel.patches:
        x, top = float(frame.xs(patch.start)), float(frame.ys(patch.high))
        size = (float(frame.xs(patch.end)) - x, float(frame.ys(patch.low)) - top)
        items.append(Cells(x, top, *size, patch.shares, patch.place))
    detail = min(DETAIL_MAX, max(0.5, DETAIL_COLUMNS / max(1, len(panel.traces)) / frame.width))
    columns = int(frame.width * (detail if panel.over_time else 1))
    for trace in panel.traces:
        items += _band(frame, trace, columns)
    for trace in panel.traces:
        items += _trace(frame, trace, columns)
    for point in panel.points:
        x, y = float(frame.xs(point.x)), float(frame.ys(point.y))
        items.append(Dot(x, y, 5.5, series_ink(point.place), hollow=True))
        # Lines rise to the right, so there is room to the upper left, and else to the lower right.
        is_left = x > text_width(point.text, SMALL, bold=True) + 12
        away, down, side = (-9, -5, "end") if is_left else (9, -5 if y > panel.height - 18 else 14, "start")
        if point.text:
            ink = series_ink(point.place)
            items.append(Text(x + away, y + down, point.text, SMALL, ink, side, bold=True, halo=True))
    return Plot(frame.left, frame.top, frame.width, panel.height, tuple(items), panel.x.text, panel.y.text)


def _band(frame: _Frame, trace: Trace, columns: int) -> list[Shape]:
    if trace.low is None or trace.high is None:
        return []
    xs, low, high = thinned_band(trace.xs, trace.low, trace.high, columns)
    upper, lower = (np.stack([frame.xs(xs), frame.ys(values)], axis=1) for values in (high, low))
    return [Area(lower, upper, _ink(trace))]


def _ink(trace: Trace) -> str:
    return "quiet" if trace.place == CLIENT else series_ink(trace.place)


def _trace(frame: _Frame, trace: Trace, columns: int) -> list[Shape]:
    """A line; of more values than a picture can tell apart a faint one, with a strong one through their medians."""
    xs, ys = thinned(trace.xs, trace.ys, columns)
    points = np.stack([frame.xs(xs), frame.ys(ys)], axis=1)
    width = 1.3 if trace.dash or trace.place == CLIENT else 1.7
    name = f"{letter(trace.place)} {trace.name}" if trace.place != CLIENT else trace.name
    across = float(np.ptp(frame.xs(trace.xs)))
    if frame.panel.over_time and len(trace.xs) > DENSE * across > SMOOTH:
        xs, ys = smoothed(trace.xs, trace.ys, int(across / SMOOTH))
        middle = np.stack([frame.xs(xs), frame.ys(ys)], axis=1)
        if trace.dash:
            return [Line(middle, _ink(trace), width, trace.dash, name=name)]
        return [Line(points, _ink(trace), 1.0, opacity=0.35, name=name), Line(middle, _ink(trace), width)]
    items: list[Shape] = [Line(points, _ink(trace), width, trace.dash, name=name)]
    known = np.isfinite(points).all(axis=1)
    beside = np.concatenate(([False], known, [False]))
    # A point without neighbours, such as a phase of one second, has no line.
    marked = known if trace.dots else known & ~beside[:-2] & ~beside[2:]
    return items + [Dot(x, y, 2.6, _ink(trace)) for x, y in points[marked].tolist()]


def _end_letters(frame: _Frame) -> list[Shape]:
    """The letter of each line at its end, moved apart where they would lie over each other."""
    ends = []
    for trace in frame.panel.traces:
        known = np.flatnonzero(np.isfinite(trace.ys) & np.isfinite(trace.xs))
        if trace.has_letter and trace.place != CLIENT and len(known):
            x, y = float(frame.xs(trace.xs[known[-1]])), float(frame.ys(trace.ys[known[-1]]))
            ends.append((min(max(y, 4.0), frame.panel.height - 2), min(x, frame.width), trace.place))
    ends.sort()
    places = spread([y for y, _, _ in ends], LETTER_ROOM, frame.panel.height)
    return [
        Text(
            frame.left + x + 6, frame.top + y + 4, letter(place), SMALL, series_ink(place), bold=True, at=END, halo=True
        )
        for y, (_, x, place) in zip(places, ends, strict=True)
    ]


def spread(places: Sequence[float], room: float, height: float) -> list[float]:
    """Ascending places, moved as little as need be to have ``room`` between them within 0 .. ``height``."""
    found: list[float] = []
    for place in places:
        found.append(max(place, found[-1] + room) if found else place)
    limit = height
    for number in range(len(found) - 1, -1, -1):
        found[number] = min(found[number], limit)
        limit = found[number] - room
    return found


def _span_names(frame: _Frame) -> tuple[list[Text], int]:
    """The spans' labels and the number of rows that they take. Each goes into the first row with room, faults first."""
    room = frame.width + frame.right
    spans = sorted(
        (span for span in frame.panel.spans if span.text), key=lambda span: (span.ink != "alarm", span.start)
    )
    rows: list[list[Text]] = [[] for _ in range(SPAN_ROWS_MAX)]
    for span in spans:
        text = shortened(span.text, SMALL, room)
        x = max(0.0, min(float(frame.xs(span.start)), room - text_width(text, SMALL)))
        label = Text(frame.left + x, 0, text, SMALL, span.ink, at=span.start)
        for row in rows:
            if all(_label_end(other) <= label.x or _label_end(label) <= other.x for other in row):
                row.append(label)
                break
    rows = [row for row in rows if row]
    if left_out := len(spans) - sum(map(len, rows)):
        rows.append([Text(frame.left, 0, f"and {left_out:,} more without a label", SMALL)])
    return [replace(label, y=-4 - ROW * up) for up, row in enumerate(reversed(rows)) for label in row], len(rows)


def _label_end(label: Text) -> float:
    return label.x + text_width(label.text, label.size) + 6


def _tick_rows_of(frame: _Frame, y: float) -> tuple[list[Shape], float]:
    """Rows of ticks under the plot, each kind under its name."""
    items: list[Shape] = []
    for what in dict.fromkeys(row.what for row in frame.panel.ticks):
        y += ROW
        rows = [row for row in frame.panel.ticks if row.what == what]
        counts = ", ".join(f"{letter(row.place)} {len(row.spans):,}" for row in rows)
        is_dense = max(len(row.spans) for row in rows) > COUNTED_FROM
        items.append(Text(frame.left, y - 1, f"{what} ({counts})" if is_dense else what, SMALL))
        for row in rows:
            items.append(
                Text(frame.left - 6, y + 10, letter(row.place), SMALL, series_ink(row.place), "end", bold=True)
            )
            items.append(Plot(frame.left, y + 2, frame.width, 9, tuple(_ticks(frame, row)), frame.panel.x.text))
            y += 12
    return items, y


def _ticks(frame: _Frame, row: Ticks) -> list[Shape]:
    """Those that fall on the same pixel are one."""
    found: list[tuple[float, float]] = []
    for start, end in sorted(row.spans):
        left = round(float(frame.xs(start)), 1)
        right = max(left + 1.6, round(float(frame.xs(end)), 1))
        if found and left <= found[-1][1]:
            found[-1] = (found[-1][0], max(right, found[-1][1]))
        else:
            found.append((left, right))
    return [Box(left, 0, right - left, 9, series_ink(row.place)) for left, right in found]
