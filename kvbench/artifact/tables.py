"""An artifact's tables: PhaseResults and resource rows to Parquet, and back. Imports pyarrow only when called."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import islice
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np
import numpy.typing as npt

from kvbench.artifact import schema
from kvbench.artifact.counts import ERROR_COLUMNS, Counts
from kvbench.artifact.errors import ArtifactError, cannot_write
from kvbench.artifact.files import json_lines
from kvbench.ops.errors import ERROR_CODES, outcome_is_unknown
from kvbench.ops.results import PhaseResult
from kvbench.stats import percentiles

if TYPE_CHECKING:
    import pyarrow as pa

BATCH_ROWS = 1_000
"""Rows that are in memory at once while a table is written or read."""
READ_COLUMNS = ("phase", "second", "operation", "offered", "sent", "completed")
UNKNOWN_CODES = np.array([outcome_is_unknown(code) for code in range(ERROR_CODES)])


def interval_table(results: Iterable[PhaseResult], codes: Sequence[int]) -> pa.Table:
    """The rows of intervals.parquet, by phase, second and operation. ``codes``: the errors that have a column."""
    import pyarrow as pa

    described = _interval_schema(codes)
    tables = [_interval_rows(result, described, codes) for result in results]
    return pa.concat_tables(tables) if tables else described.empty_table()


def codes_of(results: Iterable[PhaseResult]) -> list[int]:
    """Codes of the errors that occurred in any of the results."""
    codes = np.zeros(ERROR_CODES, dtype=bool)
    for result in results:
        codes |= result.errors.any(axis=(0, 1))
    return [int(code) for code in np.flatnonzero(codes)]


def _interval_rows(result: PhaseResult, described: pa.Schema, codes: Sequence[int]) -> pa.Table:
    import pyarrow as pa

    return pa.table(_interval_columns(result, codes)).cast(described)


def _interval_schema(codes: Sequence[int]) -> pa.Schema:
    import pyarrow as pa

    return pa.schema(_interval_fields(codes), metadata={"kvbench_schema": str(schema.VERSION)})


def _interval_fields(codes: Sequence[int]) -> list[pa.Field]:
    fields = [_field(name, *column) for name, column in schema.INTERVAL_COLUMNS.items()]
    for code in codes:
        name = schema.error_name(code)
        fields.append(_field(schema.ERROR_COLUMN_PREFIX + name, "int64", "requests", f"failed with {name}"))
    for time in schema.TIMES:
        fields += [_field(schema.time_column(time, name), *column) for name, column in schema.TIME_COLUMNS.items()]
    return fields


def _field(name: str, kind: str, unit: str, meaning: str) -> pa.Field:
    import pyarrow as pa

    types = {"string": pa.string(), "map<string, float64>": pa.map_(pa.string(), pa.float64())}
    return pa.field(name, types.get(kind) or pa.type_for_alias(kind), metadata={"unit": unit, "meaning": meaning})


def _interval_columns(result: PhaseResult, codes: Sequence[int]) -> dict[str, Any]:
    import pyarrow as pa

    seconds, operations = result.offered.shape
    first = result.first_second
    columns: dict[str, Any] = {
        "phase": [result.phase] * (seconds * operations),
        "second": np.repeat(np.arange(first, first + seconds, dtype=np.int32), operations),
        "operation": list(result.operations) * seconds,
        "offered": result.offered.ravel(),
        "sent": result.sent.ravel(),
        "completed": result.completed.ravel(),
        "errors": result.errors.sum(axis=2).ravel(),
        "unknown_outcomes": result.errors[:, :, UNKNOWN_CODES].sum(axis=2).ravel(),
    }
    for code in codes:
        columns[schema.ERROR_COLUMN_PREFIX + schema.error_name(code)] = result.errors[:, :, code].ravel()
    found = percentiles.per_interval(result.histograms)
    for time, time_name in enumerate(schema.TIMES):
        chosen = found.time == time
        rows = (found.second[chosen] - first) * operations + found.operation[chosen]
        missing = np.ones(seconds * operations, dtype=bool)
        missing[rows] = False
        for name in schema.TIME_COLUMNS:
            values = np.zeros(seconds * operations, dtype=np.int64)
            values[rows] = (found.max if name == "max" else found.percentiles[name])[chosen]
            columns[schema.time_column(time_name, name)] = pa.array(values, mask=missing)
    return columns


def read_counts(path: Path, phase: str, operations: Sequence[str]) -> Counts:
    """One phase's counts from intervals.parquet. Raises ArtifactError."""
    counts = Counts()
    for batch in _batches(path, lambda name: name in READ_COLUMNS or name in ERROR_COLUMNS):
        rows = places_of(batch["phase"], [phase]) == 0
        operation = places_of(batch["operation"], operations)[rows]
        names = [name for name in batch.schema.names if name not in ("phase", "second", "operation")]
        columns = {name: numbers_of(batch[name])[rows] for name in names}
        counts.add_columns(numbers_of(batch["second"])[rows], operation, columns)
    return counts


def places_of(column: Any, texts: Sequence[str]) -> npt.NDArray[np.int64]:
    """Where each text of a column stands in ``texts``, -1 for others."""
    places = {text: place for place, text in enumerate(texts)}
    found = [np.zeros(0, np.int64)]
    for chunk in _chunks(column):
        encoded = chunk.dictionary_encode()
        numbers = np.array([places.get(text, -1) for text in encoded.dictionary.to_pylist()], np.int64)
        found.append(numbers[numbers_of(encoded.indices).astype(np.int64)])
    return np.concatenate(found)


def numbers_of(column: Any) -> npt.NDArray[Any]:
    """A column's numbers; where there are nulls, as floats with NaN for these.

    Straight from Arrow's buffers, since pyarrow's own way imports pandas, which takes longer than reading most runs.
    """
    found = []
    for chunk in _chunks(column):
        nulls, data = chunk.buffers()
        rows = slice(chunk.offset, chunk.offset + len(chunk))
        values = np.frombuffer(data or b"", str(chunk.type).replace("double", "float64"))[rows]
        if chunk.null_count:
            is_known = np.unpackbits(np.frombuffer(nulls, np.uint8), bitorder="little")[rows]
            values = np.where(is_known, values, np.nan)
        found.append(values)
    return np.concatenate(found) if found else np.zeros(0)


def _chunks(column: Any) -> list[Any]:
    return list(getattr(column, "chunks", [column]))


def _batches(path: Path, wanted: Callable[[str], bool]) -> Iterator[pa.RecordBatch]:
    """Some columns of a Parquet file, BATCH_ROWS at a time. Raises ArtifactError for a file that is no Parquet."""
    import pyarrow as pa
    from pyarrow import parquet

    try:
        with path.open("rb") as source, parquet.ParquetFile(source) as file:
            names = [name for name in file.schema_arrow.names if wanted(name)]
            yield from file.iter_batches(BATCH_ROWS, columns=names)
    except (OSError, pa.ArrowException) as error:
        raise ArtifactError(f"cannot read {path}: {error}", "restore the file, or run again") from error


def resource_rows(path: Path) -> Iterator[dict[str, Any]]:
    """The rows of resources.parquet, counters as dicts. Raises ArtifactError."""
    for batch in _batches(path, lambda name: True):
        for row in batch.to_pylist():
            yield {**row, "counters": dict(row.get("counters") or ())}


def sample_columns(
    path: Path, columns: Sequence[str], counters: Sequence[str], no_pid: int
) -> Iterator[tuple[str, npt.NDArray[np.int64], npt.NDArray[np.float64]]]:
    """resources.parquet as (member, int64[n, 2]: t_ns and pid, float64[n, columns + counters]), piece by piece.

    NaN stands for what a sample did not read. Raises ArtifactError.
    """
    names = {"member", "t_ns", "pid", "counters", *columns}
    for batch in _batches(path, names.__contains__):
        known = set(batch.schema.names)
        nothing = np.full(len(batch), np.nan)
        pid = np.nan_to_num(_floats(batch["pid"]), nan=no_pid)
        whole = np.stack([numbers_of(batch["t_ns"]), pid.astype(np.int64)], axis=1)
        read = [_floats(batch[name]) if name in known else nothing for name in columns]
        # Looked for once in all keys: a server has hundreds of counters in each sample.
        places, keys, items = _map_items(batch["counters"])
        found = places_of(keys, counters)
        values = np.full((len(batch), len(counters)), np.nan)
        wanted = found >= 0
        values[places[wanted], found[wanted]] = _floats(items)[wanted]
        table = np.concatenate([np.stack(read, axis=1), values], axis=1)
        members = np.array(batch["member"].to_pylist())
        for member in dict.fromkeys(members.tolist()):
            yield member, whole[members == member], table[members == member]


def _floats(column: Any) -> npt.NDArray[np.float64]:
    """A column's numbers, NaN for null."""
    return numbers_of(column).astype(np.float64)


def _map_items(column: Any) -> tuple[npt.NDArray[np.int64], Any, Any]:
    """(row int64[n], keys, values) of all entries of a column of maps."""
    offsets = numbers_of(column.offsets).astype(np.int64)
    rows = np.repeat(np.arange(len(column)), np.diff(offsets))
    entries = slice(int(offsets[0]), int(offsets[-1]))
    return rows, column.keys[entries], column.items[entries]


def _resource_schema() -> pa.Schema:
    import pyarrow as pa

    fields = [_field(name, *column) for name, column in schema.RESOURCE_COLUMNS.items()]
    return pa.schema(fields, metadata={"kvbench_schema": str(schema.VERSION)})


def _resource_table(rows: Sequence[Mapping[str, Any]], described: pa.Schema) -> pa.Table:
    """Rows as a table; what a row lacks is null."""
    import pyarrow as pa

    columns: list[Any] = []
    for field in described:
        if field.name == "counters":
            values: list[Any] = [list((row.get("counters") or {}).items()) for row in rows]
        else:
            values = [row.get(field.name) for row in rows]
        columns.append(pa.array(values, type=field.type))
    return pa.table(columns, schema=described)


def write_intervals(folder: Path, phases: Mapping[str, PhaseResult], pieces: Iterable[PhaseResult]) -> None:
    """Write intervals.parquet. ``phases`` and their ``pieces`` are as ``phase_files`` reads them.

    Raises ArtifactError.
    """
    codes = codes_of(phases.values())
    described = _interval_schema(codes)
    tables = (_interval_rows(piece, described, codes) for piece in pieces)
    _write(folder / schema.INTERVALS, described, tables)


def write_resources(folder: Path) -> None:
    """Write resources.parquet from the rows that the stream holds. Raises ArtifactError."""
    described = _resource_schema()
    lines = json_lines(folder / schema.RESOURCES_STREAM)
    batches = iter(lambda: list(islice(lines, BATCH_ROWS)), [])
    _write(folder / schema.RESOURCES, described, (_resource_table(rows, described) for rows in batches))


def _write(path: Path, described: pa.Schema, tables: Iterable[pa.Table]) -> None:
    """Write a Parquet file whole or not at all, one table after the other. Raises ArtifactError."""
    from pyarrow import parquet

    unfinished = path.with_name(path.name + ".partial")
    try:
        # A file's name is no text to pyarrow but a URI, and has no odd bytes.
        with unfinished.open("wb") as target, parquet.ParquetWriter(target, described, compression="zstd") as writer:
            for table in tables:
                writer.write_table(table)
        os.replace(unfinished, path)
    except OSError as error:
        with suppress(OSError):
            unfinished.unlink()
        raise cannot_write(path, error) from error


def read(path: Path) -> pa.Table:
    """All of a Parquet file. Raises ArtifactError for a file that is none."""
    import pyarrow as pa
    from pyarrow import parquet

    try:
        with path.open("rb") as source, parquet.ParquetFile(source) as file:
            return file.read()
    except (OSError, pa.ArrowException) as error:
        raise ArtifactError(f"cannot read {path}: {error}", "restore the file, or run again") from error
