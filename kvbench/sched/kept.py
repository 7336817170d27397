"""Scores kept between equal pods, for the engine kvbench.

A pod that is placed changes one node. As long as the next one has the same spec, the scores of all others stand, and
the best of them is found through the best of each tile. That holds for pods without rules about others, and while the
same nodes fit: where a node is filled or freed, all places in the heap behind it move, and the scores are dropped.
"""

import numpy as np

from kvbench.jit import kernel
from kvbench.sched.filters import rejection
from kvbench.sched.scores import resource_score, view_score
from kvbench.sched.state import Int32s, State
from kvbench.sched.vector import MASK, SHIFT

SLOTS = 64
TILE = 64
"""Nodes whose best key is kept."""
CHANGED = 4096
"""Nodes in the ring of changes; a power of two."""
CHANGES_MAX = 256
"""More of them than this cost as much as a new start."""


@kernel
def catch_up(state: State, spec: int, slot: int) -> bool:
    """Bring a slot's keys up to date. False when that cannot be done node by node."""
    changes, seen = state.general[0]["changes"], state.kept.seen[slot]
    if seen < 0 or changes - seen > CHANGES_MAX:
        return False
    nodes, keys = state.general[0]["nodes"], state.kept.keys
    for change in range(seen, changes):
        node = state.kept.changed[change & (CHANGED - 1)]
        at = slot * nodes + node
        fits = rejection(state, spec, node) == 0
        if fits != (keys[at] >= 0):
            return False
        if fits:
            set_key(state, slot, node, (exact(state, spec, slot, node) << SHIFT) + (keys[at] & MASK))
    state.kept.seen[slot] = changes
    return True


@kernel
def exact(state: State, spec: int, slot: int, node: int) -> int:
    """A node's score as things are."""
    score = resource_score(state, spec, node)
    view = state.specs.view_of[spec]
    if state.views.varied[view]:
        at = view * state.general[0]["nodes"] + node
        score += view_score(state, at, state.kept.scaled[2 * slot], state.kept.scaled[2 * slot + 1])
    return score


@kernel
def set_key(state: State, slot: int, node: int, key: int) -> None:
    """Change a node's key, and the best one of its tile."""
    nodes, tile = state.general[0]["nodes"], node // TILE
    keys = state.kept.keys[slot * nodes : (slot + 1) * nodes]
    keys[node] = key
    state.kept.best[slot * tiles(nodes) + tile] = highest(keys[tile * TILE : min(tile * TILE + TILE, nodes)])


@kernel
def highest(keys: Int32s) -> int:
    """The greatest key."""
    found = np.int32(-1)
    for at in range(len(keys)):
        found = max(found, keys[at])
    return int(found)


@kernel
def tiles(nodes: int) -> int:
    """How many tiles so many nodes are."""
    return (nodes + TILE - 1) // TILE


@kernel
def best(state: State, spec: int, slot: int) -> int:
    """The node of the greatest key. One that was worked out in float32 is worked out exactly first."""
    nodes = state.general[0]["nodes"]
    while True:
        node = top(state, slot)
        key = state.kept.keys[slot * nodes + node]
        score = exact(state, spec, slot, node)
        if score == key >> SHIFT:
            return node
        set_key(state, slot, node, (score << SHIFT) + (key & MASK))


@kernel
def top(state: State, slot: int) -> int:
    """The node of the greatest key as it is written down."""
    nodes = state.general[0]["nodes"]
    best = state.kept.best[slot * tiles(nodes) : (slot + 1) * tiles(nodes)]
    key, tile = highest(best), 0
    while best[tile] != key:
        tile += 1
    node = tile * TILE
    while state.kept.keys[slot * nodes + node] != key:
        node += 1
    return node


@kernel
def keep(state: State, slot: int) -> None:
    """Take over what a decision about all nodes has found out."""
    general = state.general[0]
    nodes, work, kept = general["nodes"], state.work, state.kept
    fits, resources, total, rank = work.fits, work.resources, work.total, work.rank
    keys = kept.keys[slot * nodes : (slot + 1) * nodes]
    for node in range(nodes):
        key = np.int32(((resources[node] + total[node]) << SHIFT) + rank[node])
        keys[node] = key if fits[node] else np.int32(-1)
    for tile in range(tiles(nodes)):
        kept.best[slot * tiles(nodes) + tile] = highest(keys[tile * TILE : min(tile * TILE + TILE, nodes)])
    kept.scaled[2 * slot], kept.scaled[2 * slot + 1] = work.scaled[0], work.scaled[1]
    kept.seen[slot] = general["changes"]
