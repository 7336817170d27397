"""Nodes and pods as the scheduler sees them, in Kubernetes' own terms. Resources are whole numbers: CPU in thousandths
of a core, everything else in the resource's unit (memory in bytes).
"""

from dataclasses import dataclass

Labels = tuple[tuple[str, str], ...]
"""Pairs of key and value, sorted."""
Resources = tuple[tuple[str, int], ...]
"""Pairs of a resource's name and an amount, sorted."""

HOSTNAME = "kubernetes.io/hostname"
ZONE = "topology.kubernetes.io/zone"
REGION = "topology.kubernetes.io/region"
NAME_FIELD = "field:metadata.name"
"""Stands for a node's name where a requirement has a label's key: no label is called so."""
UNSCHEDULABLE = "node.kubernetes.io/unschedulable"
"""Key of the taint that a pod must tolerate to be placed on a cordoned node."""
DEFAULT_CPU = 100
"""What scores count for a container that requests no CPU."""
DEFAULT_MEMORY = 200 * 1024 * 1024
"""The same for memory."""


@dataclass(frozen=True)
class Requirement:
    """A condition on one label. ``operator``: In, NotIn, Exists, DoesNotExist; of nodes' labels also Gt and Lt."""

    key: str
    operator: str
    values: tuple[str, ...] = ()


Requirements = tuple[Requirement, ...]
"""All have to hold; none at all holds always."""


@dataclass(frozen=True)
class Taint:
    """What keeps pods off a node unless they tolerate it. ``effect``: NoSchedule, PreferNoSchedule, NoExecute."""

    key: str
    value: str = ""
    effect: str = "NoSchedule"


@dataclass(frozen=True)
class Toleration:
    """Which taints a pod puts up with. Without key all keys, without effect all effects.

    ``operator``: Equal, Exists.
    """

    key: str = ""
    operator: str = "Equal"
    value: str = ""
    effect: str = ""


@dataclass(frozen=True)
class HostPort:
    """A port of the node that a pod takes for itself."""

    port: int
    protocol: str = "TCP"
    ip: str = "0.0.0.0"


@dataclass(frozen=True)
class PodTerm:
    """Pods that a pod wants to be near to, or away from, in a domain of ``topology_key``.

    ``selector`` None matches no pod. Without ``namespaces``, it is about those of the owner's. ``weight`` counts in
    preferred terms only, where it is negative for anti-affinity.
    """

    topology_key: str
    selector: Requirements | None
    namespaces: tuple[str, ...] = ()
    weight: int = 0


@dataclass(frozen=True)
class Spread:
    """A topology spread constraint; ``required`` is DoNotSchedule, else ScheduleAnyway.

    ``honors_affinity`` and ``honors_taints`` are nodeAffinityPolicy and nodeTaintsPolicy: which nodes are counted.
    """

    topology_key: str
    selector: Requirements | None
    max_skew: int = 1
    required: bool = True
    min_domains: int = 1
    honors_affinity: bool = True
    honors_taints: bool = False


@dataclass(frozen=True)
class Budget:
    """A disruption budget: pods of ``namespace`` that ``selector`` selects, of which ``least`` are to go on running."""

    namespace: str
    selector: Requirements
    least: int


@dataclass(frozen=True, slots=True)
class Node:
    """A machine of the cluster. ``resources`` is what pods may use of it; ``images``: names and bytes."""

    name: str
    resources: Resources
    pods_max: int = 110
    labels: Labels = ()
    taints: tuple[Taint, ...] = ()
    images: Resources = ()
    unschedulable: bool = False


@dataclass(frozen=True)
class Pod:
    """What makes one pod different from another to the scheduler: equal pods are equal objects.

    ``affinity``: node affinity's required terms, of which one has to hold; None where there are none.
    ``preferences``: node affinity's preferred terms with their weights.
    """

    requests: Resources = ()
    namespace: str = "default"
    labels: Labels = ()
    priority: int = 0
    preempts: bool = True
    containers: int = 1
    node_name: str = ""
    node_selector: Labels = ()
    affinity: tuple[Requirements, ...] | None = None
    preferences: tuple[tuple[int, Requirements], ...] = ()
    tolerations: tuple[Toleration, ...] = ()
    ports: tuple[HostPort, ...] = ()
    images: tuple[str, ...] = ()
    spreads: tuple[Spread, ...] = ()
    near: tuple[PodTerm, ...] = ()
    """Required pod affinity."""
    away: tuple[PodTerm, ...] = ()
    """Required pod anti-affinity."""
    preferred: tuple[PodTerm, ...] = ()
    """Preferred pod affinity and, with negative weights, anti-affinity."""
