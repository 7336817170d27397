"""Results as a report shows them: targets with a letter each, their runs, and the runs' measured phases on one axis."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import accumulate
from pathlib import Path
from typing import Any

import numpy as np
import numpy.typing as npt

from kvbench.artifact import schema
from kvbench.artifact.errors import ArtifactError
from kvbench.artifact.reader import Artifact
from kvbench.compare.comparison import Comparison, name_of
from kvbench.compare.folders import (
    REPEATS_MAX,
    StoredRun,
    check_alike,
    invalid_notes,
    of_runs,
    read_run,
    run_folders,
)
from kvbench.compare.identity import given_name, result_names
from kvbench.ops.results import PhaseResult
from kvbench.report.drawing import INKS, SERIES, Floats, letter
from kvbench.stats.verdict import POD

SECOND_NS = 1_000_000_000
COLOURS = tuple(INKS[f"s{place}"][0] for place in range(SERIES))
"""The targets' colours on a light ground."""
SETTINGS_MAX = 3
"""Settings of a run that are named."""
FOLDERS_MAX = 500
"""Runs in one report; their names alone would fill the page."""


@dataclass(frozen=True)
class PhaseView:
    """One measured phase of one run."""

    entry: Mapping[str, Any]
    """Its entry in the summary."""
    result: PhaseResult
    start_s: float
    """On the report's time axis, where each phase begins at the same place for all runs."""

    @property
    def name(self) -> str:
        return self.result.phase

    @property
    def seconds(self) -> int:
        """Seconds to draw: the last one, which is partial, would look like a fall."""
        return max(1, int(self.result.duration_ns // SECOND_NS))


@dataclass(frozen=True)
class RunView:
    """One run of one target."""

    repeat: int
    artifact: Artifact
    phases: list[PhaseView]

    @property
    def end_s(self) -> float:
        """On the report's time axis."""
        last = self.phases[-1]
        return last.start_s + last.result.duration_ns / SECOND_NS

    def at_s(self, t_ns: npt.ArrayLike) -> Floats:
        """Moments (CLOCK_MONOTONIC) on the report's time axis."""
        moments = np.asarray(t_ns, dtype=np.float64)
        starts_ns = np.array([phase.result.start_ns for phase in self.phases], dtype=np.float64)
        starts_s = np.array([phase.start_s for phase in self.phases])
        place = np.maximum(np.searchsorted(starts_ns, moments, side="right") - 1, 0)
        found: Floats = starts_s[place] + (moments - starts_ns[place]) / SECOND_NS
        return found


@dataclass(frozen=True)
class TargetView:
    """One target and all its runs, with one letter and colour throughout the report."""

    place: int
    name: str
    runs: list[RunView]
    mark: str = ""
    """Says so if runs of it do not count."""

    @property
    def label(self) -> str:
        """Its name with its mark, for legends and tables."""
        return f"{self.name} ({self.mark})" if self.mark else self.name

    @property
    def letter(self) -> str:
        return letter(self.place)

    @property
    def manifest(self) -> Mapping[str, Any]:
        """Of its first run; the others differ in seeds and addresses."""
        return self.runs[0].artifact.manifest

    @property
    def target(self) -> Mapping[str, Any]:
        """The manifest's part on the servers."""
        return table(self.manifest.get("target"))


@dataclass(frozen=True)
class ReportView:
    """All that a report shows."""

    workload: str
    kvbench: str
    manifest: Mapping[str, Any]
    """Of the first run: what is common to all."""
    targets: list[TargetView]
    comparison: Comparison
    """The same targets in the same order."""
    stored: tuple[StoredRun, ...] = ()
    """Every run that was found, unreadable ones included."""
    unfinished: tuple[str, ...] = ()
    """Names of the runs that did not come to their end."""

    @cached_property
    def operations(self) -> list[str]:
        """Names of all operations, those with the most successes first; of runs that place pods these are first."""
        completed: dict[str, int] = {}
        for phase in self.phases():
            for name, operation in phase.entry["operations"].items():
                completed[name] = completed.get(name, 0) + int(operation["completed"])
        return sorted(completed, key=lambda name: (name != POD, -completed[name]))

    @cached_property
    def phase_names(self) -> list[str]:
        return list(dict.fromkeys(phase.name for phase in self.phases()))

    def phases(self) -> list[PhaseView]:
        """All measured phases of all runs of all targets."""
        return [phase for target in self.targets for run in target.runs for phase in run.phases]

    @property
    def repeats(self) -> int:
        return max((len(target.runs) for target in self.targets), default=0)

    @property
    def end_s(self) -> float:
        """Of the longest run."""
        return max((run.end_s for target in self.targets for run in target.runs), default=1.0)

    @property
    def question(self) -> str:
        """The workload's question, if it has one."""
        workload = self.manifest.get("workload")
        return str(workload.get("question", "")) if isinstance(workload, Mapping) else ""


def changed(manifest: Mapping[str, Any]) -> str:
    """What --set made of the workload, whose name and question may say something else. The commands have all of it."""
    found = table(manifest.get("workload")).get("settings")
    settings = [str(each) for each in found] if isinstance(found, list) else []
    more = len(settings) - SETTINGS_MAX
    return ", ".join(settings[:SETTINGS_MAX]) + (f" and {more} more" if more > 0 else "")


def table(value: Any) -> Mapping[str, Any]:
    """A table of a manifest; empty where somebody's editor made something else of it."""
    return value if isinstance(value, Mapping) else {}


def number(value: Any) -> int:
    """A whole number of a manifest; 0 where there is none."""
    return value if isinstance(value, int) else 0


def label_of(target: Mapping[str, Any]) -> str:
    """What a target is called in charts: its ``name=``, else its kind, version, and whatever is not as usual."""
    if given_name(target):
        return name_of(target)
    name = f"{target.get('kind', 'target')} {target.get('version', '')}".strip()
    parts = []
    members = number(target.get("members")) or 1
    if members > 1:
        parts.append(f"{members} members")
    if str(target.get("snapshots", "on")) not in ("on", "unknown"):
        parts.append(f"snapshots {target['snapshots']}")
    if target.get("fsync", True) is False:
        parts.append("no fsync")
    return f"{name} ({', '.join(parts)})" if parts else name


def open_results(folders: Sequence[Path]) -> ReportView:
    """The results in one or more folders, each of one command or of a single run.

    Raises ArtifactError for folders without a readable run, and for results that cannot be compared.
    """
    paths = {str(path.resolve()): path for folder in folders for path in run_folders(folder)}
    if len(paths) > FOLDERS_MAX:
        raise ArtifactError(f"{len(paths)} runs are too many for one page", f"give up to {FOLDERS_MAX}")
    loaded = {name: read_run(path, name, schema.STRETCHES) for name, path in paths.items()}
    runs = [run for run, _ in loaded.values()]
    artifacts = {name: artifact for name, (_, artifact) in loaded.items() if artifact is not None}
    if not artifacts:
        raise ArtifactError(f"no run can be read: {'; '.join(invalid_notes(runs))}", "restore the files, or run again")
    if len({run.result for run in runs}) > 1:
        check_alike(runs)
    workloads = list(dict.fromkeys(artifact.context.workload for artifact in artifacts.values()))
    if len(workloads) > 1:
        raise ArtifactError(f"runs of several workloads: {', '.join(workloads)}", "report on each workload separately")
    return _view_of(runs, artifacts)


def _view_of(stored: Sequence[StoredRun], artifacts: Mapping[str, Artifact]) -> ReportView:
    """Runs whose entries name their "artifact" by its key in ``artifacts``."""
    comparison = of_runs(stored)
    labels = _labels([side.runs[0]["target"] for side in comparison.sides])
    results = result_names([run.result for run in stored])
    starts_s = _phase_starts(comparison, artifacts)
    targets = []
    for place, (side, label) in enumerate(zip(comparison.sides, labels, strict=True)):
        by_artifact: dict[str, list[Mapping[str, Any]]] = {}
        for entry in side.runs:
            by_artifact.setdefault(str(entry["artifact"]), []).append(entry)
        runs = [_run_view(artifacts[called], phases, starts_s) for called, phases in by_artifact.items()]
        if len(results) > 1:
            label = f"{label} ({results[runs[0].artifact.folder.resolve().parent]})"
        targets.append(TargetView(place, label, runs, side.mark))
    names = [target.name for target in targets]
    # The same server on both sides, as to see how much chance does.
    targets = [
        replace(each, name=f"{each.name} [{each.place + 1}]") if names.count(each.name) > 1 else each
        for each in targets
    ]
    first = next(iter(artifacts.values()))
    return ReportView(
        workload=first.context.workload,
        kvbench=first.context.kvbench,
        manifest=first.manifest,
        targets=targets,
        comparison=comparison,
        stored=tuple(stored),
        unfinished=tuple(run.folder.name for run in stored if run.is_partial),
    )


def _labels(targets: Sequence[Mapping[str, Any]]) -> list[str]:
    """Labels, told apart by what the user typed where they would be the same."""
    labels = [label_of(target) for target in targets]
    typed = [str(target.get("text") or target.get("label") or "") for target in targets]
    return [
        f"{label} [{text or place}]"
        if labels.count(label) > 1
        and len({each for each, same in zip(typed, labels, strict=True) if same == label}) > 1
        else label
        for place, (label, text) in enumerate(zip(labels, typed, strict=True), 1)
    ]


def _phase_starts(comparison: Comparison, artifacts: Mapping[str, Artifact]) -> dict[str, float]:
    """Where each measured phase begins on the axis that all runs share: when every run has come to it."""
    longest: dict[str, float] = {}
    for side in comparison.sides:
        for called in dict.fromkeys(str(entry["artifact"]) for entry in side.runs):
            results = [
                artifacts[called].phases[str(entry["phase"])] for entry in side.runs if entry["artifact"] == called
            ]
            for result, following in zip(results, [*results[1:], None], strict=True):
                lasted_ns = following.start_ns - result.start_ns if following else result.duration_ns
                longest[result.phase] = max(longest.get(result.phase, 0.0), lasted_ns / SECOND_NS)
    names = [name for name in comparison.phases if name in longest]
    return dict(zip(names, accumulate([0.0, *(longest[name] for name in names)]), strict=False))


def _run_view(artifact: Artifact, entries: Sequence[Mapping[str, Any]], starts_s: Mapping[str, float]) -> RunView:
    phases = [
        PhaseView(entry, artifact.phases[str(entry["phase"])], starts_s[str(entry["phase"])]) for entry in entries
    ]
    return RunView(int(entries[0]["repeat"]) % REPEATS_MAX, artifact, phases)
