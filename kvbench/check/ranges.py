"""Whether ranges found what their revision has.

A range is a READ of key -1 - k, where k is the key that it began with: ``value`` is what the values found add up to,
``found_revision`` how many keys there were. Of a whole directory both follow from the writes to it, added up in the
order of their revisions. Directories with a write of unknown outcome are left out.
"""

import numpy as np
import numpy.typing as npt

from kvbench.check.findings import VIOLATIONS_MAX, Violation
from kvbench.check.registers import changes
from kvbench.ops.history import ABSENT, CAS, DELETE, OK, UNKNOWN, WRITE

History = npt.NDArray[np.void]
Int64s = npt.NDArray[np.int64]


def is_range(history: History) -> npt.NDArray[np.bool_]:
    """Which operations are ranges."""
    found: npt.NDArray[np.bool_] = history["key"] < 0
    return found


def check_ranges(history: History, fanout: int, has_values: bool) -> list[Violation]:
    """What ranges over whole directories of ``fanout`` keys got wrong; 0: all keys are in one.

    Without ``has_values`` the store only lists names, and their number is all that can be compared.
    """
    keys, acts, revisions = history["key"], history["act"], history["revision"]
    directories = np.where(is_range(history), -1 - keys, keys) // fanout if fanout else np.zeros(len(keys), np.int64)
    written = ~is_range(history) & np.isin(acts, (WRITE, CAS, DELETE))
    unsure = np.unique(directories[written & (history["seen"] == UNKNOWN)])
    answered = (history["seen"] == OK) & (revisions > 0)
    ranges = np.flatnonzero(is_range(history) & answered & ~np.isin(directories, unsure))
    if len(ranges) == 0:
        return []
    writes = np.flatnonzero(written & answered)
    writes = writes[np.lexsort((revisions[writes], keys[writes]))]
    values, counts = differences(history, writes)
    # Writes and ranges by directory and revision; a range comes after the writes of its revision.
    rows = np.concatenate([writes, ranges])
    asks = np.arange(len(rows)) >= len(writes)
    order = np.lexsort((asks, revisions[rows], directories[rows]))
    nothing = np.zeros(len(ranges), np.int64)
    starts = changes(directories[rows[order]])
    due_values = added_up(np.concatenate([values, nothing])[order], starts)
    due_counts = added_up(np.concatenate([counts, nothing])[order], starts)
    rows, asks = rows[order], asks[order]
    wrong = due_counts != history["found_revision"][rows]
    if has_values:
        wrong |= due_values != history["value"][rows]
    violations = []
    for place in np.flatnonzero(asks & wrong)[:VIOLATIONS_MAX]:
        row = int(rows[place])
        is_before = (directories[writes] == directories[row]) & (revisions[writes] <= revisions[row])
        missing = int(due_values[place]) - int(history["value"][row])
        overlooked = writes[is_before & (values == missing)] if has_values else writes[:0]
        violations.append(disagreement(history, row, int(due_counts[place]), overlooked))
    return violations


def disagreement(history: History, row: int, due: int, overlooked: Int64s) -> Violation:
    """The range ``row``, where ``due`` keys were. ``overlooked``: the write that it does not have, if it is one."""
    found, revision = int(history["found_revision"][row]), int(history["revision"][row])
    at = f"a range at revision {revision}"
    if len(overlooked):
        write = int(overlooked[-1])
        wrote = f"revision {int(history['revision'][write])} wrote to key {int(history['key'][write])}"
        return Violation(f"{at} did not find what {wrote}", (write, row))
    what = f"{at} found {found:,} keys where there were {due:,}"
    return Violation(what if found != due else f"{at} returned values that the store did not hold", (row,))


def differences(history: History, writes: Int64s) -> tuple[Int64s, Int64s]:
    """What each of the ``writes``, sorted by key and revision, changed in the sum of all values and in the number of
    keys.
    """
    after = np.where(history["act"][writes] == DELETE, ABSENT, history["value"][writes])
    before = np.concatenate([[ABSENT], after[:-1]])[: len(after)]
    before[changes(history["key"][writes])] = ABSENT
    return after - before, (after != ABSENT).astype(np.int64) - (before != ABSENT)


def added_up(steps: Int64s, starts: npt.NDArray[np.bool_]) -> Int64s:
    """The sum so far, which begins anew at each of the ``starts``."""
    totals = np.concatenate([[0], np.cumsum(steps)])
    places = np.flatnonzero(starts)
    sums: Int64s = totals[1:] - totals[places][np.cumsum(starts) - 1]
    return sums
