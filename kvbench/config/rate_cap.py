"""``--max-rate``: a cap on the requests per second of any workload."""

from dataclasses import replace

from kvbench.config.source import ConfigError
from kvbench.load.plan import Plan


def capped(plan: Plan, rate_ops_s: float) -> Plan:
    """The plan with its schedules lowered to the cap (0: none). Closed loops have none: the engines pace those."""
    if not rate_ops_s:
        return plan
    if not rate_ops_s >= 1:
        raise ConfigError(f"a rate cap of {rate_ops_s:g} requests/s is not possible: give 1 or more")
    phases = tuple(
        replace(phase, rates_ops_s=tuple(min(rate, rate_ops_s) for rate in phase.rates_ops_s)) for phase in plan.phases
    )
    return replace(plan, phases=phases, max_rate_ops_s=min(rate_ops_s, plan.max_rate_ops_s or rate_ops_s))
