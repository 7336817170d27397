"""Makes the columns that decisions are made on, of nodes and pods."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from typing import Any

import numpy as np

from kvbench.jit.records import Numbers, new_table
from kvbench.sched.class_tables import classes_for
from kvbench.sched.kept import CHANGED, SLOTS, tiles
from kvbench.sched.labels import Kinds, NodeLabels
from kvbench.sched.limits import NODES_MAX
from kvbench.sched.matching import all_hold, pinned_names
from kvbench.sched.objects import DEFAULT_CPU, DEFAULT_MEMORY, Budget, Node, Pod
from kvbench.sched.placing import refresh_all
from kvbench.sched.rules import PodIndex, Rules, rule_table, share_table
from kvbench.sched.state import (
    MEMORY_MAX,
    Budgets,
    Column,
    Engine,
    Fast,
    General,
    Kept,
    Nodes,
    Pods,
    Row,
    Rows,
    Specs,
    State,
    Views,
    Work,
)

VIEWS_MAX = 1 << 27
"""Most pairs of a node and a kind of selectors, tolerations and images: 13 bytes each."""
COUNTS_MAX = 1 << 28
"""Most counts of pods by domain: 4 bytes each."""


class ClusterError(Exception):
    """Nodes and pods that decisions cannot be made about: the message says which, and what would do."""


@dataclass(frozen=True)
class Options:
    """How decisions are made. ``percentage`` of nodes to score, 0: by their number."""

    engine: Engine = Engine.KVBENCH
    percentage: int = 100
    most_allocated: bool = False
    preemption: bool = True
    seed: int = 1
    budgets: tuple[Budget, ...] = ()


def resource_names(nodes: Iterable[Node], specs: Iterable[Pod]) -> list[str]:
    """CPU and memory, then whatever else nodes have or pods request."""
    others = {name for node in nodes for name, _ in node.resources} | {
        name for pod in specs for name, _ in pod.requests
    }
    return ["cpu", "memory", *sorted(others - {"cpu", "memory"})]


def new_state(nodes: Sequence[Node], specs: Sequence[Pod], spec_of: Numbers, options: Options) -> State:
    """All pods pending. ``nodes`` are in the order in which they are searched, ``spec_of`` is by pod.

    Raises ClusterError when there are no nodes, or more of something than fits.
    """
    check_nodes(nodes)
    labels = NodeLabels(nodes)
    resources = resource_names(nodes, specs)
    kinds, kind_of = without_requests(specs)
    views, view_of = new_views(kinds, labels)
    rows, rule_starts, share_starts = new_rows(kinds, labels)
    general = new_table(General, 1)
    general["engine"], general["nodes"], general["resources"] = options.engine, len(nodes), len(resources)
    general["percentage"], general["most_allocated"] = options.percentage, options.most_allocated
    general["preemption"], general["seed"] = options.preemption, options.seed
    general["lowest"] = min(spec.priority for spec in specs)
    frequency = np.bincount(spec_of, minlength=len(specs))
    spec_columns = new_specs(specs, resources, labels, kind_of, view_of, (rule_starts, share_starts), frequency)
    cached_nodes = len(nodes) if options.engine == Engine.KVBENCH else 1
    state = State(
        general=general,
        nodes=new_nodes(nodes, resources),
        fast=new_fast(len(nodes)),
        pods=new_pods(spec_of),
        specs=spec_columns,
        views=views,
        rows=rows,
        work=new_work(len(nodes), len(spec_of), int(np.diff(rule_starts).max(initial=0))),
        kept=new_kept(cached_nodes, int(spec_columns.slot.max(initial=0)) + 1),
        classes=classes_for(cached_nodes, frequency, spec_columns.rules_end - spec_columns.rules),
        budgets=new_budgets(options.budgets, specs, len(spec_of)),
    )
    if options.engine == Engine.KVBENCH:
        allocatable = state.nodes.allocatable.reshape(len(resources), -1)
        state.fast.unit_cpu[:], state.fast.unit_memory[:] = 100.0 / allocatable[0], 100.0 / allocatable[1]
        refresh_all(state)
    return state


def check_nodes(nodes: Sequence[Node]) -> None:
    """Raise ClusterError for nodes that cannot be compared."""
    if not nodes:
        raise ClusterError("there are no nodes to place pods on")
    if len(nodes) > NODES_MAX:
        raise ClusterError(f"there are {len(nodes):,} nodes; the limit is {NODES_MAX:,}")
    for node in {node.resources: node for node in reversed(nodes)}.values():
        amounts = dict(node.resources)
        for name in ("cpu", "memory"):
            if amounts.get(name, 0) <= 0:
                raise ClusterError(f"the node {node.name} has no {name}, without which it cannot be compared to others")
        for name, amount in node.resources:
            if amount > MEMORY_MAX:
                raise ClusterError(f"the node {node.name} has {amount:,} of {name}; the limit is {MEMORY_MAX:,}")


def without_requests(specs: Sequence[Pod]) -> tuple[list[Pod], Column]:
    """What remains different when requests and priorities do not count, and what each spec is of these."""
    numbers: dict[Pod, int] = {}
    plain = (replace(spec, requests=(), priority=0, preempts=True, node_name="") for spec in specs)
    code = [numbers.setdefault(kind, len(numbers)) for kind in plain]
    return list(numbers), np.array(code, np.int64)


def new_views(kinds: Sequence[Pod], labels: NodeLabels) -> tuple[Views, Column]:
    """How the nodes look to each kind of pod: one row for all that look the same way. The second is by kind."""
    numbers: dict[Any, int] = {}
    different = []
    view_of = np.zeros(len(kinds), np.int64)
    for position, pod in enumerate(kinds):
        looks = (
            pod.node_selector, pod.affinity, pod.preferences, pod.tolerations, pod.images,
            pod.containers if pod.images else 0,
        )  # fmt: skip
        if looks not in numbers:
            numbers[looks] = len(numbers)
            different.append(pod)
        view_of[position] = numbers[looks]
    nodes = len(labels.nodes)
    if len(different) * nodes > VIEWS_MAX:
        raise ClusterError(
            f"pods have {len(different):,} different combinations of selectors, tolerations and images, too many for"
            f" {nodes:,} nodes; the limit is {VIEWS_MAX // nodes:,}"
        )
    views = Views(
        reason=np.zeros(len(different) * nodes, np.uint8),
        taints=np.zeros(len(different) * nodes, np.int32),
        preference=np.zeros(len(different) * nodes, np.int32),
        images=np.zeros(len(different) * nodes, np.int32),
        varied=np.zeros(len(different), np.int64),
    )
    for view, pod in enumerate(different):
        part = slice(view * nodes, (view + 1) * nodes)
        views.reason[part] = labels.reasons(pod, labels.selected(pod))
        columns = labels.avoided(pod), labels.preferred(pod), labels.image_scores(pod)
        views.taints[part], views.preference[part], views.images[part] = columns
        views.varied[view] = any(np.any(column != column[0]) for column in columns)
    return views, view_of


def new_rows(kinds: Sequence[Pod], labels: NodeLabels) -> tuple[Rows, Column, Column]:
    """Counts, all 0, and the rules and shares of each kind of pod; where those of a kind begin."""
    rules = Rules(labels, PodIndex(kinds))
    own = [rules.own(pod, labels.selected(pod)) if pod.spreads else rules.own(pod, EVERYWHERE) for pod in kinds]
    by_kind = [[*mine, *theirs] for mine, theirs in zip(own, rules.others(), strict=True)]
    shares = rules.shares()
    row = new_table(Row, max(len(rules.rows), 1))
    domains = [int(domain.max(initial=-1)) + 1 for domain in rules.topologies]
    covered = [np.count_nonzero(domain >= 0) for domain in rules.topologies]
    for position, (topology, _, _) in enumerate(rules.rows):
        row[position]["topology"], row[position]["domains"] = topology, domains[topology]
        row[position]["per_node"] = int(domains[topology] == covered[topology])
    # One more each, so that what is in no domain can be looked up like the rest.
    row["first"] = np.cumsum(row["domains"] + 1) - row["domains"] - 1
    total = int(row["domains"].sum()) + len(row)
    if total > COUNTS_MAX:
        raise ClusterError(
            f"spreading and affinity need {len(rules.rows):,} kinds of pods to be counted in {total:,} domains; the"
            f" limit is {COUNTS_MAX:,}"
        )
    table = Rows(
        row=row,
        counts=np.zeros(total, np.int32),
        domain=np.concatenate(rules.topologies or [np.zeros(1, np.int32)]),
        rules=rule_table(by_kind),
        shares=share_table(shares),
    )
    return table, starts(by_kind), starts(shares)


EVERYWHERE = np.ones(1, np.bool_)
"""For pods whose rules do not ask which nodes they may run on."""


def starts(lists: Sequence[Sequence[Any]]) -> Column:
    """Where each list begins when all are written one after the other; one more at the end."""
    return np.cumsum([0, *map(len, lists)])


def new_nodes(nodes: Sequence[Node], resources: Sequence[str]) -> Nodes:
    """Empty nodes."""
    count = len(nodes)
    sizes = Kinds(node.resources for node in nodes)
    amounts = [[dict(size).get(name, 0) for size in sizes.different] for name in resources]
    allocatable = np.array(amounts, np.int64).take(sizes.code, axis=1)
    return Nodes(
        allocatable=allocatable.reshape(-1),
        requested=np.zeros(allocatable.size, np.int64),
        counted_cpu=np.zeros(count, np.int64),
        counted_memory=np.zeros(count, np.int64),
        pods=np.zeros(count, np.int64),
        pods_max=np.array([node.pods_max for node in nodes], np.int64),
    )


def new_fast(nodes: int) -> Fast:
    """The columns of the engine kvbench, to be filled."""
    kinds: tuple[Any, ...] = (np.int64, np.int64, *(5 * (np.float32,)), np.int32)
    return Fast(*(np.zeros(nodes, kind) for kind in kinds))


def new_pods(spec_of: Numbers) -> Pods:
    """Pods on no node."""
    count = len(spec_of)
    return Pods(
        spec=spec_of.astype(np.int64),
        node=np.full(count, -1, np.int64),
        place=np.zeros(count, np.int64),
        started=np.zeros(count, np.int64),
        placed=np.zeros(count, np.int64),
    )


def new_specs(
    specs: Sequence[Pod],
    resources: Sequence[str],
    labels: NodeLabels,
    kind_of: Column,
    view_of: Column,
    begin: tuple[Column, Column],
    frequency: Column,
) -> Specs:
    """``kind_of`` is by spec; views and the beginnings of rules and shares are by kind."""
    request = np.zeros((len(specs), len(resources)), np.int64)
    counted = np.zeros((len(specs), 2), np.int64)
    place = {name: position for position, name in enumerate(resources)}
    for position, pod in enumerate(specs):
        for name, amount in pod.requests:
            request[position, place[name]] = amount
        named = dict(pod.requests)
        counted[position] = (
            named.get("cpu", pod.containers * DEFAULT_CPU),
            named.get("memory", pod.containers * DEFAULT_MEMORY),
        )
    rule_starts, share_starts = begin
    pinned = [[labels.names.get(name, NOWHERE) for name in pinned_names(pod)] for pod in specs]
    return Specs(
        request=request.reshape(-1),
        counted_cpu=counted[:, 0].copy(),
        counted_memory=counted[:, 1].copy(),
        priority=np.array([pod.priority for pod in specs], np.int64),
        preempts=np.array([pod.preempts for pod in specs], np.int64),
        node=np.array([nodes[0] if len(nodes) == 1 else -1 for nodes in pinned], np.int64),
        pinned=np.array([len(nodes) - nodes.count(NOWHERE) for nodes in pinned], np.int64),
        view_of=view_of[kind_of],
        rules=rule_starts[kind_of],
        rules_end=rule_starts[kind_of + 1],
        shares=share_starts[kind_of],
        shares_end=share_starts[kind_of + 1],
        slot=slots(frequency, rule_starts[kind_of] == rule_starts[kind_of + 1]),
    )


NOWHERE = NODES_MAX
"""Position of a node that there is not."""


def slots(frequency: Column, plain: Column) -> Column:
    """By spec, where its scores are kept: for the most frequent of those that have equals and no rules."""
    found = np.full(len(frequency), -1, np.int64)
    fit = np.flatnonzero((frequency > 1) & plain)
    chosen = fit[np.argsort(-frequency[fit], kind="stable")][:SLOTS]
    found[chosen] = np.arange(len(chosen))
    return found


def new_work(nodes: int, pods: int, rules: int) -> Work:
    """Room for one decision."""
    order = heap_order(nodes)
    place = np.zeros(nodes, np.int32)
    place[order] = np.arange(nodes)
    return Work(
        fits=np.zeros(nodes, np.int8),
        found=np.zeros(nodes, np.int64),
        rank=np.zeros(nodes, np.int32),
        total=np.zeros(nodes, np.int32),
        resources=np.zeros(nodes, np.int32),
        counts=np.zeros(nodes, np.int32),
        raw=np.zeros(nodes),
        least=np.zeros(max(rules, 1), np.int64),
        seen=np.zeros(nodes, np.int64),
        heap=np.zeros(nodes, np.int64),
        order=order,
        place=place,
        scaled=np.zeros(2, np.int64),
        logarithms=np.log(np.maximum(np.arange(nodes + 3), 1)),
        victims=np.zeros(pods, np.int64),
        tried=np.zeros(pods, np.int64),
        starts=np.zeros(nodes + 1, np.int64),
        sorted=np.zeros(pods, np.int64),
    )


def heap_order(nodes: int) -> Column:
    """By place in a heap, its rank among equal scores: a parent comes before its children, the left subtree first."""
    number = np.arange(1, nodes + 1, dtype=np.int64)
    depth = np.frexp(number)[1]
    path = number << (depth.max(initial=1) - depth)
    order = np.zeros(nodes, np.int32)
    order[np.lexsort((depth, path))] = np.arange(nodes - 1, -1, -1)
    return order


def new_budgets(budgets: Sequence[Budget], specs: Sequence[Pod], pods: int) -> Budgets:
    """Which pods each budget is about. A selector without requirements selects none, and so do pods without labels."""
    count = max(len(budgets), 1)
    member = np.zeros((len(specs), count), np.int8)
    for place, budget in enumerate(budgets):
        for position, pod in enumerate(specs):
            is_named = bool(budget.selector) and bool(pod.labels) and pod.namespace == budget.namespace
            member[position, place] = is_named and all_hold(budget.selector, dict(pod.labels))
    least = np.array([budget.least for budget in budgets] or [0], np.int64)
    return Budgets(
        member.reshape(-1), least, np.zeros(count, np.int64), np.zeros(count, np.int64), np.zeros(pods, np.int8)
    )


def new_kept(nodes: int, slots: int) -> Kept:
    """Nothing kept yet."""
    return Kept(
        keys=np.zeros(slots * nodes, np.int32),
        best=np.full(slots * tiles(nodes), -1, np.int32),
        seen=np.full(slots, -1, np.int64),
        scaled=np.zeros(2 * slots, np.int64),
        changed=np.zeros(CHANGED, np.int64),
    )
