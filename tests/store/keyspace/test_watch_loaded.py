"""Watchers of a member whose state is replaced by a newer one: its clients must not notice."""

from typing import Any

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kvbench.store.keyspace import snapshot_load, watch, watch_events
from kvbench.store.keyspace.keyspace_records import CHAIN_EVENTS
from kvbench.wire.proto import messages
from tests.store.keyspace import strategies
from tests.store.keyspace.test_histories import Pair
from tests.store.keyspace.test_snapshot import dump, load
from tests.store.keyspace.test_watch import (
    EXAMPLES,
    ROOM,
    Watching,
    all_responses,
    changes,
    create,
    creates,
    pulls,
    put,
)


@settings(max_examples=EXAMPLES // 2)
@given(
    st.lists(st.one_of(changes, creates, pulls), min_size=5, max_size=30), st.lists(changes, max_size=20),
    st.lists(changes, max_size=10), st.booleans(),
)  # fmt: skip
def test_watchers_go_on_when_a_newer_state_is_loaded(
    before: list[Any], unseen: list[Any], behind: list[Any], idle: bool
) -> None:
    """A member that has fallen behind gets its leader's state; its clients must not notice."""
    leader, pair = Pair(), Watching()
    stream = pair.open()
    for step in before:
        if isinstance(step, messages.WatchCreateRequest):
            pair.create(stream, step)
        elif isinstance(step, tuple):
            pair.pull(*step[1:])
        else:
            leader.step(step)
            pair.step(step)
    if idle:
        pair.finish()
    for step in unseen:
        leader.step(step)
    load(dump(leader.driver, 200, []), 200, pair.driver)
    pair.twin = leader.twin
    for step in behind:
        pair.step(step)
    pair.finish()


def owing_progress(end: bytes) -> tuple[Pair, Watching]:
    """A leader and a member with a taken watcher that owes a progress answer, in the midst of history: other keys have
    changed since its last event.
    """
    leader, pair = Pair(), Watching()
    stream = pair.open()
    create(pair, stream, key=b"a", range_end=end)
    for key in [b"a"] * (CHAIN_EVENTS + 1) + [b"b"] * 3:
        put(leader, key)
        put(pair, key)
    assert pair.request(stream, progress_request=messages.WatchProgressRequest()) is None
    pair.taken = [int(watch.take_pending(pair.store))]
    assert pair.ask(pair.taken[0], ROOM) > 0
    return leader, pair


@pytest.mark.parametrize("end", [b"", b"b"])
def test_a_watcher_that_owes_progress_when_a_state_is_loaded_misses_nothing_behind_it(end: bytes) -> None:
    leader, pair = owing_progress(end)
    put(leader, b"a")
    load(dump(leader.driver, 200, []), 200, pair.driver)
    pair.twin = leader.twin
    assert pair.ask(pair.taken[0], ROOM) > 0
    for _ in range(CHAIN_EVENTS + 1):
        put(pair, b"a")
    pair.finish()


def test_a_watcher_that_had_part_of_a_revision_gets_only_the_rest_once_a_state_is_loaded() -> None:
    leader, pair = Pair(), Watching()
    create(pair, pair.open(), key=b"a")
    parts = messages.DeleteRangeRequest(key=b"a", range_end=b"\0"), messages.PutRequest(key=b"a", value=b"v" * 300)
    for one in (leader, pair):
        put(one, b"a")
        one.step(messages.TxnRequest(success=[strategies.operation(part) for part in parts]))
    pair.taken = [int(watch.take_pending(pair.store))]
    for _ in range(2):
        assert pair.ask(pair.taken[0], 300, watch_events.ALWAYS) > 0
    (watched,) = pair.watched.values()
    assert (len(watched.got), watched.owed) == (2, 1)
    load(dump(leader.driver, 200, []), 200, pair.driver)
    pair.finish()


@pytest.mark.parametrize("end", [b"", b"b"])
def test_watches_that_are_asked_for_while_a_state_is_loaded(end: bytes) -> None:
    """Those from a compacted revision on are cancelled; the others get all from theirs on, once there is all."""
    leader, pair = Pair(), Watching()
    for _ in range(10):
        leader.step(messages.PutRequest(key=b"a", value=b"v"))
    leader.step(messages.CompactionRequest(revision=6))
    data = dump(leader.driver, 200, [])
    snapshot_load.load_begin(pair.store)
    stream = pair.open()
    starts = (3, 6, 8, 12, 20)
    for number, start in enumerate(starts):
        request = messages.WatchCreateRequest(key=b"a", range_end=end, start_revision=start, watch_id=number + 1)
        assert pair.request(stream, create_request=request).created
    assert pair.request(stream, progress_request=messages.WatchProgressRequest()) is None
    buf = np.frombuffer(data, np.uint8).copy()
    assert snapshot_load.load_some(pair.store, buf, 0, len(buf)) == len(buf)
    got: dict[int, list[int]] = {number + 1: [] for number in range(len(starts))}
    pair.driver.index = int(pair.driver.state["applied_index"])
    pair.twin = leader.twin
    for response in all_responses(pair):
        if response.canceled:
            assert (response.watch_id, response.compact_revision) == (1, 6)
        elif response.watch_id >= 0:
            got[response.watch_id] += [event.kv.mod_revision for event in response.events]
    assert got == {1: [], 2: [6, 7, 8, 9, 10, 11], 3: [8, 9, 10, 11], 4: [], 5: []}


@pytest.mark.parametrize("end", [b"", b"b"])
def test_a_watch_from_a_later_revision_does_not_miss_what_was_compacted_before_that(end: bytes) -> None:
    """A member that lags is asked for a watch by a client that comes from another one, and gets a snapshot then."""
    leader, pair = Pair(), Watching()
    stream = pair.open()
    for start in (12, 14):
        request = messages.WatchCreateRequest(key=b"a", range_end=end, start_revision=start, watch_id=start)
        assert pair.request(stream, create_request=request).created
    for _ in range(11):
        leader.step(messages.PutRequest(key=b"a", value=b"v"))
    leader.step(messages.CompactionRequest(revision=10))
    load(dump(leader.driver, 200, []), 200, pair.driver)
    got = [(one.watch_id, [event.kv.mod_revision for event in one.events]) for one in all_responses(pair)]
    assert got == [(12, [12])]


@pytest.mark.parametrize("end", [b"", b"b"])
@pytest.mark.parametrize("more", [0, 1])
def test_a_watcher_that_had_everything_is_not_cancelled_by_a_loaded_state_compacted_up_to_there(
    end: bytes, more: int
) -> None:
    leader, pair = owing_progress(end)
    leader.step(messages.CompactionRequest(revision=int(leader.driver.state["revision"])))
    for _ in range(more):
        put(leader, b"a")
    load(dump(leader.driver, 200, []), 200, pair.driver)
    pair.twin = leader.twin
    pair.finish()
    (one,) = pair.watched.values()
    assert (one.cancelled, len(one.got)) == (False, CHAIN_EVENTS + 1 + more)
