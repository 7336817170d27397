"""Kubernetes' scheduling rules written the obvious way: one function for each filter and score."""

import math
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field

from kvbench.sched.objects import (
    HOSTNAME,
    NAME_FIELD,
    UNSCHEDULABLE,
    ZONE,
    Budget,
    Node,
    Pod,
    PodTerm,
    Requirement,
    Spread,
    Taint,
)

MIB = 1024 * 1024


@dataclass
class Machine:
    """A node and the pods on it."""

    node: Node
    pods: list["Placed"] = field(default_factory=list)

    @property
    def labels(self) -> dict[str, str]:
        return {**dict(self.node.labels), NAME_FIELD: self.node.name}

    def has(self, resource: str) -> int:
        return dict(self.node.resources).get(resource, 0)

    def requested(self, resource: str) -> int:
        return sum(dict(placed.pod.requests).get(resource, 0) for placed in self.pods)


@dataclass(frozen=True)
class Placed:
    """A pod that runs. Its number tells it from its equals, and who is older."""

    number: int
    pod: Pod


def in_zones(nodes: Iterable[Node]) -> list[Machine]:
    """One node of each zone in turn."""
    zones: dict[str | None, list[Node]] = {}
    for node in nodes:
        zones.setdefault(dict(node.labels).get(ZONE), []).append(node)
    found = []
    while any(zones.values()):
        found += [Machine(zone.pop(0)) for zone in zones.values() if zone]
    return found


def meets(labels: dict[str, str], requirement: Requirement) -> bool:
    key, values = requirement.key, requirement.values
    if requirement.operator in ("Gt", "Lt"):
        if not labels.get(key, "").isdigit():
            return False
        return int(labels[key]) > int(values[0]) if requirement.operator == "Gt" else int(labels[key]) < int(values[0])
    return {
        "In": key in labels and labels[key] in values,
        "NotIn": key not in labels or labels[key] not in values,
        "Exists": key in labels,
        "DoesNotExist": key not in labels,
    }[requirement.operator]


def selects(selector: tuple[Requirement, ...] | None, pod: Pod) -> bool:
    return selector is not None and all(meets(dict(pod.labels), each) for each in selector)


def means(term: PodTerm, owner: Pod, pod: Pod) -> bool:
    return pod.namespace in (term.namespaces or [owner.namespace]) and selects(term.selector, pod)


def tolerated(taint: Taint, pod: Pod) -> bool:
    for each in pod.tolerations:
        if each.effect and each.effect != taint.effect:
            continue
        if each.key and each.key != taint.key:
            continue
        if each.operator == "Exists" or each.value == taint.value:
            return True
    return False


# Filters: whether a machine will do. ``cluster`` is all machines.


def schedulable(pod: Pod, machine: Machine, cluster: Sequence[Machine]) -> bool:
    return not machine.node.unschedulable or tolerated(Taint(UNSCHEDULABLE, "", "NoSchedule"), pod)


def node_name(pod: Pod, machine: Machine, cluster: Sequence[Machine]) -> bool:
    return pod.node_name in ("", machine.node.name)


def taints(pod: Pod, machine: Machine, cluster: Sequence[Machine]) -> bool:
    return all(each.effect == "PreferNoSchedule" or tolerated(each, pod) for each in machine.node.taints)


def node_affinity(pod: Pod, machine: Machine, cluster: Sequence[Machine]) -> bool:
    if any(machine.labels.get(key) != value for key, value in pod.node_selector):
        return False
    if pod.affinity is None:
        return True
    return any(term and all(meets(machine.labels, each) for each in term) for term in pod.affinity)


def ports(pod: Pod, machine: Machine, cluster: Sequence[Machine]) -> bool:
    for taken in (port for placed in machine.pods for port in placed.pod.ports):
        for port in pod.ports:
            same = (taken.port, taken.protocol) == (port.port, port.protocol)
            if same and (taken.ip == port.ip or "0.0.0.0" in (taken.ip, port.ip)):
                return False
    return True


def resources(pod: Pod, machine: Machine, cluster: Sequence[Machine]) -> bool:
    if len(machine.pods) + 1 > machine.node.pods_max:
        return False
    return all(not amount or amount <= machine.has(name) - machine.requested(name) for name, amount in pod.requests)


def eligible(pod: Pod, cluster: Sequence[Machine], spreads: Sequence[Spread], spread: Spread) -> list[Machine]:
    """Machines whose pods count for spreading."""
    keys = [each.topology_key for each in spreads]
    return [
        each
        for each in cluster
        if all(key in each.labels for key in keys)
        and (not spread.honors_affinity or node_affinity(pod, each, cluster))
        and (not spread.honors_taints or taints(pod, each, cluster))
    ]


def matching(pod: Pod, spread: Spread, machine: Machine) -> int:
    if not spread.selector:
        return 0
    return sum(each.pod.namespace == pod.namespace and selects(spread.selector, each.pod) for each in machine.pods)


def topology_spread(pod: Pod, machine: Machine, cluster: Sequence[Machine]) -> bool:
    spreads = [each for each in pod.spreads if each.required]
    if any(each.topology_key not in machine.labels for each in spreads):
        return False
    for spread in spreads:
        counts: dict[str, int] = {}
        for each in eligible(pod, cluster, spreads, spread):
            domain = each.labels[spread.topology_key]
            counts[domain] = counts.get(domain, 0) + matching(pod, spread, each)
        least = min(counts.values(), default=0) if len(counts) >= spread.min_domains else 0
        count = counts.get(machine.labels[spread.topology_key], 0) + selects(spread.selector, pod)
        if count - least > spread.max_skew:
            return False
    return True


def neighbours(key: str, machine: Machine, cluster: Sequence[Machine]) -> list[Pod]:
    """Pods in the machine's domain; none when it is in no domain."""
    domain = machine.labels.get(key)
    if domain is None:
        return []
    return [placed.pod for each in cluster if each.labels.get(key) == domain for placed in each.pods]


def pod_affinity(pod: Pod, machine: Machine, cluster: Sequence[Machine]) -> bool:
    def wanted(other: Pod) -> bool:
        return all(means(term, pod, other) for term in pod.near)

    if any(term.topology_key not in machine.labels for term in pod.near):
        return False
    if all(any(map(wanted, neighbours(term.topology_key, machine, cluster))) for term in pod.near):
        return True
    keys = [term.topology_key for term in pod.near]
    present = any(
        wanted(placed.pod) for each in cluster if any(key in each.labels for key in keys) for placed in each.pods
    )
    return not present and wanted(pod)


def anti_affinity(pod: Pod, machine: Machine, cluster: Sequence[Machine]) -> bool:
    return not any(
        means(term, pod, other) for term in pod.away for other in neighbours(term.topology_key, machine, cluster)
    )


def others_anti_affinity(pod: Pod, machine: Machine, cluster: Sequence[Machine]) -> bool:
    for each in cluster:
        for owner in (placed.pod for placed in each.pods):
            for term in owner.away:
                domain = each.labels.get(term.topology_key)
                if domain is not None and domain == machine.labels.get(term.topology_key) and means(term, owner, pod):
                    return False
    return True


FILTERS: tuple[Callable[[Pod, Machine, Sequence[Machine]], bool], ...] = (
    node_name, schedulable, taints, node_affinity, ports, resources, topology_spread, pod_affinity, anti_affinity,
    others_anti_affinity,
)  # fmt: skip
HELPED_BY_PREEMPTION = (ports, resources, topology_spread, anti_affinity, others_anti_affinity)


def first_rejecting(
    pod: Pod, machine: Machine, cluster: Sequence[Machine]
) -> Callable[[Pod, Machine, Sequence[Machine]], bool] | None:
    """The filter that keeps a pod off a machine; None when it fits."""
    return next((each for each in FILTERS if not each(pod, machine, cluster)), None)


# Scores: one number for each machine that was found.


def counted(pod: Pod, resource: str) -> int:
    default = {"cpu": 100, "memory": 200 * MIB}[resource]
    return dict(pod.requests).get(resource, default * pod.containers)


def node_resources(pod: Pod, found: Sequence[Machine], cluster: Sequence[Machine], most: bool = False) -> list[int]:
    def score(machine: Machine) -> int:
        total = 0
        for name in ("cpu", "memory"):
            used = sum(counted(placed.pod, name) for placed in machine.pods) + counted(pod, name)
            whole = machine.has(name)
            part = min(used, whole) if most else max(whole - used, 0)
            total += part * 100 // whole
        return total // 2

    return [score(machine) for machine in found]


def balanced(pod: Pod, found: Sequence[Machine], cluster: Sequence[Machine]) -> list[int]:
    wants = dict(pod.requests)
    if not wants.get("cpu") and not wants.get("memory"):
        return [0 for _ in found]

    def balance(machine: Machine, more: dict[str, int]) -> int:
        cpu, memory = (
            min(1.0, (machine.requested(name) + more.get(name, 0)) / machine.has(name)) for name in ("cpu", "memory")
        )
        return int((1 - abs((cpu - memory) / 2)) * 100)

    return [50 + int((50 + balance(machine, wants) - balance(machine, {})) / 2) for machine in found]


def taint_toleration(pod: Pod, found: Sequence[Machine], cluster: Sequence[Machine]) -> list[int]:
    raw = [
        sum(each.effect == "PreferNoSchedule" and not tolerated(each, pod) for each in machine.node.taints)
        for machine in found
    ]
    return [100 - 100 * each // max(raw) if max(raw) else 100 for each in raw]


def preferred_nodes(pod: Pod, found: Sequence[Machine], cluster: Sequence[Machine]) -> list[int]:
    raw = [
        sum(weight for weight, term in pod.preferences if term and all(meets(machine.labels, each) for each in term))
        for machine in found
    ]
    return [100 * each // max(raw) if max(raw) else 0 for each in raw]


def preferred_spread(pod: Pod, found: Sequence[Machine], cluster: Sequence[Machine]) -> list[int]:
    spreads = [each for each in pod.spreads if not each.required]
    scored = [each for each in found if all(spread.topology_key in each.labels for spread in spreads)]
    raw: dict[int, int] = {}
    for machine in scored:
        total = 0.0
        for spread in spreads:
            key = spread.topology_key
            if key == HOSTNAME:
                domains, count = len(scored), matching(pod, spread, machine)
            else:
                domains = len({each.labels[key] for each in scored})
                counting = eligible(pod, cluster, spreads, spread)
                same = (each for each in counting if each.labels[key] == machine.labels[key])
                count = sum(matching(pod, spread, each) for each in same)
            total += count * math.log(domains + 2) + (spread.max_skew - 1)
        raw[id(machine)] = math.floor(total + 0.5)
    if not spreads or not raw:
        return [0 for _ in found]
    least, most = min(raw.values()), max(raw.values())
    return [
        0 if id(machine) not in raw else 100 if most == 0 else 100 * (most + least - raw[id(machine)]) // most
        for machine in found
    ]


def preferred_pods(pod: Pod, found: Sequence[Machine], cluster: Sequence[Machine]) -> list[int]:
    def raw(machine: Machine) -> int:
        total = 0
        for each in cluster:
            for other in (placed.pod for placed in each.pods):
                mine = [(term, means(term, pod, other)) for term in pod.preferred]
                theirs = [(term, means(term, other, pod)) for term in other.preferred]
                required = [
                    (PodTerm(term.topology_key, term.selector, term.namespaces, 1), means(term, other, pod))
                    for term in other.near
                ]
                for term, matches in (*mine, *theirs, *required):
                    domain = each.labels.get(term.topology_key)
                    if matches and domain is not None and domain == machine.labels.get(term.topology_key):
                        total += term.weight
        return total

    values = [raw(machine) for machine in found]
    least, most = min(values), max(values)
    return [int(100.0 * ((each - least) / (most - least))) if most > least else 0 for each in values]


def images(pod: Pod, found: Sequence[Machine], cluster: Sequence[Machine]) -> list[int]:
    def score(machine: Machine) -> int:
        total = 0
        for name in pod.images:
            sizes = dict(machine.node.images)
            if name in sizes:
                holders = sum(name in dict(each.node.images) for each in cluster)
                total += int(sizes[name] * (holders / len(cluster)))
        most = 1000 * MIB * pod.containers
        return 100 * (min(max(total, 23 * MIB), most) - 23 * MIB) // (most - 23 * MIB)

    return [score(machine) for machine in found]


WEIGHTS = (
    (node_resources, 1), (balanced, 1), (taint_toleration, 3), (preferred_nodes, 2), (preferred_spread, 2),
    (preferred_pods, 2), (images, 1),
)  # fmt: skip


def heap_top(scores: Sequence[int]) -> int:
    """The position that Go's heap has on top: by hand, from the last parent to the first."""
    heap = list(range(len(scores)))
    for start in reversed(range(len(heap) // 2)):
        at = start
        while children := [child for child in (2 * at + 1, 2 * at + 2) if child < len(heap)]:
            largest = max(children, key=lambda child: scores[heap[child]])
            if scores[heap[largest]] <= scores[heap[at]]:
                break
            heap[at], heap[largest] = heap[largest], heap[at]
            at = largest
    return heap[0]


@dataclass
class Scheduler:
    """Places pods one by one. ``start`` is where the next search begins."""

    cluster: list[Machine]
    percentage: int = 100
    most_allocated: bool = False
    start: int = 0
    budgets: Sequence[Budget] = ()

    def find(self, pod: Pod) -> list[Machine]:
        """Machines that fit, as many as are wanted."""
        count = len(self.cluster)
        wanted = count
        if count >= 100:
            percentage = self.percentage or max(5, 50 - count // 125)
            wanted = max(100, count * percentage // 100)
        found = []
        for step in range(count):
            at = (self.start + step) % count
            if first_rejecting(pod, self.cluster[at], self.cluster) is None:
                if len(found) == wanted:
                    self.start = at
                    break
                found.append(self.cluster[at])
        self.start = (self.start + sum(is_named(pod, each) for each in self.cluster)) % count
        return found

    def scores(self, pod: Pod, found: Sequence[Machine]) -> list[int]:
        """The weighted sum of all scores."""
        total = [0] * len(found)
        for score, weight in WEIGHTS:
            more = {"most": True} if score is node_resources and self.most_allocated else {}
            for at, value in enumerate(score(pod, found, self.cluster, **more)):
                assert 0 <= value <= 100
                total[at] += weight * value
        return total

    def choose(self, pod: Pod) -> Machine | None:
        found = self.find(pod)
        return found[heap_top(self.scores(pod, found))] if found else None

    def place(self, number: int, pod: Pod) -> Machine | None:
        machine = self.choose(pod)
        if machine is not None:
            machine.pods.append(Placed(number, pod))
        return machine

    def victims(self, pod: Pod, machine: Machine) -> list[Placed]:
        """Pods that would have to leave a machine for ``pod`` to run there; empty when that does not help."""
        before = list(machine.pods)
        lower = sorted(
            (each for each in before if each.pod.priority < pod.priority),
            key=lambda each: (-each.pod.priority, each.number),
        )
        kept = self.kept(lower)
        machine.pods = [each for each in before if each not in lower]
        gone = []
        if lower and first_rejecting(pod, machine, self.cluster) is None:
            for each in [*kept, *(each for each in lower if each not in kept)]:
                machine.pods.append(each)
                if first_rejecting(pod, machine, self.cluster) is not None:
                    machine.pods.remove(each)
                    gone.append(each)
        machine.pods = before
        return [each for each in lower if each in gone]

    def broken(self, pod: Pod, machine: Machine, gone: Sequence[Placed]) -> int:
        """How many of the pods that would leave a machine are kept by a budget."""
        lower = sorted(
            (each for each in machine.pods if each.pod.priority < pod.priority),
            key=lambda each: (-each.pod.priority, each.number),
        )
        return sum(each in gone for each in self.kept(lower))

    def kept(self, pods: Sequence[Placed]) -> list[Placed]:
        """Of pods that would go one after the other, those that a disruption budget does not let go."""
        running = [each.pod for machine in self.cluster for each in machine.pods]
        allowed = [sum(is_about(budget, pod) for pod in running) - budget.least for budget in self.budgets]
        found = []
        for each in pods:
            for place, budget in enumerate(self.budgets):
                allowed[place] -= is_about(budget, each.pod)
            if any(left < 0 and is_about(budget, each.pod) for left, budget in zip(allowed, self.budgets, strict=True)):
                found.append(each)
        return found

    def candidates(self, pod: Pod) -> list[tuple[Machine, list[Placed]]]:
        """Machines where removing pods makes room, with those pods."""
        found = []
        for machine in self.cluster:
            rejecting = first_rejecting(pod, machine, self.cluster)
            too_large = any(amount > machine.has(name) for name, amount in pod.requests)
            missing = any(each.required and each.topology_key not in machine.labels for each in pod.spreads)
            if rejecting not in HELPED_BY_PREEMPTION or (rejecting is resources and too_large):
                continue
            if rejecting is topology_spread and missing:
                continue
            if gone := self.victims(pod, machine):
                found.append((machine, gone))
        return found


def is_named(pod: Pod, machine: Machine) -> bool:
    """Whether the pod lists all its possible machines by name, and this is one of them."""
    if pod.node_name:
        return pod.node_name == machine.node.name
    terms = [[each for each in term if (each.key, each.operator) == (NAME_FIELD, "In")] for term in pod.affinity or ()]
    return all(terms) and any(all(meets(machine.labels, each) for each in term) for term in terms)


def is_about(budget: Budget, pod: Pod) -> bool:
    named = bool(budget.selector) and bool(pod.labels) and budget.namespace == pod.namespace
    return named and selects(budget.selector, pod)


def cost(gone: Sequence[Placed], violations: int = 0) -> tuple[int, int, int, int, int]:
    """Of several machines the one with the least is chosen."""
    return (
        violations,
        gone[0].pod.priority,
        sum(each.pod.priority + 2**31 for each in gone),
        len(gone),
        -gone[0].number,
    )
