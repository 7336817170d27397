"""Room made for a pod that fits nowhere, by removing pods of lower priority from one node."""

from kvbench.jit import kernel
from kvbench.rt.rng import mix
from kvbench.sched.filters import prepare, rejection
from kvbench.sched.placing import put_on, take_off
from kvbench.sched.state import Reason, State

PORTS, RESOURCES, SPREAD = int(Reason.PORTS), int(Reason.RESOURCES), int(Reason.SPREAD)
NOT_AWAY, NOT_WANTED = int(Reason.ANTI_AFFINITY), int(Reason.EXISTING_ANTI_AFFINITY)
CANDIDATES_MIN = 100
"""Kubernetes looks for so many nodes, or a tenth of those that are worth a look."""
POSITIVE = (1 << 62) - 1
PRIORITY_OFFSET = 1 << 31
"""Makes every priority positive, so that more victims never sum up to less."""


@kernel
def make_room(state: State, spec: int) -> int:
    """Remove pods so that one of ``spec`` fits. Returns the node, -1 when that helps nowhere.

    The victims are in ``work.victims``; their number is ``general.victims``.
    """
    general = state.general[0]
    general["victims"] = 0
    if not state.specs.preempts[spec] or state.specs.priority[spec] == general["lowest"]:
        return -1
    worth = list_nodes(state, spec)
    if worth == 0:
        return -1
    sort_pods(state)
    count_allowed(state)
    start = (mix(general["seed"], general["decisions"]) & POSITIVE) % worth
    enough = min(max(worth // 10, CANDIDATES_MIN), worth)
    chosen, candidates = -1, 0
    for step in range(worth):
        node = state.work.found[(start + step) % worth]
        victims = find_victims(state, spec, node)
        if victims > 0:
            candidates += 1
            if chosen < 0 or is_better(state, victims):
                chosen = node
                general["victims"] = victims
                general["violations"] = general["tried"]
                for at in range(victims):
                    state.work.victims[at] = state.work.tried[at]
            # As in Kubernetes, the search goes on until one candidate violates no disruption budget.
            if candidates >= enough and general["violations"] == 0:
                break
    for at in range(general["victims"]):
        take_off(state, state.work.victims[at])
    general["evicted"] += general["victims"]
    return chosen


@kernel
def list_nodes(state: State, spec: int) -> int:
    """Fill ``work.found`` with the nodes where removing pods may help. Returns their number."""
    prepare(state, spec)
    worth = 0
    for node in range(state.general[0]["nodes"]):
        reason = rejection(state, spec, node)
        helps = reason == PORTS or reason == SPREAD or reason == NOT_AWAY or reason == NOT_WANTED
        if helps or (reason == RESOURCES and not exceeds(state, spec, node)):
            state.work.found[worth] = node
            worth += 1
    return worth


@kernel
def exceeds(state: State, spec: int, node: int) -> bool:
    """Whether a request is more than the whole node has."""
    nodes, resources = state.general[0]["nodes"], state.general[0]["resources"]
    for resource in range(resources):
        if state.specs.request[spec * resources + resource] > state.nodes.allocatable[resource * nodes + node]:
            return True
    return False


@kernel
def sort_pods(state: State) -> None:
    """Set ``work.sorted`` and ``work.starts``: all placed pods by node, on a node the most important first."""
    general = state.general[0]
    pods, starts, ordered = state.pods, state.work.starts, state.work.sorted
    nodes, placed = general["nodes"], general["placed"]
    starts[: nodes + 1] = 0
    for place in range(placed):
        starts[pods.node[pods.placed[place]]] += 1
    for node in range(nodes):
        starts[node + 1] += starts[node]
    for place in range(placed):
        pod = pods.placed[place]
        starts[pods.node[pod]] -= 1
        at = starts[pods.node[pod]]
        ordered[at] = pod
    for node in range(nodes):
        for at in range(starts[node] + 1, starts[node + 1]):
            pod, to = ordered[at], at
            while to > starts[node] and is_more_important(state, pod, ordered[to - 1]):
                ordered[to] = ordered[to - 1]
                to -= 1
            ordered[to] = pod


@kernel
def is_more_important(state: State, one: int, other: int) -> bool:
    """Higher priority, or running for longer."""
    mine, theirs = state.specs.priority[state.pods.spec[one]], state.specs.priority[state.pods.spec[other]]
    return bool(mine > theirs or (mine == theirs and state.pods.started[one] < state.pods.started[other]))


@kernel
def find_victims(state: State, spec: int, node: int) -> int:
    """Fill ``work.tried`` with the pods that would have to go, the most important first. Returns their number.

    All pods of lower priority go, then each comes back if there is room, first those that a disruption budget keeps; at
    the end everything is as it was.
    """
    ordered, tried = state.work.sorted, state.work.tried
    first, last = state.work.starts[node], state.work.starts[node + 1]
    while first < last and state.specs.priority[state.pods.spec[ordered[first]]] >= state.specs.priority[spec]:
        first += 1
    if first == last:
        return 0
    for at in range(first, last):
        take_off(state, ordered[at])
    prepare(state, spec)
    fits, victims = rejection(state, spec, node) == 0, 0
    kept = find_kept(state, first, last)
    general = state.general[0]
    general["tried"] = 0
    for turn in range(1 if kept else 0, -1, -1):
        for at in range(first, last):
            if state.budgets.breaks[ordered[at]] != turn:
                continue
            put_on(state, ordered[at], node)
            if fits:
                prepare(state, spec)
                if rejection(state, spec, node) != 0:
                    take_off(state, ordered[at])
                    tried[victims] = ordered[at]
                    victims += 1
                    general["tried"] += turn
    if kept:
        sort_victims(state, victims)
    for at in range(victims):
        put_on(state, tried[at], node)
    return victims


@kernel
def count_allowed(state: State) -> None:
    """Set how many pods each disruption budget lets go: those that run beyond the least."""
    budgets = state.budgets
    count = len(budgets.least)
    for budget in range(count):
        budgets.allowed[budget] = -budgets.least[budget]
    for place in range(state.general[0]["placed"]):
        spec = state.pods.spec[state.pods.placed[place]]
        for budget in range(count):
            budgets.allowed[budget] += budgets.member[spec * count + budget]


@kernel
def find_kept(state: State, first: int, last: int) -> bool:
    """Mark those of ``work.sorted[first:last]`` that their budgets would not let go. Returns whether there are any."""
    budgets, found = state.budgets, False
    count = len(budgets.least)
    for budget in range(count):
        budgets.left[budget] = budgets.allowed[budget]
    for at in range(first, last):
        pod = state.work.sorted[at]
        spec = state.pods.spec[pod]
        budgets.breaks[pod] = 0
        for budget in range(count):
            if budgets.member[spec * count + budget]:
                budgets.left[budget] -= 1
                if budgets.left[budget] < 0:
                    budgets.breaks[pod] = 1
                    found = True
    return found


@kernel
def sort_victims(state: State, victims: int) -> None:
    """Put ``work.tried`` back into the order of importance."""
    tried = state.work.tried
    for at in range(1, victims):
        pod, to = tried[at], at
        while to > 0 and is_more_important(state, pod, tried[to - 1]):
            tried[to] = tried[to - 1]
            to -= 1
        tried[to] = pod


@kernel
def is_better(state: State, victims: int) -> bool:
    """Whether ``work.tried`` costs less than ``work.victims``: fewer broken budgets, lower top priority, lower sum,
    fewer pods, started later.
    """
    tried, chosen, number = state.work.tried, state.work.victims, state.general[0]["victims"]
    if state.general[0]["tried"] != state.general[0]["violations"]:
        return bool(state.general[0]["tried"] < state.general[0]["violations"])
    top_tried, top_chosen = priority(state, tried[0]), priority(state, chosen[0])
    if top_tried != top_chosen:
        return top_tried < top_chosen
    sum_tried = sum_chosen = 0
    for at in range(victims):
        sum_tried += priority(state, tried[at]) + PRIORITY_OFFSET
    for at in range(number):
        sum_chosen += priority(state, chosen[at]) + PRIORITY_OFFSET
    if sum_tried != sum_chosen:
        return bool(sum_tried < sum_chosen)
    if victims != number:
        return bool(victims < number)
    return bool(state.pods.started[tried[0]] > state.pods.started[chosen[0]])


@kernel
def priority(state: State, pod: int) -> int:
    """A pod's priority."""
    return int(state.specs.priority[state.pods.spec[pod]])
