"""What set the pace of a control plane: one of its processes, the machine's cores, or who created the pods."""

import os
import time
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

import psutil

from kvbench.measure.process import ProcessTree
from kvbench.targets.kubernetes import SCHEDULER
from kvbench.targets.running import Member

DECIDING_SHARE = 0.8
"""kube-scheduler decides about one pod at a time: beyond it, that is what all wait for."""
BUSY_SHARE = 0.85
"""Of all cores."""
OTHERS = "other programs"
UNKNOWN = "unknown"


class Limit(NamedTuple):
    """What it was, and the reason in words."""

    name: str
    reason: str


@dataclass
class Use:
    """CPU seconds since the start of each process, and of the whole machine."""

    processes: dict[str, float]
    busy_s: float
    cores: int = field(default_factory=lambda: os.cpu_count() or 1)
    at_s: float = field(default_factory=time.monotonic)


def use_of(members: Sequence[Member]) -> Use:
    """As things are now. The store's members count as one."""
    found: dict[str, float] = {"kvbench": time.process_time()}
    for member in members:
        use = ProcessTree(member.pid).read() if member.pid is not None else None
        if use is not None:
            name = member.name if member.name.startswith("kube-") else "store"
            found[name] = found.get(name, 0.0) + (use.cpu_user_s or 0.0) + (use.cpu_system_s or 0.0)
    times = psutil.cpu_times()
    return Use(found, times.user + times.nice + times.system + times.irq + times.softirq)


def shares(before: Use, after: Use) -> dict[str, float]:
    """By process, cores that it kept busy."""
    seconds = max(after.at_s - before.at_s, 1e-9)
    return {name: (used - before.processes.get(name, 0.0)) / seconds for name, used in after.processes.items()}


def limit_of(before: Use, after: Use, deciding_share: float, is_paced: bool) -> Limit:
    """What the pods waited for. ``is_paced``: the workload says how many are created a second, and they were bound."""
    cores = shares(before, after)
    busy = (after.busy_s - before.busy_s) / max(after.at_s - before.at_s, 1e-9) / after.cores
    cores[OTHERS] = max(0.0, busy * after.cores - sum(cores.values()))
    busiest = max(cores, key=lambda name: cores[name])
    most = f"{busiest} took most of them, {cores[busiest]:.1f} of {after.cores}"
    if is_paced:
        return Limit("workload", "pods were created at the workload's pace, and bound at the same rate")
    scheduler_cores = cores.get(SCHEDULER, 0.0)
    deciding = f"deciding {100 * deciding_share:.0f} % of the time on {scheduler_cores:.2f} cores"
    # Decision time is wall time: it also grows while the scheduler waits for a core.
    if min(deciding_share, scheduler_cores) > DECIDING_SHARE:
        return Limit(SCHEDULER, f"it was {deciding}, one pod at a time")
    if busy > BUSY_SHARE:
        return Limit(busiest, f"the machine's cores were {100 * busy:.0f} % busy, and {most}")
    return Limit(UNKNOWN, f"the cores were {100 * busy:.0f} % busy, and kube-scheduler was {deciding}")
