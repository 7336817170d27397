"""The conclusion that the steps of a search support."""

from collections.abc import Sequence
from dataclasses import dataclass

from kvbench.capacity import search
from kvbench.capacity.search import Procedure
from kvbench.capacity.steps import Step

SERVICE_LEVEL, CLIENT, MAX_NODES, BUDGET = "service level", "client", "max nodes", "budget"
BUSY, UNFINISHED = "busy machine", "unfinished"
CLIENT_THREAD_MAX = 0.9
"""A client thread that is busier than this may have caused the delays itself."""


@dataclass(frozen=True)
class Answer:
    """A range of cluster sizes, and what ends it."""

    low: int
    """The size that was carried; 0 if none was."""
    high: int | None
    """The size that was not carried, or would not fit; None if the store's limit was not found."""
    limit: str
    """One of this module's constants, or a value of ``Step.fatal``."""
    evidence: Step | None = None
    """The step that shows the limit."""
    projected: bool = False
    """Whether ``high`` is extrapolated from the use of space."""
    rough: bool = True
    """Whether ``low`` lacks a confirmation."""

    @property
    def has_verdict(self) -> bool:
        """Whether the range is a statement about the store."""
        return self.limit not in (BUSY, UNFINISHED) and bool(self.low or self.high)


def answer_of(steps: Sequence[Step], procedure: Procedure, finished: bool = True) -> Answer:
    """What may be said after these steps."""
    low, high = search.bracket(steps)
    if not finished or not steps:
        return Answer(low, None, UNFINISHED)
    last = steps[-1]
    if not last.counts and (last.confirms or high is None or search.is_machine_busy(steps)):
        return Answer(low, None, BUSY, last)
    rough = not last.confirmed
    if last.confirms:
        low = last.nodes if last.passed else 0
    if not low and high is None:
        return Answer(0, None, BUDGET, last)
    if rough and low:
        # A short step can pass at a size whose history would not fit later.
        carried = [step for step in steps if step.nodes == low and step.passed][-1]
        if not _fits(carried):
            return _limited_by_space(carried, procedure)
    failures = [step for step in steps if step.counts and not step.passed]
    # If the budget ended a best of three, its one failure is the only upper bound there is.
    high = high or min((step.nodes for step in failures if search.verdict(steps, step.nodes) is None), default=None)
    if high is not None:
        failure = [step for step in failures if step.nodes == high][-1]
        if not failure.fatal and failure.cpu.client_thread > CLIENT_THREAD_MAX:
            return Answer(low, None, CLIENT, failure, rough=rough)
        return Answer(low, high, failure.fatal or SERVICE_LEVEL, failure, rough=rough)
    largest = [step for step in steps if step.passed and not step.confirms][-1]
    if largest.nodes >= procedure.max_nodes and _fits(largest):
        return Answer(low, None, MAX_NODES, last, rough=rough)
    if not search.is_at_ceiling(largest, procedure):
        return Answer(low, None, BUDGET, last, rough=rough)
    return _limited_by_space(last, procedure)


def _fits(step: Step) -> bool:
    return all(space.full_at_nodes >= step.nodes for space in step.space.values())


def _limited_by_space(step: Step, procedure: Procedure) -> Answer:
    """The range up to the size at which ``step`` projects the scarcest space to be full."""
    name, space = min(step.space.items(), key=lambda item: item[1].full_at_nodes)
    low = step.nodes if step.confirmed else min(step.nodes, search.ceiling(step, procedure))
    high = max(search.rounded(space.full_at_nodes), low)
    return Answer(low, high, name, step, projected=True, rough=not step.confirmed)


@dataclass(frozen=True)
class Ratio:
    """One cluster size divided by another."""

    estimate: float
    """Of the sizes that were carried."""
    least: float | None
    most: float | None
    """The extremes that the two ranges allow; None where a range is open."""


def ratio_of(baseline: Answer, candidate: Answer) -> Ratio | None:
    """Candidate over baseline; None unless both carried some size."""
    if not all(each.has_verdict and each.low for each in (baseline, candidate)):
        return None
    return Ratio(
        candidate.low / baseline.low,
        candidate.low / baseline.high if baseline.high else None,
        candidate.high / baseline.low if candidate.high else None,
    )
