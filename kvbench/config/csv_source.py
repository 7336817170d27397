"""A CSV file as rows that know their line, whichever way a spreadsheet saved it; and the numbers in it."""

import csv
import difflib
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from decimal import Decimal
from pathlib import Path

from kvbench.config.source import ConfigError, decode, nearest

CSV_BYTES_MAX = 1 << 28
SEPARATORS = (",", ";", "\t", "|")
TITLES_MAX = 20
"""Rows above the header at most: titles, notes, empty ones."""

_PLAIN = re.compile(r"[+-]?[0-9]+")
_GROUPED = re.compile(r"[+-]?[1-9][0-9]{0,2}(?:([ ',.\u00a0\u202f\u2019])[0-9]{3})(?:\1[0-9]{3})*")
_DECIMAL = re.compile(r"([+-]?[0-9]+)[.,]0*")
_SHORTENED = re.compile(r"([+-]?[0-9])(?:[.,]([0-9]*))?[eE]\+?([0-9]{1,2})")


class RowError(Exception):
    """A row that cannot be meant: the message says which column, and what would do."""


@dataclass(frozen=True)
class Row:
    """One row by its columns' names. ``problem``: why its values are not those of the columns."""

    line: int
    values: Mapping[str, str]
    problem: str = ""

    def text(self, column: str) -> str:
        """What stands in a column, without the space around it."""
        if self.problem:
            raise RowError(self.problem)
        return self.values[column]

    def whole(self, column: str, least: int, most: int) -> int:
        """A whole number within bounds. Raises RowError."""
        text = self.text(column)
        if not text:
            raise RowError(f"{column} is empty")
        try:
            value = whole_number(text)
        except ValueError as problem:
            raise RowError(f'{column} "{text}" {problem}') from None
        if not least <= value <= most:
            raise RowError(f"{column} has to be {least:,} to {most:,}, not {value:,}")
        return value


def whole_number(text: str) -> int:
    """The number that a cell means. Raises ValueError for none, and for one that may be two."""
    if _PLAIN.fullmatch(text):
        return int(text)
    if grouped := _GROUPED.fullmatch(text):
        separator = grouped.group(1)
        digits = text.replace(separator, "")
        if separator in ",." and text.count(separator) == 1:
            raise ValueError(f"may be {text.partition(separator)[0]} or {digits}: write it without separators")
        return int(digits)
    if decimal := _DECIMAL.fullmatch(text):
        return int(decimal.group(1))
    if shortened := _SHORTENED.fullmatch(text):
        decimals, exponent = shortened.group(2) or "", int(shortened.group(3))
        if exponent <= len(decimals) and not decimals[exponent:].strip("0"):
            return int(Decimal(text.replace(",", ".")))
        if exponent > len(decimals):
            raise ValueError("was shortened by a spreadsheet: format the cell to show all digits and save again")
    raise ValueError("is not a whole number")


def read_csv(path: Path, shown: str, columns: Sequence[str], optional: Sequence[str] = ()) -> list[Row]:
    """The rows below the header, without empty ones. Raises ConfigError for what is no table of these columns."""
    try:
        with path.open("rb") as file:
            content = file.read(CSV_BYTES_MAX + 1)
    except OSError as problem:
        raise ConfigError(f"{shown}: cannot be read: {problem.strerror}") from None
    if len(content) > CSV_BYTES_MAX:
        raise ConfigError(f"{shown}: is larger than {CSV_BYTES_MAX >> 20} MiB")
    text = decode(content, shown)
    separator, header = find_header(text, shown, columns)
    lines = cells(text, shown, separator)
    names = next(found for line, found in lines if line == header)
    position = {name: place for place, name in enumerate(map(column_name, names)) if name}
    for column in optional:
        misspelt = difflib.get_close_matches(column, position, n=1, cutoff=0.8)
        if misspelt and column not in position:
            raise ConfigError(f'{shown}:{header}: the column "{column}" is missing{nearest(column, misspelt)}')
        if [*map(column_name, names)].count(column) > 1:
            raise ConfigError(f'{shown}:{header}: has the column "{column}" twice')
    columns = [*columns, *(column for column in optional if column in position)]
    found = []
    for line, row in lines:
        if not any(row):
            continue
        values = {column: row[position[column]] if position[column] < len(row) else "" for column in columns}
        more = any(row[len(names) :])
        found.append(Row(line, values, f"has {len(row)} values for {len(names)} columns" if more else ""))
    return found


def cells(text: str, shown: str, separator: str) -> Iterator[tuple[int, list[str]]]:
    """Each row with the line that it begins in."""
    reader = csv.reader(text.split("\n"), delimiter=separator, skipinitialspace=True)
    line = 1
    try:
        for row in reader:
            yield line, [cell.strip() for cell in row]
            line = reader.line_num + 1
    except csv.Error as problem:
        raise ConfigError(f"{shown}:{line}: is not a valid CSV row: {problem}") from None


def column_name(cell: str) -> str:
    """A header's cell as columns are called here."""
    return re.sub(r"[\s-]+", "_", cell.strip().lower())


def find_header(text: str, shown: str, columns: Sequence[str]) -> tuple[str, int]:
    """The separator, and the line of the first row that names all columns. Raises ConfigError that says what lacks."""
    best: tuple[int, int, list[str]] = (0, 1, [])
    for separator in SEPARATORS:
        for turn, (line, row) in enumerate(cells(text, shown, separator)):
            names = [column_name(cell) for cell in row]
            there = len(set(columns) & set(names))
            if there == len(columns):
                twice = next((name for name in columns if names.count(name) > 1), "")
                if twice:
                    raise ConfigError(f'{shown}:{line}: has the column "{twice}" twice')
                return separator, line
            if there > best[0]:
                best = there, line, names
            if turn == TITLES_MAX:
                break
    there, line, names = best
    if not there:
        raise ConfigError(f"{shown}: has no header row; the expected columns are {', '.join(columns)}")
    missing = next(column for column in columns if column not in names)
    others = [name for name in names if name and name not in columns]
    raise ConfigError(f'{shown}:{line}: the column "{missing}" is missing{nearest(missing, others) if others else ""}')
