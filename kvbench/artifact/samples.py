"""A run's resource samples as columns, member by member: a day of them takes as much memory as its numbers."""

from __future__ import annotations

import math
from array import array
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np
import numpy.typing as npt

from kvbench.artifact import schema
from kvbench.artifact.files import json_lines
from kvbench.ops.usage import Usage

COUNTERS = (
    "cpu_idle_s", "cpu_iowait_s", "cpu_steal_s",
    "etcd_debugging_mvcc_keys_total", "zk_znode_count",
    "etcd_debugging_snap_save_total_duration_seconds_count", "kvbench_snapshots_total", "zk_cnt_snapshottime",
    "zk_snapshot_files",
    "etcd_server_leader_changes_seen_total", "zk_zxid",
    "etcd_debugging_mvcc_compact_revision",
    *map(str, Usage),
)  # fmt: skip
"""Of the counters that machine and servers tell, those that summaries and charts read."""
COLUMNS = tuple(
    name
    for name, (kind, _, _) in schema.RESOURCE_COLUMNS.items()
    if kind in ("int64", "float64") and name not in ("t_ns", "pid")
)
NO_PID = -1


@dataclass(frozen=True)
class Samples:
    """One member's samples, in order of time."""

    t_ns: npt.NDArray[np.int64]
    """int64[n]: CLOCK_MONOTONIC"""
    pids: npt.NDArray[np.int64]
    """int64[n]: NO_PID where there is none"""
    columns: Mapping[str, npt.NDArray[np.float64]]
    """float64[n] for each of COLUMNS and COUNTERS; NaN: not read in this sample"""

    def known(self, column: str) -> tuple[npt.NDArray[np.intp], npt.NDArray[np.float64]]:
        """(positions of the samples that read ``column``, what they read)."""
        values = self.columns[column]
        places = np.flatnonzero(~np.isnan(values))
        return places, values[places]


class _Gathered:
    """The samples of one member as they are read."""

    def __init__(self) -> None:
        self._whole = array("q")
        self._values = array("d")

    def add(self, row: Mapping[str, Any]) -> None:
        pid = row.get("pid")
        self._whole.extend((int(row["t_ns"]), NO_PID if pid is None else int(pid)))
        counters = row.get("counters") or {}
        values = [*(row.get(name) for name in COLUMNS), *(counters.get(name) for name in COUNTERS)]
        self._values.extend(math.nan if value is None else float(value) for value in values)

    def add_table(self, whole: npt.NDArray[np.int64], values: npt.NDArray[np.float64]) -> None:
        self._whole.frombytes(whole.tobytes())
        self._values.frombytes(values.tobytes())

    def samples(self) -> Samples:
        names = COLUMNS + COUNTERS
        whole = np.frombuffer(self._whole, np.int64).reshape(-1, 2)
        values = np.frombuffer(self._values, np.float64).reshape(-1, len(names))
        order = np.argsort(whole[:, 0], kind="stable")
        columns = {name: values[order, place] for place, name in enumerate(names)}
        return Samples(whole[order, 0], whole[order, 1], columns)


def by_member(rows: Iterable[Mapping[str, Any]]) -> dict[str, Samples]:
    """Rows with schema.RESOURCE_COLUMNS by member, in the order of their first row."""
    found: dict[str, _Gathered] = {}
    for row in rows:
        found.setdefault(str(row["member"]), _Gathered()).add(row)
    return {name: gathered.samples() for name, gathered in found.items()}


def of_folder(folder: Path) -> dict[str, Samples]:
    """The samples of an artifact by member. Raises ArtifactError."""
    path = folder / schema.RESOURCES
    if not path.exists():
        return by_member(json_lines(folder / schema.RESOURCES_STREAM))
    from kvbench.artifact import tables

    found: dict[str, _Gathered] = {}
    for member, whole, values in tables.sample_columns(path, COLUMNS, COUNTERS, NO_PID):
        found.setdefault(member, _Gathered()).add_table(whole, values)
    return {name: gathered.samples() for name, gathered in found.items()}


def rows_of(folder: Path) -> Iterator[dict[str, Any]]:
    """The resource rows of an artifact's folder, one by one, counters as dicts. Raises ArtifactError."""
    path = folder / schema.RESOURCES
    if not path.exists():
        return json_lines(folder / schema.RESOURCES_STREAM)
    from kvbench.artifact import tables

    return tables.resource_rows(path)
