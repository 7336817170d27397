"""A summary as tables for people: a table per phase, what limited each target, and who was faster."""

from collections.abc import Iterable, Mapping
from typing import Any

from rich import box
from rich.console import Console
from rich.table import Table
from rich.text import Text

from kvbench.compare import fault_costs, metrics, ratio_text
from kvbench.compare.answer import percentile_notes
from kvbench.compare.comparison import Comparison, Figure, Side, of_summary
from kvbench.compare.warnings import warnings_of, where
from kvbench.kubernetes import phase_text
from kvbench.run import outages, scheduling
from kvbench.run.display import milliseconds

TIMES = ("ops/s", "p50", "p99", "p99.9", "errors")
NOT_FOUND = "not found"
"""Title of a column that is there only where some operation found no key."""
COSTS = ("client CPU/req", "RSS max", "verdict")
PERCENTILES = (metrics.P50, metrics.P99, metrics.P999)
LEFT = ("target", "operation", "verdict")
TARGET_WIDTH_MIN = 20
"""A target's name is folded to this width before a table is split in two."""


def _time(figure: Figure | None) -> str:
    """A percentile, with "?" where too few values lie beyond it."""
    shown = milliseconds(figure.median if figure else None)
    return f"{shown} ?" if figure and figure.is_doubtful else shown


def operation_cells(comparison: Comparison, side: Side, phase: str, operation: str) -> list[str]:
    """One operation's cells: medians over the repeats, errors summed."""
    rate = comparison.figure(side, phase, operation, metrics.THROUGHPUT)
    times = [comparison.figure(side, phase, operation, each) for each in PERCENTILES]
    counts = [run["operations"].get(operation, {}) for run in side.of_phase(phase).values()]
    errors = sum(sum(each.get("errors", {}).values()) for each in counts)
    shown = "-" if rate is None else f"{rate.median:,.0f}"
    return [operation, shown, *map(_time, times), f"{errors:,}"]


def missing(side: Side, phase: str, operation: str) -> int:
    """Successes that found no key, of all repeats."""
    counts = [run["operations"].get(operation, {}) for run in side.of_phase(phase).values()]
    return sum(each.get("missing") or 0 for each in counts)


def run_cells(comparison: Comparison, side: Side, phase: str) -> list[str]:
    """The cells that belong to the whole run and no single operation: medians over the repeats."""
    cpu = comparison.figure(side, phase, "", metrics.CLIENT_CPU)
    memory = comparison.figure(side, phase, "", metrics.MEMORY)
    return [
        "-" if cpu is None else f"{cpu.median / 1e3:.2f} µs",
        "-" if memory is None else f"{memory.median / (1 << 20):,.0f} MiB",
        side.mark or ", ".join(dict.fromkeys(str(run["verdict"]) for run in side.of_phase(phase).values())),
    ]


def _table(title: str, columns: Iterable[str]) -> Table:
    table = Table(title=title or None, title_justify="left", box=box.SIMPLE_HEAD, padding=(0, 1, 0, 0), pad_edge=False)
    for column in columns:
        # A number that is cut is worse than a name that takes two lines.
        table.add_column(
            column, justify="left" if column in LEFT else "right", no_wrap=column != "target", overflow="fold"
        )
    return table


def tables(workload: str, comparison: Comparison, console: Console) -> list[Table]:
    """A table per measured phase; two where the console is too narrow for one: times, and what they cost."""
    found = []
    for phase in comparison.phases:
        sides = [side for side in comparison.sides if side.of_phase(phase)]
        repeats = max(len(side.of_phase(phase)) for side in sides)
        title = f"{workload}, {phase}" + (f" (medians of {repeats})" if repeats > 1 else "")
        operations = comparison.operations(phase)
        is_missing = any(missing(side, phase, operation) for side in sides for operation in operations)
        columns = (*TIMES, NOT_FOUND) if is_missing else TIMES
        whole = _table(title, ("target", "operation", *columns, *COSTS))
        times, costs = _table(title, ("target", "operation", *columns)), _table("", ("target", *COSTS))
        for side in sides:
            name, spent = Text(side.name), run_cells(comparison, side, phase)
            costs.add_row(name, *spent)
            for position, operation in enumerate(operations):
                first = position == 0
                cells = operation_cells(comparison, side, phase, operation)
                if is_missing:
                    cells.append(f"{missing(side, phase, operation):,}")
                whole.add_row(name if first else "", *cells, *(spent if first else ["", "", ""]))
                times.add_row(name if first else "", *cells)
        longest = max(len(side.name) for side in sides)
        found += [whole] if _fits(whole, longest, console) else [times, costs]
    return found


def _fits(table: Table, longest_name: int, console: Console) -> bool:
    needed = console.measure(table, options=console.options.update(width=10_000)).maximum
    return needed - longest_name + min(longest_name, TARGET_WIDTH_MIN) <= console.width


def limits(comparison: Comparison) -> list[str]:
    """One sentence per target and phase about what limited it, from its last repeat."""
    return [
        f"{side.name}, {phase}: {last['verdict']}: {last['verdict_reason']}{fault_costs.verdict_caveat(last)}"
        for phase in comparison.phases
        for side in comparison.sides
        for last in list(side.of_phase(phase).values())[-1:]
    ]


def checks(comparison: Comparison) -> list[str]:
    """Per target whether anything was lost: of several repeats the last one that was no pass, else the last one."""
    found = []
    for side in comparison.sides:
        runs = [run for phase in comparison.phases for run in side.of_phase(phase).values() if run.get("check")]
        runs.sort(key=lambda run: (run["check"]["verdict"] != "ok", int(run["repeat"])))
        if runs:
            repeats = len({run["repeat"] for run in runs})
            in_all = f" (the last of {repeats} repeats)" if repeats > 1 and runs[-1]["check"]["verdict"] == "ok" else ""
            found.append(f"{side.name}: {runs[-1]['check']['sentence']}{in_all}")
    return found


def warnings(comparison: Comparison) -> list[str]:
    """Every run's warnings with where they belong; what several runs say alike stands once."""
    return [f"{where(warning, comparison)}: {warning.text}" for warning in warnings_of(comparison)]


def show(summary: Mapping[str, Any], console: Console) -> None:
    """Print tables, limits, ratios, knees and warnings, and last what each fault cost."""
    comparison = of_summary(summary)
    for table in tables(str(summary["workload"]), comparison, console):
        console.print(table)
    for table in (*scheduling.tables(comparison), *outages.tables(comparison)):
        console.print(table)
    sections = (
        outages.legend, percentile_notes, checks, scheduling.lines, phase_text.lines, limits, ratio_text.sentences,
        ratio_text.knees, fault_costs.rules,
    )  # fmt: skip
    lines = [line for section in sections for line in section(comparison)]
    lines += [f"warning: {line}" for line in warnings(comparison)]
    if answers := fault_costs.sentences(comparison):
        lines += ["", *answers]
    for line in lines:
        console.print(line, highlight=False, markup=False, soft_wrap=True)
