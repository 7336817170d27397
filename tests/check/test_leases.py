"""Leases: there while they are refreshed, gone once they were revoked or ran out."""

import numpy as np
import pytest

from kvbench.check.branches import Restore
from kvbench.check.leases import GRACE_NS, check_leases
from kvbench.check.promises import LAST_LOOK
from kvbench.ops.history import ABSENT, DELETE, HISTORY, NEVER, OK, READ, UNKNOWN, WRITE

S = 1_000_000_000
TTL_S = 5
GONE, THERE = ABSENT, 1
Row = tuple[int, ...]


def row(at_s: float, act: int, value: int = THERE, *, key: int = -7, seen: int = OK, client: int = 0) -> Row:
    """Something done with a lease, which takes 1 ms."""
    begun = round(at_s * S)
    return (begun, NEVER if seen == UNKNOWN else begun + S // 1000, key, value, 0, 0, 0, act, seen, client, 0, 0)


GRANT = row(0, WRITE)
LATE_S = 2 + TTL_S + GRACE_NS / S + 1


@pytest.mark.parametrize(
    ("rows", "said"),
    [
        ((row(2, READ), row(4, DELETE, GONE), row(5, READ, GONE)), ""),
        ((row(2, READ), row(4, READ, GONE)), "a lease expired before its time to live was over"),
        ((row(2, READ), row(8, READ, GONE)), ""),
        ((row(2, DELETE, GONE), row(3, READ)), "a lease still existed after it had been revoked"),
        ((row(2, DELETE, GONE, seen=UNKNOWN), row(3, READ)), ""),
        ((row(2, DELETE, GONE, seen=UNKNOWN), row(3, READ, GONE)), ""),
        ((row(2, DELETE, GONE), row(3, READ, client=LAST_LOOK)), "a lease still existed after it had been revoked"),
        ((row(2, READ), row(8, READ, client=LAST_LOOK)), ""),
        ((row(2, READ), row(LATE_S, READ, client=LAST_LOOK)), "a lease still existed long after its time to live"),
        ((row(2, READ), row(LATE_S, READ, GONE, client=LAST_LOOK)), ""),
    ],
)
def test_what_is_promised_of_leases(rows: tuple[Row, ...], said: str) -> None:
    others = (row(0, WRITE, key=-8), row(1, DELETE, GONE, key=-8), row(0.5, WRITE, key=-6))
    found = check_leases(np.array([*rows, GRANT, *others], HISTORY), TTL_S * S)
    assert [each.what for each in found] == ([said] if said else [])
    assert all(len(each.rows) == 2 for each in found)


def test_without_leases_there_is_nothing_wrong() -> None:
    assert check_leases(np.zeros(0, HISTORY), S) == []


@pytest.mark.parametrize(
    ("rows", "expected"),
    [
        ((GRANT, row(4, READ)), ""),
        ((GRANT, row(4, READ, GONE)), "expired before its time"),
        ((GRANT, row(0.5, DELETE, GONE), row(4, READ)), "after it had been revoked"),
        ((GRANT, row(1.5, DELETE, GONE), row(4, READ)), ""),
        ((GRANT, row(1.5, DELETE, GONE), row(4, READ, GONE)), ""),
        ((GRANT, row(2.5, DELETE, GONE), row(4, READ)), ""),
        ((GRANT, row(2.5, DELETE, GONE), row(4, READ, GONE)), "expired before its time"),
        ((GRANT, row(2.5, DELETE, GONE), row(2.7, READ)), "after it had been revoked"),
        ((row(1.5, WRITE), row(4, READ)), ""),
        ((row(1.5, WRITE), row(4, READ, GONE)), ""),
        ((row(2.5, WRITE), row(4, READ, GONE)), ""),
        ((row(2.5, WRITE), row(4, READ)), "survived the restore"),
        ((GRANT, row(17, READ, client=LAST_LOOK)), ""),
        ((GRANT, row(19, READ, client=LAST_LOOK)), "long after its time"),
    ],
)
def test_a_restore_brings_back_exactly_the_leases_of_its_backup(rows: tuple[Row, ...], expected: str) -> None:
    restore = Restore(backup_ns=1 * S, saved_ns=2 * S, restored_ns=3 * S, revision=1)
    found = check_leases(np.array([*rows, row(3.5, WRITE, key=-8)], HISTORY), TTL_S * S, [restore])
    assert [expected in each.what for each in found] == ([True] if expected else [])
