"""Has it judged where pods run when no store was read for it: the objects are made here, from the workload."""

from collections.abc import Iterable
from typing import NamedTuple

from kvbench.check.placement import Placements, Written
from kvbench.config.pods import PodsWorkload
from kvbench.control.manifests import node_text, shared_text

CHECKED_MAX = 50_000
"""Pods that are judged after a run: that takes seconds."""
CHECKED_NODES_MAX = 100_000


class Bound(NamedTuple):
    """A pod that runs."""

    key: str
    """Ends in its name."""
    spec: int
    """Which of the workload's it is."""
    node: str


def is_too_large(workload: PodsWorkload) -> bool:
    """Whether checking the placements after a run would take too long."""
    return len(workload.spec_of) > CHECKED_MAX or len(workload.nodes) > CHECKED_NODES_MAX


def judge_bound(workload: PodsWorkload, pods: Iterable[Bound]) -> tuple[int, list[str]]:
    """(pods judged, what is wrong with where they run). ``pods`` are in the order in which that was decided."""
    found = Placements(node_text(node) + b'"}}' for node in workload.nodes)
    texts = [shared_text(spec) for spec in workload.specs]
    for key, spec, node in pods:
        head = f'{{"status":{{"phase":"Running"}},"spec":{{"nodeName":"{node}",\n'.encode()
        name = f'"name":"{key.rpartition("/")[2]}"}},"kind":"Pod","apiVersion":"v1"}}'.encode()
        found.take(Written(key, head + texts[spec] + name))
    return len(found.pods), found.problems()
