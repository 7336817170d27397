"""A study's picture: one figure of a few panels, legible when it is 800 pixels wide."""

import io
import re
from collections.abc import Callable, Iterator, Sequence

import numpy as np
from matplotlib import pyplot as plt
from matplotlib.axes import Axes
from matplotlib.colors import LogNorm
from matplotlib.figure import Figure as Drawing
from matplotlib.lines import Line2D
from matplotlib.ticker import FuncFormatter, MaxNLocator

from kvbench.artifact import schema
from kvbench.artifact.reader import Artifact, read
from kvbench.artifact.samples import Samples
from kvbench.compare import metrics, numbers
from kvbench.compare.comparison import Side
from kvbench.compare.metrics import Metric
from kvbench.compare.pairs import Floats
from kvbench.config.study_keys import FAILURES, LOAD_CURVE
from kvbench.report import style
from kvbench.report.views import COLOURS
from kvbench.stats.verdict import POD
from kvbench.store_kinds import store_kind
from kvbench.study import failure_matrix
from kvbench.study.findings import Findings
from kvbench.study.plan import QUICK

PANELS_MAX = 6
POINTS_MAX = 200
"""Of a line over time: more become means of several seconds."""
WIDTH_INCHES = 10.0
SECOND_NS = schema.SECOND_NS
TITLES = {
    "disk": "written to disk", "memory": "memory", "server-cpu": "server CPU per request", "pod-cpu": "CPU per pod",
}  # fmt: skip
"""Of panels, where a metric's own title is too long."""
TIMES = {"ms": 1e6, "µs": 1e3}
"""Unit in a metric's title -> ns."""
LETTERS_ACROSS = 80
"""Letters of names below panels that have room in the whole width."""
GROUPS_APART = 0.16
OUTAGE_SCALE_S = (0.03, 30.0)
"""From the lightest cell of the failure matrix to the darkest."""


def draw(findings: Findings) -> bytes:
    """The study's picture as PNG."""
    kinds: dict[str, Callable[[Findings], Drawing]] = {
        "figures": figures, "over-time": over_time, LOAD_CURVE: load_curve, FAILURES: failures,
    }  # fmt: skip
    with style.styled():
        drawing = (noise if findings.noise else kinds[findings.plan.study.picture])(findings)
        if findings.plan.is_quick:
            drawing.text(0.995, 0.985, QUICK, ha="right", va="top", fontsize=10.5, color="#B00020")
        buffer = io.BytesIO()
        drawing.savefig(buffer, format="png", dpi=style.DPI, metadata={"Software": None})
        plt.close(drawing)
    return buffer.getvalue()


def _panels(count: int, row_inches: float) -> tuple[Drawing, list[Axes]]:
    """So many panels, three in a row."""
    columns = min(3, count)
    rows = -(-count // columns)
    drawing, axes = plt.subplots(
        rows, columns, figsize=(WIDTH_INCHES, row_inches * rows + 0.5), squeeze=False, layout="constrained"
    )
    for panel in axes.flat[count:]:
        panel.set_visible(False)
    return drawing, list(axes.flat[:count])


def _legend(drawing: Drawing, labels: Sequence[str]) -> None:
    handles = [
        Line2D([], [], color=colour, label=label, linewidth=2.6)
        for label, colour in zip(labels, _colours(), strict=False)
    ]
    style.legend_above(drawing, handles)


def _colours() -> Iterator[str]:
    while True:
        yield from COLOURS


def unit_of(metric: Metric, values: Sequence[float], operation: str = "") -> tuple[float, str]:
    """What a metric's values are divided by on an axis, and the unit's name: as the metric itself spells them."""
    most = max(values, default=0.0)
    if metric.shown is numbers.size:
        return (float(1 << 30), "GiB") if most >= 2 << 30 else (float(1 << 20), "MiB")
    if metric.shown is numbers.duration:
        return (1e9, "s") if most >= 10e9 else (1e6, "ms")
    if metric.shown is numbers.percent_of_few:
        return 0.01, "%"
    named = metric.titled(operation).partition(" (")[2].rstrip(")")
    return TIMES.get(named, 1.0), named or "number"


def failures(findings: Findings) -> Drawing:
    """The failure matrix as a heat map of the time without service."""
    rows = failure_matrix.matrix(findings)
    stores = failure_matrix.stores_of(rows)
    drawing, (panel,) = _panels(1, 0.62 * len(rows) + 0.4)
    scale = LogNorm(*OUTAGE_SCALE_S, clip=True)
    outages = np.full((len(rows), len(stores)), np.nan)
    for y, row in enumerate(rows.values()):
        for store, entry in row.items():
            x = stores.index(store)
            outages[y, x] = entry.outage_s or np.nan
            is_dark = entry.is_violated or (entry.outage_s and scale(entry.outage_s) > 0.65)
            for line, offset, weight in zip(entry.lines, (0.34, 0.7), ("bold", "normal"), strict=True):
                panel.text(x + 0.5, y + offset, line, ha="center", va="center", fontsize=min(10, 30 / len(stores)),
                           weight=weight, color="white" if is_dark else "black",
                           backgroundcolor="black" if entry.is_violated else "none")  # fmt: skip
    cells = panel.pcolormesh(outages, norm=scale, cmap="OrRd", edgecolors="white", linewidth=2)
    drawing.colorbar(cells, label="time without service (s)", format="%g", aspect=35, pad=0.015)
    panel.set_xticks(np.arange(len(stores)) + 0.5, stores, weight="bold", parse_math=False)
    panel.set_yticks(np.arange(len(rows)) + 0.5, list(rows), parse_math=False)
    panel.tick_params(length=0, labeltop=True, labelbottom=False)
    panel.invert_yaxis()
    panel.grid(visible=False)
    panel.set_frame_on(False)
    return drawing


def figures(findings: Findings) -> Drawing:
    """A panel per figure: each run a dot, medians marked, by what is compared; a colour for all that is equal.

    Medians are joined where that shows a change, as between variants: targets have no order.
    """
    sides = [side for group in findings.groups for side in group.comparison.sides]
    known = [metric for metric in findings.metrics if any(any(_values(findings, side, metric)) for side in sides)]
    chosen = known[:PANELS_MAX] or findings.metrics[:1]
    drawing, panels = _panels(len(chosen), 2.4)
    main = findings.plan.study.main
    is_joined = main is not None and main.compare != "targets"
    names = list(dict.fromkeys(side.name for group in findings.groups for side in group.comparison.sides))
    for panel, metric in zip(panels, chosen, strict=True):
        drawn = [
            (number, names.index(side.name), _values(findings, side, metric))
            for number, group in enumerate(findings.groups)
            for side in group.comparison.sides
        ]
        scale, unit = unit_of(metric, [value for _, _, values in drawn for value in values], findings.operation)
        everything = [value / scale for _, _, values in drawn for value in values]
        zero = zero_of(everything)
        for number, colour in zip(range(len(findings.groups)), _colours(), strict=False):
            # Side by side, so that no group hides another.
            away = 0.0 if is_joined else GROUPS_APART * (number - (len(findings.groups) - 1) / 2)
            own = [(place + away, values) for group, place, values in drawn if group == number and values]
            for place, values in own:
                panel.plot([place] * len(values), [max(value / scale, zero) for value in values], "o", color=colour,
                           alpha=0.35, markersize=4.5, markeredgewidth=0)  # fmt: skip
            medians = [max(float(np.median(values)) / scale, zero) for _, values in own]
            panel.plot([place for place, _ in own], medians, color=colour, marker="_", markersize=14,
                       markeredgewidth=2.4, linestyle="-" if is_joined else "")  # fmt: skip
        title = TITLES.get(metric.name, metric.titled(findings.operation).split(" (")[0])
        _name_places(panel, names, len(panels))
        panel.set_xlim(-0.5, len(names) - 0.5)
        panel.grid(False, axis="x")
        style.plain_numbers(panel, everything)
        if zero:
            show_zero(panel, zero, everything)
        panel.set_title("", loc="right")
        panel.set(
            title=f"{title[0].upper()}{title[1:]}", ylabel=f"{unit}, log scale" if panel.get_yscale() == "log" else unit
        )
    if len(findings.groups) > 1:
        _legend(drawing, [group.place.split(" ", 1)[-1] for group in findings.groups])
    return drawing


def _name_places(panel: Axes, names: Sequence[str], panels: int) -> None:
    """Names along the bottom, in lines that have room beside each other; slanted where a word alone has none."""
    room = int(LETTERS_ACROSS / min(3, panels) / len(names))
    lines = [folded(name, room) for name in names]
    if max(len(line) for folded in lines for line in folded) > room + 1:
        panel.set_xticks(range(len(names)), names, rotation=25, ha="right", rotation_mode="anchor")
    else:
        panel.set_xticks(range(len(names)), ["\n".join(folded) for folded in lines])


def folded(name: str, room: int) -> list[str]:
    """A name in lines of up to ``room`` letters, broken behind spaces, commas and question marks only."""
    lines = [""]
    for part in re.split(r"(?<=[ ,?])", name):
        if lines[-1] and len(lines[-1]) + len(part) > room:
            lines.append("")
        lines[-1] += part
    return [line.rstrip() for line in lines]


def zero_of(values: Sequence[float]) -> float:
    """Where 0 stands on an axis that will be logarithmic; 0 for other axes, and where nothing is 0."""
    positive = [value for value in values if value > 0]
    is_log = bool(positive) and max(positive) / min(positive) > style.LOG_RATIO_MIN
    return min(positive) / 3 if is_log and len(positive) < len(values) else 0.0


def show_zero(panel: Axes, zero: float, values: Sequence[float]) -> None:
    """Name it at the foot of a logarithmic axis."""
    least = min(value for value in values if value > 0)
    ticks = [float(tick) for tick in panel.get_yticks() if least * 0.9 <= tick <= max(values) * 1.3]
    panel.set_yticks([zero, *ticks])
    panel.set_yticks([], minor=True)
    panel.yaxis.set_major_formatter(FuncFormatter(lambda value, _: "0" if value <= zero * 1.01 else f"{value:,.10g}"))
    panel.set_ylim(bottom=zero / 1.6)


def _values(findings: Findings, side: Side, metric: Metric) -> list[float]:
    """A figure of every run of a side."""
    runs = side.of_phase(findings.phase).values()
    known = (metric.read(run, findings.operation) for run in runs)
    return [value for value in known if value is not None]


def store_name(run: Artifact) -> str:
    """A run's store with its version."""
    target = run.manifest["target"]
    return f"{store_kind(target['kind']).title} {target['version']}"


def over_time(findings: Findings) -> Drawing:
    """Throughput and response time of each second, and memory by the number of keys that were written."""
    drawing, (rate, time, memory) = _panels(3, 3.1)
    labels: dict[str, str] = {}
    times: list[float] = []
    tops = [0.0, 0.0]
    for cell, colour in zip(findings.plan.cells, _colours(), strict=False):
        own = [each for each in findings.runs if each.target == cell.runs[0].label]
        for stored in own:
            run = read(stored.folder)
            labels.setdefault(findings.plan.called(cell), store_name(run))
            counts, responses = by_second(run, findings.phase, findings.operation)
            rate.plot(*thinned(counts / 1e3), color=colour)
            time.plot(*thinned(responses), color=colour)
            keys, used = memory_by_keys(run, findings.phase)
            memory.plot(keys / 1e6, used / (1 << 30), color=colour)
            times += responses[np.isfinite(responses)].tolist()
            tops = [
                max(tops[0], float(counts.max(initial=0)) / 1e3),
                max(tops[1], float(used.max(initial=0)) / (1 << 30)),
            ]
    what = "pods" if findings.operation == POD else "requests"
    rate.set(title="Throughput", ylabel=f"thousand {what} / s", xlabel="time (s)", ylim=(0, 1.08 * tops[0]))
    time.set(title="Response time, p99", ylabel="ms", xlabel="time (s)")
    style.plain_numbers(time, times)
    memory.set(title="Memory", ylabel="GiB resident", xlabel="million keys", ylim=(0, 1.08 * tops[1]))
    for panel in (rate, time, memory):
        panel.set_xlim(left=0)
        panel.xaxis.set_major_locator(MaxNLocator(5))
    _legend(drawing, list(labels.values()))
    return drawing


def thinned(values: Floats) -> tuple[Floats, Floats]:
    """(middle in s, value) of values of each second: of a long run means of as many seconds as it takes.

    A stretch without any value stays without one.
    """
    length = -(-len(values) // POINTS_MAX)
    padded = np.append(values, np.full(-len(values) % length, np.nan)).reshape(-1, length)
    known = np.isfinite(padded)
    counts = known.sum(axis=1)
    sums = np.where(known, padded, 0.0).sum(axis=1)
    means: Floats = np.where(counts > 0, sums / np.maximum(counts, 1), np.nan)
    middles = np.asarray((np.arange(len(means)) + 0.5) * length, dtype=np.float64)
    return middles, means


def by_second(run: Artifact, phase: str, operation: str, percentile: str = "p99") -> tuple[Floats, Floats]:
    """Successes and a percentile of response time (ms, NaN without an answer) of each whole second of a phase."""
    rows = run.intervals
    rows = rows[(rows["phase"] == phase) & (rows["operation"] == operation)].set_index("second")
    whole = range(max(1, run.phases[phase].duration_ns // SECOND_NS))
    counts = rows["completed"].reindex(whole, fill_value=0).to_numpy(dtype=np.float64)
    column = rows[schema.time_column("response", percentile)].reindex(whole)
    return counts, column.to_numpy(dtype=np.float64, na_value=np.nan) / 1e6


def memory_by_keys(run: Artifact, phase: str) -> tuple[Floats, Floats]:
    """(keys written, resident bytes of all members) at each sample of a phase whose writes all made a new key."""
    result = run.phases[phase]
    written = np.concatenate(([0.0], np.cumsum(result.completed.sum(axis=1), dtype=np.float64)))
    servers = [each for name, each in run.samples.items() if name not in (schema.KVBENCH_MEMBER, schema.MACHINE_MEMBER)]
    at_s = (servers[0].t_ns - result.start_ns) / SECOND_NS
    inside = (at_s >= 0) & (at_s <= result.duration_ns / SECOND_NS)
    used = sum(_rss_at(each, servers[0].t_ns[inside]) for each in servers)
    return np.interp(at_s[inside], np.arange(len(written)), written), np.asarray(used)


def _rss_at(samples: Samples, t_ns: np.typing.NDArray[np.int64]) -> Floats:
    places, values = samples.known("rss_bytes")
    found: Floats = np.interp(t_ns.astype(np.float64), samples.t_ns[places].astype(np.float64), values)
    return found


def load_curve(findings: Findings) -> Drawing:
    """Response time by throughput, a point for each phase: medians over the runs."""
    chosen = (metrics.P50, metrics.P99)
    drawing, panels = _panels(len(chosen), 3.2)
    for panel, metric in zip(panels, chosen, strict=True):
        drawn: list[float] = []
        for side, colour in zip(findings.everything.sides, _colours(), strict=False):
            points = []
            for phase in findings.everything.phases:
                rate = findings.everything.figure(side, phase, findings.operation, metrics.THROUGHPUT)
                time = findings.everything.figure(side, phase, findings.operation, metric)
                if rate is not None and time is not None:
                    points.append((rate.median / 1e3, time.median / 1e6))
            rates, times = zip(*points, strict=True)
            panel.plot(rates, times, color=colour, marker="o", markersize=4.5)
            drawn += times
        panel.set(title=f"Response time, {metric.name}", xlabel="thousand requests / s", ylabel="ms")
        panel.set_xlim(left=0)
        panel.xaxis.set_major_formatter(FuncFormatter(lambda value, _: f"{value:,.10g}"))
        style.plain_numbers(panel, drawn)
    _legend(drawing, [side.name for side in findings.everything.sides])
    return drawing


def noise(findings: Findings) -> Drawing:
    """By how much the two sides of each pair differ, figure by figure, though they were the same."""
    drawing, (panel,) = _panels(1, 3.4)
    targets = list(dict.fromkeys(each.target for each in findings.noise))
    names = list(dict.fromkeys(each.metric.name for each in findings.noise))
    for each in dict.fromkeys((each.target, each.metric.name, each.differences) for each in findings.noise):
        target, name, differences = each
        place = names.index(name) + 0.2 * (targets.index(target) - (len(targets) - 1) / 2)
        percent = 100 * np.expm1(differences)
        colour = COLOURS[targets.index(target) % len(COLOURS)]
        panel.plot([place] * len(percent), percent, "o", color=colour, alpha=0.35, markersize=5, markeredgewidth=0)
    panel.axhline(0.0, color="#555555", linewidth=0.8)
    panel.set_xticks(range(len(names)), names)
    panel.set_xlim(-0.5, len(names) - 0.5)
    panel.grid(False, axis="x")
    panel.set(title="The second side relative to the first, in each pair of identical servers", ylabel="difference (%)")
    _legend(drawing, targets)
    return drawing
