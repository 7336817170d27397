"""Chooses a node by filtering and scoring one representative of each equivalence class (see ``partition``).

Filters and scores are those of the slow engines. Only the tie-break needs individual nodes: kube-scheduler puts the
feasible nodes into a binary heap in search order, and of those with the best score the first in pre-order wins. Within
one level of the heap that is the leftmost, so there is one candidate per level. Counts per tile find these candidates
without visiting the nodes between them.
"""

from kvbench.jit import kernel
from kvbench.sched.filters import FITS, prepare, rejection
from kvbench.sched.partition import node_at, representative
from kvbench.sched.plain import score_found
from kvbench.sched.state import Classes, Int16s, Partition, State


@kernel
def choose(state: State, spec: int, partition: Partition) -> int:
    """The node for a pod of ``spec``, -1 when none fits. The partition must be up to date."""
    found = filter_classes(state, spec, partition)
    if found == 0:
        return -1
    score_found(state, spec, found, True)
    mark_best(state, partition, found)
    return node_at(state, break_tie(state, partition))


@kernel
def filter_classes(state: State, spec: int, partition: Partition) -> int:
    """Mark the feasible classes and list their representatives in ``work.found``. Returns how many there are."""
    classes, found = state.classes, 0
    prepare(state, spec)
    for at in range(partition["first_class"], partition["first_class"] + partition["classes"]):
        number = classes.live[at]
        record, node = classes.table[number], representative(state, partition, number)
        feasible = 1 if rejection(state, spec, node) == FITS else 0
        add_members(classes, partition, classes.feasible, number, feasible - record["feasible"])
        record["feasible"] = feasible
        state.work.found[found], classes.sizes[found] = node, record["size"]
        found += feasible
    return found


@kernel
def mark_best(state: State, partition: Partition, found: int) -> None:
    """Mark the classes with the highest score."""
    classes, total, highest = state.classes, state.work.total, 0
    for place in range(found):
        highest = max(highest, total[state.work.found[place]])
    for at in range(partition["first_class"], partition["first_class"] + partition["classes"]):
        record = classes.table[classes.live[at]]
        best = record["feasible"] if total[record["node"]] == highest else 0
        add_members(classes, partition, classes.best, classes.live[at], best - record["best"])
        record["best"] = best


@kernel
def add_members(classes: Classes, partition: Partition, counts: Int16s, number: int, sign: int) -> None:
    """Add ``sign`` times a class's members to counts by tile."""
    if sign != 0:
        sums, members = counts[partition["first_tile"] :], classes.members[number * classes.tiles :]
        for tile in range(classes.tiles):
            sums[tile] += sign * members[tile]


@kernel
def break_tie(state: State, partition: Partition) -> int:
    """The position of the best node that ends up on top of the heap."""
    classes, order, nodes = state.classes, state.work.order, state.general[0]["nodes"]
    feasible, best = classes.feasible[partition["first_tile"] :], classes.best[partition["first_tile"] :]
    class_of, bits = classes.class_of[partition["first_node"] :], classes.tile_bits
    winner = highest = -1
    tile_end = next_level = 0  # places in the heap
    for tile in range(classes.tiles):
        place = tile_end
        tile_end += int(feasible[tile])
        if tile_end <= next_level or best[tile] == 0:
            continue
        for position in range(tile << bits, min((tile + 1) << bits, nodes)):
            record = classes.table[class_of[position]]
            if place >= next_level and record["best"]:
                if order[place] > highest:
                    winner, highest = position, order[place]
                while next_level <= place:
                    next_level = 2 * next_level + 1
                if tile_end <= next_level:
                    break
            place += record["feasible"]
    return winner
