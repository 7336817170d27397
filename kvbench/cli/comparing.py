"""``kvbench compare``: stored results side by side, as a table or as JSON."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from rich import box
from rich.table import Table
from rich.text import Text

from kvbench.artifact.errors import ArtifactError
from kvbench.capacity.result import is_result, load_all
from kvbench.cli import consoles
from kvbench.cli.capacity_output import print_result
from kvbench.compare import benchmarks, numbers, ratio_text
from kvbench.compare.comparison import Comparison, Side, printable
from kvbench.compare.fault_costs import FAULTS
from kvbench.compare.folders import check_alike, check_success, invalid_notes, of_runs, read_folders
from kvbench.compare.metrics import ERRORS, METRICS, SCHEDULING, Metric
from kvbench.compare.warnings import warning_lines


def compare_command(folders: tuple[Path, ...], as_json: bool) -> None:
    """Print how the targets of some result folders compare, or files of pytest-benchmark. Raises ArtifactError."""
    if any(map(is_result, folders)):
        print_result(load_all(folders), as_json)
        return
    files = [folder for folder in folders if folder.is_file()]
    if files:
        if len(files) < len(folders):
            raise ArtifactError("folders and files cannot be compared", "give results of kvbench run, or JSON files")
        _compare_benchmarks(files, as_json)
        return
    runs = read_folders(folders)
    check_success(runs)
    check_alike(runs)
    comparison = of_runs(runs)
    warnings = [*invalid_notes(runs), *warning_lines(comparison)]
    if as_json:
        invalid = [{"folder": str(run.folder), "reason": run.invalid} for run in runs if run.invalid]
        consoles.print_json({**as_document(comparison), "warnings": warnings, "invalid_runs": invalid})
        return
    console = consoles.stdout()
    for phase in comparison.phases:
        for operation in comparison.operations(phase):
            console.print(_table(comparison, phase, operation))
    notes = [f"warning: {printable(warning)}" for warning in warnings]
    for line in (*ratio_text.sentences(comparison), *ratio_text.knees(comparison), *notes):
        console.print(line, highlight=False, markup=False, soft_wrap=True)


def _compare_benchmarks(paths: list[Path], as_json: bool) -> None:
    """One row for each benchmark: its mean time in every file, and the ratio to the first one's."""
    files = [benchmarks.read_one(path) for path in paths]
    benchmarks.check_alike(files)
    comparison = benchmarks.comparison_of(files)
    if as_json:
        print(json.dumps(as_document(comparison, benchmarks.METRICS), indent=2, ensure_ascii=False, allow_nan=False))
        return
    first, *others = comparison.sides
    mean = benchmarks.METRICS[0]
    table = Table(title=Text("mean time"), title_justify="left", box=box.SIMPLE_HEAD, pad_edge=False)
    table.add_column("benchmark", overflow="fold")
    for side in comparison.sides:
        table.add_column(Text(side.name), justify="right")
    for name in comparison.operations(benchmarks.PHASE):
        figures = [comparison.figure(side, benchmarks.PHASE, name, mean) for side in comparison.sides]
        shown = [numbers.MISSING if figure is None else mean.shown(figure.median) for figure in figures]
        for place, side in enumerate(others, 1):
            ratio = comparison.compared(side, benchmarks.PHASE, name, mean).ratio
            if ratio is not None:
                shown[place] += f" ({ratio_text.with_interval(ratio)})"
        table.add_row(Text(name), *map(Text, shown))
    console = consoles.stdout()
    console.print(table)
    console.print(
        f"Ratios are relative to {first.name} and include any change in the machine between the files. Use `kvbench"
        " gate` on interleaved files for a verdict.",
        highlight=False, markup=False, soft_wrap=True,
    )  # fmt: skip


def _rows(
    comparison: Comparison, phase: str, operation: str, metrics: tuple[Metric, ...] = METRICS
) -> Iterator[tuple[Metric, Side]]:
    """Metrics with each side; those of a whole run stand with its first operation only."""
    first = operation == comparison.operations(phase)[0]
    for metric in metrics:
        if metric.of_operation or first:
            yield from ((metric, side) for side in comparison.sides)
    runs = [run for side in comparison.sides for run in side.of_phase(phase).values()]
    if first and any(each.get("errors") for run in runs for each in run["operations"].values()):
        yield from ((ERRORS, side) for side in comparison.sides)
    for metric in (*FAULTS, *(SCHEDULING if first else ())):
        if any(comparison.figure(side, phase, operation, metric) for side in comparison.sides):
            yield from ((metric, side) for side in comparison.sides)


def _table(comparison: Comparison, phase: str, operation: str) -> Table:
    table = Table(title=Text(f"{phase}, {operation}"), title_justify="left", box=box.SIMPLE_HEAD, pad_edge=False)
    for column in ("figure", "side"):
        table.add_column(column, overflow="fold")
    for column in ("median", "range", "ratio"):
        table.add_column(column, justify="right", no_wrap=True)
    named = ""
    for metric, side in _rows(comparison, phase, operation):
        figure = comparison.figure(side, phase, operation, metric)
        if figure is None:
            continue
        spread = f"{metric.shown(figure.least)} to {metric.shown(figure.most)}" if figure.runs > 1 else numbers.MISSING
        is_first = side is comparison.sides[0]
        table.add_row(
            Text("" if named == metric.name else metric.titled(operation)),
            Text(f"{side.name} ({side.mark})" if side.mark else side.name),
            metric.shown(figure.median) + (numbers.DOUBT if figure.is_doubtful else ""),
            spread,
            ratio_text.REFERENCE if is_first else ratio_text.cell(comparison.compared(side, phase, operation, metric)),
        )
        named = metric.name
    return table


def as_document(comparison: Comparison, metrics: tuple[Metric, ...] = METRICS) -> dict[str, Any]:
    """What `kvbench compare --json` prints; times in ns, sizes in bytes."""
    return {
        "schema": 1,
        "reference": comparison.sides[0].name,
        "figures": [
            _figure(comparison, phase, operation, metric, side)
            for phase in comparison.phases
            for operation in comparison.operations(phase)
            for metric, side in _rows(comparison, phase, operation, metrics)
        ],
    }


def _figure(comparison: Comparison, phase: str, operation: str, metric: Metric, side: Side) -> dict[str, Any]:
    figure = comparison.figure(side, phase, operation, metric)
    found: dict[str, Any] = {
        "phase": phase,
        "operation": operation if metric.of_operation else None,
        "metric": metric.name,
        "higher_is_better": metric.higher_is_better,
        "side": side.name,
        "median": figure and figure.median,
        "least": figure and figure.least,
        "most": figure and figure.most,
        "runs": figure.runs if figure else 0,
        "doubtful": bool(figure and figure.is_doubtful),
        "counts": bool(side.valid.runs),
        "invalid_runs": len(side.of_phase(phase)) - len(side.valid.of_phase(phase)),
        "ratio": None,
    }
    if side is comparison.sides[0]:
        return found
    compared = comparison.compared(side, phase, operation, metric)
    ratio = compared.ratio
    if ratio is None:
        return {**found, "why_no_ratio": compared.why_not}
    interval = ratio.interval
    return {
        **found,
        "ratio": {
            "estimate": ratio.estimate,
            "low": interval and interval.low,
            "high": interval and interval.high,
            "level": interval and interval.level,
            "pairs": ratio.pairs,
        },
    }
