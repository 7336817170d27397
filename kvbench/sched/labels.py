"""What nodes say of themselves, as columns: each different value is looked at once, however many nodes have it."""

from collections.abc import Callable, Hashable, Iterable, Sequence
from functools import cached_property
from typing import Any

import numpy as np
import numpy.typing as npt

from kvbench.sched.matching import holds, keeps_off, pinned_names, tolerates
from kvbench.sched.objects import (
    NAME_FIELD,
    REGION,
    UNSCHEDULABLE,
    ZONE,
    Node,
    Pod,
    Requirement,
    Requirements,
    Taint,
)
from kvbench.sched.state import Column, Reason

MIB = 1 << 20
IMAGES_MIN = 23 * MIB
"""Images of fewer bytes make no difference."""
IMAGES_MAX = 1000 * MIB
"""Nor do more bytes than this, per container."""


def by_zone(nodes: Sequence[Node]) -> list[Node]:
    """Nodes in the order in which the scheduler goes through them: one of each zone in turn."""
    zones: dict[tuple[str | None, str | None], list[Node]] = {}
    for node in nodes:
        labels = dict(node.labels)
        zones.setdefault((labels.get(REGION), labels.get(ZONE)), []).append(node)
    longest = max(map(len, zones.values()), default=0)
    return [zone[turn] for turn in range(longest) for zone in zones.values() if turn < len(zone)]


class Kinds:
    """A column of any values: the different ones, and which of them each node has."""

    def __init__(self, values: Iterable[Hashable]) -> None:
        numbers: dict[Hashable, int] = {}
        self.code = np.array([numbers.setdefault(value, len(numbers)) for value in values], np.int64)
        self.different: list[Any] = list(numbers)

    def where(self, test: Callable[[Any], Any], kind: npt.DTypeLike = np.bool_) -> Column:
        """``test`` of each node's value."""
        return np.array([test(value) for value in self.different], kind)[self.code]


class NodeLabels:
    """Questions about the labels, taints and images of all nodes. Answers are by node."""

    def __init__(self, nodes: Sequence[Node]) -> None:
        self.nodes = nodes
        self._labels: dict[str, Kinds] = {}
        self._taints = Kinds((node.taints, node.unschedulable) for node in nodes)
        self._images = Kinds(node.images for node in nodes)
        self._holders: dict[str, int] = {}
        for node in nodes:
            for image, _ in node.images:
                self._holders[image] = self._holders.get(image, 0) + 1

    @cached_property
    def names(self) -> dict[str, int]:
        """Each node's position, by name."""
        return {node.name: position for position, node in enumerate(self.nodes)}

    def label(self, key: str) -> Kinds:
        """The values of one label, None where it is missing."""
        if key not in self._labels:
            self._labels[key] = Kinds(
                node.name if key == NAME_FIELD else dict(node.labels).get(key) for node in self.nodes
            )
        return self._labels[key]

    def having(self, keys: Iterable[str]) -> Column:
        """Nodes with all of these labels."""
        found = np.ones(len(self.nodes), np.bool_)
        for key in keys:
            found &= self.label(key).where(lambda value: value is not None)
        return found

    def meeting(self, requirements: Requirements) -> Column:
        """Nodes that meet all requirements."""
        found = np.ones(len(self.nodes), np.bool_)
        for each in requirements:
            kinds = self.label(each.key)
            met = np.array([holds(each, labels_of(each, value)) for value in kinds.different], np.bool_)
            found &= met[kinds.code]
        return found

    def selected(self, pod: Pod) -> Column:
        """Nodes that the pod's node selector and required node affinity allow."""
        found = self.meeting(tuple(Requirement(key, "In", (value,)) for key, value in pod.node_selector))
        if pod.affinity is not None:
            allowed = np.zeros(len(self.nodes), np.bool_)
            for term in filter(None, pod.affinity):
                allowed |= self.meeting(term)
            found &= allowed
        return found

    def reasons(self, pod: Pod, selected: Column) -> Column:
        """The first Reason, of those that do not depend on other pods, why a node is no place for ``pod``."""
        cordon = Taint(UNSCHEDULABLE)

        def rejected(kind: tuple[tuple[Taint, ...], bool]) -> Reason:
            taints, unschedulable = kind
            if unschedulable and not tolerates(pod.tolerations, cordon):
                return Reason.UNSCHEDULABLE
            return Reason.TAINT if keeps_off(taints, pod) else Reason.FITS

        found = self._taints.where(rejected, np.uint8)
        found[(found == Reason.FITS) & ~selected] = Reason.NODE_AFFINITY
        if names := pinned_names(pod):
            found[self.label(NAME_FIELD).where(lambda name: name not in names)] = Reason.NODE_NAME
        return found

    def tolerated(self, pod: Pod) -> Column:
        """Nodes whose taints allow the pod."""
        return self._taints.where(lambda kind: not keeps_off(kind[0], pod))

    def avoided(self, pod: Pod) -> Column:
        """How many taints say that the pod had better not come."""
        return self._taints.where(
            lambda kind: sum(
                each.effect == "PreferNoSchedule" and not tolerates(pod.tolerations, each) for each in kind[0]
            ),
            np.int32,
        )

    def preferred(self, pod: Pod) -> Column:
        """The summed weights of the preferred node affinity that nodes meet."""
        found = np.zeros(len(self.nodes), np.int32)
        for weight, term in pod.preferences:
            if term:
                found += np.int32(weight) * self.meeting(term)
        return found

    def image_scores(self, pod: Pod) -> Column:
        """ImageLocality: 100 where the pod's images are there, are large, and are everywhere."""
        wanted = [full_name(image) for image in pod.images]
        most = IMAGES_MAX * max(pod.containers, 1)

        def score(images: tuple[tuple[str, int], ...]) -> int:
            sizes = dict(images)
            present = [(sizes[name], self._holders[name] / len(self.nodes)) for name in wanted if name in sizes]
            total = min(max(sum(int(size * spread) for size, spread in present), IMAGES_MIN), most)
            return 100 * (total - IMAGES_MIN) // (most - IMAGES_MIN)

        return self._images.where(score, np.int32)


def labels_of(requirement: Requirement, value: str | None) -> dict[str, str]:
    """Labels as far as one requirement looks at them."""
    return {} if value is None else {requirement.key: value}


def full_name(image: str) -> str:
    """An image's name with its tag."""
    return image if image.rfind(":") > image.rfind("/") else f"{image}:latest"
