"""Reads what a run measured from its folder, whether the run came to its end or was cut off."""

from __future__ import annotations

import os
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Any

from kvbench.artifact import context, pods, schema, timeline
from kvbench.artifact.errors import ArtifactError, NewerSchemaError
from kvbench.artifact.files import NOT_OURS, json_lines, read_json
from kvbench.artifact.phase_files import pieces, read_phases
from kvbench.artifact.samples import Samples, of_folder, rows_of
from kvbench.ops.results import PhaseResult

if TYPE_CHECKING:
    import numpy.typing as npt
    import pandas as pd
    import pyarrow as pa


@dataclass(frozen=True)
class Artifact:
    """What one run left. ``phases`` are in the order they began."""

    folder: Path
    manifest: dict[str, Any]
    events: list[dict[str, Any]]
    phases: dict[str, PhaseResult]
    unfinished: frozenset[str] = frozenset()
    """Phases that the run did not finish: they hold what was written of them."""
    is_complete: bool = True
    """Whether the run came to its end."""

    @property
    def context(self) -> context.RunContext:
        """The manifest's part that summaries use."""
        return context.from_manifest(self.manifest)

    @cached_property
    def resource_rows(self) -> list[dict[str, Any]]:
        """The samples with schema.RESOURCE_COLUMNS, counters as dicts. Raises ArtifactError."""
        return list(rows_of(self.folder))

    @cached_property
    def samples(self) -> dict[str, Samples]:
        """The samples as columns, with few of the servers' own counters, by member. Raises ArtifactError."""
        return of_folder(self.folder)

    @cached_property
    def timeline(self) -> dict[str, timeline.Timeline]:
        """What clients saw around faults and marks, by phase. Raises ArtifactError."""
        return timeline.read(self.folder)

    @cached_property
    def pod_columns(self) -> dict[str, npt.NDArray[Any]]:
        """schema.POD_COLUMNS as arrays, without a row unless the run placed pods. Raises ArtifactError."""
        return pods.read(self.folder)

    @cached_property
    def pods(self) -> pd.DataFrame:
        """The same as a table."""
        import pandas as pd

        return pd.DataFrame(self.pod_columns)

    @cached_property
    def intervals(self) -> pd.DataFrame:
        """intervals.parquet's columns, one row per phase, second and operation. Raises ArtifactError."""
        frame: pd.DataFrame = self.interval_table.to_pandas()
        return frame

    @cached_property
    def interval_table(self) -> pa.Table:
        """The same without pandas, which takes longer to load than most runs to read."""
        from kvbench.artifact import tables

        path = self.folder / schema.INTERVALS
        if path.exists():
            return tables.read(path)
        return tables.interval_table(pieces(self.folder, self.phases), tables.codes_of(self.phases.values()))

    @cached_property
    def resources(self) -> pd.DataFrame:
        """schema.RESOURCE_COLUMNS, counters as dicts."""
        import pandas as pd

        columns = {name: [row.get(name) for row in self.resource_rows] for name in schema.RESOURCE_COLUMNS}
        frame = pd.DataFrame(columns)
        numeric = [name for name, (kind, _, _) in schema.RESOURCE_COLUMNS.items() if kind in ("int64", "float64")]
        frame[numeric] = frame[numeric].apply(pd.to_numeric)
        return frame


def read(folder: str | os.PathLike[str], by_second: bool = True, stretches: int = 1) -> Artifact:
    """One run's folder. Raises ArtifactError for a folder that holds no artifact, or a damaged one.

    Without ``by_second`` the phases' histograms are sums over all their seconds, which stand in second 0, or over each
    of ``stretches`` equal parts of their time; they then take the same memory however long the run was.
    """
    folder = Path(folder)
    manifest = read_json(folder / schema.MANIFEST)
    version = manifest.get("schema", 0)
    if not isinstance(version, int):
        raise ArtifactError(f"{folder / schema.MANIFEST} is not in kvbench's format", "restore the run's original file")
    if version > schema.VERSION:
        raise NewerSchemaError(
            f"{folder} was written with schema {version}; this kvbench reads up to {schema.VERSION}",
            "read it with the kvbench that wrote it, or a newer one",
        )
    events = list(json_lines(folder / schema.EVENTS))
    finished = {event["phase"]: event for event in events if event.get("kind") == schema.PHASE_FINISHED}
    phases = read_phases(folder, finished, None if by_second else stretches)
    return Artifact(
        folder=folder,
        manifest=manifest,
        events=events,
        phases=phases,
        unfinished=frozenset(set(phases) - set(finished)),
        is_complete=(folder / schema.SUMMARY).exists(),
    )


def artifact_folders(folder: str | os.PathLike[str]) -> list[Path]:
    """The artifact folders of a result, by name; the folder itself when it is an artifact. Raises ArtifactError."""
    folder = Path(folder)
    if (folder / schema.MANIFEST).exists():
        return [folder]
    found = sorted(path.parent for path in folder.glob(f"*/{schema.MANIFEST}"))
    if not found:
        raise ArtifactError(f"{folder} holds no kvbench results", NOT_OURS)
    return found


def read_all(folder: str | os.PathLike[str], by_second: bool = True) -> dict[str, Artifact]:
    """The artifacts of a result's folder by folder name; of a single artifact's folder, that one under "."."""
    folders = artifact_folders(folder)
    return {"." if path == Path(folder) else path.name: read(path, by_second) for path in folders}
