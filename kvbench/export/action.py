"""github-action-benchmark's custom format: a file for what should be small, another for what should be large."""

from statistics import median
from typing import Any

from kvbench.compare.history import Result
from kvbench.export.runs import Figure, figures_of, join_name

SMALLER, BIGGER = "smaller-is-better.json", "bigger-is-better.json"
UNITS = {
    "ns": (1e6, "ms"), "request": (1e3, "µs"), "pod": (1e3, "µs"), "s": (1.0, "requests/s"),
    "bytes": (float(1 << 20), "MiB"),
}  # fmt: skip
"""End of a figure's name -> what it is divided by, and its unit then."""


def action_files(result: Result) -> dict[str, list[dict[str, Any]]]:
    """Medians over the runs. A file without an entry would be an error to the action, so there is none."""
    found: dict[str, list[dict[str, Any]]] = {SMALLER: [], BIGGER: []}
    for each in figures_of(result):
        found[BIGGER if each.metric.higher_is_better else SMALLER].append(_entry(result, each))
    return {name: entries for name, entries in found.items() if entries}


def _entry(result: Result, each: Figure) -> dict[str, Any]:
    scale, unit = UNITS[each.name.rpartition("_")[2]]
    values = [value / scale for value in each.values]
    name = join_name([result.workload, each.phase, each.operation, each.metric.name])
    entry: dict[str, Any] = {
        "name": f"{name} ({each.target.side.name})",
        "value": float(f"{median(values):.6g}"),
        "unit": unit,
        "extra": f"median of {len(values)} runs" if len(values) > 1 else "one run",
    }
    if each.target.commit:
        entry["extra"] += f"\nserver commit: {each.target.commit}"
    entry["extra"] += f"\nkvbench: {result.manifest.get('kvbench', '')} {result.manifest.get('commit', '')}".rstrip()
    if len(values) > 1:
        entry["range"] = f"{min(values):.4g} to {max(values):.4g}"
    return entry
