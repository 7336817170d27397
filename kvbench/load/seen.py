"""Python's side of a load thread's timeline: takes the steps that are over, as rows (stats.outages.SEEN)."""

import numpy as np

from kvbench.load import timeline
from kvbench.load.timeline import FAILED, FAILURES, LANES, MEMBERS, START_NS, STEP, STEPS, TAKEN, Timeline
from kvbench.rt import atomics
from kvbench.stats.outages import SEEN, STEP_NS, Seen


def new_timeline(operations: int, members: int, connections: int, deadline_s: float) -> Timeline:
    """A timeline in steps of 10 ms."""
    return timeline.new_timeline(operations, members, connections, deadline_s, STEP_NS)


class Taker:
    """Python's side: takes the steps that are over, each once."""

    def __init__(self, timeline: Timeline) -> None:
        self._timeline = timeline
        self._next = 0

    def take(self) -> Seen:
        """SEEN rows of the steps that are over since the last call."""
        end = int(atomics.load(self._timeline.state, STEP))
        rows = self._successes(end)
        # Sorting and joining record arrays is slow even when they are empty, and this runs ten times a second.
        if atomics.load(self._timeline.state, FAILED) > self._timeline.state[TAKEN]:
            rows = np.concatenate([rows, self._failures(end)])
        self._next = max(self._next, end)
        return rows

    def _successes(self, end: int) -> Seen:
        state, lanes = self._timeline.state, int(self._timeline.state[LANES])
        steps = np.arange(max(self._next, end - STEPS + 1), end)
        cells = self._timeline.cells.reshape(STEPS, lanes)[steps % STEPS]
        at, lane = np.nonzero(cells["completed"])
        rows = np.zeros(len(at), SEEN)
        members = int(state[MEMBERS])
        rows["step"], rows["operation"], rows["member"] = steps[at], lane // members, lane % members
        rows["due"] = rows["step"]
        rows["count"], rows["late"] = cells["completed"][at, lane], cells["late"][at, lane]
        for name in ("first_ns", "last_ns"):
            rows[name] = np.maximum(cells[name][at, lane] - state[START_NS], 0)
        return rows

    def _failures(self, end: int) -> Seen:
        state = self._timeline.state
        places = np.arange(int(state[TAKEN]), int(atomics.load(state, FAILED))) % FAILURES
        failures = self._timeline.failures[places]
        failures = failures[failures["step"] < end]
        alike, counts = np.unique(failures, return_counts=True)
        rows = np.zeros(len(alike), SEEN)
        for name in alike.dtype.names or ():
            rows[name] = alike[name]
        rows["count"] = counts
        atomics.store(state, TAKEN, int(state[TAKEN]) + len(failures))
        return rows
