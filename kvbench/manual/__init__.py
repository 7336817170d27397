"""The generated parts of the manual: ``make docs`` writes each between its markers, and a test keeps them current."""

from collections.abc import Callable
from pathlib import Path

from kvbench.client import operations
from kvbench.config.workload_text import keys_table, pods_table, study_keys_table
from kvbench.manual.commands import commands_reference
from kvbench.manual.exit_codes import exit_codes_table, serve_exit_codes_table
from kvbench.manual.figures import figures_table
from kvbench.manual.tables import columns_tables, settings_table, studies_table, workloads_table
from kvbench.manual.target_options import target_options_table

ROOT = Path(__file__).resolve().parents[2]
TABLES: dict[str, tuple[str, Callable[[], str]]] = {
    "operations": ("docs/operations.md", operations.markdown_table),
    "workloads": ("docs/workloads.md", workloads_table),
    "studies": ("docs/studies.md", studies_table),
    "commands": ("docs/reference/commands.md", commands_reference),
    "keys": ("docs/reference/workload-keys.md", keys_table),
    "pods": ("docs/reference/pods-keys.md", pods_table),
    "study-keys": ("docs/reference/study-keys.md", study_keys_table),
    "target-options": ("docs/reference/target-options.md", target_options_table),
    "settings": ("docs/reference/target-options.md", settings_table),
    "figures": ("docs/reference/figures.md", figures_table),
    "columns": ("docs/reference/columns.md", columns_tables),
    "exit-codes": ("docs/reference/exit-codes.md", exit_codes_table),
    "serve-exit-codes": ("docs/reference/exit-codes.md", serve_exit_codes_table),
}
"""Marker name -> its page, and the function that generates its text."""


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


def update_pages() -> None:
    """Rewrite the tables of this checkout's pages."""
    for page in sorted({page for page, _ in TABLES.values()}):
        path = ROOT / page
        path.write_text(with_tables(page, path.read_text(encoding="utf-8")), encoding="utf-8")
