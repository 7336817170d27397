"""Apache Otava: CSV files and the configuration that describes them.

Otava reads a whole file as one series and stops at an empty cell. So each target and phase has its own file, and so has
each figure that some results lack. A row is a result, not a run: Otava would take the runs of one day for a new level.
"""

import csv
import io
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from statistics import median

import yaml

from kvbench.compare.history import Result
from kvbench.compare.identity import distinct
from kvbench.export.runs import figures_of, file_name
from kvbench.export.table import cell

CONFIGURATION = "otava.yaml"
ATTRIBUTES = ("commit", "kvbench_commit", "result")


@dataclass(frozen=True)
class _Row:
    attributes: tuple[str, ...]
    """The time, then ATTRIBUTES."""
    values: dict[str, float]


def otava_files(history: Sequence[Result]) -> dict[str, str]:
    """otava.yaml and a CSV file for each of its tests. The test group "all" has every test."""
    series: dict[tuple[str, ...], dict[str, _Row]] = {}
    directions = {}
    for result in history:
        for each in figures_of(result):
            column = "_".join(filter(None, (each.operation, each.name)))
            directions[column] = 1 if each.metric.higher_is_better else -1
            attributes = result.started, each.target.commit, str(result.manifest.get("commit", "")), result.name
            by_result = series.setdefault((result.workload, each.target.series, each.phase), {})
            by_result.setdefault(result.name, _Row(attributes, {})).values[column] = median(each.values)
    tables = [table for key, rows in series.items() for table in _without_gaps(key, list(rows.values()))]
    files, tests = {}, {}
    for name, (_, columns, rows) in zip(distinct((table[0] for table in tables), "-"), tables, strict=True):
        files[f"{name}.csv"] = _csv(columns, rows)
        tests[name] = {
            "type": "csv", "file": f"{name}.csv", "time_column": "time", "attributes": list(ATTRIBUTES),
            "metrics": {column: {"direction": directions[column]} for column in columns},
        }  # fmt: skip
    configuration = {"tests": tests, "test_groups": {"all": list(tests)}}
    return {CONFIGURATION: yaml.safe_dump(configuration, sort_keys=False), **files}


def _without_gaps(key: tuple[str, ...], rows: list[_Row]) -> Iterator[tuple[str, list[str], list[_Row]]]:
    """(name, columns, rows) of the tables that one series needs."""
    name = ".".join(map(file_name, key))
    columns = dict.fromkeys(column for row in rows for column in row.values)
    complete = [column for column in columns if all(column in row.values for row in rows)]
    if complete:
        yield name, complete, rows
    for column in columns:
        if column not in complete:
            yield f"{name}.{column}", [column], [row for row in rows if column in row.values]


def _csv(columns: Sequence[str], rows: Sequence[_Row]) -> str:
    buffer = io.StringIO()
    writer = csv.writer(buffer, lineterminator="\n")
    writer.writerow(["time", *ATTRIBUTES, *columns])
    writer.writerows(map(cell, [*row.attributes, *(row.values[column] for column in columns)]) for row in rows)
    return buffer.getvalue()
