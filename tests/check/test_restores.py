"""A restored store must hold exactly what its backup held."""

import numpy as np
import pytest

from kvbench.check.branches import Restore
from kvbench.check.promises import LAST_LOOK, Judgement
from kvbench.check.restores import OPERATOR, count_deleted, judge_branches
from kvbench.ops.history import ABSENT, DELETE, EVENT, HISTORY, READ, UNKNOWN, WATCH, WRITE
from tests.check.test_promises import Row, row

WRITES = (row(2, WRITE, 11, 2), row(4, WRITE, 12, 3), row(20, WRITE, 13, 4))
DELETE_ALL = row(30, DELETE, ABSENT, 5, client=OPERATOR)
RESTORE = Restore(backup_ns=10, revision=3, restored_ns=50, saved_ns=11)


def look(value: int, written: int, revision: int = 1003) -> Row:
    return row(90, READ, value, revision, written, client=LAST_LOOK)


def judged(*rows: Row, restores: tuple[Restore, ...] = (RESTORE,), kind: str = "etcd") -> Judgement:
    return judge_branches(np.array([*WRITES, *rows], HISTORY), kind, None, restores)


@pytest.mark.parametrize("kind", ["etcd", "zookeeper"])
def test_only_the_value_in_the_backup_is_right(kind: str) -> None:
    right = judged(DELETE_ALL, look(12, 3), kind=kind)
    assert (right.violations, right.rolled_back_writes, right.operations) == ([], 1, 5)
    for older in (look(11, 2), look(ABSENT, 0)):
        assert judged(DELETE_ALL, older, kind=kind).lost_keys.tolist() == [0]
    assert judged(DELETE_ALL, look(13, 4), kind=kind).violations


def test_revisions_repeat_without_a_bump_and_new_writes_must_stay() -> None:
    again = row(60, WRITE, 14, 4)
    assert judged(again, look(14, 4, 4)).violations == []
    assert judged(again, look(12, 3, 4)).lost_keys.tolist() == [0]


def test_a_backup_must_have_what_was_acknowledged_before_it() -> None:
    (violation,) = judged(look(11, 2), restores=(RESTORE._replace(revision=2),)).violations
    assert violation.what.startswith("the backup ends at revision 2, but revision 3")


def test_a_restore_does_not_hide_a_stale_read_before_it() -> None:
    assert judged(row(25, READ, 12, 4, 3), look(12, 3)).violations


def test_an_unanswered_write_may_be_in_the_backup() -> None:
    rows = row(0, WRITE, 21, 0, key=1, seen=UNKNOWN), row(90, READ, 21, 1003, 1, key=1, client=LAST_LOOK)
    assert judged(*rows).violations == []


def test_the_same_backup_can_be_restored_twice() -> None:
    twice = (RESTORE, RESTORE._replace(restored_ns=70))
    result = judged(row(60, WRITE, 14, 1004), look(12, 3, 2003), restores=twice)
    assert (result.violations, result.rolled_back_writes) == ([], 2)


def test_a_restore_may_cut_a_watch_short_but_excuses_no_gap() -> None:
    watch = row(0, WATCH, ABSENT, 1, client=7)
    assert judged(watch, row(3, EVENT, 11, 0, 2, client=7)).violations == []
    assert judged(watch, row(5, EVENT, 12, 0, 3, client=7)).violations


def test_keys_stay_deleted_without_a_restore() -> None:
    assert judged(DELETE_ALL, look(ABSENT, 0, 5), restores=()).violations == []
    assert judged(DELETE_ALL, look(13, 4, 5), restores=()).violations
    history = np.array([*WRITES, DELETE_ALL], HISTORY)
    assert (count_deleted(history, ()), count_deleted(history, (RESTORE,))) == (1, 0)
