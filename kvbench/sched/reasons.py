"""Why a pod fits nowhere, in the words of kube-scheduler's events."""

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from typing import Any, TypeVar

import numpy as np

from kvbench.jit import kernel
from kvbench.jit.records import Numbers
from kvbench.sched.filters import prepare, rejection
from kvbench.sched.state import Reason, State

PodKey = TypeVar("PodKey")
SPREAD = "node(s) didn't match pod topology spread constraints"
TEXTS = {
    Reason.UNSCHEDULABLE: "node(s) were unschedulable",
    Reason.NODE_NAME: "node(s) didn't satisfy plugin(s) [NodeAffinity]",
    Reason.TAINT: "node(s) had untolerated taint(s)",
    Reason.NODE_AFFINITY: "node(s) didn't match Pod's node affinity/selector",
    Reason.PORTS: "node(s) didn't have free ports for the requested pod ports",
    Reason.SPREAD_LABEL: f"{SPREAD} (missing required label)",
    Reason.SPREAD: SPREAD,
    Reason.AFFINITY: "node(s) didn't match pod affinity rules",
    Reason.ANTI_AFFINITY: "node(s) didn't match pod anti-affinity rules",
    Reason.EXISTING_ANTI_AFFINITY: "node(s) didn't satisfy existing pods anti-affinity rules",
}


@kernel
def reject_all(state: State, spec: int, reasons: Numbers) -> None:
    """Set ``reasons``, by node, for a pod of ``spec``."""
    prepare(state, spec)
    for node in range(state.general[0]["nodes"]):
        reasons[node] = rejection(state, spec, node)


def explain(state: State, spec: int, resources: Sequence[str]) -> str:
    """``0/N nodes are available``, and how many lack what. A node that lacks several resources counts for each."""
    general = state.general[0]
    nodes = int(general["nodes"])
    reasons = np.zeros(nodes, np.int64)
    reject_all(state, spec, reasons)
    counts = Counter({TEXTS[reason]: int(np.sum(reasons == reason)) for reason in TEXTS})
    short = reasons == Reason.RESOURCES
    counts["Too many pods"] = int(np.sum(short & (state.nodes.pods >= state.nodes.pods_max)))
    left = (state.nodes.allocatable - state.nodes.requested).reshape(len(resources), nodes)
    for position, name in enumerate(resources):
        request = state.specs.request[spec * len(resources) + position]
        counts[f"Insufficient {name}"] = int(np.sum(short & (request > 0) & (left[position] < request)))
    # Kubernetes sorts the lines as text.
    lines = sorted(f"{count} {text}" for text, count in counts.items() if count)
    return f"0/{nodes} nodes are available: {', '.join(lines)}."


def by_reason(unplaced: Mapping[PodKey, str], name_of: Callable[[PodKey], str]) -> list[dict[str, Any]]:
    """For each reason, the commonest first: how many pods fit nowhere, and the first of them."""
    first = {reason: pod for pod, reason in reversed(list(unplaced.items()))}
    counts = Counter(unplaced.values()).most_common()
    return [{"pods": count, "first": name_of(first[reason]), "reason": reason} for reason, count in counts]
