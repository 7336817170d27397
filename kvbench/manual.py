"""The manual's tables, printed from the code that they describe: ``make docs`` writes them between their markers."""

import sys
from collections.abc import Callable
from pathlib import Path

from kvbench.artifact import schema
from kvbench.client import operations
from kvbench.config.study import load_study, packaged_studies
from kvbench.config.workload import load_workload
from kvbench.config.workload_files import packaged_workloads
from kvbench.config.workload_text import keys_table, pods_table, study_keys_table
from kvbench.targets import servers

ROOT = Path(__file__).resolve().parent.parent


def settings_table() -> str:
    """What ``snapshots=`` and ``fsync=`` become, as Markdown."""
    header, *rows = servers.settings_table()
    lines = [_line(header), "|---" * len(header) + "|"]
    for target, option, becomes, cost in rows:
        flags = f"`{becomes}`" if becomes.startswith("-") else becomes
        lines.append(_line((target, f"`{option}`", flags, cost)))
    return "\n".join(lines)


def workloads_table() -> str:
    """The workloads that come along and their questions, as Markdown."""
    rows = [(f"`{name}`", load_workload(name).question) for name in packaged_workloads()]
    return "\n".join([_line(("workload", "question")), "|---|---|", *map(_line, rows)])


def studies_table() -> str:
    """The studies that come along and their questions, as Markdown."""
    rows = [(f"[{name}](../analysis/{name}/README.md)", load_study(name).question) for name in packaged_studies()]
    return "\n".join([_line(("study", "question")), "|---|---|", *map(_line, rows)])


def columns_table() -> str:
    """The columns of an artifact's tables, as Markdown."""
    times = {
        schema.time_column("TIME", name): (kind, unit, f"{meaning}; TIME is {', '.join(schema.TIMES)}")
        for name, (kind, unit, meaning) in schema.TIME_COLUMNS.items()
    }
    files = {
        schema.INTERVALS: {**schema.INTERVAL_COLUMNS, **times},
        schema.RESOURCES: schema.RESOURCE_COLUMNS,
        schema.PODS: schema.POD_COLUMNS,
    }
    lines = [_line(("file", "column", "type", "unit", "meaning")), "|---|---|---|---|---|"]
    for file, columns in files.items():
        lines += [_line((file, f"`{name}`", *described)) for name, described in columns.items()]
    return "\n".join(lines)


def _line(cells: tuple[str, ...]) -> str:
    return f"| {' | '.join(cells)} |"


TABLES: dict[str, tuple[str, Callable[[], str]]] = {
    "columns": ("docs/results.md", columns_table),
    "operations": ("docs/operations.md", operations.markdown_table),
    "settings": ("docs/targets.md", settings_table),
    "workloads": ("docs/workloads.md", workloads_table),
    "keys": ("docs/workloads.md", keys_table),
    "studies": ("docs/studies.md", studies_table),
    "study-keys": ("docs/studies.md", study_keys_table),
    "pods": ("docs/pods-workloads.md", pods_table),
}
"""Marker's name -> the page it is on, and what stands behind it."""


def markers(name: str) -> tuple[str, str]:
    """The lines before and after a table."""
    return f"<!-- {name}: written by `make docs`, from the code -->", f"<!-- end of {name} -->"


def with_tables(page: str, text: str) -> str:
    """``text`` of a page with its tables as the code has them now.

    Raises ValueError for a marker that is not there exactly once.
    """
    for name, (where, table) in TABLES.items():
        if where != page:
            continue
        before, after = markers(name)
        if text.count(before) != 1 or text.count(after) != 1 or text.index(before) > text.index(after):
            raise ValueError(f"{page} has to have the lines {before} and {after}, once and in this order")
        head, rest = text.split(before)
        tail = rest.split(after)[1]
        text = f"{head}{before}\n{table()}\n{after}{tail}"
    return text


def main() -> int:
    """Rewrite the tables of this checkout's pages. Returns the exit code."""
    for page in sorted({page for page, _ in TABLES.values()}):
        path = ROOT / page
        path.write_text(with_tables(page, path.read_text(encoding="utf-8")), encoding="utf-8")
    return 0


if __name__ == "__main__":
    sys.exit(main())
