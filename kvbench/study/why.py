"""Why pods were placed as fast as they were: what set the pace, and how much of it decisions explain."""

from collections.abc import Iterator, Mapping
from typing import Any

from kvbench.compare import numbers, ratio_text
from kvbench.compare.metrics import DECISION, THROUGHPUT
from kvbench.stats.verdict import GENERATOR_BOUND, PACED, POD, SCHEDULER_BOUND, SERVER_BOUND
from kvbench.study.findings import Findings, Group, Reading
from kvbench.targets.spec import MEMORY

LIMITS = {
    SCHEDULER_BOUND: "decisions",
    GENERATOR_BOUND: "kvbench's other work",
    SERVER_BOUND: "the store",
    PACED: "the workload",
}


def limit_of(run: Mapping[str, Any]) -> str:
    """What set the pace of a run that placed pods."""
    own = (run.get("scheduling") or {}).get("limit")
    return str(own or LIMITS.get(run["verdict"], numbers.MISSING))


def pace(findings: Findings, group: Group) -> list[list[str]]:
    """A line of the group's table, if it placed pods: by side, what set the pace."""
    if findings.operation != POD:
        return []
    sides = [side.of_phase(findings.phase).values() for side in group.comparison.sides]
    limits = [" or ".join(dict.fromkeys(map(limit_of, runs))) for runs in sides]
    return [["limited by", *limits]]


def sentences(findings: Findings) -> Iterator[str]:
    """For each store, how much faster shorter decisions alone would have made it, and how much faster it was."""
    if findings.operation != POD:
        return
    for group in findings.groups:
        if group.cells[0].runs[0].spec.kind == MEMORY:
            continue
        rates = list(findings.readings(group, THROUGHPUT))
        for rate, decision in zip(rates, findings.readings(group, DECISION), strict=True):
            first = next(findings.readings(group, DECISION))
            said = _explained(group.place, rates[0], rate, first, decision)
            if said:
                yield said


def _explained(place: str, first: Reading, rate: Reading, slow: Reading, quick: Reading) -> str:
    """Empty for the side that others are compared with, and where something is not known."""
    ratio = rate.compared.ratio if rate.compared else None
    if ratio is None or first.figure is None or slow.figure is None or quick.figure is None:
        return ""
    pod_ns = 1e9 / first.figure.median
    saved_ns = slow.figure.median - quick.figure.median
    if not 0 < saved_ns < pod_ns:
        return ""
    times = ratio_text.times(pod_ns / (pod_ns - saved_ns))
    return (
        f"{place[:1].upper()}{place[1:]} a pod took {numbers.duration(pod_ns)} with {first.side.name}. {rate.side.name}"
        f" decides {numbers.duration(saved_ns)} sooner, which alone makes that up to {times} times as fast;"
        f" measured: {ratio_text.with_interval(ratio, 'times')}."
    )
