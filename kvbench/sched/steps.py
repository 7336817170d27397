"""What happens to a cluster, step by step. Pods are positions in a workload; ``replay`` carries the steps out."""

from dataclasses import dataclass, field, replace
from typing import NamedTuple

from kvbench.jit.records import Numbers
from kvbench.sched.objects import Node


class SetNodes(NamedTuple):
    """These are the nodes from now on. Pods of nodes that are gone go with them."""

    nodes: tuple[Node, ...]


class Arrive(NamedTuple):
    """Pods are placed, those of higher priority first. Those that fit nowhere stay pending."""

    pods: Numbers


class Update(NamedTuple):
    """A pod changes: ``new`` takes the place of ``old``, on its node or among the pending pods."""

    old: int
    new: int


class Remove(NamedTuple):
    """A pod is deleted. If it ``lingers``, it keeps its node as a terminating pod does."""

    pod: int
    lingers: bool = False


class Retry(NamedTuple):
    """Pending pods and groups are tried again."""


class Expect(NamedTuple):
    """It is an error if one of these pods is still pending. ``where``: the file and line that waits for them."""

    pods: Numbers
    where: str


@dataclass(eq=False)
class Group:
    """Pods, or groups of pods, that arrive and are placed as a unit."""

    name: str
    min_count: int = 0
    """A gang: unless so many of its pods (or children) fit, none is placed."""
    topology_key: str = ""
    """All of it goes to nodes with one value of this label."""
    evicted_together: bool = False
    pods: list[int] = field(default_factory=list)
    children: list["Group"] = field(default_factory=list)

    def members(self) -> list[int]:
        """Its pods and those of its descendants."""
        return [*self.pods, *(pod for child in self.children for pod in child.members())]

    def snapshot(self) -> "Group":
        """A copy that later members do not change."""
        return replace(self, pods=[*self.pods], children=[child.snapshot() for child in self.children])


Step = SetNodes | Arrive | Update | Remove | Retry | Expect | Group
