"""A gate on runs that were made before: the same folders always get the same verdict."""

import re
from collections.abc import Sequence
from glob import glob
from pathlib import Path

from kvbench.artifact.errors import ArtifactError
from kvbench.compare.comparison import name_of
from kvbench.compare.folders import StoredRun, by_target, check_alike, invalid_notes, read_folders, side_of
from kvbench.compare.identity import server_commit
from kvbench.gate import verdict, verdict_text
from kvbench.gate.result import STORED, GateResult, warnings_of
from kvbench.gate.thresholds import Threshold
from kvbench.gate.verdict import Verdict
from kvbench.run.request import ExitCode, RunFailure
from kvbench.targets.spec import KINDS

NAME_ONE = "name one target's runs with a pattern in quotes, such as 'results/put/.../r*-etcd'"


def is_target(text: str) -> bool:
    """Whether a side is to be run."""
    return re.match(rf"({'|'.join(KINDS)})(\?|://|$)", text) is not None


def is_stored(text: str) -> bool:
    """Whether a side is a folder of runs, or a pattern of such folders, rather than a target."""
    return not is_target(text) and ("/" in text or Path(text).is_dir())


def judge_stored(baseline: str, candidate: str, thresholds: Sequence[Threshold]) -> GateResult:
    """The verdict on stored runs. Raises ArtifactError if they cannot be compared, RunFailure if one does not count."""
    given = {text: _runs_of(text) for text in dict.fromkeys((baseline, candidate))}
    partial = [run.folder.name for runs in given.values() for run in runs if run.is_partial]
    whole = {text: [run for run in runs if not run.is_partial] for text, runs in given.items()}
    check_valid([run for runs in whole.values() for run in runs])
    for text, runs in whole.items():
        if not runs:
            raise RunFailure(ExitCode.INVALID_RUN, f"every run in {text} was interrupted", "run again")
    if baseline == candidate:
        sides = _both_of(whole[baseline], baseline)
    else:
        sides = _one_of(whole[baseline], baseline), _one_of(whole[candidate], candidate)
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
            "these runs were not made in pairs: any change in the machine between them would count as a difference"
        )
        remedy = "make both with one command: kvbench gate, or kvbench run --repeat 12 with both targets"
    elif decided == Verdict.INCONCLUSIVE:
        ended_by, remedy = verdict_text.there_are(pairs), verdict_text.remedy(findings, STORED)
    workload = sides[0][0].manifest.get("workload")
    left_out = [f"left out because they were interrupted: {', '.join(partial)}"] if partial else []
    if in_pairs and len(everything) > 2 * pairs:
        left_out.append(f"{len(everything) - 2 * pairs} of {len(everything)} runs have no partner and were not judged")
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
        warnings=(*left_out, *warnings_of(first, second, phase, findings)),
        baseline_commit=server_commit(sides[0][0].manifest),
        candidate_commit=server_commit(sides[1][0].manifest),
    )


def check_valid(runs: Sequence[StoredRun]) -> None:
    """Refuse runs that do not count: judging the rest would hide the worst results. Raises RunFailure."""
    if notes := invalid_notes(runs):
        raise RunFailure(ExitCode.INVALID_RUN, "; ".join(notes), "fix the cause or restore the files, then run again")
    if undecided := [run.folder.name for run in runs if run.manifest.get("exit_code") == ExitCode.INCONCLUSIVE]:
        what = f"the check of {', '.join(undecided)} could not decide whether anything was lost"
        raise RunFailure(ExitCode.INCONCLUSIVE, what, "see the run's warnings for the cause, then run again")


def _folders_of(text: str) -> list[Path]:
    """The folder, or all that fit a pattern."""
    return [Path(text)] if Path(text).is_dir() else [Path(found) for found in sorted(glob(text))]


def _runs_of(text: str) -> list[StoredRun]:
    """The runs in a folder, or in all folders that fit a pattern, each once."""
    folders = _folders_of(text)
    if not folders:
        raise ArtifactError(f"there is no folder {text}", "give a folder that kvbench run or kvbench gate wrote")
    return read_folders(folders)


def _one_of(runs: list[StoredRun], text: str) -> list[StoredRun]:
    targets = sorted({run.target for run in runs})
    if len(targets) > 1:
        raise ArtifactError(f"{text} has runs of {len(targets)} targets: {', '.join(targets)}", NAME_ONE)
    return runs


def _both_of(runs: list[StoredRun], text: str) -> tuple[list[StoredRun], list[StoredRun]]:
    """Of a folder that is both sides: its first target is the baseline."""
    targets = by_target(runs)
    if len(targets) != 2:
        raise ArtifactError(f"{text} has runs of {len(targets)} targets, not of a baseline and a candidate", NAME_ONE)
    return targets[0], targets[1]
