"""Fits tables to narrow terminals. Left to itself, rich would cut figures short or drop whole columns."""

from copy import copy
from dataclasses import replace

from rich.console import Console
from rich.table import Column, Table

UNLIMITED = 10_000
"""A width at which nothing wraps."""
LABEL_COLUMNS_MAX = 2


def fit(table: Table, console: Console) -> list[Table]:
    """The table with its text wrapped, split into several if need be. Each repeats the columns that label the rows."""
    if _width(table, console) <= console.width:
        return [table]
    columns = [_narrowest(column, console) for column in table.columns]
    labels = columns[:1]
    for column in columns[1:LABEL_COLUMNS_MAX]:
        if column.justify == "left" and _width(_with(table, [*labels, column]), console) <= console.width * 2 // 3:
            labels.append(column)
    groups: list[list[Column]] = [[]]
    for column in columns[len(labels) :]:
        if groups[-1] and _width(_with(table, [*labels, *groups[-1], column]), console) > console.width:
            groups.append([])
        groups[-1].append(column)
    parts = [_with(table, labels + group) for group in groups]
    for part in parts:
        _widen(part, console)
        part.title = table.title if part is parts[0] else None
        part.caption = table.caption if part is parts[-1] else None
    return parts


def _width(table: Table, console: Console) -> int:
    return console.measure(table, options=console.options.update_width(UNLIMITED)).maximum


def _with(table: Table, columns: list[Column]) -> Table:
    part = copy(table)
    part.columns = [replace(column, _index=index) for index, column in enumerate(columns)]
    return part


def _narrowest(column: Column, console: Console) -> Column:
    """The column as wide as its longest figure or word; ``max_width`` is the width that needs no wrapping."""
    options = console.options.update_width(UNLIMITED)
    header, *cells = (console.measure(cell, options=options) for cell in (column.header, *column.cells))
    is_text = column.justify == "left"
    least = max(1, header.minimum, *(cell.minimum if is_text else cell.maximum for cell in cells))
    most = max(1, header.maximum, *(cell.maximum for cell in cells))
    width = min(least, max(1, console.width // 3))
    return replace(column, width=width, min_width=None, max_width=most, no_wrap=False, overflow="fold")


def _widen(table: Table, console: Console) -> None:
    """Give the spare room to the columns that wrap, narrowest first."""
    for _ in range(console.width - _width(table, console)):
        wrapping = [column for column in table.columns if column.width != column.max_width]
        if wrapping:
            narrowest = min(wrapping, key=lambda column: column.width or 0)
            narrowest.width = (narrowest.width or 0) + 1
