"""A gate's verdict with all that it stands on."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from kvbench.compare.comparison import Comparison, Side, hold_same_keys
from kvbench.compare.metrics import MEMORY, THROUGHPUT
from kvbench.compare.warnings import warning_lines
from kvbench.gate.verdict import Finding, Verdict
from kvbench.stats.verdict import PACED

ALTERNATING = "alternating load"
WHOLE_RUNS = "whole runs"
STORED = "stored runs"
FIXED_RATE = (
    "the workload offers a fixed rate, so the throughput limit cannot detect a slower candidate that still keeps up:"
    " gate p99 or server-cpu, or use a closed-loop workload such as put"
)


@dataclass(frozen=True)
class GateResult:
    """What came out of one ``kvbench gate``."""

    verdict: Verdict
    findings: tuple[Finding, ...]
    baseline: str
    candidate: str
    workload: str
    phase: str
    method: str
    """ALTERNATING, WHOLE_RUNS or STORED."""
    pairs: int
    disturbed: tuple[int, ...] = ()
    """Pairs beside whose sides other work on the machine differed."""
    ended_by: str = ""
    """What kept more pairs from being made, if the verdict is not clear."""
    remedy: str = ""
    elapsed_s: float | None = None
    """None: of stored runs."""
    warnings: tuple[str, ...] = ()
    baseline_commit: str = ""
    candidate_commit: str = ""
    """Of the servers measured; empty if unknown."""


def warnings_of(baseline: Side, candidate: Side, phase: str, findings: Sequence[Finding]) -> tuple[str, ...]:
    """What the runs of both sides warn of."""
    found = warning_lines(Comparison((replace(baseline, name="baseline"), replace(candidate, name="candidate"))))
    runs = [*baseline.of_phase(phase).values(), *candidate.of_phase(phase).values()]
    if any(finding.threshold.metric is MEMORY for finding in findings) and not hold_same_keys(runs):
        found.append("the runs wrote different numbers of keys, which affects their memory: end the phase by count")
    is_paced = any(run.get("loop") == "open" or run.get("verdict") == PACED for run in runs)
    if is_paced and any(finding.threshold.metric is THROUGHPUT for finding in findings):
        found.insert(0, FIXED_RATE)
    return tuple(found)
