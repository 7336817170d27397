"""Whether pods run where Kubernetes' rules allow it, judged by what the store holds.

Written from the rules alone: it shares no code with the schedulers. In go nodes' and pods' objects as the store returns
them, out come sentences about what is wrong. Pods that their kubelet has refused do not run and break no rule.
"""

import json
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any

PROBLEMS_MAX = 20
"""Sentences; of more, the number is told."""
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
CLOSING = ("node.kubernetes.io/unreachable", "node.kubernetes.io/unschedulable")
"""Taints that a node gets in the middle of a run. Pods that were there before may stay for a time."""
CORDON = {"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}
Content = Mapping[str, Any]


@dataclass(frozen=True)
class Written:
    """One version of a pod's object, or its deletion (``value`` None)."""

    key: str
    value: bytes | None
    writes: int = 0
    """How often the object was written up to this version; 0: not known."""
    created: int = 0
    """The store's revision when the object was created."""


def amount(name: str, quantity: str) -> int:
    """CPU in thousandths of a core, everything else as it is."""
    if name != "cpu":
        return int(quantity)
    return int(quantity[:-1]) if quantity.endswith("m") else 1000 * int(quantity)


def matches(expressions: Iterable[Content], labels: Mapping[str, str]) -> bool:
    """Whether labels meet all expressions."""
    for each in expressions:
        value, values = labels.get(each["key"]), each.get("values", [])
        match each["operator"]:
            case "In":
                met = value in values
            case "NotIn":
                met = value not in values
            case "Exists":
                met = value is not None
            case "DoesNotExist":
                met = value is None
            case "Gt":
                met = value is not None and value.lstrip("+-").isdigit() and int(value) > int(values[0])
            case _:
                met = value is not None and value.lstrip("+-").isdigit() and int(value) < int(values[0])
        if not met:
            return False
    return True


class Node:
    """A node and what runs there."""

    def __init__(self, value: bytes) -> None:
        content = json.loads(value)
        self.name = str(content["metadata"]["name"])
        self.labels: dict[str, str] = content["metadata"].get("labels", {})
        taints = content["spec"].get("taints", ())
        self.taints: list[Content] = [each for each in taints if each["key"] not in CLOSING]
        self.is_closed = len(self.taints) < len(taints)
        self.changed = 0
        """The store's revision when its object was last written."""
        if content["spec"].get("unschedulable") and not self.is_closed:
            self.taints.append(CORDON)
        self.has = {name: amount(name, each) for name, each in content["status"]["allocatable"].items()}
        self.used: Counter[str] = Counter()
        self.runs: Counter[Kind] = Counter()

    def add(self, kind: "Kind", sign: int) -> None:
        """A pod comes (1) or goes (-1)."""
        self.runs[kind] += sign
        self.used["pods"] += sign
        for name, requested in kind.requests.items():
            self.used[name] += sign * requested


@dataclass(eq=False)
class Kind:
    """What equal pods share."""

    content: Content
    requests: dict[str, int] = field(default_factory=dict)

    def __post_init__(self) -> None:
        for container in self.spec["containers"]:
            for name, quantity in container.get("resources", {}).get("requests", {}).items():
                self.requests[name] = self.requests.get(name, 0) + amount(name, quantity)

    @property
    def spec(self) -> Content:
        """The manifest's."""
        found: Content = self.content["spec"]
        return found

    @cached_property
    def labels(self) -> dict[str, str]:
        """The pods' labels."""
        return dict(self.content["metadata"].get("labels", {}))

    @cached_property
    def ports(self) -> set[tuple[int, str, str]]:
        """Ports of the node that each of them takes."""
        listed = (port for container in self.spec["containers"] for port in container.get("ports", ()))
        return {(port["hostPort"], port["protocol"], port["hostIP"]) for port in listed}

    def terms(self, name: str) -> list[Content]:
        """Required terms of ``podAffinity`` or ``podAntiAffinity``."""
        return list(self.spec.get("affinity", {}).get(name, {}).get(REQUIRED, ()))

    def is_meant(self, term: Content, owner: "Kind") -> bool:
        """Whether these pods are what a term, or a spread constraint, of ``owner`` is about."""
        namespaces = term.get("namespaces") or [owner.content["metadata"]["namespace"]]
        if "labelSelector" not in term or self.content["metadata"]["namespace"] not in namespaces:
            return False
        return matches(term["labelSelector"].get("matchExpressions", ()), self.labels)

    def tolerates(self, taint: Content) -> bool:
        """Whether a taint keeps these pods off no node."""
        return any(
            each.get("key", taint["key"]) == taint["key"]
            and each.get("effect", taint["effect"]) == taint["effect"]
            and (each.get("operator") == "Exists" or each.get("value", "") == taint.get("value", ""))
            for each in self.spec.get("tolerations", ())
        )

    def untolerated(self, node: Node) -> list[Content]:
        """The taints that keep these pods off a node."""
        return [each for each in node.taints if each["effect"] != "PreferNoSchedule" and not self.tolerates(each)]

    def spreads_over(self, node: Node, term: Content) -> bool:
        """Whether a spread constraint's inclusion policies count a node."""
        if term.get("nodeTaintsPolicy") == "Honor" and self.untolerated(node):
            return False
        return term.get("nodeAffinityPolicy") == "Ignore" or self.selects(node)

    def why_not_on(self, node: Node) -> str:
        """Why the node is no place for these pods whatever else runs there; empty when it is one."""
        if kept_off := self.untolerated(node):
            return f"does not tolerate the taint {kept_off[0]['key']}"
        return "" if self.selects(node) else "does not match the node's labels"

    def selects(self, node: Node) -> bool:
        """Whether the pods' node selector and required node affinity allow a node."""
        if any(node.labels.get(name) != value for name, value in self.spec.get("nodeSelector", {}).items()):
            return False
        affinity = self.spec.get("affinity", {}).get("nodeAffinity", {})
        if REQUIRED not in affinity:
            return True
        named = {"metadata.name": node.name}
        return any(
            term
            and matches(term.get("matchFields", ()), named)
            and matches(term.get("matchExpressions", ()), node.labels)
            for term in affinity[REQUIRED]["nodeSelectorTerms"]
        )


@dataclass
class Placed:
    """What is known of one pod."""

    kind: Kind
    node: str = ""
    failed: bool = False
    created: int = 0


class Placements:
    """Takes in what was written, in order; ``problems`` then says what is wrong.

    ``writes``: how often each bound pod may have been written; 0: that says nothing. ``alone``: one scheduler decided
    about all pods, so that rules about other pods hold as well; two that race can break them, in Kubernetes too.
    ``moved``: pods have left nodes that went away, so that what held when each pod came need not hold in the end.
    """

    def __init__(self, nodes: Iterable[bytes], writes: int = 0, alone: bool = True, moved: bool = False) -> None:
        self.nodes = {node.name: node for node in map(Node, nodes)}
        self.pods: dict[str, Placed] = {}
        self._writes = writes
        self._alone = alone
        self._moved = moved
        self._kinds: dict[bytes, Kind] = {}
        self._order: list[tuple[str, Placed, int]] = []
        """Key and pod, 1: it was bound, -1: it was deleted."""
        self._found: list[str] = []

    def take(self, written: Written) -> None:
        """One version of a pod."""
        known = self.pods.get(written.key)
        if written.value is None:
            if known is not None and known.node:
                self._order.append((written.key, known, -1))
            self.pods.pop(written.key, None)
            return
        first, shared, _ = written.value.split(b"\n", 2)
        # The first line with its braces closed is JSON by itself.
        head = json.loads(first.rstrip().removesuffix(b",") + b"}}")
        if shared not in self._kinds:
            self._kinds[shared] = Kind(json.loads(written.value))
        if known is None:
            known = self.pods[written.key] = Placed(self._kinds[shared], created=written.created)
        node = head["spec"]["nodeName"]
        if known.node and node != known.node:
            self._found.append(f"{written.key} was bound to {known.node}, and then to {node or 'none'}")
        if node and not known.node:
            self._order.append((written.key, known, 1))
        if node and self._writes and written.writes and written.writes != self._writes:
            self._found.append(f"{written.key} was written {written.writes} times, not {self._writes}")
        known.node = node
        # Unknown: it is to be deleted, and its node is away.
        known.failed = head["status"]["phase"] in ("Failed", "Unknown")

    def problems(self) -> list[str]:
        """What is wrong; empty when nothing is."""
        found = [*self._found, *self._of_nodes()]
        if self._alone:
            found += self._of_neighbours()
        more = len(found) - PROBLEMS_MAX
        return [*found[:PROBLEMS_MAX], *([f"{more:,} more"] if more > 0 else [])]

    def _of_nodes(self) -> Iterator[str]:
        """Pods put onto their nodes one after the other: each has to find room, and a node that suits it."""
        checked: dict[tuple[Kind, str], str] = {}
        for key, pod, sign in self._order:
            if pod.failed:
                continue
            node = self.nodes.get(pod.node)
            if node is None:
                yield f"{key} is bound to {pod.node}, which does not exist"
                continue
            node.add(pod.kind, sign)
            if sign < 0:
                continue
            if node.is_closed and pod.created > node.changed > 0:
                yield f"{key} runs on {node.name}, which accepted no new pods when this one was created"
            if (pod.kind, node.name) not in checked:
                checked[pod.kind, node.name] = pod.kind.why_not_on(node)
            if checked[pod.kind, node.name]:
                yield f"{key} runs on {node.name}, but {checked[pod.kind, node.name]}"
            for name in ("pods", *pod.kind.requests):
                if node.used[name] > node.has.get(name, 0) and pod.kind.requests.get(name, 1):
                    yield (
f"{key} runs on {node.name}, whose pods request {node.used[name]:,} of {name} out of"
                        f" {node.has.get(name, 0):,}"
)  # fmt: skip

    def _of_neighbours(self) -> Iterator[str]:
        """Ports, affinity, anti-affinity and spreading, as things are in the end."""
        running = {kind for node in self.nodes.values() for kind, count in node.runs.items() if count}
        has_deleted = self._moved or any(sign < 0 for _, _, sign in self._order)
        for node in self.nodes.values():
            ports = [port for kind, count in node.runs.items() for port in kind.ports for _ in range(count)]
            yield from (f"several pods on {node.name} have the port {port[0]}" for port in clashes(ports))
        for kind in running:
            for term in kind.terms("podAntiAffinity"):
                for domain, own, count in self._domains(kind, term):
                    if own and count - kind.is_meant(term, kind) > 0:
                        yield f"pods in {term['topologyKey']} {domain} violate pod anti-affinity"
            for term in kind.terms("podAffinity") if not has_deleted else ():
                for domain, own, count in self._domains(kind, term):
                    if own and not count:
                        yield f"pods in {term['topologyKey']} {domain} violate pod affinity"
            for term in kind.spec.get("topologySpreadConstraints", ()) if not has_deleted else ():
                yield from self._skewed(kind, term)

    def _domains(self, kind: Kind, term: Content) -> Iterator[tuple[str, int, int]]:
        """By domain of a term's topology: its name, pods of ``kind``, pods that the term means."""
        own: Counter[str] = Counter()
        meant: Counter[str] = Counter()
        for node in self.nodes.values():
            domain = node.labels.get(term["topologyKey"])
            if domain is not None:
                own[domain] += node.runs[kind]
                meant[domain] += sum(count for other, count in node.runs.items() if other.is_meant(term, kind))
        yield from ((domain, own[domain], meant[domain]) for domain in own)

    def _skewed(self, kind: Kind, term: Content) -> Iterator[str]:
        """A constraint that forbids; the counts only grew, so what held when each pod came holds in the end."""
        if term["whenUnsatisfiable"] != "DoNotSchedule" or not any(term.get("labelSelector", {}).values()):
            return  # An empty selector counts no pods.
        names = [each["topologyKey"] for each in kind.spec["topologySpreadConstraints"]
                 if each["whenUnsatisfiable"] == "DoNotSchedule"]  # fmt: skip
        counts: dict[str, int] = defaultdict(int)
        homes: set[str] = set()
        for node in self.nodes.values():
            if kind.spreads_over(node, term) and all(name in node.labels for name in names):
                domain = node.labels[term["topologyKey"]]
                counts[domain] += sum(count for other, count in node.runs.items() if other.is_meant(term, kind))
                if node.runs[kind]:
                    homes.add(domain)
        least = 0 if len(counts) < term.get("minDomains", 1) else min(counts.values(), default=0)
        for domain in homes if kind.is_meant(term, kind) else ():
            if counts[domain] - least > term["maxSkew"]:
                yield (
                    f"{counts[domain]:,} pods in {term['topologyKey']} {domain} against {least:,} elsewhere exceed"
                    " maxSkew"
                )


def clashes(ports: list[tuple[int, str, str]]) -> list[tuple[int, str, str]]:
    """Ports that cannot be on one node with another one of the list."""
    found = []
    for place, (number, protocol, address) in enumerate(ports):
        for other in ports[:place]:
            if other[:2] == (number, protocol) and (other[2] == address or "0.0.0.0" in (other[2], address)):
                found.append((number, protocol, address))
    return found
