"""Whether leases stood as long as they were refreshed, and no longer.

A lease is a register that is written once, by its grant, and deleted once, by its revocation; whoever refreshes it
finds it there or gone. ``LAST_LOOK`` reads are what the store says of it once the load is over.
"""

from collections.abc import Sequence

import numpy as np
import numpy.typing as npt

from kvbench.check.branches import Mask, Restore, split_by_time
from kvbench.check.findings import VIOLATIONS_MAX, Violation
from kvbench.check.promises import LAST_LOOK, placed
from kvbench.check.registers import changes
from kvbench.ops.history import ABSENT, DELETE, NEVER, OK, READ, UNKNOWN, WRITE

History = npt.NDArray[np.void]
GRACE_NS = 10_000_000_000
"""Stores look for leases that ran out now and then, and a new leader gives them more time."""


def check_leases(history: History, ttl_ns: int, restores: Sequence[Restore] = ()) -> list[Violation]:
    """What contradicts the promise that leases live for ``ttl_ns`` after each refresh.

    A restore brings back the backup's leases with a new time to live, and ends those that were granted later.
    """
    violations: list[Violation] = []
    for number, (certain, possible) in enumerate(split_by_time(history["invoked"], history["returned"], restores)):
        rows = np.flatnonzero(certain | (possible & (history["act"] == DELETE)))
        branch = history[rows]
        branch["seen"][~certain[rows]] = UNKNOWN
        renewed_ns = 0
        if number:
            # The restored store has renewed its leases by the time of its first answer.
            answers = branch["returned"][(branch["invoked"] > restores[number - 1].restored_ns) & certain[rows]]
            renewed_ns = int(answers.min(initial=NEVER))
            violations += _survivors(history, certain, possible)
        violations += placed(rows, _check_branch(branch, ttl_ns, renewed_ns))
    return [*dict.fromkeys(violations)]


def _survivors(history: History, certain: Mask, possible: Mask) -> list[Violation]:
    """Leases that were found in a branch although its restore had discarded their grant."""
    keys, is_grant = history["key"], history["act"] == WRITE
    discarded = np.setdiff1d(keys[is_grant], keys[is_grant & possible])
    is_found = certain & (history["act"] == READ) & (history["value"] != ABSENT) & np.isin(keys, discarded)
    what = "a lease that was granted after the backup survived the restore"
    return [
        Violation(what, (int(np.argmax(is_grant & (keys == keys[row]))), int(row)))
        for row in np.flatnonzero(is_found)[:VIOLATIONS_MAX]
    ]


def _check_branch(history: History, ttl_ns: int, renewed_ns: int) -> list[Violation]:
    order = np.lexsort((history["invoked"], history["key"]))
    rows = history[order]
    starts = changes(rows["key"])
    lease = np.cumsum(starts) - 1
    is_end = rows["act"] == DELETE
    is_gone = (rows["act"] == READ) & (rows["value"] == ABSENT)
    is_look = rows["client"] == LAST_LOOK
    # Of each lease: when its revocation began, and when it was certainly done.
    begun, done = (np.full(len(np.flatnonzero(starts)), NEVER) for _ in range(2))
    np.minimum.at(begun, lease[is_end], rows["invoked"][is_end])
    is_sure = is_end & (rows["seen"] != UNKNOWN)
    np.minimum.at(done, lease[is_sure], rows["returned"][is_sure])
    refreshes = ~is_end & ~is_gone & ~is_look & (rows["seen"] == OK)
    last = np.maximum.accumulate(np.where(refreshes | starts, np.arange(len(rows)), 0))
    since_ns = rows["returned"] - rows["invoked"][last]
    found = ~is_end & ~is_gone
    late_ns = rows["invoked"] - np.maximum(rows["returned"][last], renewed_ns)
    rules = (
        (is_gone & refreshes[last] & (rows["returned"] < begun[lease]) & (since_ns < ttl_ns), last,
         "a lease expired before its time to live was over"),
        (found & (rows["invoked"] > done[lease]), None, "a lease still existed after it had been revoked"),
        (found & is_look & (late_ns > ttl_ns + GRACE_NS), last, "a lease still existed long after its time to live"),
    )  # fmt: skip
    violations = []
    for wrong, befores, what in rules:
        for place in np.flatnonzero(wrong)[:VIOLATIONS_MAX]:
            before = int(np.flatnonzero(is_sure & (lease == lease[place]))[0] if befores is None else befores[place])
            violations.append(Violation(what, (int(order[before]), int(order[place]))))
    return violations
