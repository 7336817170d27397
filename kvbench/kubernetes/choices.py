"""Whether a choice of kube-scheduler's is right where it looks at a part of the nodes.

It goes through the nodes from where the last search ended until enough of them fit, and takes the best of these. Where
a search began cannot be seen from outside. So a choice is right when the pod may run there and when there is a
beginning from which no node looked at is better. Scores depend on the nodes that a node is compared with: they are
worked out for each beginning.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import NamedTuple

import numpy as np

from kvbench.kubernetes.versions import CURRENT, VersionRules
from kvbench.sched.plain import score, wanted
from kvbench.sched.reasons import TEXTS, reject_all
from kvbench.sched.scheduler import Scheduler
from kvbench.sched.state import Column, Reason, State


@dataclass(frozen=True)
class Wrong:
    """A choice that is not right, and what would have been."""

    pod: str
    node: str
    """Empty: the pod was placed nowhere."""
    reason: str
    """Why it was not allowed; empty: it was, and is not among the best."""
    score: int | None
    better: str
    """Empty: there is none, or fewer pods should have given way."""
    better_score: int | None

    def __str__(self) -> str:
        would = f"; {self.better} would have {self.better_score}" if self.better else ""
        if not self.node:
            return f"{self.pod}: placed nowhere{would}"
        if self.reason:
            return f"{self.pod}: {self.node} was not right ({self.reason}){would}"
        return f"{self.pod}: {self.node} has a score of {self.score}{would}"


class Standing(NamedTuple):
    """A node's score beside the best, among nodes looked at together."""

    score: int
    best: int
    best_score: int


def enough_of(scheduler: Scheduler) -> int:
    """The number of fitting nodes at which a search ends; 0 when all nodes are looked at."""
    nodes = len(scheduler.nodes)
    enough = int(wanted(nodes, int(scheduler.state.general[0]["percentage"])))
    return enough if enough < nodes else 0


def examine(
    scheduler: Scheduler, pod: int, name: str, node: int, enough: int, rules: VersionRules = CURRENT
) -> Wrong | None:
    """Judge the choice of ``node`` (-1: none) for ``pod``, which has not been placed yet. None: it is right."""
    state, spec = scheduler.state, int(scheduler.state.pods.spec[pod])
    reasons = rejections(scheduler, spec)
    offsets = rules.score_offsets(state, spec)
    fitting = in_order(state, reasons == Reason.FITS)
    if node >= 0 and reasons[node] == Reason.FITS:
        found = standing(state, spec, node, fitting, enough, offsets)
        if found.score == found.best_score:
            return None
        better = scheduler.nodes[found.best].name
        return Wrong(name, scheduler.nodes[node].name, "", found.score, better, found.best_score)
    if node < 0 and not len(fitting):
        return None
    best = compared(state, spec, int(fitting[0]), fitting[:enough], offsets) if len(fitting) else None
    return Wrong(
        pod=name,
        node=scheduler.nodes[node].name if node >= 0 else "",
        reason=rejection_text(scheduler, spec, node, Reason(int(reasons[node]))) if node >= 0 else "",
        score=None,
        better=scheduler.nodes[best.best].name if best else "",
        better_score=best.best_score if best else None,
    )


def rejections(scheduler: Scheduler, spec: int) -> Column:
    """By node, the Reason why a pod cannot run there as things are."""
    reasons = np.zeros(len(scheduler.nodes), np.int64)
    reject_all(scheduler.state, spec, reasons)
    return reasons


def in_order(state: State, fits: Column) -> Column:
    """Positions of the nodes that fit, from where kvbench's own engine would begin."""
    general = state.general[0]
    order = np.roll(np.arange(len(fits)), -int(general["next_node"]))
    return order[fits[order]]


def standing(state: State, spec: int, node: int, fitting: Column, enough: int, offsets: Column) -> Standing:
    """``node`` among those nodes looked at together that suit it best."""
    place = int(np.flatnonzero(fitting == node)[0])
    found: Standing | None = None
    for first in beginnings(place, len(fitting), enough):
        sample = np.roll(fitting, -first)[:enough]
        now = compared(state, spec, node, sample, offsets)
        if found is None or now.best_score - now.score < found.best_score - found.score:
            found = now
        if found.score == found.best_score:
            break
    assert found is not None
    return found


def beginnings(place: int, fitting: int, enough: int) -> Iterable[int]:
    """Where searches begin that come by the fitting node at ``place``: the likeliest, at 0, comes first."""
    if fitting <= enough:
        return (0,)
    return sorted((place - before) % fitting for before in range(enough))


def compared(state: State, spec: int, node: int, sample: Column, offsets: Column) -> Standing:
    """``node`` among the nodes of ``sample``. ``offsets`` are added to the scores, by node."""
    state.work.found[: len(sample)] = sample
    score(state, spec, len(sample))
    state.work.total[sample] += offsets[sample]
    totals = state.work.total[sample]
    best = int(np.argmax(totals))
    return Standing(int(state.work.total[node]), int(sample[best]), int(totals[best]))


def rejection_text(scheduler: Scheduler, spec: int, node: int, reason: Reason) -> str:
    """Why a pod cannot run on a node, in kube-scheduler's words."""
    if reason != Reason.RESOURCES:
        return TEXTS[reason]
    nodes, count = scheduler.state.nodes, len(scheduler.nodes)
    left = (nodes.allocatable - nodes.requested).reshape(-1, count)[:, node]
    request = scheduler.state.specs.request.reshape(-1, len(left))[spec]
    short = [name for name, has, wants in zip(scheduler.resources, left, request, strict=True) if wants > max(has, 0)]
    full = ["Too many pods"] if nodes.pods[node] >= nodes.pods_max[node] else []
    return ", ".join([*(f"Insufficient {name}" for name in short), *full])
