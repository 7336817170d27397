"""SchedulingThroughput by the rule of Kubernetes' scheduler_perf, so that its figures can be set beside kvbench's."""

import math
from collections.abc import Sequence

import numpy as np

SECOND_NS = 1_000_000_000
PERCENTILES = (50, 90, 95, 99)


def collection_end(waited_from_ns: int, last_bound_ns: int) -> int:
    """When scheduler_perf stops collecting: it polls once a second, from when it began to wait for the pods."""
    return waited_from_ns + max(0, math.ceil((last_bound_ns - waited_from_ns) / SECOND_NS)) * SECOND_NS


def scheduling_throughput(bound_ns: Sequence[int], start_ns: int, end_ns: int) -> dict[str, float] | None:
    """Average and percentiles of pods a second; None for runs that are too short. ``bound_ns``: when each pod had a
    node. ``start_ns``: when pods began to be counted.

    Pods with a node are counted at every full second. The first count that is not 0 is where measuring begins. Each
    later one gives a rate, pods by time since the last; a second without any gives none, and the rate behind it counts
    once for every second that it spans. What follows the last full second is left out. A high percentile is a fast
    second.
    """
    bound = np.sort(np.array(bound_ns, np.int64))
    rates: list[float] = []
    last, waited = 0, 1
    for now_ns in range(start_ns + SECOND_NS, end_ns + 1, SECOND_NS):
        count = int(np.searchsorted(bound, now_ns, "right"))
        if count == 0:
            continue
        if last == 0:
            last = count
        elif count == last:
            waited += 1
        else:
            rates += [(count - last) / waited] * waited
            last, waited = count, 1
    if not rates:
        return None
    rates.sort()
    nth = {f"Perc{percent}": rates[math.ceil(len(rates) * percent / 100) - 1] for percent in PERCENTILES}
    return {"Average": sum(rates) / len(rates), **nth}
