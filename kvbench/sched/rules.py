"""Rules about other pods, as rows of counts: which rows a pod reads, and which it is counted in where it runs.

Ports, spreading and affinity are all of one form: so many pods of some kind are in a node's domain. Pods that are there
already have a say, too: those that stay away from the newcomer, and those that would like it near. Where a row counts
these, it is the newcomer that has to match the term.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from typing import Any

import numpy as np

from kvbench.jit.records import R, Table, new_table
from kvbench.sched.labels import Kinds, NodeLabels
from kvbench.sched.matching import all_hold, ports_conflict, term_matches
from kvbench.sched.objects import HOSTNAME, HostPort, Pod, PodTerm, Requirements, Spread
from kvbench.sched.state import Column, Rule, RuleKind, Share

Amount = Callable[[Pod], int]
"""How much a pod adds to a row."""


@dataclass(frozen=True)
class PodRule:
    """A ``Rule`` record before it is written to its table."""

    kind: RuleKind
    row: int
    amount: int = 0
    own: bool = False
    domains_min: int = 1


class PodIndex:
    """Pods by label, so that thousands of selectors need not each look at thousands of pods."""

    def __init__(self, pods: Sequence[Pod]) -> None:
        self.pods = pods
        self._by_label: defaultdict[tuple[str, str], list[int]] = defaultdict(list)
        for position, pod in enumerate(pods):
            for label in pod.labels:
                self._by_label[label].append(position)

    def candidates(self, selector: Requirements | None) -> Sequence[int]:
        """Positions that include all pods that match."""
        exact = (each for each in selector or () if each.operator == "In" and len(each.values) == 1)
        found: list[Sequence[int]] = [self._by_label[each.key, each.values[0]] for each in exact]
        return min(found, key=len, default=range(len(self.pods)))


@dataclass
class Rules:
    """Rows, and the domains that they count by, as pods turn out to need them."""

    labels: NodeLabels
    index: PodIndex
    topologies: list[Column] = field(default_factory=list)
    """By topology: the domain of each node."""
    rows: list[tuple[int, Amount, Sequence[int]]] = field(default_factory=list)
    """Topology, what a pod adds, and the only pods that may add anything."""
    _numbers: dict[Any, int] = field(default_factory=dict)

    def topology(self, key: str, scope: Column | None = None) -> int:
        """The domains that a label makes, among the nodes of ``scope``; without ``key`` each node is one."""
        name = ("topology", key, None if scope is None else scope.tobytes())
        if name not in self._numbers:
            count = len(self.labels.nodes)
            values = self.labels.label(key).where(lambda value: value is not None) if key else np.ones(count, np.bool_)
            inside = values if scope is None else values & scope
            code = self.labels.label(key).code if key else np.arange(count)
            domain = np.full(count, -1, np.int32)
            domain[inside] = Kinds(code[inside].tolist()).code
            self._numbers[name] = len(self.topologies)
            self.topologies.append(domain)
        return self._numbers[name]

    def row(self, name: tuple[Any, ...], topology: int, amount: Amount, candidates: Sequence[int]) -> int:
        """The row that counts ``amount`` by ``topology``; ``name`` tells what is counted."""
        full = ("row", *name, topology)
        if full not in self._numbers:
            self._numbers[full] = len(self.rows)
            self.rows.append((topology, amount, candidates))
        return self._numbers[full]

    def own(self, pod: Pod, selected: Column) -> list[PodRule]:
        """Rules that the pod itself brings; ``selected``: the nodes that its selector and affinity allow."""
        return [*self._ports(pod), *self._spreads(pod, selected), *self._near(pod), *self._away(pod), *self._likes(pod)]

    def _ports(self, pod: Pod) -> Iterable[PodRule]:
        for port in pod.ports:
            row = self.row(("port", port), self.topology(""), takes(port), self.index.candidates(()))
            yield PodRule(RuleKind.PORT, row)

    def _spreads(self, pod: Pod, selected: Column) -> Iterable[PodRule]:
        for required, kind in ((True, RuleKind.SPREAD), (False, RuleKind.SPREAD_SCORE)):
            spreads = [each for each in pod.spreads if each.required == required]
            labelled = self.labels.having(each.topology_key for each in spreads)
            for each in spreads:
                scope = labelled & selected if each.honors_affinity else labelled
                if each.honors_taints:
                    scope = scope & self.labels.tolerated(pod)
                # What prefers few pods on a node looks at the node itself, whatever its label says.
                key = "" if each.topology_key == HOSTNAME and not required else each.topology_key
                amount = spread_counts(each, pod.namespace)
                name = ("spread", each.selector, pod.namespace)
                row = self.row(name, self.topology(key, scope), amount, self.index.candidates(each.selector))
                yield PodRule(kind, row, each.max_skew, amount(pod) > 0, each.min_domains)

    def _near(self, pod: Pod) -> Iterable[PodRule]:
        terms = tuple((term.selector, term.namespaces or (pod.namespace,)) for term in pod.near)
        amount = matches_all(pod.near, pod.namespace)
        for term in pod.near:
            candidates = self.index.candidates(term.selector)
            row = self.row(("near", terms), self.topology(term.topology_key), amount, candidates)
            yield PodRule(RuleKind.AFFINITY, row, own=amount(pod) > 0)

    def _away(self, pod: Pod) -> Iterable[PodRule]:
        for term in pod.away:
            yield PodRule(RuleKind.ANTI_AFFINITY, self._matching(term, pod.namespace))

    def _likes(self, pod: Pod) -> Iterable[PodRule]:
        for term in pod.preferred:
            yield PodRule(RuleKind.PREFERENCE, self._matching(term, pod.namespace), term.weight)

    def _matching(self, term: PodTerm, namespace: str) -> int:
        name = ("matching", term.selector, term.namespaces or (namespace,))
        amount = matches_all((term,), namespace)
        return self.row(name, self.topology(term.topology_key), amount, self.index.candidates(term.selector))

    def others(self) -> list[list[PodRule]]:
        """By pod, the rules that come of the terms of all pods, wherever one of those runs."""
        pods = self.index.pods
        found: list[list[PodRule]] = [[] for _ in pods]
        for kind, terms_of in ((RuleKind.EXISTING_ANTI_AFFINITY, kept_away), (RuleKind.PREFERENCE, liked)):
            owners_of: defaultdict[PodTerm, set[int]] = defaultdict(set)
            for position, owner in enumerate(pods):
                for term in terms_of(owner):
                    owners_of[stated(term, owner)].add(position)
            for term, positions in owners_of.items():
                row = self.row((kind, term), self.topology(term.topology_key), owners(term, terms_of), [*positions])
                matches = matches_all((term,), "")
                for position in self.index.candidates(term.selector):
                    if matches(pods[position]):
                        found[position].append(PodRule(kind, row, 1))
        return found

    def shares(self) -> list[list[tuple[int, int]]]:
        """By pod, the rows that it is counted in, and how much it adds."""
        found: list[list[tuple[int, int]]] = [[] for _ in self.index.pods]
        for row, (_, amount, candidates) in enumerate(self.rows):
            for position in candidates:
                if added := amount(self.index.pods[position]):
                    found[position].append((row, added))
        return found


def takes(port: HostPort) -> Amount:
    """1 for pods that cannot share a node with one that has ``port``."""
    return lambda pod: int(any(ports_conflict(port, other) for other in pod.ports))


def spread_counts(spread: Spread, namespace: str) -> Amount:
    """1 for pods that a constraint of a pod of ``namespace`` is about.

    An empty selector counts no pod, as in kube-scheduler up to 1.37.
    """
    selector = spread.selector
    if not selector:
        return lambda pod: 0
    return lambda pod: int(pod.namespace == namespace and all_hold(selector, dict(pod.labels)))


def matches_all(terms: Sequence[PodTerm], namespace: str) -> Amount:
    """1 for pods that all terms of a pod of ``namespace`` mean."""
    return lambda pod: int(all(term_matches(each, namespace, pod.namespace, dict(pod.labels)) for each in terms))


def stated(term: PodTerm, owner: Pod) -> PodTerm:
    """A term that says which namespaces it is about, and nothing of its weight."""
    return PodTerm(term.topology_key, term.selector, term.namespaces or (owner.namespace,))


def kept_away(owner: Pod) -> Iterable[PodTerm]:
    """Terms of pods that a pod does not want near: nobody may come there."""
    return owner.away


def liked(owner: Pod) -> Iterable[PodTerm]:
    """Terms of pods that a pod is glad to have near, or not; a required one counts as a weight of 1."""
    required = (PodTerm(each.topology_key, each.selector, each.namespaces, 1) for each in owner.near)
    return (*required, *owner.preferred)


def owners(term: PodTerm, terms_of: Callable[[Pod], Iterable[PodTerm]]) -> Amount:
    """The summed weights with which a pod has ``term``; what has no weight counts 1."""
    return lambda pod: sum(each.weight or 1 for each in terms_of(pod) if stated(each, pod) == term)


def rule_table(rules: Sequence[Sequence[PodRule]]) -> Table[Rule]:
    """All rules, one pod's after the other's, each in the order of their kinds."""
    lines: list[tuple[int, ...]] = [
        (each.kind, each.row, each.amount, each.own, each.domains_min)
        for one in rules
        for each in sorted(one, key=lambda rule: rule.kind)
    ]
    return filled_table(Rule, lines)


def share_table(shares: Sequence[Sequence[tuple[int, int]]]) -> Table[Share]:
    """All shares, one pod's after the other's."""
    return filled_table(Share, [each for one in shares for each in one])


def filled_table(record: type[R], lines: list[tuple[int, ...]]) -> Table[R]:
    """A table of ``lines``. It has at least one record, so that kernels never see an empty array."""
    table = new_table(record, max(len(lines), 1))
    table[: len(lines)] = lines
    return table
