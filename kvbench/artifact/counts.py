"""A phase's counts per second, collected from the stream or the table that holds them."""

from array import array
from collections.abc import Mapping
from typing import Any

import numpy as np
import numpy.typing as npt

from kvbench.artifact import schema
from kvbench.ops.errors import ERROR_CODES

ERROR_COLUMNS = {schema.ERROR_COLUMN_PREFIX + schema.error_name(code): code for code in range(ERROR_CODES)}
Int64s = npt.NDArray[np.int64]


class Counts:
    """The counts of one phase as they are read, row by row."""

    def __init__(self) -> None:
        self._rows = array("q")
        self._errors = array("q")

    def add(self, second: int, operation: int, row: Mapping[str, Any]) -> None:
        """Take in one line of the intervals' stream."""
        self._rows.extend((second, operation, row["offered"], row["sent"], row["completed"]))
        for name in row.keys() & ERROR_COLUMNS.keys():
            self._errors.extend((second, operation, ERROR_COLUMNS[name], row[name]))

    def add_columns(self, second: Int64s, operation: Int64s, columns: Mapping[str, Int64s]) -> None:
        """Take in rows of intervals.parquet."""
        counts = [columns[name] for name in ("offered", "sent", "completed")]
        self._rows.frombytes(np.stack([second, operation, *counts], axis=1).astype(np.int64).tobytes())
        for name in columns.keys() & ERROR_COLUMNS.keys():
            at = np.flatnonzero(columns[name])
            codes = np.full(len(at), ERROR_COLUMNS[name])
            rows = np.stack([second[at], operation[at], codes, columns[name][at]], axis=1)
            self._errors.frombytes(rows.astype(np.int64).tobytes())

    @property
    def seconds(self) -> int:
        """Up to the last that has counts."""
        return 1 + max(self._rows[0::5], default=-1)

    def arrays(self, operations: int) -> dict[str, Int64s]:
        """The PhaseResult fields offered, sent, completed and errors."""
        rows = np.frombuffer(self._rows, np.int64).reshape(-1, 5)
        failed = np.frombuffer(self._errors, np.int64).reshape(-1, 4)
        seconds = self.seconds
        found = {}
        for column, name in enumerate(("offered", "sent", "completed"), 2):
            found[name] = np.zeros((seconds, operations), np.int64)
            np.add.at(found[name], (rows[:, 0], rows[:, 1]), rows[:, column])
        found["errors"] = np.zeros((seconds, operations, ERROR_CODES), np.int64)
        np.add.at(found["errors"], (failed[:, 0], failed[:, 1], failed[:, 2]), failed[:, 3])
        return found
