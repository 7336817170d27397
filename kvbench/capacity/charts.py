"""The curves of p99 against nodes, and the slide that shows them under the answers."""

import numpy as np

from kvbench.capacity import text
from kvbench.capacity.result import Result, Search
from kvbench.report.axes import LOG, Axis, for_values
from kvbench.report.drawing import Box, Drawing, Shape, Text, folded, letter, moved, series_ink, shortened
from kvbench.report.figure import CLIENT, Entry, Figure, Panel, Point, Trace
from kvbench.report.layout import drawing_of

QUESTION = "How large a Kubernetes cluster does the store carry?"
TITLES = {"one object": "Requests", "list": "First list", "pod start": "Pod start"}
DASH = (5.0, 3.0)
WIDTH, HEIGHT, MARGIN = 960.0, 540.0, 36.0
NAMES_WIDTH, RANGE_WIDTH = 205.0, 265.0
ROW, PANEL_MIN = 52.0, 120.0


def curves(result: Result, height: float = 190.0, has_legend: bool = True) -> Figure:
    """A panel for each service level that was measured."""
    panels = tuple(panel for name in TITLES if (panel := _panel(result, name, height)))
    legend = tuple(Entry(place, search.name) for place, search in enumerate(result.searches) if has_legend)
    description = (
        "Lines: median of the steps at each size. Dashed: Kubernetes' service level. Rings: steps that broke it."
    )
    return Figure("p99-by-nodes", "p99 against cluster size", description, panels, legend, max(len(panels), 1))


def _panel(result: Result, name: str, height: float) -> Panel | None:
    traces, rings, limit_s = [], [], 0.0
    for place, search in enumerate(result.searches):
        times: dict[int, list[float]] = {}
        for step in sorted(search.steps, key=lambda step: step.nodes):
            if step.counts and (level := step.levels.get(name)):
                limit_s = level.limit_s
                times.setdefault(step.nodes, []).append(level.load * limit_s)
                if not level.kept:
                    rings.append(Point(step.nodes, level.load * limit_s, "", place))
        if times:
            medians = np.array([np.median(each) for each in times.values()])
            traces.append(Trace(np.array(list(times), np.float64), medians, place, search.name, dots=True))
    if not traces:
        return None
    x = for_values([trace.xs for trace in traces], from_zero=False)
    y = for_values([*(trace.ys for trace in traces), np.array([limit_s, *(ring.y for ring in rings)])], from_zero=False)
    limit = Trace(np.array([x.low, x.high]), np.full(2, limit_s), CLIENT, "limit", dash=DASH, has_letter=False)
    return Panel(
        f"{TITLES[name]}, p99 (s)", x, Axis(LOG, y.low, 1.3 * y.high), (limit, *traces), points=tuple(rings),
        x_title="nodes", height=height,
    )  # fmt: skip


def slide(result: Result) -> Drawing:
    """The whole answer in one picture, 16:9 for up to four targets."""
    inner = WIDTH - 2 * MARGIN
    items: list[Shape] = [Text(MARGIN, 50, QUESTION, 25, "text", bold=True)]
    largest = max(max(search.answer.high or search.answer.low, 1) for search in result.searches)
    y = 76.0
    for place, search in enumerate(result.searches):
        items += _bar(search, place, y, (inner - NAMES_WIDTH - RANGE_WIDTH) / largest)
        y += ROW
    figure = curves(result, max(HEIGHT - y - 120, PANEL_MIN), has_legend=False)
    chart = drawing_of(figure, inner)
    items += moved(chart.items, MARGIN, y + 4)
    y += chart.height + 14
    for note in (f"Solid bar: carried. Pale bar: the limit lies here. {figure.description}", text.conditions(result)):
        for line in folded(note, 10, inner):
            items.append(Text(MARGIN, y, line, 10))
            y += 14
    return Drawing(WIDTH, max(HEIGHT, y + 4), tuple(items))


def _bar(search: Search, place: int, y: float, scale: float) -> list[Shape]:
    answer, ink, left = search.answer, series_ink(place), MARGIN + NAMES_WIDTH
    low, high = (scale * nodes * answer.has_verdict for nodes in (answer.low, answer.high or answer.low))
    label = text.size_range(answer) + (" (rough)" if answer.rough and answer.has_verdict else "")
    note = text.cause(answer)
    if answer.has_verdict and answer.evidence is not None:
        note += f"; {text.cpu_shares(answer.evidence.cpu)}"
    names = folded(search.name, 14, NAMES_WIDTH - 30)
    names[1:] = [shortened(" ".join(names[1:]), 14, NAMES_WIDTH - 30)] if names[1:] else []
    return [
        Text(MARGIN, y + 17, letter(place), 14, ink, bold=True),
        *(Text(MARGIN + 20, y + 17 + 17 * row, name, 14, "text") for row, name in enumerate(names)),
        Box(left, y, high, 24, ink, 0.3),
        Box(left, y, low, 24, ink),
        Text(left + high + 8, y + 17, label, 14, ink, bold=True),
        Text(left, y + 39, shortened(note, 11, WIDTH - left), 11),
    ]
