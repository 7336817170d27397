"""The engines rescan and incremental: one node after the other, as kube-scheduler goes about it.

They differ in one thing: rescan adds up the pods of all nodes for every decision, incremental keeps the sums. Pods by
domain, for rules about other pods, are counted for each pod that has such rules, by both.
"""

from kvbench.jit import kernel
from kvbench.sched.filters import prepare, rejection
from kvbench.sched.placing import add, count_shares
from kvbench.sched.scores import (
    AFFINITY,
    SPREAD,
    affinity_share,
    resource_score,
    spread_share,
    view_score,
)
from kvbench.sched.state import Engine, Row, RuleKind, State

RESCAN = int(Engine.RESCAN)
SPREAD_SCORE, PREFERENCE = int(RuleKind.SPREAD_SCORE), int(RuleKind.PREFERENCE)
ALL_BELOW = 100
"""Clusters of fewer nodes are always searched whole."""


@kernel
def choose(state: State, spec: int) -> int:
    """The node for a pod of ``spec``, -1 when none fits."""
    if state.general[0]["engine"] == RESCAN:
        sum_nodes(state)
    sum_rows(state, spec)
    prepare(state, spec)
    found = search(state, spec)
    if found < 2:
        return int(state.work.found[0]) if found else -1
    score(state, spec, found)
    return heap_top(state, found)


@kernel
def sum_nodes(state: State) -> None:
    """Add up what the pods of each node request."""
    nodes = state.nodes
    nodes.requested[:] = 0
    nodes.counted_cpu[:] = 0
    nodes.counted_memory[:] = 0
    nodes.pods[:] = 0
    for place in range(state.general[0]["placed"]):
        pod = state.pods.placed[place]
        add(state, state.pods.spec[pod], state.pods.node[pod], 1)


@kernel
def sum_rows(state: State, spec: int) -> None:
    """Count anew what a spec's rules read."""
    decision = state.general[0]["decisions"]
    first, last = state.specs.rules[spec], state.specs.rules_end[spec]
    if first == last:
        return
    for at in range(first, last):
        row = state.rows.row[state.rows.rules[at]["row"]]
        row["wanted"] = decision
        row["sum"] = 0
        for place in range(row["first"], row["first"] + row["domains"]):
            state.rows.counts[place] = 0
    for place in range(state.general[0]["placed"]):
        pod = state.pods.placed[place]
        count_shares(state, state.pods.spec[pod], state.pods.node[pod], 1, decision)


@kernel
def wanted(nodes: int, percentage: int) -> int:
    """How many fitting nodes are enough."""
    if nodes < ALL_BELOW:
        return nodes
    share = percentage if percentage else max(50 - nodes // 125, 5)
    return max(nodes * share // 100, ALL_BELOW)


@kernel
def search(state: State, spec: int) -> int:
    """Fill ``work.found`` with fitting nodes, from where the last search ended. Returns their number.

    A search ends at the first fitting node that is one too many, and the next one begins there.
    """
    general = state.general[0]
    nodes, start = general["nodes"], general["next_node"]
    enough = wanted(nodes, general["percentage"])
    found = 0
    for step in range(nodes):
        node = (start + step) % nodes
        if rejection(state, spec, node) == 0:
            if found == enough:
                general["next_node"] = node
                break
            state.work.found[found] = node
            found += 1
    return found


@kernel
def score(state: State, spec: int, found: int) -> None:
    """Write the score of each node found to ``work.total``."""
    score_found(state, spec, found, False)


@kernel
def score_found(state: State, spec: int, found: int, by_class: bool) -> None:
    """Like ``score``. With ``by_class``, each node found stands for ``classes.sizes`` equivalent nodes."""
    work, views = state.work, state.views
    first = state.specs.view_of[spec] * state.general[0]["nodes"]
    taints_most, preference_most = 0, 0
    for place in range(found):
        at = first + work.found[place]
        taints_most = max(taints_most, views.taints[at])
        preference_most = max(preference_most, views.preference[at])
    for place in range(found):
        node = work.found[place]
        viewed = view_score(state, first + node, taints_most, preference_most)
        work.total[node] = resource_score(state, spec, node) + viewed
    spreads = preferences = 0
    for at in range(state.specs.rules[spec], state.specs.rules_end[spec]):
        kind = state.rows.rules[at]["kind"]
        spreads += kind == SPREAD_SCORE
        preferences += kind == PREFERENCE
    if spreads:
        score_spread(state, spec, found, by_class)
    if preferences:
        score_affinity(state, spec, found)


@kernel
def score_spread(state: State, spec: int, found: int, by_class: bool) -> None:
    """Add PodTopologySpread. A node that lacks one of the topologies gets nothing."""
    work, rows, nodes = state.work, state.rows, state.general[0]["nodes"]
    for place in range(found):
        work.raw[work.found[place]] = 0.0
    for at in range(state.specs.rules[spec], state.specs.rules_end[spec]):
        rule = rows.rules[at]
        if rule["kind"] != SPREAD_SCORE:
            continue
        row = rows.row[rule["row"]]
        weight = work.logarithms[domains_found(state, row, found, by_class) + 2]
        for place in range(found):
            node = work.found[place]
            domain = rows.domain[row["topology"] * nodes + node]
            if domain < 0:
                work.raw[node] = -1.0
            else:
                work.raw[node] += rows.counts[row["first"] + domain] * weight + float(rule["amount"] - 1)
    least, most = 1 << 62, 0
    for place in range(found):
        raw = work.raw[work.found[place]]
        if raw >= 0.0:
            least, most = min(least, int(raw + 0.5)), max(most, int(raw + 0.5))
    for place in range(found):
        node = work.found[place]
        if work.raw[node] >= 0.0:
            work.total[node] += SPREAD * spread_share(int(work.raw[node] + 0.5), least, most)


@kernel
def domains_found(state: State, row: Row, found: int, by_class: bool) -> int:
    """The number of different domains among the nodes found."""
    work, first = state.work, row["topology"] * state.general[0]["nodes"]
    different = 0
    if row["per_node"]:
        for place in range(found):
            if state.rows.domain[first + work.found[place]] >= 0:
                different += state.classes.sizes[place] if by_class else 1
        return different
    work.seen[: row["domains"]] = 0
    for place in range(found):
        domain = state.rows.domain[first + work.found[place]]
        if domain >= 0 and work.seen[domain] == 0:
            work.seen[domain] = 1
            different += 1
    return different


@kernel
def score_affinity(state: State, spec: int, found: int) -> None:
    """Add InterPodAffinity."""
    work, rows, nodes = state.work, state.rows, state.general[0]["nodes"]
    least, most = 1 << 62, -(1 << 62)
    for place in range(found):
        node = work.found[place]
        raw = 0
        for at in range(state.specs.rules[spec], state.specs.rules_end[spec]):
            rule = rows.rules[at]
            if rule["kind"] == PREFERENCE:
                row = rows.row[rule["row"]]
                domain = rows.domain[row["topology"] * nodes + node]
                if domain >= 0:
                    raw += rule["amount"] * rows.counts[row["first"] + domain]
        work.raw[node] = raw
        least, most = min(least, raw), max(most, raw)
    for place in range(found):
        node = work.found[place]
        work.total[node] += AFFINITY * affinity_share(int(work.raw[node]), least, most)


@kernel
def heap_top(state: State, found: int) -> int:
    """The best node, among equals the one that Go's ``heap.Init`` leaves on top."""
    heap, total = state.work.heap, state.work.total
    for place in range(found):
        heap[place] = state.work.found[place]
    for root in range(found // 2 - 1, -1, -1):
        place = root
        while 2 * place + 1 < found:
            child = 2 * place + 1
            if child + 1 < found and total[heap[child + 1]] > total[heap[child]]:
                child += 1
            if total[heap[child]] <= total[heap[place]]:
                break
            heap[place], heap[child] = heap[child], heap[place]
            place = child
    return int(heap[0])
