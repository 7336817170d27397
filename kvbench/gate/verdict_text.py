"""What a gate says in words."""

from collections.abc import Sequence

from kvbench.compare import numbers
from kvbench.gate.result import ALTERNATING, STORED
from kvbench.gate.thresholds import NO_MORE_ERRORS, Threshold
from kvbench.gate.verdict import LOOKS, Finding, Verdict


def percent(share: float) -> str:
    """ "4.2 %"."""
    return f"{100 * share:.1f} %"


def time_of(seconds: float) -> str:
    """ "21 s", "9.5 minutes"."""
    return f"{seconds:.0f} s" if seconds < 120 else f"{seconds / 60:.1f} minutes"


def there_are(pairs: int) -> str:
    """How many pairs there are, as a sentence."""
    return "there is 1 pair" if pairs == 1 else f"there are {pairs} pairs"


def measured(finding: Finding) -> str:
    """Both sides' values and the plain change: "1.20 → 1.50 ms (+25 %)"."""
    if finding.unrecovered_pairs:
        return f"the candidate's rate did not recover in {finding.unrecovered_pairs} of {finding.pairs} pairs"
    if finding.why or finding.candidate_value is None:
        return finding.why or "no pair to judge"
    metric = finding.threshold.metric
    before = numbers.MISSING if finding.baseline_value is None else metric.shown(finding.baseline_value)
    values = f"{before} → {metric.shown(finding.candidate_value)}{metric.unit(finding.operation)}"
    if finding.threshold is NO_MORE_ERRORS:
        return f"{values} of requests failed"
    if finding.threshold.is_absolute or finding.change is None:
        return f"{values} in the worst run"
    return f"{values} ({numbers.change(finding.change)})"


def paired(finding: Finding) -> str:
    """The change estimated from the pairs, which decides the verdict, with its bounds; empty if there is none."""
    losses = {"": finding.loss, "at best ": finding.loss_least, "at worst ": finding.loss_most}
    change_of = finding.threshold.change_of
    return ", ".join(label + numbers.change(change_of(loss)) for label, loss in losses.items() if loss is not None)


def allowed(threshold: Threshold) -> str:
    """A limit as the change that it allows: "up to +10 %"."""
    if threshold is NO_MORE_ERRORS:
        return "as many as the baseline, or set --fail errors:N%"
    if threshold.is_absolute:
        return f"up to {threshold.metric.shown(threshold.limit)}"
    direction = "down" if threshold.metric.higher_is_better else "up"
    return f"{direction} to {numbers.change(threshold.change_of(threshold.limit), decimals=1).replace('.0 ', ' ')}"


def sentence(finding: Finding) -> str:
    """One threshold's verdict, with its evidence and its limit."""
    parts = [f"{finding.threshold.text}: {finding.verdict}: {measured(finding)}"]
    if estimate := paired(finding):
        parts.append(f"pair by pair {estimate}")
    parts.append(f"allowed: {allowed(finding.threshold)}")
    if finding.verdict == Verdict.PASSED and finding.loss_least is not None and finding.loss_least > 0:
        parts.append("significantly worse, but within the limit")
    return "; ".join(parts)


def outlook(findings: Sequence[Finding], pair_s: float) -> list[str]:
    """How many pairs and minutes each threshold takes here, from the scatter of the pairs so far."""
    return [
        f"{finding.threshold.text}: pairs scatter by {percent(finding.scatter)}; a verdict takes about"
        f" {finding.pairs_needed} pairs ({time_of(finding.pairs_needed * pair_s)})"
        for finding in findings
        if finding.scatter is not None and finding.pairs_needed is not None
    ]


def remedy(findings: Sequence[Finding], method: str) -> str:
    """What to do about an inconclusive gate. Scatter is blamed only if enough pairs were made to show it."""
    unclear = [finding for finding in findings if finding.verdict == Verdict.INCONCLUSIVE]
    if any(finding.needs_longer_runs for finding in unclear):
        return f"run longer: {'--seconds' if method == ALTERNATING else '--set phases.measure.duration_s=60'}"
    if unmeasured := [finding.threshold.text for finding in unclear if finding.why]:
        return f"remove {', '.join(unmeasured)}, or use a workload and targets that measure it"
    options = "" if method == STORED else " (--budget, --max-pairs)"
    if lacking := [finding.pairs_least for finding in unclear if finding.pairs < finding.pairs_least]:
        return f"run {max(lacking)} pairs or more{options}: with these limits, fewer cannot give a verdict"
    if any(finding.threshold is NO_MORE_ERRORS for finding in unclear):
        return f"the candidate failed more requests in some pairs: see the warnings, or run more pairs{options}"
    if any(finding.unrecovered_pairs for finding in unclear):
        return "the candidate did not always recover: see its logs, or run longer after the fault"
    if all((finding.pairs_needed or 0) > max(LOOKS[-1], finding.pairs) for finding in unclear):
        scatter = percent(max(finding.scatter or 0.0 for finding in unclear))
        return f"the pairs scatter by {scatter}, too much for this limit: allow a larger loss, or run longer"
    if method != STORED and all(finding.pairs >= LOOKS[-1] for finding in unclear):
        return "the change is too close to the limit to decide: run longer, or choose another limit"
    return f"run more pairs{options}"
