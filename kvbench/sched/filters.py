"""Filters of one node, and what they need to know of all nodes."""

from kvbench.jit import kernel
from kvbench.sched.state import Reason, RuleKind, State

PORT, SPREAD, AFFINITY, ANTI_AFFINITY = (
    int(each) for each in (RuleKind.PORT, RuleKind.SPREAD, RuleKind.AFFINITY, RuleKind.ANTI_AFFINITY)
)
SPREAD_SCORE = int(RuleKind.SPREAD_SCORE)
FITS, NODE_NAME = int(Reason.FITS), int(Reason.NODE_NAME)
PORTS, RESOURCES, SPREAD_LABEL, TOO_SKEWED = (
    int(each) for each in (Reason.PORTS, Reason.RESOURCES, Reason.SPREAD_LABEL, Reason.SPREAD)
)
NOT_NEAR, NOT_AWAY, NOT_WANTED = (
    int(each) for each in (Reason.AFFINITY, Reason.ANTI_AFFINITY, Reason.EXISTING_ANTI_AFFINITY)
)


@kernel
def prepare(state: State, spec: int) -> None:
    """Set ``work.least`` for the filters among a spec's rules.

    Of a spread constraint that is the smallest count of any domain; of required affinity the count that a domain needs:
    1, or 0 where no pod matches anywhere and this one matches itself.
    """
    first, last = state.specs.rules[spec], state.specs.rules_end[spec]
    alone = 1
    for at in range(first, last):
        rule = state.rows.rules[at]
        if rule["kind"] == AFFINITY and (state.rows.row[rule["row"]]["sum"] > 0 or not rule["own"]):
            alone = 0
    for at in range(first, last):
        kind = state.rows.rules[at]["kind"]
        if kind == SPREAD:
            state.work.least[at - first] = smallest(state, at)
        elif kind == AFFINITY:
            state.work.least[at - first] = 1 - alone


@kernel
def smallest(state: State, at: int) -> int:
    """The smallest count in a spread constraint's domains, 0 while there are fewer than it wants."""
    rule = state.rows.rules[at]
    row = state.rows.row[rule["row"]]
    if row["domains"] == 0 or row["domains"] < rule["domains_min"]:
        return 0
    counts, first = state.rows.counts, row["first"]
    least = counts[first]
    for place in range(first + 1, first + row["domains"]):
        least = min(least, counts[place])
    return int(least)


@kernel
def rejection(state: State, spec: int, node: int) -> int:
    """The Reason why a pod of ``spec`` cannot run on ``node`` as things are; 0 when it can. After ``prepare``."""
    nodes = state.general[0]["nodes"]
    reason = state.views.reason[state.specs.view_of[spec] * nodes + node]
    if state.specs.node[spec] >= 0 and state.specs.node[spec] != node:
        return NODE_NAME
    if reason != FITS:
        return int(reason)
    first, last = state.specs.rules[spec], state.specs.rules_end[spec]
    at = first
    while at < last and state.rows.rules[at]["kind"] == PORT:
        if count_at(state, at, node) > 0:
            return PORTS
        at += 1
    if lacks_resources(state, spec, node):
        return RESOURCES
    while at < last and state.rows.rules[at]["kind"] < SPREAD_SCORE:
        reason = broken(state, at, node, state.work.least[at - first])
        if reason != FITS:
            return int(reason)
        at += 1
    return FITS


@kernel
def lacks_resources(state: State, spec: int, node: int) -> bool:
    """Whether the node has no place for one more pod, or less of a resource than is requested."""
    nodes, resources = state.general[0]["nodes"], state.general[0]["resources"]
    if state.nodes.pods[node] >= state.nodes.pods_max[node]:
        return True
    for resource in range(resources):
        request, at = state.specs.request[spec * resources + resource], resource * nodes + node
        if request > 0 and request > state.nodes.allocatable[at] - state.nodes.requested[at]:
            return True
    return False


@kernel
def count_at(state: State, at: int, node: int) -> int:
    """What a rule's row counts in the node's domain; -1 where the node is in none."""
    row = state.rows.row[state.rows.rules[at]["row"]]
    domain = state.rows.domain[row["topology"] * state.general[0]["nodes"] + node]
    return int(state.rows.counts[row["first"] + domain]) if domain >= 0 else -1


@kernel
def broken(state: State, at: int, node: int, least: int) -> int:
    """The Reason when a rule about other pods rejects a node."""
    rule = state.rows.rules[at]
    count = count_at(state, at, node)
    if rule["kind"] == SPREAD:
        if count < 0:
            return SPREAD_LABEL
        return TOO_SKEWED if count + rule["own"] - least > rule["amount"] else FITS
    if rule["kind"] == AFFINITY:
        return NOT_NEAR if count < least else FITS
    if count > 0:
        return NOT_AWAY if rule["kind"] == ANTI_AFFINITY else NOT_WANTED
    return FITS
