"""What each store promises, kept and broken: histories of small runs with what was read once they were over."""

import numpy as np
import pytest

from kvbench.check.promises import LAST_LOOK, judge
from kvbench.load.history import SESSIONS
from kvbench.ops.history import ABSENT, CAS, EVENT, HISTORY, NEVER, OK, OLD_READ, READ, REFUSED, UNKNOWN, WATCH, WRITE

Row = tuple[int, ...]


def row(
    time: int, act: int, value: int, revision: int, found: int = 0, *, key: int = 0, client: int = 0, seen: int = OK,
    expected: int = 0, session: int = 0,
) -> Row:  # fmt: skip
    """An operation of two instants; a look when the load is over has ``client`` LAST_LOOK."""
    returned = NEVER if seen == UNKNOWN else time + 1
    return (time, returned, key, value, expected, revision, found, act, seen, client, 0, session)


def wrong(kind: str, *rows: Row) -> list[str]:
    return [violation.what for violation in judge(np.array(list(rows), HISTORY), kind).violations]


WRITES = (row(0, WRITE, 11, 2), row(2, WRITE, 12, 3), row(4, WRITE, 13, 4))
LOOK = row(90, READ, 13, 4, 4, client=LAST_LOOK)


@pytest.mark.parametrize("kind", ["etcd", "raft", "zookeeper"])
def test_what_was_written_last_is_found_in_the_end(kind: str) -> None:
    assert wrong(kind, *WRITES, LOOK) == []
    for last in (row(90, READ, 12, 4, 3, client=LAST_LOOK), row(90, READ, ABSENT, 4, client=LAST_LOOK)):
        judgement = judge(np.array([*WRITES, last], HISTORY), kind)
        assert judgement.lost_keys.tolist() == [0] and judgement.operations == 4
        assert judgement.violations[0].what.startswith("key 0: ")


def test_a_zookeeper_watch_outlives_a_reconnect() -> None:
    watch = row(0, WATCH, ABSENT, 1, client=7, session=SESSIONS + 3)
    stale, last = (row(9, EVENT, value, 0, client=7, session=2 * SESSIONS + 3) for value in (12, 13))
    assert wrong("zookeeper", watch, *WRITES, last) == []
    assert wrong("zookeeper", watch, *WRITES, stale) == ["key 0: a watch did not report the last write"]


def test_a_key_that_a_second_look_finds_is_not_lost() -> None:
    stale = row(90, READ, 12, 3, 3, client=LAST_LOOK, session=-1)
    again = row(95, READ, 13, 4, 4, client=LAST_LOOK, session=-2)
    for kind, said in (("etcd", ["key 0: a value was found after another had replaced it"]), ("zookeeper", [])):
        judgement = judge(np.array([*WRITES, again, stale], HISTORY), kind)
        assert len(judgement.lost_keys) == 0
        assert [each.what for each in judgement.violations][:1] == said
    elsewhere = np.array([*WRITES, stale, again], HISTORY)
    elsewhere["member"][-1] = 1
    assert judge(elsewhere, "zookeeper").lost_keys.tolist() == [0]


def test_an_old_read_is_wrong_on_etcd_and_right_on_zookeeper() -> None:
    stale = row(6, READ, 12, 3, 3, session=7)
    assert wrong("etcd", *WRITES, stale, LOOK)[0] == "key 0: a value was found after another had replaced it"
    assert wrong("zookeeper", *WRITES, stale, LOOK) == []
    assert wrong("etcd", *WRITES, row(6, OLD_READ, 12, 3, 3, session=7), LOOK) == []


@pytest.mark.parametrize("kind", ["etcd", "zookeeper"])
def test_no_session_reads_backwards(kind: str) -> None:
    older, newer = row(8, OLD_READ, 12, 3, 3, session=7), row(6, OLD_READ, 13, 4, 4, session=7)
    assert wrong(kind, *WRITES, newer, older, LOOK) == ["a session read revision 3 after it had seen revision 4"]
    assert wrong(kind, *WRITES, newer, row(8, OLD_READ, 12, 3, 3, session=8), LOOK) == []
    assert wrong(kind, *WRITES, newer, row(6, OLD_READ, 12, 3, 3, session=7), LOOK) == []  # at the same time


def test_an_old_read_holds_what_its_revision_has() -> None:
    assert wrong("zookeeper", *WRITES, row(6, OLD_READ, 11, 3, session=7), LOOK) == [
        "key 0: at revision 3 a read found a value, and revision 3 had written last"
    ]


def test_zookeepers_writes_have_one_order() -> None:
    early = row(50, WRITE, 14, 1, key=1)
    assert wrong("zookeeper", *WRITES, early) == ["an operation of revision 1 began after revision 4 was answered"]


def test_comparisons_see_what_was_there() -> None:
    swap = row(6, CAS, 14, 5, expected=13)
    assert wrong("etcd", *WRITES, swap, row(90, READ, 14, 5, 5, client=LAST_LOOK)) == []
    assert wrong("etcd", *WRITES, row(6, CAS, 14, 4, expected=12, seen=REFUSED), LOOK) == []
    assert "was refused" not in wrong("etcd", *WRITES, row(6, CAS, 14, 5, expected=12))[0]
    refused = wrong("etcd", *WRITES, row(6, CAS, 14, 4, expected=13, seen=REFUSED), LOOK)
    assert refused == ["key 0: at revision 4 a compare-and-swap was refused against what revision 4 had left"]


def test_a_write_of_unknown_outcome_may_be_there_in_the_end() -> None:
    lost = row(6, WRITE, 14, 0, seen=UNKNOWN)
    for kind, told in (("etcd", 5), ("zookeeper", 0)):
        judgement = judge(np.array([*WRITES, lost, row(90, READ, 14, 5, told, client=LAST_LOOK)], HISTORY), kind)
        assert (judgement.violations, judgement.lost_keys.tolist()) == ([], [])
        assert wrong(kind, *WRITES, lost, LOOK) == []


STANDS = row(1, WATCH, ABSENT, 2, client=9)


def event(value: int, revision: int, time: int = 10) -> Row:
    return row(time, EVENT, value, 0, revision, client=9)


@pytest.mark.parametrize(
    ("events", "said"),
    [
        ((event(12, 3), event(13, 4)), []),
        ((event(12, 3), event(12, 3), event(13, 4)), ["key 0: a watch twice reported revision 3"]),
        ((event(13, 4), event(12, 3)), ["key 0: a watch reported revision 3 after revision 4"]),
        ((event(13, 4),), ["key 0: a watch did not report revision 3"]),
        ((event(12, 3),), ["key 0: a watch did not report revision 4"]),
        ((event(12, 3), event(13, 4), event(99, 5)), ["key 0: a watch reported a value that nobody wrote"]),
        ((event(12, 3), STANDS, event(12, 3), event(13, 4)), []),  # the watch was lost, and set anew
    ],
)
def test_etcds_watches_tell_of_all_once_and_in_order(events: tuple[Row, ...], said: list[str]) -> None:
    assert wrong("etcd", *WRITES, LOOK, STANDS, *events) == said


@pytest.mark.parametrize(
    ("events", "said"),
    [
        ((event(12, 0), event(13, 0)), []),
        ((event(13, 0),), []),
        ((event(13, 0), event(13, 0)), []),  # two watchers share it
        ((event(13, 0), event(12, 0), event(13, 0)), ["key 0: a watch reported an older value after a newer one"]),
        ((event(12, 0),), ["key 0: a watch did not report the last write"]),
        ((), ["key 0: a watch did not report the last write"]),
    ],
)
def test_zookeepers_watches_end_with_the_last_write(events: tuple[Row, ...], said: list[str]) -> None:
    assert wrong("zookeeper", *WRITES, LOOK, STANDS, *events) == said


def test_zookeepers_watchers_share_a_watch_within_a_session() -> None:
    """Events come under the first watcher's name; a watch that was lost need not have told of the last write."""
    other = row(1, WATCH, ABSENT, 2, client=10)
    assert wrong("zookeeper", *WRITES, LOOK, STANDS, other, event(13, 0)) == []
    lost = row(1, WATCH, ABSENT, 2, client=9, session=1)
    again = row(20, WATCH, ABSENT, 4, client=9, session=2)
    assert wrong("zookeeper", *WRITES, LOOK, lost, again) == []
    assert wrong("zookeeper", *WRITES, LOOK, lost) == ["key 0: a watch did not report the last write"]


@pytest.mark.parametrize("kind", ["etcd", "zookeeper"])
def test_a_run_without_a_request(kind: str) -> None:
    judgement = judge(np.zeros(0, HISTORY), kind)
    assert (judgement.operations, judgement.events, len(judgement.lost_keys), judgement.violations) == (0, 0, 0, [])
