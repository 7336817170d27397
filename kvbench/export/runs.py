"""What is exported: the runs of a folder, and their figures as ``kvbench.compare`` knows them."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from kvbench.artifact.errors import ArtifactError
from kvbench.compare import metrics
from kvbench.compare.folders import check_success, invalid_notes, read_folders
from kvbench.compare.history import MeasuredTarget, Result, history_of
from kvbench.compare.metrics import Metric, Run

FIGURES: dict[str, Metric] = {
    "throughput_ops_s": metrics.THROUGHPUT,
    "response_time_p50_ns": metrics.P50,
    "response_time_p90_ns": metrics.P90,
    "response_time_p99_ns": metrics.P99,
    "response_time_p999_ns": metrics.P999,
    "server_cpu_ns_per_request": metrics.SERVER_CPU,
    "client_cpu_ns_per_request": metrics.CLIENT_CPU,
    "memory_bytes": metrics.MEMORY,
}
"""Name with its unit -> figure."""
TIMES_OF_PODS: dict[str, Metric] = {"decision_ns": metrics.DECISION, "cpu_ns_per_pod": metrics.POD_CPU}
"""The same of runs that place pods, whose pods/s and times until they are bound are among the others."""
ALL = FIGURES | TIMES_OF_PODS


def open_history(folders: Sequence[Path], warn: Callable[[str], object]) -> list[Result]:
    """The runs that count, as results in order of time; ``warn`` is told of the others. Raises ArtifactError."""
    runs = read_folders(folders)
    check_success(runs)
    for note in invalid_notes(runs):
        warn(f"left out: {note}")
    for run in runs:
        if run.is_partial and not run.invalid:
            warn(f"{plain(run.folder)} was interrupted: its figures cover only part of the workload")
    history = history_of(runs, valid_only=True)
    if not history:
        raise ArtifactError("no run counts, so there is nothing to export", "kvbench compare shows their figures")
    return history


@dataclass(frozen=True)
class Figure:
    """One figure of one target over its runs."""

    target: MeasuredTarget
    phase: str
    operation: str
    """Empty for figures of the whole run."""
    name: str
    """Of ALL."""
    values: tuple[float, ...]
    """By run; only what is a fact."""

    @property
    def metric(self) -> Metric:
        return ALL[self.name]


def figures_of(result: Result) -> Iterator[Figure]:
    """Every figure of every target; those of whole runs once, with the first operation."""
    comparison = result.comparison
    for target in result.targets:
        for phase in comparison.phases:
            runs = list(target.side.of_phase(phase).values())
            for place, operation in enumerate(comparison.operations(phase)):
                for name, metric in ALL.items():
                    values = tuple(known(runs, operation, metric)) if metric.of_operation or place == 0 else ()
                    if values:
                        yield Figure(target, phase, operation if metric.of_operation else "", name, values)


def known(runs: Iterable[Run], operation: str, metric: Metric) -> Iterator[float]:
    """What the runs say of a figure; a percentile that too few values lie beyond says nothing."""
    for run in runs:
        if metric.of_operation and operation not in run["operations"]:
            continue
        value = metric.read(run, operation)
        if value is not None and not metric.is_doubtful(run, operation):
            yield value


def plain(text: object) -> str:
    """A text in one line, without control characters."""
    return " ".join("".join(each if each.isprintable() else " " for each in str(text)).split())


def join_name(parts: Sequence[str]) -> str:
    """A name made of those parts that there are."""
    return " ".join(part for part in parts if part)


def file_name(text: str) -> str:
    """A text as part of a file's name."""
    return "".join(each if each.isalnum() or each in "._" else "-" for each in text).strip("-.")[:70] or "run"
