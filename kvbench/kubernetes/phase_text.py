"""What there is to say of a phase that kube-scheduler placed pods in, beside what all such phases have."""

from collections.abc import Iterator, Mapping
from typing import Any

from kvbench.compare.comparison import Comparison
from kvbench.kubernetes.limits import UNKNOWN

SHOWN = 3


def shown(times_us: Mapping[str, float]) -> str:
    """The first few of times that are sorted."""
    return ", ".join(f"{name} {us:,.0f} µs" for name, us in list(times_us.items())[:SHOWN])


def lines(comparison: Comparison) -> Iterator[str]:
    """From each target's last repeat."""
    for phase in comparison.phases:
        for side in comparison.sides:
            found = [run["scheduling"] for run in side.of_phase(phase).values() if "limit" in run.get("scheduling", ())]
            if found:
                yield from (f"{side.name}, {phase}: {line}" for line in of_phase(found[-1]))


def of_phase(found: Mapping[str, Any]) -> Iterator[str]:
    """What limited it, what a decision takes, and the figure that Kubernetes' own benchmark would give."""
    limit = "no limit found" if found["limit"] == UNKNOWN else f"limited by {found['limit']}"
    yield f"{limit}: {found['limit_reason']}"
    times = found["decisions_by_plugin"]
    if times["decision_us"]:
        points, plugins = shown(times["extension_points_us"]), shown(times["plugin_calls_us"])
        most = f", most of it in {points}" if points else ""
        calls = f"; slowest plugin calls: {plugins}" if plugins else ""
        yield f"a decision took kube-scheduler {times['decision_us']:,.0f} µs{most}{calls}"
    rates = found["scheduling_throughput"]
    if rates:
        yield (
            f"SchedulingThroughput by scheduler_perf's rule: {rates['Average']:,.0f} pods/s on average,"
            f" median second {rates['Perc50']:,.0f}"
        )
    yield f"cores kept busy: {', '.join(f'{name} {cores:.2f}' for name, cores in found['cores'].items())}"
