"""The engine kvbench: every step of a decision is one loop over a column of all nodes, which LLVM turns into vectors.

Scores about CPU and memory are first worked out in float32, eight nodes at a time and without a division. Rounding
could then make a score 1 too high, never too low: where a value lies less than SLACK below a whole number, it counts as
that number. So the node that comes out best is worked out exactly; if it keeps its score, it is the best of all.
"""

import numpy as np

from kvbench.jit import kernel
from kvbench.sched.filters import AFFINITY as NEAR
from kvbench.sched.filters import SPREAD as SKEW
from kvbench.sched.filters import SPREAD_SCORE, prepare
from kvbench.sched.placing import NO_ROOM
from kvbench.sched.plain import wanted
from kvbench.sched.scores import AFFINITY, PREFERENCE, SPREAD, TAINTS, resource_score
from kvbench.sched.state import CPU, MEMORY, RuleKind, State

LIKES = int(RuleKind.PREFERENCE)
SLACK = 1e-4
"""Of a hundredth: ten times what float32 can be wrong by."""
CORRECTIONS = 4
"""Best nodes that are worked out one by one before all are."""
SHIFT = 20
"""Bits of a key that are a place in the heap; above them is the score."""
MASK = (1 << SHIFT) - 1
COUNT_MAX = (1 << 31) - 1
RUN = 256
"""Nodes of which it is worth to know that all of them fit."""


@kernel
def choose(state: State, spec: int) -> int:
    """The node for a pod of ``spec``, -1 when none fits."""
    general = state.general[0]
    general["start"] = general["next_node"]
    found = fit(state, spec)
    if found == 0:
        return -1
    enough = wanted(general["nodes"], general["percentage"])
    if found > enough:
        cut(state, enough)
        found = enough
    score(state, spec, found)
    line_up(state)
    return best(state, spec)


@kernel
def fit(state: State, spec: int) -> int:
    """Set ``work.fits``. Returns how many nodes do."""
    nodes, resources = state.general[0]["nodes"], state.general[0]["resources"]
    fits, specs = state.work.fits, state.specs
    fit_room(state, spec)
    for resource in range(MEMORY + 1, resources):
        request = specs.request[spec * resources + resource]
        if request > 0:
            fit_resource(state, resource, request)
    first, last = specs.rules[spec], specs.rules_end[spec]
    if first < last:
        prepare(state, spec)
        for at in range(first, last):
            if state.rows.rules[at]["kind"] < SPREAD_SCORE:
                fit_rule(state, at, state.work.least[at - first])
    found = 0
    for node in range(nodes):
        found += int(fits[node])
    return found


@kernel
def fit_room(state: State, spec: int) -> None:
    """What does not depend on other pods, room for CPU and memory, and for one more pod."""
    nodes, view = state.general[0]["nodes"], state.specs.view_of[spec]
    fits, reason = state.work.fits, state.views.reason[view * nodes : (view + 1) * nodes]
    room_cpu, room_memory = state.fast.room_cpu, state.fast.room_memory
    first = spec * state.general[0]["resources"]
    cpu, memory = least_room(state.specs.request[first + CPU]), least_room(state.specs.request[first + MEMORY])
    for node in range(nodes):
        fits[node] = (room_cpu[node] >= cpu) & (room_memory[node] >= memory) & (reason[node] == 0)


@kernel
def least_room(request: int) -> int:
    """What has to be left of a resource: who requests nothing also fits on an overfull node."""
    return request if request > 0 else NO_ROOM + 1


@kernel
def fit_resource(state: State, resource: int, request: int) -> None:
    """Room for another resource."""
    fits, nodes = state.work.fits, state.general[0]["nodes"]
    allocatable = state.nodes.allocatable[resource * nodes : (resource + 1) * nodes]
    requested = state.nodes.requested[resource * nodes : (resource + 1) * nodes]
    for node in range(nodes):
        fits[node] &= allocatable[node] - requested[node] >= request


@kernel
def fit_rule(state: State, at: int, least: int) -> None:
    """A rule about other pods: the count in a node's domain has to lie within bounds."""
    rule = state.rows.rules[at]
    low, high = -1, 0
    if rule["kind"] == SKEW:
        low, high = 0, rule["amount"] - rule["own"] + least
    elif rule["kind"] == NEAR:
        low, high = least, COUNT_MAX
    look_up(state, rule["row"])
    fits, counts = state.work.fits, state.work.counts
    for node in range(state.general[0]["nodes"]):
        fits[node] &= (counts[node] >= low) & (counts[node] <= high)


@kernel
def look_up(state: State, row: int) -> None:
    """Set ``work.counts`` to what a row counts in the domain of each node, -1 for nodes in none."""
    kind = state.rows.row[row]
    nodes, first = state.general[0]["nodes"], kind["first"]
    domains = state.rows.domain[kind["topology"] * nodes : (kind["topology"] + 1) * nodes]
    found, counts = state.work.counts, state.rows.counts[first : first + kind["domains"] + 1]
    if kind["domains"] == nodes:
        # Domains are numbered as they come, so each node is its own.
        for node in range(nodes):
            found[node] = counts[node]
        return
    for node in range(nodes):
        domain = domains[node]
        count = counts[max(domain, 0)]
        found[node] = count if domain >= 0 else -1


@kernel
def cut(state: State, enough: int) -> None:
    """Keep as many fitting nodes as are enough, from where the last search ended; the next begins behind them."""
    general = state.general[0]
    fits, nodes, start = state.work.fits, general["nodes"], general["next_node"]
    found = 0
    for step in range(nodes):
        node = start + step
        node -= nodes if node >= nodes else 0
        if fits[node]:
            if found == enough:
                general["next_node"] = node
            found += 1
            fits[node] = found <= enough


@kernel
def score(state: State, spec: int, found: int) -> None:
    """Set ``work.resources`` to what the pod's requests make of each node, and ``work.total`` to all other scores."""
    nodes = state.general[0]["nodes"]
    score_resources(state, spec)
    total = state.work.total
    for node in range(nodes):
        total[node] = 0
    if state.views.varied[state.specs.view_of[spec]]:
        score_view(state, spec)
    spreads = likes = 0
    for at in range(state.specs.rules[spec], state.specs.rules_end[spec]):
        spreads += state.rows.rules[at]["kind"] == SPREAD_SCORE
        likes += state.rows.rules[at]["kind"] == LIKES
    if spreads:
        score_spread(state, spec, found)
    if likes:
        score_affinity(state, spec)


@kernel
def score_resources(state: State, spec: int) -> None:
    """NodeResourcesFit and NodeResourcesBalancedAllocation, at most 1 too high."""
    resources, fast, specs = state.work.resources, state.fast, state.specs
    left_cpu, left_memory = fast.left_cpu, fast.left_memory
    unit_cpu, unit_memory = fast.unit_cpu, fast.unit_memory
    skew, balance = fast.skew, fast.balance
    slack, half, whole, none = np.float32(SLACK), np.float32(0.5), np.float32(100.0), np.float32(0.0)
    first = spec * state.general[0]["resources"]
    cpu, memory = np.float32(specs.request[first + CPU]), np.float32(specs.request[first + MEMORY])
    counted_cpu, counted_memory = np.float32(specs.counted_cpu[spec]), np.float32(specs.counted_memory[spec])
    # Full nodes first: the share that is used is what is not left.
    start = whole if state.general[0]["most_allocated"] else none
    sign = np.float32(-1.0) if state.general[0]["most_allocated"] else np.float32(1.0)
    balanced = np.int32(-1) if cpu + memory > none else np.int32(0)
    for node in range(state.general[0]["nodes"]):
        free_cpu = max(left_cpu[node] - counted_cpu * unit_cpu[node], none)
        free_memory = max(left_memory[node] - counted_memory * unit_memory[node], none)
        fit = np.int32(np.int32(start + sign * free_cpu + slack) + np.int32(start + sign * free_memory + slack))
        apart = abs(skew[node] + (cpu * unit_cpu[node] - memory * unit_memory[node]))
        together = np.int32(whole - half * apart + slack)
        gain = np.int32(150 + together - balance[node])
        resources[node] = (fit >> 1) + ((gain >> 1) & balanced)


@kernel
def score_view(state: State, spec: int) -> None:
    """Add TaintToleration, NodeAffinity and ImageLocality."""
    fits, total, nodes = state.work.fits, state.work.total, state.general[0]["nodes"]
    first = state.specs.view_of[spec] * nodes
    taints, preference = state.views.taints[first : first + nodes], state.views.preference[first : first + nodes]
    images = state.views.images[first : first + nodes]
    taints_most = preference_most = 0
    for node in range(nodes):
        taints_most = max(taints_most, taints[node] * fits[node])
        preference_most = max(preference_most, preference[node] * fits[node])
    state.work.scaled[0], state.work.scaled[1] = taints_most, preference_most
    most, best = float(max(taints_most, 1)), float(max(preference_most, 1))
    for node in range(nodes):
        reversed_share = 100 - np.int32(100.0 * taints[node] / most)
        share = np.int32(100.0 * preference[node] / best)
        total[node] += TAINTS * reversed_share + PREFERENCE * share + images[node]


@kernel
def score_spread(state: State, spec: int, found: int) -> None:
    """Add PodTopologySpread."""
    raw, total, fits, rows = state.work.raw, state.work.total, state.work.fits, state.rows
    nodes, counts = state.general[0]["nodes"], state.work.counts
    for node in range(nodes):
        raw[node] = 0.5
    for at in range(state.specs.rules[spec], state.specs.rules_end[spec]):
        rule = rows.rules[at]
        if rule["kind"] == SPREAD_SCORE:
            weight = state.work.logarithms[domains_found(state, rule["row"], found) + 2]
            look_up(state, rule["row"])
            add_counts(state, weight, float(rule["amount"] - 1))
    least, most = np.int32(COUNT_MAX), np.int32(0)
    for node in range(nodes):
        # A node that lacks one topology is in no domain of the others either.
        value = np.int32(raw[node]) if counts[node] >= 0 else np.int32(-1)
        counts[node] = value
        scored = (fits[node] != 0) & (value >= 0)
        least = min(least, value if scored else np.int32(COUNT_MAX))
        most = max(most, value if scored else np.int32(0))
    if least > most:
        return
    # Multiplied by a reciprocal, half a count more keeps the quotient's whole part right.
    scale, best = 100.0 / float(max(int(most), 1)), most + least + 0.5 / 100.0
    same = 100 if most == 0 else 0
    for node in range(nodes):
        share = np.int32((best - min(counts[node], most)) * scale) + same
        total[node] += SPREAD * share if counts[node] >= 0 else 0


@kernel
def add_counts(state: State, weight: float, plus: float) -> None:
    """Add ``work.counts``, times ``weight`` and ``plus`` more, to ``work.raw``."""
    raw, counts = state.work.raw, state.work.counts
    for node in range(state.general[0]["nodes"]):
        raw[node] += max(counts[node], 0) * weight + plus


@kernel
def add_weights(state: State, row: int, weight: float) -> None:
    """Add ``work.counts``, times ``weight``, to ``work.raw``. Of what other pods would like they are sums of weights,
    which are below 0 where those want to be alone; so it is the domain that tells which nodes are in none.
    """
    raw, counts, nodes = state.work.raw, state.work.counts, state.general[0]["nodes"]
    first = state.rows.row[row]["topology"] * nodes
    domains = state.rows.domain[first : first + nodes]
    for node in range(nodes):
        raw[node] += counts[node] * weight if domains[node] >= 0 else 0.0


@kernel
def domains_found(state: State, row: int, found: int) -> int:
    """The number of different domains among the nodes that fit."""
    kind = state.rows.row[row]
    nodes = state.general[0]["nodes"]
    if found == nodes:
        return int(kind["domains"])
    seen, fits = state.work.seen, state.work.fits
    domains = state.rows.domain[kind["topology"] * nodes : (kind["topology"] + 1) * nodes]
    seen[: kind["domains"]] = 0
    different = 0
    for node in range(nodes):
        domain = domains[node]
        if fits[node] and domain >= 0 and seen[domain] == 0:
            seen[domain] = 1
            different += 1
            if different == kind["domains"]:
                break
    return different


@kernel
def score_affinity(state: State, spec: int) -> None:
    """Add InterPodAffinity."""
    raw, total, fits, rows = state.work.raw, state.work.total, state.work.fits, state.rows
    nodes, counts = state.general[0]["nodes"], state.work.counts
    for node in range(nodes):
        raw[node] = 0.0
    for at in range(state.specs.rules[spec], state.specs.rules_end[spec]):
        rule = rows.rules[at]
        if rule["kind"] == LIKES:
            look_up(state, rule["row"])
            add_weights(state, rule["row"], float(rule["amount"]))
    least, most = np.int32(COUNT_MAX), np.int32(-COUNT_MAX)
    for node in range(nodes):
        value = np.int32(raw[node])
        counts[node] = value
        least = min(least, value if fits[node] else np.int32(COUNT_MAX))
        most = max(most, value if fits[node] else np.int32(-COUNT_MAX))
    if most > least:
        scale = float(most) - float(least)
        for node in range(nodes):
            total[node] += AFFINITY * np.int32(100.0 * ((min(counts[node], most) - float(least)) / scale))


@kernel
def line_up(state: State) -> None:
    """Set ``work.rank`` and ``work.found``: the heap's places are dealt in the order in which nodes are found."""
    nodes, start = state.general[0]["nodes"], state.general[0]["start"]
    place = 0
    for first in range(start, nodes, RUN):
        place = line_up_run(state, first, min(first + RUN, nodes), place)
    for first in range(0, start, RUN):
        place = line_up_run(state, first, min(first + RUN, start), place)


@kernel
def line_up_run(state: State, first: int, last: int, place: int) -> int:
    """The same for a few nodes that lie side by side. Returns the next place."""
    size = last - first
    fits, rank, found = state.work.fits[first:last], state.work.rank[first:last], state.work.found
    order = state.work.order
    fitting = 0
    for at in range(size):
        fitting += int(fits[at])
    if fitting == size:
        following, places = found[place : place + size], order[place : place + size]
        for at in range(size):
            following[at] = first + at
            rank[at] = places[at]
        return int(place + size)
    for at in range(size):
        found[place] = first + at
        rank[at] = order[place]
        place += int(fits[at])
    return int(place)


@kernel
def best(state: State, spec: int) -> int:
    """The node with the best score, among equals the one on top of the heap. After ``line_up``."""
    resources = state.work.resources
    for _ in range(CORRECTIONS):
        node = top(state)
        exact = resource_score(state, spec, node)
        if exact == resources[node]:
            return node
        resources[node] = exact
    for node in range(state.general[0]["nodes"]):
        if state.work.fits[node]:
            resources[node] = resource_score(state, spec, node)
    return top(state)


@kernel
def top(state: State) -> int:
    """The same, with the scores as they are written down."""
    work = state.work
    fits, resources, total, rank = work.fits, work.resources, work.total, work.rank
    highest = np.int32(-1)
    for node in range(state.general[0]["nodes"]):
        key = np.int32(((resources[node] + total[node]) << SHIFT) + rank[node])
        highest = max(highest, key if fits[node] else np.int32(-1))
    return int(work.found[work.place[highest & MASK]])
