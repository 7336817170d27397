"""Sides of a comparison from what earlier runs left: results of `kvbench run` and `kvbench gate`, or parts of them."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any

from kvbench.artifact import schema, validity
from kvbench.artifact.errors import ArtifactError, NewerSchemaError
from kvbench.artifact.files import NOT_OURS
from kvbench.artifact.reader import Artifact, read
from kvbench.artifact.summary import of_artifact
from kvbench.compare.comparison import Comparison, Side, key_of, name_of, printable, with_distinct_names
from kvbench.compare.identity import result_names
from kvbench.compare.metrics import Run
from kvbench.compare.sameness import differences

REPEATS_MAX = 1_000_000
"""More than any run has: pair numbers of different results lie so far apart."""


@dataclass(frozen=True)
class StoredRun:
    """One artifact: a run of one target."""

    folder: Path
    manifest: dict[str, Any]
    phases: tuple[Run, ...]
    """Its entries as in a summary; none if it cannot be read or measured nothing."""
    invalid: str = ""
    """Why it does not count (``artifact.validity``); empty if it does."""
    is_partial: bool = False
    """Whether it was interrupted or killed."""

    @cached_property
    def result(self) -> Path:
        """The folder of the command that made it: runs of one command were made in turn, those of two were not."""
        return self.folder.resolve().parent

    @property
    def target(self) -> str:
        """Tells its target from the others of its result."""
        return key_of(self.phases[0]["target"])


def read_runs(folder: Path) -> list[StoredRun]:
    """Every run in a result's or a single run's folder, whether it counts or not. Raises ArtifactError."""
    return [read_run(path, path.name)[0] for path in run_folders(folder)]


def run_folders(folder: Path) -> list[Path]:
    """The folders of a result's runs, damaged ones included. Raises ArtifactError if there are none."""
    try:
        found = [folder] if validity.is_run_folder(folder) else sorted(filter(validity.is_run_folder, folder.glob("*")))
    except OSError as error:
        raise ArtifactError(f"cannot read {error.filename}: {error.strerror}", "check its permissions") from error
    if not found:
        raise ArtifactError(f"{folder} holds no kvbench results", NOT_OURS)
    return found


def read_run(folder: Path, name: str, stretches: int = 1) -> tuple[StoredRun, Artifact | None]:
    """One run and, unless it is unreadable, its artifact. ``name``: the "artifact" of its entries.

    Raises NewerSchemaError.
    """
    if not (folder / schema.MANIFEST).exists():
        return StoredRun(folder, {}, (), f"no {schema.MANIFEST} (the run never started, or the file was lost)"), None
    try:
        artifact = read(folder, by_second=False, stretches=stretches)
        entries = of_artifact(artifact, name)["runs"]
    except NewerSchemaError:
        raise
    except ArtifactError as error:
        return StoredRun(folder, {}, (), error.what), None
    except (AttributeError, KeyError, TypeError, ValueError):
        return StoredRun(folder, {}, (), f"{schema.EVENTS} or {schema.MANIFEST} is not in kvbench's format"), None
    invalid = validity.why_damaged(artifact, entries) or validity.why_invalid(artifact.manifest, entries)
    phases = tuple({**entry, "invalid": invalid} if invalid else entry for entry in entries)
    return StoredRun(folder, artifact.manifest, phases, invalid, validity.is_partial(artifact)), artifact


def read_folders(folders: Sequence[Path]) -> list[StoredRun]:
    """The runs of several folders; one that is given twice is read once. Raises ArtifactError."""
    paths = {path.resolve(): path for folder in folders for path in run_folders(folder)}
    return [read_run(path, path.name)[0] for path in paths.values()]


def invalid_notes(runs: Sequence[StoredRun]) -> list[str]:
    """The runs that do not count, in one sentence per reason."""
    results = result_names([run.result for run in runs])
    by_reason: dict[str, list[str]] = {}
    for run in runs:
        if run.invalid:
            name = f"{results[run.result]}/{run.folder.name}" if len(results) > 1 else run.folder.resolve().name
            by_reason.setdefault(run.invalid, []).append(name)
    return [
        printable(f"{', '.join(names)} {'does' if len(names) == 1 else 'do'} not count: {reason}")
        for reason, names in by_reason.items()
    ]


def check_success(runs: Sequence[StoredRun]) -> None:
    """Refuse runs of which none has a figure to show. Raises ArtifactError."""
    if not any(validity.has_success(run.phases) for run in runs):
        raise ArtifactError(
            f"{runs[0].folder.parent} holds no run with a request that succeeded: {'; '.join(invalid_notes(runs))}",
            "restore the files, or run again",
        )


def check_alike(runs: Sequence[StoredRun]) -> None:
    """Refuse runs of unlike machines or workloads. Raises ArtifactError, which names the difference."""
    runs = [run for run in runs if run.phases]
    for run in runs[1:]:
        found = differences(runs[0].manifest, run.manifest)
        if found:
            raise ArtifactError(
                f"{runs[0].folder} and {run.folder} cannot be compared: {'; '.join(found)}",
                "compare runs of one workload on one machine",
            )


def of_runs(given: Sequence[StoredRun]) -> Comparison:
    """Each target of each result as a side; ratios refer to the first target of the first result."""
    runs = [run for run in given if run.phases]
    names = result_names([run.result for run in runs])
    sides = []
    for number, (result, result_name) in enumerate(names.items()):
        prefix = f"{printable(result_name)}: " if len(names) > 1 else ""
        for own in by_target([run for run in runs if run.result == result]):
            name = prefix + name_of(own[0].phases[0]["target"])
            sides.append(side_of(own, f"{result}/{own[0].target}", name, number))
    return Comparison(with_distinct_names(sides))


def by_target(runs: Sequence[StoredRun]) -> list[list[StoredRun]]:
    """The runs of one result that have figures, grouped by target in the order of the command line."""
    found: dict[str, list[StoredRun]] = {}
    for run in sorted((run for run in runs if run.phases), key=_order):
        found.setdefault(run.target, []).append(run)
    return list(found.values())


def _order(run: StoredRun) -> tuple[int, int]:
    return int(run.phases[0]["target"].get("position", 0)), int(run.phases[0]["repeat"])


def side_of(runs: Sequence[StoredRun], key: str, name: str, result: int = 0) -> Side:
    """Runs as one side. ``result``: a number for each result; only runs of the same one can be pairs."""
    entries = [{**entry, "repeat": result * REPEATS_MAX + int(entry["repeat"])} for run in runs for entry in run.phases]
    return Side(key, name, tuple(entries))
