"""Nodes and pods as an API server takes them, in JSON."""

import json
from collections.abc import Mapping
from typing import Any

from kvbench.control.manifests import amounts, compact, filled, pod_spec
from kvbench.sched.objects import Node, Pod

IMAGE = "kvbench.invalid/pause"
"""Of containers for which the workload names none: an API server wants one."""
FILLER_BYTES_MAX = 250_000
"""Kubernetes takes 256 KiB of annotations."""
NATIVE = ("cpu", "memory", "ephemeral-storage")
Content = dict[str, Any]


def node_object(node: Node) -> Content:
    """A node that says that it is ready."""
    room = {**amounts(node.resources), "pods": str(node.pods_max)}
    taints = [filled({"key": each.key, "value": each.value, "effect": each.effect}) for each in node.taints]
    return {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {"name": node.name, "labels": dict(node.labels)},
        "spec": filled({"unschedulable": node.unschedulable or None, "taints": taints}),
        "status": {
            "capacity": room,
            "allocatable": room,
            "conditions": [{"type": "Ready", "status": "True"}],
            "images": [{"names": [name], "sizeBytes": size} for name, size in node.images],
        },
    }


def pod_object(pod: Pod) -> Content:
    """A pod without a name, with what an API server asks for beyond what a scheduler looks at."""
    spec = pod_spec(pod)
    first, *others = spec["containers"]
    for container in others:
        # The first one requests it all; of a container that says nothing, scores would count 100m and 200Mi.
        nothing = {name: "0" for name in first.get("resources", {}).get("requests", {}) if name in ("cpu", "memory")}
        container["resources"] = {"requests": nothing}
    for container in spec["containers"]:
        container.setdefault("image", IMAGE)
        requests: Mapping[str, str] = container.get("resources", {}).get("requests", {})
        # What is no resource of Kubernetes' own cannot be overcommitted.
        limits = {name: amount for name, amount in requests.items() if name not in NATIVE}
        if limits:
            container["resources"]["limits"] = limits
        for port in container.get("ports", ()):
            port["containerPort"] = port["hostPort"]
    for constraint in spec.get("topologySpreadConstraints", ()):
        if constraint["whenUnsatisfiable"] != "DoNotSchedule":
            del constraint["minDomains"]
    # Nobody would end the containers of a pod that gives way to another one.
    spec["terminationGracePeriodSeconds"] = 0
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"namespace": pod.namespace, "labels": dict(pod.labels)},
        "spec": spec,
    }


class PodText:
    """The text of pods that differ in nothing but their names."""

    def __init__(self, content: Content, size_bytes: int = 0) -> None:
        """``size_bytes``: length of an object, reached by an annotation; 0: as it is."""
        metadata = {name: value for name, value in content["metadata"].items() if name not in ("name", "generateName")}
        rest = {name: value for name, value in content.items() if name != "metadata"}
        self.namespace = str(metadata.get("namespace", "default"))
        missing = min(size_bytes - len(compact({**rest, "metadata": metadata})) - 64, FILLER_BYTES_MAX)
        if missing > 0:
            metadata["annotations"] = {**metadata.get("annotations", {}), "kvbench/filler": "." * missing}
        self._head = f'{{"metadata":{{{compact(metadata)[1:-1]},"name":'.encode()
        self._tail = f"}},{compact(rest)[1:]}".encode()

    def named(self, name: str) -> bytes:
        """The object of one pod."""
        return self._head + json.dumps(name).encode() + self._tail
