"""A run's history against what its store promises.

etcd and the built-in store promise linearizable reads, ranges and writes, and serializable reads of a member's own
state, which never goes back. ZooKeeper promises one order of all writes, and that no session reads backwards; a read
after ``sync`` is no more than that. What is read once the load is over has to be what was written last, on every store.
"""

from typing import NamedTuple

import numpy as np
import numpy.typing as npt

from kvbench.check.events import check_events, check_notifications
from kvbench.check.findings import Violation
from kvbench.check.linearizable import needs_checking
from kvbench.check.ranges import check_ranges, is_range
from kvbench.check.registers import check_registers, split
from kvbench.check.revisions import check_order, check_revisions, placed_writes
from kvbench.ops.history import ABSENT, CAS, DELETE, OK, OLD_READ, READ, WRITE
from kvbench.store_kinds import store_kind

History = npt.NDArray[np.void]
LAST_LOOK = -1
"""``client`` of the reads that were made once the load was over."""


class Judgement(NamedTuple):
    """What a run's history came to."""

    operations: int
    """Reads, ranges and writes that were looked at."""
    events: int
    """Events of watches."""
    lost_keys: npt.NDArray[np.int64]
    """Keys that do not hold what was written to them last."""
    violations: list[Violation]
    rolled_back_writes: int = 0
    """Acknowledged writes that a restore discarded because they were made after its backup."""


def judge(history: History, kind: str, fanout: int | None = None, is_complete: bool = True) -> Judgement:
    """Check a whole history of a ``kind`` of store ("etcd", "raft" or "zookeeper").

    ``fanout``: of the directories whose keys ranges found (``ranges``); None: ranges were over something else.
    ``is_complete``: whether watches had time to deliver their last events.
    """
    every = history["act"] <= OLD_READ
    is_operation = every & ~is_range(history)
    store = store_kind(kind)
    if not store.linearizable_reads:
        history = history.copy()
        history["act"][(history["act"] == READ) & ~is_last_look(history)] = OLD_READ
    violations = (check_events if store.watches_carry_revisions else check_notifications)(history, is_complete)
    fresh = np.flatnonzero(is_operation & needs_checking(history) & (history["act"] != OLD_READ))
    # Keys with deletes and compare-and-swaps are left to the revisions, whose order is one that explains them.
    sortable, _ = split(history, fresh, ABSENT)
    violations = check_registers(history, sortable) + violations
    rows = np.flatnonzero(is_operation)
    violations += placed(rows, check_revisions(history[rows]))
    if is_range(history).any():
        violations += [] if fanout is None else check_ranges(history, fanout, not store.hierarchical)
        # What ranges tell of the order of things; the others were compared with each other above.
        rows = np.flatnonzero(every)
        ordered = placed(rows, check_order(history[rows], placed_writes(history[rows])))
        violations += [each for each in ordered if is_range(history[list(each.rows)]).any()]
    return Judgement(len(rows), int((~every).sum()), lost_keys(history), violations)


def placed(rows: npt.NDArray[np.int64], violations: list[Violation]) -> list[Violation]:
    """Violations of a part of the history, whose ``rows`` are these, by positions in the whole."""
    return [Violation(what, tuple(int(rows[place]) for place in places)) for what, places in violations]


def is_last_look(history: History) -> npt.NDArray[np.bool_]:
    """Which reads tell what a key held in the end, at each member where members may lag: the last of each."""
    rows = np.flatnonzero((history["client"] == LAST_LOOK) & (history["act"] == READ))
    looks = history[rows]
    order = np.lexsort((looks["invoked"], looks["member"], looks["key"]))
    looks = looks[order]
    is_last = np.ones(len(looks), np.bool_)
    is_last[:-1] = (looks["key"][1:] != looks["key"][:-1]) | (looks["member"][1:] != looks["member"][:-1])
    found = np.zeros(len(history), np.bool_)
    found[rows[order[is_last]]] = True
    return found


def lost_keys(history: History) -> npt.NDArray[np.int64]:
    """Keys whose last look found a value that was written before another one that was answered was begun."""
    looks = history[is_last_look(history)]
    writes = history[((history["act"] == WRITE) | (history["act"] == CAS)) & (history["seen"] == OK)]
    writes = writes[~np.isin(writes["key"], np.unique(history["key"][history["act"] == DELETE]))]
    if len(writes) == 0 or len(looks) == 0:
        return np.zeros(0, np.int64)
    writes = writes[np.lexsort((writes["invoked"], writes["key"]))]
    last = np.flatnonzero(np.append(writes["key"][1:] != writes["key"][:-1], True))
    keys, begun = writes["key"][last], writes["invoked"][last]
    by_value = writes[np.argsort(writes["value"])]
    places = np.minimum(np.searchsorted(by_value["value"], looks["value"]), len(by_value) - 1)
    is_known = by_value["value"][places] == looks["value"]
    # A value of unknown outcome may have been written at any time.
    ended = np.where(is_known, by_value["returned"][places], np.where(looks["value"] == ABSENT, 0, begun.max()))
    place = np.minimum(np.searchsorted(keys, looks["key"]), len(keys) - 1)
    is_lost = (keys[place] == looks["key"]) & (ended < begun[place])
    found: npt.NDArray[np.int64] = np.unique(looks["key"][is_lost])
    return found
