"""A workload's events as the steps in which nodes change, all of them known before the phase begins."""

from collections.abc import Iterator, Mapping, Sequence

import numpy as np

from kvbench.config.pods_events import DIE, FOREVER, JOIN, KILL, Event
from kvbench.control.plane.plane_records import DRAINED, EMPTIED, HERE, SILENT, UNREACHABLE, Step
from kvbench.jit.records import Table, new_table

AFTERWARDS_S = 0.5
"""A phase lasts so much longer than a scheduler that was killed is away."""


def timetable(events: Sequence[Event], places: Mapping[int, int]) -> Table[Step]:
    """All steps in order. ``places``: by position in the workload's nodes, the one in the scheduler's order."""
    steps = [
        (int(at_s * 1e9), places.get(node, -1), state, number)
        for number, event in enumerate(events)
        for at_s, node, state in changes(event)
    ]
    table = new_table(Step, len(steps))
    table[:] = np.array(steps, table.dtype)
    return table[np.argsort(table["at_ns"], kind="stable")]


def changes(event: Event) -> Iterator[tuple[float, int, int]]:
    """(when, node, its state from then on). What a node's return forestalls is left out."""
    back_s = event.at_s + event.for_s if event.for_s else FOREVER
    if event.what == KILL:
        yield event.at_s + event.for_s + AFTERWARDS_S, -1, HERE
        return
    for turn, node in enumerate(event.nodes):
        turn_s = turn / event.nodes_s if event.nodes_s else 0.0
        if event.what == DIE:
            unreachable_s = event.at_s + event.unreachable_s
            emptied_s = unreachable_s + event.tolerate_s + turn_s
            found = [(event.at_s, SILENT), (unreachable_s, UNREACHABLE), (emptied_s, EMPTIED)]
        else:
            found = [(event.at_s + turn_s, HERE if event.what == JOIN else DRAINED)]
        yield from ((at_s, node, state) for at_s, state in found if at_s < back_s)
        if found[0][0] < back_s < FOREVER:
            yield back_s, node, HERE
