"""A workload's events as the steps in which nodes change, all of them known before the phase begins."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence

import numpy as np

from kvbench.config.pods_events import DIE, FOREVER, JOIN, KILL, Event
from kvbench.control.plane.plane_records import DRAINED, EMPTIED, HERE, NOT_READY, SILENT, UNREACHABLE, Step
from kvbench.jit.records import Table, new_table
from kvbench.sched.objects import ZONE, Node

AFTERWARDS_S = 0.5
"""A phase lasts so much longer than a scheduler that was killed is away."""


def timetable(events: Sequence[Event], nodes: Sequence[Node], places: Mapping[int, int]) -> Table[Step]:
    """All steps in order. ``places``: by position in ``nodes``, the one in the scheduler's order."""
    steps = [
        (int(at_s * 1e9), places.get(node, -1), state, number)
        for number, event in enumerate(events)
        for at_s, node, state in changes(event, nodes)
    ]
    table = new_table(Step, len(steps))
    table[:] = np.array(steps, table.dtype)
    return table[np.argsort(table["at_ns"], kind="stable")]


def changes(event: Event, nodes: Sequence[Node]) -> Iterator[tuple[float, int, int]]:
    """(when, node, its state from then on). What a node's return forestalls is left out."""
    back_s = event.at_s + event.for_s if event.for_s else FOREVER
    if event.what == KILL:
        yield event.at_s + event.for_s + AFTERWARDS_S, -1, HERE
        return
    turns: Counter[str] = Counter()
    for node in event.nodes:
        # Kubernetes' node lifecycle controller has one rate-limited queue of NoExecute taints per zone.
        queue = dict(nodes[node].labels).get(ZONE, "") if event.what == DIE else ""
        turn_s = turns[queue] / event.nodes_s if event.nodes_s else 0.0
        turns[queue] += 1
        if event.what == DIE:
            noticed_s = event.at_s + event.unreachable_s
            found = [(event.at_s, SILENT), *([(noticed_s, NOT_READY)] if turn_s else [])]
            found += [(noticed_s + turn_s, UNREACHABLE), (noticed_s + turn_s + event.tolerate_s, EMPTIED)]
        else:
            found = [(event.at_s + turn_s, HERE if event.what == JOIN else DRAINED)]
        yield from ((at_s, node, state) for at_s, state in found if at_s < back_s)
        if found[0][0] < back_s < FOREVER:
            yield back_s, node, HERE
