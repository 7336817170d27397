"""Whether pods that gave way to another one had to."""

from collections.abc import Mapping

from kvbench.kubernetes.choices import Wrong, rejection_text, rejections
from kvbench.sched.placing import put_on, take_off
from kvbench.sched.scheduler import Scheduler
from kvbench.sched.state import Reason


def examine_victims(scheduler: Scheduler, pod: int, name: str, node: int, victims: Mapping[str, int]) -> Wrong | None:
    """Judge that ``victims`` left so that ``pod`` could run on ``node``, and take them off. None: it was right.

    They have to be of lower priority, the pod must fit nowhere before and on the node afterwards, and no more where one
    of them stays.
    """
    state, spec = scheduler.state, int(scheduler.state.pods.spec[pod])
    priority = state.specs.priority
    before = rejections(scheduler, spec)
    problems = [f"{scheduler.nodes[before.argmin()].name} had room"] if before.min() == Reason.FITS else []
    for victim, number in victims.items():
        if priority[state.pods.spec[number]] >= priority[spec]:
            problems.append(f"{victim} was evicted although its priority is not lower")
        if state.pods.node[number] != node:
            problems.append(f"{victim} was evicted although it ran on another node")
    where = {number: int(state.pods.node[number]) for number in victims.values()}
    for number in where:
        take_off(state, number)
    if reason := rejections(scheduler, spec)[node]:
        problems.append(rejection_text(scheduler, spec, node, Reason(int(reason))))
    else:
        for victim, number in victims.items():
            put_on(state, number, where[number])
            if rejections(scheduler, spec)[node] == Reason.FITS:
                problems.append(f"{victim} was evicted unnecessarily")
            take_off(state, number)
    return Wrong(name, scheduler.nodes[node].name, "; ".join(problems), None, "", None) if problems else None
