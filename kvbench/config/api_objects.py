"""Nodes and pods as Kubernetes' API has them, reduced to what kvbench's schedulers look at."""

import json
from collections import Counter
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import replace
from functools import lru_cache
from typing import Any

from kvbench.config import pods_keys as keys
from kvbench.config.pods import read_pod
from kvbench.config.quantities import amount
from kvbench.config.source import ConfigError, Document
from kvbench.config.table import Table
from kvbench.sched.objects import Labels, Node, Pod, Resources, Taint
from kvbench.sched.state import MEMORY_MAX

Content = dict[str, Any]
RULES = ("affinity", "topologySpreadConstraints", "tolerations", "nodeSelector", "priority", "preemptionPolicy")
"""Fields of a pod's spec that a workload's [[pods]] has under the same name."""


@contextmanager
def reading(where: str) -> Iterator[None]:
    """Report an object that does not have the API's shape as a ConfigError."""
    try:
        yield
    except KeyError as problem:
        raise ConfigError(f"{where}: the field {problem} is missing") from None
    except ValueError as problem:
        raise ConfigError(f"{where}: {problem}") from None
    except (AttributeError, IndexError, TypeError) as problem:
        raise ConfigError(f"{where}: a field has the wrong type ({problem})") from None


def nested(content: Mapping[str, Any], *names: str) -> Any:
    """A nested field; an empty table where it is missing or null."""
    for name in names:
        content = content.get(name) or {}
    return content


def labels_of(content: Content) -> Labels:
    """An object's labels."""
    return tuple(sorted((key, str(value)) for key, value in nested(content, "metadata", "labels").items()))


@lru_cache(maxsize=4096)
def _amount(name: str, value: Any) -> int:
    try:
        # No node is larger, but some report their disks as if they were.
        return min(amount(name, value), MEMORY_MAX)
    except ValueError as problem:
        raise ValueError(f"{name} {problem}") from None


def _amounts(quantities: Content) -> Counter[str]:
    return Counter({name: _amount(name, value) for name, value in quantities.items()})


def _requested(holder: Content) -> Counter[str]:
    """A limit without a request counts as one."""
    return _amounts(nested(holder, "resources", "limits") | nested(holder, "resources", "requests"))


def requests_of(spec: Content) -> Resources:
    """A pod's effective requests: containers and sidecars, or the largest init container, plus the overhead."""
    running: Counter[str] = Counter()
    peak: Counter[str] = Counter()
    for container in nested(spec, "initContainers"):
        peak |= running + _requested(container)
        if container.get("restartPolicy") == "Always":
            running.update(_requested(container))
    for container in spec["containers"]:
        running.update(_requested(container))
    total = Counter({**running, **(running | peak), **_amounts(nested(spec, "resources", "requests"))})
    total.update(_amounts(nested(spec, "overhead")))
    return tuple(sorted(total.items()))


def node_of(content: Content) -> Node:
    """A node without its images."""
    room = _amounts(nested(content, "status", "allocatable") or nested(content, "status", "capacity"))
    taints = nested(content, "spec", "taints")
    return Node(
        name=str(content["metadata"]["name"]),
        pods_max=room.pop("pods", 110),
        resources=tuple(sorted(room.items())),
        labels=labels_of(content),
        taints=tuple(Taint(each["key"], each.get("value", ""), each["effect"]) for each in taints),
        unschedulable=bool(nested(content, "spec", "unschedulable")),
    )


class PodReader:
    """Reads pods. Their rules are checked like those of a workload file, once for all pods that share them."""

    def __init__(self, namespaces: Mapping[str, Labels]) -> None:
        """``namespaces``: the labels of every namespace, for namespace selectors."""
        self._namespaces = [{"name": name, "labels": dict(labels)} for name, labels in namespaces.items()]
        self._known: dict[str, Pod] = {}

    def read(self, content: Content, namespace: str, where: str) -> Pod:
        """A pod without its images and its node. Raises ConfigError."""
        spec = content["spec"]
        sidecars = [each for each in nested(spec, "initContainers") if each.get("restartPolicy") == "Always"]
        values = {name: spec[name] for name in RULES if name in spec}
        values["labels"] = dict(labels_of(content))
        values["containers"] = max(1, len(spec["containers"]))
        values["hostPorts"] = [
            {name: port[name] for name in keys.HOST_PORT if name in port}
            for container in (*spec["containers"], *sidecars)
            for port in nested(container, "ports")
            if port.get("hostPort")
        ]
        text = json.dumps(values)
        if text not in self._known:
            values = json.loads(text, object_hook=lambda table: _normalized(table, labels_of(content)))
            document = Document(where, {"spec": values, "namespaces": self._namespaces})
            self._known[text] = read_pod(Table(document, ("spec",), values, keys.PODS))
        return replace(self._known[text], namespace=namespace, requests=requests_of(spec))


def _normalized(table: Content, labels: Labels) -> Content:
    """Without null fields, and with mismatchLabelKeys merged into the selector as the API server does it."""
    table = {name: value for name, value in table.items() if value is not None}
    if (mismatch := table.pop("mismatchLabelKeys", ())) and "labelSelector" in table:
        others = [{"key": key, "operator": "NotIn", "values": [value]} for key, value in labels if key in mismatch]
        table["labelSelector"].setdefault("matchExpressions", []).extend(others)
    return table
