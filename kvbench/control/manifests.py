"""Pods and nodes as Kubernetes' manifests say them, in JSON."""

import json
from collections.abc import Iterable
from functools import lru_cache
from json.encoder import encode_basestring_ascii as quoted
from typing import Any

from kvbench.control.plane import nodes
from kvbench.sched.objects import NAME_FIELD, Node, Pod, PodTerm, Requirement, Requirements, Resources, Taint

REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
PREFERRED = "preferredDuringSchedulingIgnoredDuringExecution"
Content = dict[str, Any]


def shared_text(pod: Pod) -> bytes:
    """What equal pods share, as the second line of their objects: the rest of their ``spec``, and their labels."""
    spec = ",".join(f"{json.dumps(key)}:{compact(value)}" for key, value in pod_spec(pod).items())
    metadata = f'"namespace":{json.dumps(pod.namespace)},"labels":{compact(dict(pod.labels))}'
    return f'{spec}}},"metadata":{{{metadata},\n'.encode()


def compact(value: Any) -> str:
    """JSON without blanks, on one line."""
    return json.dumps(value, separators=(",", ":"))


def filled(content: Content) -> Content:
    """Without keys whose value is empty."""
    return {key: value for key, value in content.items() if value not in ({}, [], "", None)}


def amounts(resources: Resources) -> Content:
    """Requests as quantities: CPU in thousandths."""
    return {name: f"{amount}m" if name == "cpu" else str(amount) for name, amount in resources}


def pod_spec(pod: Pod) -> Content:
    """A pod's ``spec`` but for ``nodeName``."""
    containers: list[Content] = [{"name": f"c{number}"} for number in range(max(pod.containers, 1))]
    for container, image in zip(containers, pod.images, strict=False):
        container["image"] = image
    if pod.requests:
        containers[0]["resources"] = {"requests": amounts(pod.requests)}
    if pod.ports:
        containers[0]["ports"] = [
            {"hostPort": port.port, "protocol": port.protocol, "hostIP": port.ip} for port in pod.ports
        ]
    return {
        "priority": pod.priority,
        **filled(
            {
                "preemptionPolicy": "" if pod.preempts else "Never",
                "nodeSelector": dict(pod.node_selector),
                "tolerations": [
                    filled({"key": each.key, "operator": each.operator, "value": each.value, "effect": each.effect})
                    for each in pod.tolerations
                ],
                "topologySpreadConstraints": [
                    {
                        "topologyKey": each.topology_key,
                        "maxSkew": each.max_skew,
                        "whenUnsatisfiable": "DoNotSchedule" if each.required else "ScheduleAnyway",
                        "minDomains": each.min_domains,
                        **({} if each.honors_affinity else {"nodeAffinityPolicy": "Ignore"}),
                        **({"nodeTaintsPolicy": "Honor"} if each.honors_taints else {}),
                        **selector(each.selector),
                    }
                    for each in pod.spreads
                ],
                "affinity": affinity(pod),
            }
        ),
        "containers": containers,
    }


def affinity(pod: Pod) -> Content:
    """``nodeAffinity``, ``podAffinity`` and ``podAntiAffinity``. The only node that will do is a field of the first."""
    required = pod.affinity
    if pod.node_name:
        name = Requirement(NAME_FIELD, "In", (pod.node_name,))
        required = tuple((name, *term) for term in required) if required is not None else ((name,),)
    attracted = [term for term in pod.preferred if term.weight >= 0]
    repelled = [term for term in pod.preferred if term.weight < 0]
    preferences = [{"weight": weight, "preference": node_term(term)} for weight, term in pod.preferences]
    return filled(
        {
            "nodeAffinity": filled(
                {
                    REQUIRED: {} if required is None else {"nodeSelectorTerms": [node_term(term) for term in required]},
                    PREFERRED: preferences,
                }
            ),
            "podAffinity": filled({REQUIRED: [*map(pod_term, pod.near)], PREFERRED: weighted(attracted)}),
            "podAntiAffinity": filled({REQUIRED: [*map(pod_term, pod.away)], PREFERRED: weighted(repelled)}),
        }
    )


def expressions(requirements: Requirements) -> list[Content]:
    """``matchExpressions``"""
    return [filled({"key": each.key, "operator": each.operator, "values": [*each.values]}) for each in requirements]


def node_term(term: Requirements) -> Content:
    """A term of node affinity; what it says of the node's name is a field."""
    fields = [{"key": "metadata.name", "operator": each.operator, "values": [*each.values]}
              for each in term if each.key == NAME_FIELD]  # fmt: skip
    labels = tuple(each for each in term if each.key != NAME_FIELD)
    return filled({"matchFields": fields, "matchExpressions": expressions(labels)})


def selector(requirements: Requirements | None) -> Content:
    """``labelSelector``; none at all selects nothing, one without requirements everything."""
    return {} if requirements is None else {"labelSelector": {"matchExpressions": expressions(requirements)}}


def pod_term(term: PodTerm) -> Content:
    """A term of pod affinity or anti-affinity."""
    return {
        "topologyKey": term.topology_key,
        **selector(term.selector),
        **filled({"namespaces": [*term.namespaces]}),
    }


def weighted(terms: Iterable[PodTerm]) -> list[Content]:
    """Preferred terms."""
    return [{"weight": abs(term.weight), "podAffinityTerm": pod_term(term)} for term in terms]


@lru_cache(maxsize=256)
def node_head(
    resources: Resources, pods: int, taints: tuple[Taint, ...], images: Resources, unschedulable: bool
) -> str:
    """A node's ``spec`` and ``status``, which most nodes share."""
    listed = [filled({"key": each.key, "value": each.value, "effect": each.effect}) for each in taints]
    status = {
        "allocatable": {**amounts(resources), "pods": str(pods)},
        "images": [{"names": [name], "sizeBytes": size} for name, size in images],
    }
    spec = (nodes.OPENING + nodes.changing(unschedulable)).decode() + compact(listed)[1:] + "}"
    return f'{spec},"status":{compact(status)}'


def node_text(node: Node) -> bytes:
    """A node's object up to the letters that fill it up; two braces close it behind them."""
    head = node_head(node.resources, node.pods_max, node.taints, node.images, node.unschedulable)
    labels = ",".join([f"{quoted(key)}:{quoted(value)}" for key, value in node.labels])
    return f'{head},"metadata":{{"name":{quoted(node.name)},"labels":{{{labels}}},"filler":"'.encode()
