"""Where other versions of kube-scheduler differ from 1.36 and 1.37, whose rules kvbench's engines follow."""

from dataclasses import dataclass, replace

import numpy as np

from kvbench.jit.records import Numbers
from kvbench.sched.objects import NAME_FIELD, Pod, Requirement
from kvbench.sched.state import State
from kvbench.targets.running import TargetError
from kvbench.targets.versions import minor_version

OLDEST = (1, 34)
EVERY_POD = (Requirement(NAME_FIELD, "DoesNotExist"),)
"""A selector that is not empty and matches all pods."""


@dataclass(frozen=True)
class VersionRules:
    """The differences of one version."""

    absolute_balance: bool = False
    """Up to 1.35 a node scores by its balance with the pod on it, later by how much the pod improves that balance.
    Such versions choose other nodes than the engines (1.34 also draws among equals), so they are judged by score."""
    empty_selector_counts_all: bool = False
    """In topology spread constraints, from 1.38."""

    def adapt(self, pod: Pod) -> Pod:
        """The pod that an engine treats as this version treats ``pod``."""
        if not self.empty_selector_counts_all:
            return pod
        spreads = (replace(each, selector=EVERY_POD) if each.selector == () else each for each in pod.spreads)
        return replace(pod, spreads=tuple(spreads))

    def score_offsets(self, state: State, spec: int) -> Numbers:
        """By node, this version's score minus the engines' score."""
        nodes, resources = state.general[0]["nodes"], state.general[0]["resources"]
        request = state.specs.request[spec * resources :][:2, None]
        if not self.absolute_balance or not request.any():
            return np.zeros(nodes, np.int64)
        allocatable = state.nodes.allocatable.reshape(-1, nodes)[:2]
        requested = state.nodes.requested.reshape(-1, nodes)[:2]
        before, after = _balance(requested, allocatable), _balance(requested + request, allocatable)
        return np.asarray(after - (50 + (50 + after - before) // 2), np.int64)


CURRENT = VersionRules()


def _balance(requested: Numbers, allocatable: Numbers) -> Numbers:
    cpu, memory = np.minimum(requested / allocatable, 1.0)
    return np.array((1.0 - np.abs((cpu - memory) / 2.0)) * 100.0, np.int64)


def rules_of(version: str) -> VersionRules:
    """Raises TargetError for a version that is too old. A development build without a number counts as current."""
    minor = minor_version(version.partition("+")[0])
    if minor == (0, 0):
        return CURRENT
    if minor < OLDEST:
        raise TargetError(
            f"the choices of kube-scheduler {version} cannot be judged: kvbench knows the rules of 1.34 and later",
            "use a later version, or only measure this one: kvbench run WORKLOAD --target kubernetes",
        )
    return VersionRules(absolute_balance=minor < (1, 36), empty_selector_counts_all=minor >= (1, 38))
