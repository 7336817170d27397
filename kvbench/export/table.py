"""CSV: a row per run and phase, a column per figure."""

import csv
import io
from collections.abc import Sequence
from typing import Any

from kvbench.compare.history import Result
from kvbench.compare.metrics import SCHEDULING, Run
from kvbench.export.runs import FIGURES, TIMES_OF_PODS, known, plain

TARGET = ("kind", "version", "members", "snapshots", "fsync")
OF_PODS = {metric.name: name for name, metric in TIMES_OF_PODS.items()} | {
    "refused": "pods_refused", "requests": "requests_per_pod", "cpu-requested": "cpu_requested_percent",
    "pods-apart": "node_pods_apart",
}  # fmt: skip
"""Figures of runs that place pods, with their units."""
FORMULA = ("=", "+", "-", "@")
"""What a cell must not begin with: Excel, LibreOffice and Google's tables would compute it."""


def csv_of(history: Sequence[Result]) -> str:
    """A table of all runs. Columns of operations have their names before them: put_throughput_ops_s."""
    runs = [run for result in history for run in result.runs]
    origins = {run.folder: (result, each) for result in history for each in result.targets for run in each.runs}
    operations = list(dict.fromkeys(name for run in runs for entry in run.phases for name in entry["operations"]))
    has_pods = any("scheduling" in entry for run in runs for entry in run.phases)
    of_pods = {OF_PODS.get(metric.name, metric.name): metric for metric in SCHEDULING} if has_pods else {}
    columns = [
        "time", "commit", "workload", "target", *TARGET, "repeat", "phase", "duration_s", "limit", "warnings",
        *(f"{operation}_{name}" for operation in operations for name in ("errors", *_figures(True))),
        *_figures(False), *of_pods, "artifact", "kvbench_commit", "result", "series",
    ]  # fmt: skip
    buffer = io.StringIO()
    writer = csv.writer(buffer, lineterminator="\n")
    writer.writerow([cell(column) for column in columns])
    for run in runs:
        result, measured = origins[run.folder]
        for entry in run.phases:
            target = entry["target"]
            row: list[Any] = [
                run.manifest.get("started"), measured.commit, run.manifest.get("workload"),
                target_of(entry), *(target.get(name) for name in TARGET),
                entry["repeat"], entry["phase"], entry["duration_s"], entry["verdict"], len(entry["warnings"]),
            ]  # fmt: skip
            for operation in operations:
                errors = entry["operations"].get(operation, {}).get("errors")
                row.append(None if errors is None else sum(errors.values()))
                row += [next(known([entry], operation, FIGURES[name]), None) for name in _figures(True)]
            row += [next(known([entry], "", FIGURES[name]), None) for name in _figures(False)]
            row += [next(known([entry], "", metric), None) for metric in of_pods.values()]
            row += [run.folder.name, run.manifest.get("commit"), result.name, measured.series]
            writer.writerow(map(cell, row))
    return buffer.getvalue()


def target_of(entry: Run) -> Any:
    """What the target of a run is called."""
    target = entry["target"]
    return target.get("text") or target.get("label") or target.get("kind")


def _figures(of_operation: bool) -> list[str]:
    return [name for name, metric in FIGURES.items() if metric.of_operation == of_operation]


def cell(value: Any) -> Any:
    """Numbers as they are; a text never as a formula."""
    if isinstance(value, dict):
        value = value.get("name", "")
    if value is None:
        return ""
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, int | float):
        return round(value, 3) if isinstance(value, float) else value
    text = plain(value)
    return f"'{text}" if text.startswith(FORMULA) else text
