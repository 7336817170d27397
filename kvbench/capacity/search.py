"""Chooses the next step of a search from the steps so far. No IO and no clock."""

import math
from collections.abc import Sequence
from dataclasses import dataclass

from kvbench.capacity.steps import LIST, Step

SPACE_MARGIN = 0.92
"""No step is planned to use more than this share of the quota, the disk or memory."""
GROWTH_MAX = 4.0
GROWTH_MIN = 1.03
"""A step up to the ceiling is not worth its time below this factor."""
VOTES = 2
DISTURBED_MAX = 3
CONFIRMATIONS_MAX = 4
MARGINAL_LOAD = 0.8
BACK_OFF_MAX = 1.4
"""One long stall says little about the size, so it lowers the next confirmation by at most this factor."""
LIST_STEP_S = 35.0
"""Long enough to keep up the load throughout a list that just meets its limit."""
OVERHEAD_S = 10.0
"""Allowed for each step beside its load: starting and stopping servers, and waiting for late answers."""


@dataclass(frozen=True)
class Procedure:
    """How thorough a search is."""

    start_nodes: int = 1000
    max_nodes: int = 1_000_000
    resolution: float = 0.1
    """The search ends when the size that failed is at most this much larger than the size that passed."""
    warm_up_s: float = 10.0
    step_s: float = 60.0
    confirm_s: float = 360.0
    """0: no confirmation, and the answer is rough."""
    budget_s: float = 720.0
    """For the steps before the confirmation."""
    max_other_load: float = 0.2


FULL = Procedure()
QUICK = Procedure(resolution=0.2, warm_up_s=5.0, step_s=15.0, confirm_s=0.0, budget_s=300.0)


@dataclass(frozen=True)
class StepPlan:
    """A step to be measured."""

    nodes: int
    duration_s: float
    confirms: bool = False

    @property
    def compact_at_s(self) -> float:
        """Every step has one compaction, between two lists: after 40 s of 60, or after 280 s of 360."""
        return self.duration_s * (7 / 9 if self.confirms else 2 / 3)


def verdict(steps: Sequence[Step], nodes: int) -> bool | None:
    """Whether a size is carried; None if it needs another step. A first failure leads to a best of three."""
    own = [step for step in steps if step.nodes == nodes and step.counts]
    failures = [step for step in own if not step.passed]
    if len(failures) >= VOTES or any(step.fatal or step.confirms for step in failures):
        return False
    passes = len(own) - len(failures)
    return True if passes > len(failures) or any(step.confirms for step in own) else None


def bracket(steps: Sequence[Step]) -> tuple[int, int | None]:
    """The largest size carried (or 0) below the smallest size not carried (or None), and that size."""
    verdicts = {step.nodes: verdict(steps, step.nodes) for step in steps}
    high = min((nodes for nodes, carried in verdicts.items() if carried is False), default=None)
    low = max((nodes for nodes, carried in verdicts.items() if carried and nodes < (high or math.inf)), default=0)
    return low, high


def rounded(nodes: float) -> int:
    """Rounded down by at most 2 %, to a number that is easy to read."""
    power: int = 10 ** (len(str(int(nodes / 50))) - 1)
    unit = 5 * power if 5 * power <= nodes / 50 else power
    return max(int(nodes + 1e-6) // unit * unit, 1)


def ceiling(step: Step, procedure: Procedure) -> int:
    """The largest size that may be tried after ``step``."""
    return min([procedure.max_nodes, *(rounded(SPACE_MARGIN * each.full_at_nodes) for each in step.space.values())])


def is_at_ceiling(step: Step, procedure: Procedure) -> bool:
    """Whether there is no room for a larger step."""
    most = ceiling(step, procedure)
    return most <= step.nodes * (1 if most == procedure.max_nodes else GROWTH_MIN)


def is_machine_busy(steps: Sequence[Step]) -> bool:
    """Whether other processes spoiled so many steps in a row that the search gives up."""
    return len(steps) >= DISTURBED_MAX and not any(step.counts for step in steps[-DISTURBED_MAX:])


def next_step(steps: Sequence[Step], procedure: Procedure) -> StepPlan | None:
    """The step to measure next, or None when the search is over."""
    if not steps:
        return StepPlan(min(procedure.start_nodes, procedure.max_nodes), procedure.step_s)
    if is_machine_busy(steps):
        return None
    if not steps[-1].confirms and (nodes := _next_size(steps, procedure)):
        plan = StepPlan(nodes, _duration_s(steps, nodes, procedure))
        needed_s = _fill_s(steps, nodes) + procedure.warm_up_s + plan.duration_s + OVERHEAD_S
        must_decide = procedure.confirm_s and nodes == steps[-1].nodes
        if must_decide or steps[-1].elapsed_s + needed_s <= procedure.budget_s:
            return plan
    if procedure.confirm_s and (nodes := _size_to_confirm(steps, procedure)):
        return StepPlan(nodes, procedure.confirm_s, confirms=True)
    return None


def _next_size(steps: Sequence[Step], procedure: Procedure) -> int:
    """Repeat, grow or bisect. 0: the range is as narrow as it will get."""
    last = steps[-1]
    if verdict(steps, last.nodes) is None:
        return last.nodes
    low, high = bracket(steps)
    if high is None:
        if is_at_ceiling(last, procedure):
            return 0
        # Lists take up to the square of the size. Aim lower, because going back needs a new store.
        to_limit = max(last.worst.load, 1e-3) ** -0.4
        growth = min(max(to_limit + procedure.resolution / 2, 1 + procedure.resolution), GROWTH_MAX)
        return min(max(rounded(low * growth), low + 1), ceiling(last, procedure))
    if not low:
        return int(high / GROWTH_MAX)
    middle = rounded(max(math.sqrt(low * high), _interpolated(steps, low, high) / (1 + 0.7 * procedure.resolution)))
    return middle if high > low * (1 + procedure.resolution) and middle > low else 0


def _interpolated(steps: Sequence[Step], low: int, high: int) -> float:
    """The size at which p99 reaches its limit, if it follows a power law between two sizes; ``low`` if unknown."""
    below = max(step.worst.load for step in steps if step.nodes == low and step.passed)
    above = max((step.worst.load for step in steps if step.nodes == high and step.counts and step.levels), default=1.0)
    if not 0 < below < 1 < above:
        return low
    return low * math.pow(high / low, math.log(below) / math.log(below / above))


def _size_to_confirm(steps: Sequence[Step], procedure: Procedure) -> int:
    """The largest size that is likely to last. 0: there is nothing more to confirm."""
    last, back_off = steps[-1], 1 + procedure.resolution
    if last.confirms:
        attempts = sum(step.confirms and step.counts for step in steps)
        if last.passed or attempts >= CONFIRMATIONS_MAX or (last.counts and last.nodes == 1):
            return 0
        overshoot = min(math.sqrt(last.worst.load), BACK_OFF_MAX) if last.levels else 1.0
        return rounded(last.nodes / max(back_off ** (attempts + 0.5), overshoot)) if last.counts else last.nodes
    low, _ = bracket(steps)
    own = [step for step in steps if step.nodes == low and step.counts]
    if own and any(space.full_at_nodes < low for space in own[-1].space.values()):
        return ceiling(own[-1], procedure)
    return rounded(low / back_off) if any(step.worst.load > MARGINAL_LOAD for step in own) else low


def _duration_s(steps: Sequence[Step], nodes: int, procedure: Procedure) -> float:
    """A short step is extended to outlast the list that is expected."""
    last = steps[-1]
    listed = last.levels.get(LIST)
    expected_s = listed.load * listed.limit_s * (nodes / last.nodes) ** 1.5 if listed else 0.0
    return max(procedure.step_s, min(round(1.3 * expected_s), LIST_STEP_S))


def _fill_s(steps: Sequence[Step], nodes: int) -> float:
    """How long it will take to reach a size, at the average rate so far."""
    last = steps[-1]
    missing = nodes if nodes < last.nodes or last.fatal else nodes - last.nodes
    return missing * sum(step.fill_s for step in steps) / max(sum(step.added_nodes for step in steps), 1)
