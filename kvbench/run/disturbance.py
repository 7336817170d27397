"""Whether something other than the load slowed the servers down: kvbench's own questions, or a container's limit."""

from collections.abc import Mapping

ANSWER_SHARE_MAX = 0.03
"""Share of a core that a member may spend on telling its counters."""
HELD_BACK_SHARE_MAX = 0.01
"""Share of a run's time for which a CPU limit may hold it back."""


def held_back(throttled_s: float, cores: float, run_s: float) -> list[str]:
    """A sentence if a control group's limit to ``cores`` held servers and client back for long."""
    if throttled_s <= HELD_BACK_SHARE_MAX * run_s:
        return []
    return [
        f"the control group's limit of {cores:g} cores throttled servers and client for {throttled_s:.1f} s in total,"
        " so the result reflects that limit: raise it"
    ]


def costly_answers(answer_cpu_ns: Mapping[str, int], period_s: float) -> list[str]:
    """A sentence for each member that pays too much. ``answer_cpu_ns``: CPU time of one answer, by member."""
    return [
        f"reporting its counters takes {member} {cpu_ns / 1000000.0:,.0f} ms of CPU time, and kvbench asks for them"
        f" every {period_s:g} s: ask less often with --sample-period"
        for member, cpu_ns in answer_cpu_ns.items()
        if cpu_ns / 1e9 > ANSWER_SHARE_MAX * period_s
    ]
