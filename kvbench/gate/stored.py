"""A gate on runs that were made before: the same folders always get the same verdict."""

import re
from collections.abc import Sequence
from glob import glob
from pathlib import Path

from kvbench.artifact.errors import ArtifactError
from kvbench.artifact.reader import artifact_folders
from kvbench.compare.comparison import name_of
from kvbench.compare.folders import StoredRun, check_alike, read_runs, side_of
from kvbench.gate import verdict, verdict_text
from kvbench.gate.result import STORED, GateResult
from kvbench.gate.thresholds import Threshold
from kvbench.gate.verdict import Verdict
from kvbench.targets.spec import KINDS

NAME_ONE = "name one target's runs with a pattern in quotes, such as 'results/put/.../r*-etcd'"


def is_target(text: str) -> bool:
    """Whether a side is to be run."""
    return re.match(rf"({'|'.join(KINDS)})(\?|://|$)", text) is not None


def is_stored(text: str) -> bool:
    """Whether a side is a folder of runs, or a pattern of such folders, rather than a target."""
    return not is_target(text) and ("/" in text or Path(text).is_dir())


def judge_stored(baseline: str, candidate: str, thresholds: Sequence[Threshold]) -> GateResult:
    """The verdict on stored runs. Raises ArtifactError for what cannot be read or compared."""
    if baseline == candidate:
        sides = _both_of(_runs_of(baseline), baseline)
    else:
        sides = _one_of(_runs_of(baseline), baseline), _one_of(_runs_of(candidate), candidate)
    everything = [run for own in sides for run in own]
    check_alike(everything)
    # Runs of one command were made in turn, those of two were not, and only pairs can be judged.
    in_pairs = len({run.result for run in everything}) == 1
    first, second = (
        side_of(own, str(place), name_of(own[0].phases[0]["target"]), 0 if in_pairs else place)
        for place, own in enumerate(sides)
    )
    phase = str(sides[0][0].phases[-1]["phase"])
    in_looks = all(list(run.manifest.get("command") or ())[1:2] == ["gate"] for run in everything)
    findings = verdict.replay(thresholds, first, second, phase, in_looks)
    decided = verdict.overall(findings)
    pairs = len(first.of_phase(phase).keys() & second.of_phase(phase).keys())
    ended_by = remedy = ""
    if not in_pairs:
        ended_by = (
            "these runs were not made in pairs: what changed on the machine between them would count as a difference"
        )
        remedy = "make both with one command: kvbench gate, or kvbench run --repeat 12 with both targets"
    elif decided == Verdict.INCONCLUSIVE:
        ended_by, remedy = verdict_text.there_are(pairs), verdict_text.remedy(findings, STORED)
    workload = sides[0][0].manifest.get("workload")
    failed = _left_out((baseline, candidate), everything)
    return GateResult(
        verdict=decided,
        findings=tuple(findings),
        baseline=first.name,
        candidate=second.name,
        workload=str(workload.get("name", "") if isinstance(workload, dict) else workload),
        phase=phase,
        method=STORED,
        pairs=pairs,
        disturbed=tuple(verdict.disturbed(first, second, phase)),
        ended_by=ended_by,
        remedy=remedy,
        warnings=(f"left out, since not one of their requests succeeded: {', '.join(failed)}",) if failed else (),
    )


def _folders_of(text: str) -> list[Path]:
    """The folder, or all that fit a pattern."""
    return [Path(text)] if Path(text).is_dir() else [Path(found) for found in sorted(glob(text))]


def _left_out(sides: tuple[str, str], runs: Sequence[StoredRun]) -> list[str]:
    """Names of the runs that are there and have no part in the verdict."""
    there = {path.resolve() for side in sides for folder in _folders_of(side) for path in artifact_folders(folder)}
    return sorted(path.name for path in there - {run.folder.resolve() for run in runs})


def _runs_of(text: str) -> list[StoredRun]:
    """The runs in a folder, or in all folders that fit a pattern, each once."""
    folders = _folders_of(text)
    if not folders:
        raise ArtifactError(f"there is no folder {text}", "give a folder that kvbench run or kvbench gate wrote")
    found = {run.folder.resolve(): run for folder in folders for run in read_runs(folder)}
    return list(found.values())


def _one_of(runs: list[StoredRun], text: str) -> list[StoredRun]:
    targets = sorted({run.target for run in runs})
    if len(targets) > 1:
        raise ArtifactError(f"{text} has runs of {len(targets)} targets: {', '.join(targets)}", NAME_ONE)
    return runs


def _both_of(runs: list[StoredRun], text: str) -> tuple[list[StoredRun], list[StoredRun]]:
    """Of a folder that is both sides: its first target is the baseline."""
    positions = {run.target: int(run.phases[0]["target"].get("position", 0)) for run in runs}
    if len(positions) != 2:
        raise ArtifactError(f"{text} has runs of {len(positions)} targets, not of a baseline and a candidate", NAME_ONE)
    first, second = sorted(positions, key=lambda target: positions[target])
    return [run for run in runs if run.target == first], [run for run in runs if run.target == second]
