"""Ranges over whole directories: they hold what their revision has, by adding up and by looking at each write."""

import numpy as np
import numpy.typing as npt
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kvbench.check.promises import judge
from kvbench.check.ranges import check_ranges
from kvbench.ops.history import ABSENT, DELETE, HISTORY, NEVER, OK, READ, UNKNOWN, WRITE

FANOUT, KEYS = 4, 12


def row(act: int, key: int, value: int, revision: int, found: int = 0, seen: int = OK) -> tuple[int, ...]:
    """An operation that lasts from its revision to the next one."""
    returned = NEVER if seen == UNKNOWN else 10 * revision + 5
    return (10 * revision, returned, key, value, 0, 0 if seen == UNKNOWN else revision, found, act, seen, 0, 0, 0)


def history(*rows: tuple[int, ...]) -> npt.NDArray[np.void]:
    return np.array(list(rows), HISTORY)


WRITES = (row(WRITE, 0, 11, 2), row(WRITE, 1, 12, 3), row(WRITE, 5, 13, 4), row(WRITE, 0, 14, 5))


@pytest.mark.parametrize(
    ("key", "value", "found", "revision", "said"),
    [
        (0, 14 + 12, 2, 5, ""),
        (2, 11 + 12, 2, 4, ""),  # any key of the directory stands for it
        (5, 13, 1, 9, ""),
        (9, 0, 0, 9, ""),
        (0, 14, 1, 5, "a range at revision 5 did not find what revision 3 wrote to key 1"),
        (0, 11 + 12, 2, 5, "a range at revision 5 did not find what revision 5 wrote to key 0"),
        (5, 99, 1, 9, "a range at revision 9 returned values that the store did not hold"),
        (9, 99, 1, 9, "a range at revision 9 found 1 keys where there were 0"),
    ],
)
def test_a_range_has_what_its_revision_has(key: int, value: int, found: int, revision: int, said: str) -> None:
    rows = history(*WRITES, row(READ, -1 - key, value, revision, found))
    assert [each.what for each in check_ranges(rows, FANOUT, has_values=True)] == ([said] if said else [])
    assert [each.what for each in judge(rows, "etcd", FANOUT).violations] == ([said] if said else [])
    counted = check_ranges(rows, FANOUT, has_values=False)
    assert bool(counted) == (said.endswith(("key 1", "were 0")))


def test_a_directory_with_a_write_of_unknown_outcome_is_left_out() -> None:
    unknown = row(WRITE, 3, 15, 3, seen=UNKNOWN)
    assert check_ranges(history(*WRITES, unknown, row(READ, -1, 99, 5, 1)), FANOUT, has_values=True) == []
    assert check_ranges(history(*WRITES, unknown, row(READ, -6, 99, 5, 1)), FANOUT, has_values=True) != []


def test_an_old_range_is_wrong_on_etcd_and_right_on_zookeeper() -> None:
    old = (100, 110, -1, 11, 0, 2, 1, READ, OK, 0, 0, 7)
    assert "began after revision 5 was answered" in judge(history(*WRITES, old), "etcd", FANOUT).violations[0].what
    assert judge(history(*WRITES, old), "zookeeper", FANOUT).violations == []


STEPS = st.lists(st.tuples(st.sampled_from(["write", "delete", "range"]), st.integers(0, KEYS - 1)), max_size=40)


@settings(max_examples=100, deadline=None)
@given(STEPS, st.integers(0, 40), st.booleans())
def test_one_wrong_range_is_found_among_right_ones(steps: list[tuple[str, int]], spoilt: int, is_flat: bool) -> None:
    fanout = 0 if is_flat else FANOUT
    store: dict[int, int] = {}
    rows, ranges = [], 0
    for revision, (what, key) in enumerate(steps, 2):
        if what == "write":
            store[key] = 1000 + revision
            rows.append(row(WRITE, key, store[key], revision))
        elif what == "delete" and key in store:
            del store[key]
            rows.append(row(DELETE, key, ABSENT, revision))
        elif what == "range":
            found = [value for each, value in store.items() if is_flat or each // fanout == key // fanout]
            rows.append(row(READ, -1 - key, sum(found) + (ranges == spoilt), revision, len(found)))
            ranges += 1
    assert len(check_ranges(history(*rows), fanout, has_values=True)) == (spoilt < ranges)
