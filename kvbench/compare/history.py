"""Results in order of time, with their targets as series that continue from one result to the next."""

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from kvbench.artifact.context import from_manifest
from kvbench.compare.comparison import Comparison, Side, name_of, printable
from kvbench.compare.folders import StoredRun, by_target, side_of
from kvbench.compare.identity import distinct, result_names, server_commit, without_commit


@dataclass(frozen=True)
class MeasuredTarget:
    """One target in one result."""

    series: str
    """Its name without version and commit; unique within the result."""
    side: Side
    """Named with its version, but without its commit; unique within the result."""
    commit: str
    """Of the server; empty if unknown."""
    runs: tuple[StoredRun, ...]


@dataclass(frozen=True)
class Result:
    """The runs that one command made."""

    name: str
    """Unique within a history."""
    targets: tuple[MeasuredTarget, ...]

    @property
    def runs(self) -> list[StoredRun]:
        """By repeat, then in the order of the targets."""
        return sorted((run for target in self.targets for run in target.runs), key=lambda run: run.phases[0]["repeat"])

    @property
    def manifest(self) -> dict[str, Any]:
        """Of its first run, for what all runs have in common."""
        return self.targets[0].runs[0].manifest

    @property
    def started(self) -> str:
        """ISO 8601, in UTC."""
        return str(self.manifest.get("started", ""))

    @property
    def workload(self) -> str:
        """The workload's name."""
        return from_manifest(self.manifest).workload

    @property
    def comparison(self) -> Comparison:
        """Its targets side by side."""
        return Comparison(tuple(target.side for target in self.targets))


def history_of(runs: Sequence[StoredRun], valid_only: bool = False) -> list[Result]:
    """The results that the runs belong to, oldest first. ``valid_only``: without the runs that do not count."""
    by_result: dict[Path, list[StoredRun]] = {}
    for run in runs:
        by_result.setdefault(run.result, []).append(run)
    names = result_names(list(by_result))
    results = [Result(printable(names[folder]), _targets(own, valid_only)) for folder, own in by_result.items()]
    return sorted((result for result in results if result.targets), key=lambda result: result.started)


def _targets(runs: Sequence[StoredRun], valid_only: bool) -> tuple[MeasuredTarget, ...]:
    # Named before any is left out, so that "etcd #2" does not become "etcd" on the day the first one fails.
    groups = by_target(runs)
    described = [without_commit(own[0].phases[0]["target"]) for own in groups]
    series, names = distinct(printable(each["text"]) for each in described), distinct(map(name_of, described))
    return tuple(
        MeasuredTarget(key, side_of(kept, key, name), server_commit(kept[0].manifest), kept)
        for own, key, name in zip(groups, series, names, strict=True)
        if (kept := tuple(run for run in own if not (valid_only and run.invalid)))
    )
