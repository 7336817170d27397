"""Results of pytest-benchmark, as its --benchmark-json writes them, as sides of a comparison.

A file is a run, and a benchmark in it what an operation is in a run on a store. Files of two sides that were written in
turn are pairs.
"""

import json
import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from glob import glob, has_magic
from itertools import combinations
from pathlib import Path
from typing import Any

from kvbench.artifact.errors import ArtifactError
from kvbench.compare import numbers
from kvbench.compare.comparison import Comparison, Side, with_distinct_names
from kvbench.compare.folders import REPEATS_MAX
from kvbench.compare.identity import result_names
from kvbench.compare.metrics import Metric, Run

PHASE = "benchmarks"
FILE_BYTES_MAX = 256 << 20
"""With --benchmark-save-data a file has every round of every benchmark."""
PAIR_GAP_MAX = timedelta(hours=6)
"""Files written further apart are not a pair."""
REMEDY = "give a file that `pytest --benchmark-json FILE` wrote"


def _time(name: str) -> Metric:
    """A time of pytest-benchmark, which has them in seconds."""

    def read(run: Run, benchmark: str) -> float | None:
        return float(run["operations"][benchmark][name]) * 1e9

    return Metric(name, f"{name} time", False, read, numbers.duration)


METRICS: tuple[Metric, ...] = tuple(map(_time, ("mean", "median", "min")))


@dataclass(frozen=True)
class BenchmarkFile:
    """One session of pytest."""

    path: Path
    written: datetime
    machine: dict[str, Any]
    commit: str
    benchmarks: dict[str, dict[str, float]]
    """Name with parameters -> times in seconds, by the names in METRICS."""


def is_benchmarks(text: str) -> bool:
    """Whether a side is such a file, or a pattern of them."""
    return text.lower().endswith(".json")


def read_all(pattern: str) -> list[BenchmarkFile]:
    """The files that a path or a pattern means, oldest first. Raises ArtifactError."""
    paths = sorted(glob(pattern)) if has_magic(pattern) and not Path(pattern).exists() else [pattern]
    if not paths:
        raise ArtifactError(f"no file matches {pattern}", REMEDY)
    return sorted((read_one(Path(path)) for path in paths), key=lambda file: file.written)


def read_one(path: Path) -> BenchmarkFile:
    """Read one file. Raises ArtifactError that says what is wrong with it."""
    try:
        if path.stat().st_size > FILE_BYTES_MAX:
            raise ArtifactError(
                f"{path} is larger than {FILE_BYTES_MAX >> 20} MiB", "write it without the data of each round"
            )
        content = json.loads(path.read_bytes())
    except OSError as error:
        raise ArtifactError(f"{path} cannot be read: {error.strerror}", REMEDY) from None
    except (ValueError, RecursionError) as error:
        raise ArtifactError(
            f"{path} is not a complete JSON file: {error}", "write it again: it may have been truncated"
        ) from None
    try:
        names = [str(each["name"]) for each in content["benchmarks"]]
        key = "name" if len(set(names)) == len(names) else "fullname"
        benchmarks = {str(each[key]): _times(each["stats"]) for each in content["benchmarks"]}
        written = datetime.fromisoformat(content["datetime"])
        machine, commit = dict(content.get("machine_info") or {}), dict(content.get("commit_info") or {})
    except (KeyError, TypeError, ValueError):
        raise ArtifactError(f"{path} is not in pytest-benchmark's format", REMEDY) from None
    if not benchmarks:
        raise ArtifactError(f"{path} holds no benchmark", "run them: --benchmark-enable, without --benchmark-skip")
    # Older files give UTC without saying so.
    written = written if written.tzinfo else written.replace(tzinfo=UTC)
    digest = "" if commit.get("id") in (None, "unversioned", "unknown") else str(commit["id"])
    return BenchmarkFile(path, written, machine, digest[:10], benchmarks)


def _times(stats: Mapping[str, Any]) -> dict[str, float]:
    """Raises KeyError, TypeError or ValueError for what is no time."""
    times = {metric.name: float(stats[metric.name]) for metric in METRICS}
    if not all(math.isfinite(time) and time >= 0 for time in times.values()):
        raise ValueError(times)
    return times


def check_alike(files: Sequence[BenchmarkFile]) -> None:
    """Refuse files of unlike machines. Raises ArtifactError, which names the difference."""
    for earlier, file in combinations(files, 2):
        first, own = _hardware(earlier), _hardware(file)
        found = [f"{name}: {first[name]} and {own[name]}" for name in first if name in own and first[name] != own[name]]
        if found:
            raise ArtifactError(
                f"{earlier.path} and {file.path} cannot be compared: {'; '.join(found)}",
                "compare benchmarks of one machine",
            )


def _hardware(file: BenchmarkFile) -> dict[str, Any]:
    """What a file says of its machine. Older files have "brand" for "brand_raw", or nothing."""
    cpu = file.machine["cpu"] if isinstance(file.machine.get("cpu"), dict) else {}
    found = {
        "architecture": file.machine.get("machine"),
        "processor": cpu.get("brand_raw") or cpu.get("brand"),
        "cores": cpu.get("count"),
    }
    return {name: value for name, value in found.items() if value and value != "unknown"}


def sides_of(baseline: Sequence[BenchmarkFile], candidate: Sequence[BenchmarkFile]) -> tuple[Side, Side]:
    """Both sides with the benchmarks that all files have; their runs are pairs if they were made in turn."""
    common = set.intersection(*(set(file.benchmarks) for file in (*baseline, *candidate)))
    if not common:
        raise ArtifactError(
            f"{baseline[0].path} and {candidate[0].path} have no benchmark in common",
            "compare files with the same benchmarks",
        )
    in_turn = were_made_in_turn(baseline, candidate)
    return (
        _side("baseline", baseline, common, 0),
        _side("candidate", candidate, common, 0 if in_turn else REPEATS_MAX),
    )


def comparison_of(files: Sequence[BenchmarkFile]) -> Comparison:
    """Each file as a side of its own."""
    everything = {name for file in files for name in file.benchmarks}
    names = result_names([file.path.resolve() for file in files])
    sides = [
        _side(str(file.path), [file], everything, place * REPEATS_MAX, names[file.path.resolve()])
        for place, file in enumerate(files)
    ]
    return Comparison(with_distinct_names(sides))


def were_made_in_turn(baseline: Sequence[BenchmarkFile], candidate: Sequence[BenchmarkFile]) -> bool:
    """Whether the n-th file of one side was written as neighbour of the other's n-th, whichever of them came first."""
    order = sorted([(file.written, 0) for file in baseline] + [(file.written, 1) for file in candidate])
    pairs = zip(order[::2], order[1::2], strict=False)
    return len(baseline) == len(candidate) and all(
        first[1] != second[1] and second[0] - first[0] <= PAIR_GAP_MAX for first, second in pairs
    )


def _side(key: str, files: Sequence[BenchmarkFile], common: set[str], first: int, name: str = "") -> Side:
    runs: list[Mapping[str, Any]] = [
        {
            "target": {"kind": "pytest-benchmark"},
            "repeat": first + number,
            "phase": PHASE,
            "operations": {name: stats for name, stats in file.benchmarks.items() if name in common},
        }
        for number, file in enumerate(files, 1)
    ]
    commits = sorted({file.commit for file in files} - {""})
    name = name or (files[0].path.name if len(files) == 1 else f"{files[0].path.name} to {files[-1].path.name}")
    return Side(key, f"{name} ({commits[0]})" if len(commits) == 1 else name, tuple(runs))
