"""``kvbench gate --fail nodes:N%``: whether a candidate carries a smaller cluster than its baseline."""

from collections.abc import Sequence
from pathlib import Path

from kvbench.capacity import text
from kvbench.capacity.answer import Answer, ratio_of
from kvbench.capacity.result import is_result, load_all
from kvbench.compare import numbers
from kvbench.compare.metrics import Metric
from kvbench.config.source import ConfigError
from kvbench.gate.result import STORED, GateResult
from kvbench.gate.stored import is_target
from kvbench.gate.thresholds import Threshold, parse_share
from kvbench.gate.verdict import Finding, Verdict

NODES = Metric("nodes", "cluster size (nodes)", True, lambda run, operation: None, numbers.count, of_operation=False)


def _split(limit: str) -> tuple[str, str]:
    name, _, share = "".join(limit.split()).replace("=", ":").partition(":")
    return name.lower(), share


def is_capacity_gate(sides: Sequence[str], limits: Sequence[str]) -> bool:
    """Whether a gate is about the cluster size."""
    is_stored = any(is_result(Path(side)) and not is_target(side) for side in sides)
    return is_stored or any(_split(each)[0] == NODES.name for each in limits)


def judge_capacity(sides: Sequence[str], limits: Sequence[str], place: str) -> GateResult:
    """Judge two stored searches. ``place`` names the source of ``limits``. Raises ConfigError or ArtifactError."""
    name, share = _split(limits[0])
    if name != NODES.name or len(limits) > 1:
        raise ConfigError(f"{place}: a gate on the cluster size takes exactly one limit, such as nodes:25%")
    threshold = Threshold(f"{name}:{share}", NODES, parse_share(f"{place} {limits[0]}", NODES, share))
    paths = [Path(side) for side in sides]
    if not all(map(is_result, paths)) or len(searches := load_all(paths).searches) != len(paths):
        raise ConfigError(
            "a gate on the cluster size needs two folders with one target each: make them with"
            " `kvbench capacity --target T --out FOLDER`"
        )
    baseline, candidate = searches
    finding = judge_answers(threshold, baseline.answer, candidate.answer)
    ended_by = remedy = ""
    if finding.verdict == Verdict.INCONCLUSIVE:
        ended_by = f"baseline: {text.size_range(baseline.answer)}; candidate: {text.size_range(candidate.answer)}"
        remedy = "search again on a quiet machine with a finer --resolution and a larger --budget, or raise the limit"
    warnings = ["the bounds come from the two ranges and do not include the variation between searches"]
    warnings += [
        f"the answer for {each.name} is rough" for each in searches if each.answer.rough and each.answer.has_verdict
    ]
    return GateResult(
        finding.verdict, (finding,), baseline.name, candidate.name, "capacity", "cluster size", STORED, 1,
        ended_by=ended_by, remedy=remedy, warnings=tuple(warnings),
    )  # fmt: skip


def judge_answers(threshold: Threshold, baseline: Answer, candidate: Answer) -> Finding:
    """The gate's usual rule, with the ends of the ranges as bounds."""
    # A loss is baseline / candidate - 1, as for throughput.
    ratio = ratio_of(candidate, baseline)
    if ratio is None:
        is_lost = baseline.has_verdict and candidate.high and baseline.low >= candidate.high * (1 + threshold.limit)
        why = f"{text.size_range(baseline)} → {text.size_range(candidate)}"
        return Finding(threshold, Verdict.REGRESSED if is_lost else Verdict.INCONCLUSIVE, 1, why=why)
    loss = ratio.estimate - 1
    least, most = (None if bound is None else bound - 1 for bound in (ratio.least, ratio.most))
    verdict = Verdict.INCONCLUSIVE
    if most is not None and most < threshold.limit:
        verdict = Verdict.PASSED
    elif least is not None and least >= 0 and loss >= threshold.limit:
        verdict = Verdict.REGRESSED
    return Finding(threshold, verdict, 1, loss, least, most, baseline_value=baseline.low, candidate_value=candidate.low)
