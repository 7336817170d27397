"""Is the candidate worse? A pure function of pairs: the same pairs always get the same verdict.

Each pair gives d = ln(candidate / baseline), turned so that d > 0 is worse. The bounds L and U of the true difference
are Walsh averages (compare.pairs). With a tolerance t: U < ln(1 + t) passed; L > 0 and the estimate at ln(1 + t) or
beyond regressed; else not clear yet. Testing L against ln(1 + t) instead would find a loss of t in 5 % of gates only.

Whoever looks after every pair and stops when he likes what he sees finds differences where there are none. So a gate
looks after 6, 8, 10, 12, 16 and 20 pairs only, with ranks that keep false alarms over all looks together at 5 %.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from itertools import count

import numpy as np

from kvbench.compare.comparison import Side
from kvbench.compare.fault_costs import RECOVERY, is_unrecovered
from kvbench.compare.metrics import ERRORS, Run, failures_of
from kvbench.compare.pairs import BOUND_ERROR, Floats, bound_rank, walsh_averages
from kvbench.gate.thresholds import NO_MORE_ERRORS, Threshold
from kvbench.stats.verdict import POD

LOOKS = (6, 8, 10, 12, 16, 20)
UPPER_RANKS = (1, 3, 7, 13, 28, 50)
LOWER_RANKS = {
    1: (1, 3, 7, 13, 28, 50),
    2: (0, 2, 5, 10, 24, 44),
    3: (0, 1, 4, 9, 22, 40),
    4: (0, 0, 3, 7, 19, 36),
    5: (0, 0, 3, 7, 19, 36),
}
"""Figures gated together -> K at each look, 0 for no bound yet: each may cause its part of the 5 % false alarms. All
have to pass, so the upper bound needs no such part."""
MAD_TO_DEVIATION = 1.4826
PAIRS_FACTOR = 3.7
"""Pairs that find a loss in 4 of 5 gates: (this x scatter / loss) squared, from simulated gates."""
DISTURBED_SHARE = 0.1
"""Other work took this much more of the machine beside one side of a pair than beside the other."""
FEW_FAILURES = 5
CHANCE_DEVIATIONS = 3.0
"""A run may exceed the failures expected from its baseline by FEW_FAILURES plus so many Poisson deviations."""
SUSPICIOUS_RATIO = 2.0
"""A candidate that tends to fail this many times the baseline's share does not pass, even before that is certain."""
EXTREME_LOG_RATIO = 100.0
"""Beyond any measured one, but finite so that it can be averaged."""


class Verdict(StrEnum):
    """What a gate says."""

    PASSED = "passed"
    REGRESSED = "regressed"
    INCONCLUSIVE = "inconclusive"


@dataclass(frozen=True)
class Finding:
    """What the pairs say about one threshold. Losses are shares: 0.05 is 5 % worse, below 0 is better."""

    threshold: Threshold
    verdict: Verdict
    pairs: int
    loss: float | None = None
    loss_least: float | None = None
    """The lower bound; None: no bound yet."""
    loss_most: float | None = None
    """Beyond this a loss is ruled out."""
    scatter: float | None = None
    """Standard deviation of a pair's log ratio."""
    candidate_most: float | None = None
    """Absolute limits: the candidate's worst run."""
    baseline_most: float | None = None
    why: str = ""
    """Why there is no verdict, where more pairs would not help."""
    needs_longer_runs: bool = False
    """Whether ``why`` is a percentile with too few values beyond it."""
    operation: str = ""
    baseline_value: float | None = None
    candidate_value: float | None = None
    """Medians over the judged pairs; for absolute limits the worst runs; for NO_MORE_ERRORS shares of all requests."""
    pairs_least: int = 0
    """With fewer pairs the rule cannot reach the verdict that the estimate points to."""
    unrecovered_pairs: int = 0
    """Pairs in which the baseline's rate came back after a fault and the candidate's did not."""

    @property
    def change(self) -> float | None:
        """The relative change from ``baseline_value`` to ``candidate_value``."""
        if not self.baseline_value or self.candidate_value is None:
            return None
        return self.candidate_value / self.baseline_value - 1.0

    @property
    def pairs_needed(self) -> int | None:
        """About how many pairs find a loss as large as the threshold, or the larger one seen, at this scatter."""
        if self.scatter is None or self.threshold.is_absolute:
            return None
        needed = (PAIRS_FACTOR * self.scatter / np.log1p(max(self.threshold.limit, self.loss or 0.0))) ** 2
        return max(LOOKS[0], self.pairs_least, int(np.ceil(needed)))


def judge(
    thresholds: Sequence[Threshold], baseline: Side, candidate: Side, phase: str, look: int, in_looks: bool
) -> list[Finding]:
    """A finding per threshold: absolute limits hold in all pairs, ratios are of the first ``look`` ones.

    ``in_looks``: the pairs were made by a gate, which looked at them before.
    """
    pairs = sorted(baseline.of_phase(phase).keys() & candidate.of_phase(phase).keys())
    gated = sum(not threshold.is_absolute for threshold in thresholds)
    bounds = ranks(look, gated, in_looks)
    findings = [
        _limited(threshold, baseline, candidate, phase, pairs)
        if threshold.is_absolute
        else _compared(threshold, baseline, candidate, phase, pairs[:look], bounds)
        for threshold in thresholds
    ]
    if not any(threshold.metric is ERRORS for threshold in thresholds):
        at_look = _excess_failures(baseline, candidate, pairs[:look], ranks(look, 1, in_looks)[0])
        # Only a look can prove a regression, but failures in the pairs made since then also prevent a pass.
        findings += at_look or _excess_failures(baseline, candidate, pairs, rank=0)
    return [replace(finding, pairs_least=_pairs_least(finding, gated, in_looks)) for finding in findings]


def _pairs_least(finding: Finding, gated: int, in_looks: bool) -> int:
    if finding.threshold.is_absolute:
        return LOOKS[0]
    looks_worse = finding.unrecovered_pairs or (finding.loss is not None and finding.loss >= finding.threshold.limit)
    return next(pairs for pairs in count(1) if ranks(pairs, gated, in_looks)[0 if looks_worse else 1])


def _excess_failures(baseline: Side, candidate: Side, pairs: Sequence[int], rank: int) -> list[Finding]:
    """A finding if the candidate fails more requests than the baseline over all measured phases, else none."""
    if not pairs or not any(each.get("errors") for run in candidate.runs for each in run["operations"].values()):
        return []
    # Both int64[side, pair].
    failed, total = np.array([_failures_by_pair(side, pairs) for side in (baseline, candidate)]).transpose(2, 0, 1)
    total = np.maximum(total, 1)
    shares = failed / total
    expected = shares[0] * total[1]
    tolerated = expected + FEW_FAILURES + CHANCE_DEVIATIONS * np.sqrt(expected)
    excess = walsh_averages((failed[1] - tolerated) / total[1])
    before, after = (failed.sum(axis=1) / total.sum(axis=1)).tolist()
    is_sure = rank > 0 and excess[rank - 1] > 0
    if not is_sure and not (failed[1].sum() > tolerated.sum() and after > SUSPICIOUS_RATIO * before):
        return []
    finding = Finding(
        NO_MORE_ERRORS, Verdict.REGRESSED if is_sure else Verdict.INCONCLUSIVE, len(pairs), baseline_value=before,
        candidate_value=after, baseline_most=float(shares[0].max()), candidate_most=float(shares[1].max()),
    )  # fmt: skip
    return [finding]


def _failures_by_pair(side: Side, pairs: Sequence[int]) -> list[tuple[int, int]]:
    return [failures_of(run for run in side.runs if run["repeat"] == pair) for pair in pairs]


def ranks(pairs: int, gated: int, in_looks: bool) -> tuple[int, int]:
    """K of the lower and the upper bound for so many pairs; 0: no bound."""
    if not in_looks:
        return bound_rank(pairs, BOUND_ERROR / max(1, gated)), bound_rank(pairs)
    if pairs not in LOOKS:
        return 0, 0
    look = LOOKS.index(pairs)
    return LOWER_RANKS[max(1, gated)][look], UPPER_RANKS[look]


def overall(findings: Sequence[Finding]) -> Verdict:
    """One regression is enough; all have to pass."""
    verdicts = {finding.verdict for finding in findings}
    if Verdict.REGRESSED in verdicts:
        return Verdict.REGRESSED
    return Verdict.PASSED if verdicts == {Verdict.PASSED} else Verdict.INCONCLUSIVE


def shows_failures(findings: Sequence[Finding]) -> bool:
    """Whether the candidate failed more requests or did not recover, which ``--inconclusive pass`` does not excuse."""
    return any(finding.threshold is NO_MORE_ERRORS or finding.unrecovered_pairs for finding in findings)


def replay(
    thresholds: Sequence[Threshold], baseline: Side, candidate: Side, phase: str, in_looks: bool
) -> list[Finding]:
    """The findings of pairs that are all there: at the first look that is clear, or over all of them."""
    pairs = len(baseline.of_phase(phase).keys() & candidate.of_phase(phase).keys())
    looks = [look for look in LOOKS if look <= pairs] if in_looks else []
    findings: list[Finding] = []
    for look in looks or [pairs]:
        findings = judge(thresholds, baseline, candidate, phase, look, in_looks)
        if overall(findings) != Verdict.INCONCLUSIVE:
            break
    return findings


def main_operation(side: Side, phase: str) -> str:
    """The operation with the most successes; of runs that place pods, the pods."""
    completed: dict[str, int] = {}
    for run in side.of_phase(phase).values():
        for name, operation in run["operations"].items():
            completed[name] = completed.get(name, 0) + int(operation["completed"])
    if POD in completed:
        return POD
    return max(completed, key=lambda name: completed[name], default="")


def _values(threshold: Threshold, side: Side, phase: str, pairs: Sequence[int], operation: str) -> list[float | None]:
    """The figure of each pair; None where it is not known or no fact."""
    found: list[float | None] = []
    runs = side.of_phase(phase)
    for pair in pairs:
        run = runs[pair]
        known = not threshold.metric.of_operation or operation in run["operations"]
        value = threshold.metric.read(run, operation) if known else None
        found.append(None if threshold.metric.is_doubtful(run, operation) else value)
    return found


def _compared(
    threshold: Threshold, baseline: Side, candidate: Side, phase: str, pairs: Sequence[int], bounds: tuple[int, int]
) -> Finding:
    operation = threshold.operation or main_operation(baseline, phase)
    first = _values(threshold, baseline, phase, pairs, operation)
    second = _values(threshold, candidate, phase, pairs, operation)
    known = [(a, b) for a, b in zip(first, second, strict=True) if a is not None and b is not None and a > 0 and b > 0]
    if len(known) < len(pairs):
        missing = len(pairs) - len(known)
        why = f"{missing} of {len(pairs)} pairs have no {threshold.metric.name} of {operation} that can be relied on"
        if threshold.metric is RECOVERY:
            own = [candidate.of_phase(phase)[pair] for pair, value in zip(pairs, first, strict=True) if value]
            if unrecovered := sum(_has_unrecovered_fault(run, operation) for run in own):
                return _without_recovery(threshold, known, unrecovered, len(pairs), bounds[0])
        runs = [run for side in (baseline, candidate) for run in side.of_phase(phase).values()]
        is_short = any(threshold.metric.is_doubtful(run, operation) for run in runs)
        return Finding(threshold, Verdict.INCONCLUSIVE, len(pairs), why=why, needs_longer_runs=is_short)
    if not known:
        return Finding(threshold, Verdict.INCONCLUSIVE, 0)
    logs = np.log([b / a for a, b in known])
    finding = _decided(threshold, -logs if threshold.metric.higher_is_better else logs, bounds)
    before, after = np.median(known, axis=0).tolist()
    return replace(finding, operation=operation, baseline_value=before, candidate_value=after)


def _has_unrecovered_fault(run: Run, operation: str) -> bool:
    costs = (fault["operations"].get(operation) for fault in run.get("faults", ()))
    return any(cost is not None and is_unrecovered(cost) for cost in costs)


def _without_recovery(
    threshold: Threshold, known: Sequence[tuple[float, float]], unrecovered: int, pairs: int, rank: int
) -> Finding:
    """No recovery ranks as worse than any time. Pairs without a baseline figure count in the candidate's favour."""
    unknown = pairs - len(known) - unrecovered
    logs = [*(np.log(b / a) for a, b in known), *[EXTREME_LOG_RATIO] * unrecovered, *[-EXTREME_LOG_RATIO] * unknown]
    verdict = _decided(threshold, np.array(logs), (rank, 0)).verdict
    return Finding(threshold, verdict, pairs, unrecovered_pairs=unrecovered)


def _decided(threshold: Threshold, worse: Floats, bounds: tuple[int, int]) -> Finding:
    """``worse`` float64[pairs]: log ratios, above 0 where the candidate is worse."""
    averages = walsh_averages(worse)
    estimate = float(np.median(averages))
    lower, upper = bounds
    least = float(averages[lower - 1]) if lower else None
    most = float(averages[-upper]) if upper else None
    tolerance = float(np.log1p(threshold.limit))
    verdict = Verdict.INCONCLUSIVE
    if most is not None and most < tolerance:
        verdict = Verdict.PASSED
    elif least is not None and least > 0 and estimate >= tolerance:
        verdict = Verdict.REGRESSED
    return Finding(
        threshold,
        verdict,
        len(worse),
        loss=float(np.expm1(estimate)),
        loss_least=None if least is None else float(np.expm1(least)),
        loss_most=None if most is None else float(np.expm1(most)),
        scatter=float(MAD_TO_DEVIATION * np.median(np.abs(worse - estimate))),
    )


def _limited(threshold: Threshold, baseline: Side, candidate: Side, phase: str, pairs: Sequence[int]) -> Finding:
    """An absolute limit holds in every measured phase of the candidate. Below LOOKS[0] pairs nothing has passed yet."""
    operation = threshold.operation or main_operation(baseline, phase)
    worst = []
    for side in (baseline, candidate):
        values = [threshold.metric.read(run, operation) for run in side.runs if run["repeat"] in pairs]
        worst.append(max((value for value in values if value is not None), default=None))
    if worst[1] is None:
        why = f"no pair has {threshold.metric.name} of {operation}" if pairs else ""
        return Finding(threshold, Verdict.INCONCLUSIVE, len(pairs), why=why)
    verdict = Verdict.PASSED if len(pairs) >= LOOKS[0] else Verdict.INCONCLUSIVE
    if worst[1] > threshold.limit:
        verdict = Verdict.REGRESSED
    return Finding(
        threshold, verdict, len(pairs), candidate_most=worst[1], baseline_most=worst[0], baseline_value=worst[0],
        candidate_value=worst[1],
    )  # fmt: skip


def disturbed(baseline: Side, candidate: Side, phase: str) -> list[int]:
    """Pairs beside whose sides other work took unlike shares of the machine."""
    first, second = baseline.of_phase(phase), candidate.of_phase(phase)
    return [
        pair
        for pair in sorted(first.keys() & second.keys())
        if abs(_other_share(first[pair]) - _other_share(second[pair])) > DISTURBED_SHARE
    ]


def _other_share(run: Run) -> float:
    """Other work's share of the machine; nan, which exceeds nothing, where it is not known."""
    share = (run.get("machine") or {}).get("other_cpu_share")
    return float("nan") if share is None else float(share)
