"""What a gate says in words."""

from collections.abc import Sequence

from kvbench.gate.result import ALTERNATING, STORED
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


def loss(finding: Finding) -> str:
    """How much worse or better the candidate is, with bounds as far as there are any."""
    if finding.why:
        return finding.why
    if finding.threshold.is_absolute:
        if finding.candidate_most is None:
            return "not known"
        shown = finding.threshold.metric.shown
        baseline = "" if finding.baseline_most is None else f" (baseline: {shown(finding.baseline_most)})"
        return f"{shown(finding.candidate_most)} at most{baseline}"
    if finding.loss is None:
        return "no pair yet"
    return f"{percent(abs(finding.loss))} {'worse' if finding.loss > 0 else 'better'}"


def sentence(finding: Finding) -> str:
    """One threshold's verdict with what is sure."""
    found = f"{finding.threshold.text}: {finding.verdict}: {loss(finding)}"
    if finding.loss_most is not None:
        ruled_out = percent(max(0.0, finding.loss_most))
        found += f"; a loss beyond {ruled_out} is ruled out"
    if finding.verdict == Verdict.PASSED and finding.loss_least is not None and finding.loss_least > 0:
        found += f"; surely worse, by {percent(finding.loss_least)} or more, but within the limit"
    return found


def outlook(findings: Sequence[Finding], pair_s: float) -> list[str]:
    """How many pairs and minutes each threshold takes here, from the scatter of the pairs so far."""
    return [
        f"{finding.threshold.metric.name}: pairs scatter by {percent(finding.scatter)}; a loss of"
        f" {100 * finding.threshold.limit:g} % takes about {finding.pairs_needed} pairs"
        f" ({time_of(finding.pairs_needed * pair_s)}) to find"
        for finding in findings
        if finding.scatter is not None and finding.pairs_needed is not None
    ]


def remedy(findings: Sequence[Finding], method: str) -> str:
    """What to do about a gate that is not clear."""
    if any(finding.why for finding in findings):
        return (
            "load for longer: --seconds" if method == ALTERNATING else "load for longer: --set phases.0.duration_s=60"
        )
    unclear = [finding for finding in findings if finding.verdict == Verdict.INCONCLUSIVE]
    if max((finding.pairs_needed or 0 for finding in unclear), default=0) > LOOKS[-1]:
        return "the pairs scatter too much for this limit: allow a larger loss, or end what else runs on this machine"
    return "make more pairs" if method == STORED else "give it more time and pairs: --budget, --max-pairs"
