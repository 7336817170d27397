"""Labels, selectors, taints and tolerations: what matches what, by Kubernetes' rules on text.

Called while columns are made, never for a decision.
"""

import re
from collections.abc import Iterable, Mapping

from kvbench.sched.objects import NAME_FIELD, HostPort, Pod, PodTerm, Requirement, Requirements, Taint, Toleration

ANY_ADDRESS = "0.0.0.0"
KEEPS_OFF = ("NoSchedule", "NoExecute")
"""Effects of taints that keep new pods off a node."""
WHOLE = re.compile(r"[+-]?[0-9]+")


def holds(requirement: Requirement, labels: Mapping[str, str]) -> bool:
    """Whether labels meet one requirement. A label that is not there meets NotIn."""
    value = labels.get(requirement.key)
    match requirement.operator:
        case "In":
            return value in requirement.values
        case "NotIn":
            return value not in requirement.values
        case "Exists":
            return value is not None
        case "DoesNotExist":
            return value is None
    number, bound = whole(value), whole(requirement.values[0])
    if number is None or bound is None:
        return False
    return number > bound if requirement.operator == "Gt" else number < bound


def whole(text: str | None) -> int | None:
    """A label's value as a whole number, None where it is none."""
    return int(text) if text is not None and WHOLE.fullmatch(text) else None


def all_hold(requirements: Requirements, labels: Mapping[str, str]) -> bool:
    """Whether labels meet all requirements."""
    return all(holds(each, labels) for each in requirements)


def term_matches(term: PodTerm, owner_namespace: str, namespace: str, labels: Mapping[str, str]) -> bool:
    """Whether a pod of ``namespace`` with ``labels`` is meant by a term of a pod of ``owner_namespace``."""
    if term.selector is None or namespace not in (term.namespaces or (owner_namespace,)):
        return False
    return all_hold(term.selector, labels)


def tolerates(tolerations: Iterable[Toleration], taint: Taint) -> bool:
    """Whether one of the tolerations covers the taint."""
    return any(
        each.effect in ("", taint.effect)
        and each.key in ("", taint.key)
        and (each.operator == "Exists" or each.value == taint.value)
        for each in tolerations
    )


def ports_conflict(one: HostPort, other: HostPort) -> bool:
    """Whether two pods on one node cannot have these ports."""
    if (one.port, one.protocol) != (other.port, other.protocol):
        return False
    return one.ip == other.ip or ANY_ADDRESS in (one.ip, other.ip)


def keeps_off(taints: Iterable[Taint], pod: Pod) -> bool:
    """Whether one of the taints forbids placing ``pod``."""
    return any(each.effect in KEEPS_OFF and not tolerates(pod.tolerations, each) for each in taints)


def pinned_names(pod: Pod) -> set[str]:
    """The nodes that a pod is restricted to by name; empty if it is not. kube-scheduler looks at no other node."""
    if pod.node_name:
        return {pod.node_name}
    names: set[str] = set()
    for term in pod.affinity or ():
        allowed = [set(each.values) for each in term if each.key == NAME_FIELD and each.operator == "In"]
        if not allowed:
            return set()
        names |= set.intersection(*allowed)
    return names
