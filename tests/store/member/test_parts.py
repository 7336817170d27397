"""Frames on their way out and requests that wait, against lists and dictionaries."""

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kvbench.ops.entries import PREFIX_BYTES, PUT, write_prefix
from kvbench.ops.store_errors import StoreError
from kvbench.store.keyspace import key_hash
from kvbench.store.log import append as log_append
from kvbench.store.member import outbox, pending
from kvbench.store.member.applying import look_ahead
from kvbench.store.member.state import MemberConfig, MemberState, new_member
from kvbench.wire.proto import messages as pb
from tests.store.member.runner import CLUSTER, MEMBER_IDS, SMALL

TO = 1


def member(**settings: int) -> MemberState:
    return new_member(
        MemberConfig(member=0, members=3, cluster_id=CLUSTER, member_ids=MEMBER_IDS, seed=1, **(SMALL | settings))
    )


@settings(deadline=None, max_examples=25, derandomize=True)
@given(st.lists(st.tuples(st.booleans(), st.integers(1, 30_000)), max_size=40))
def test_frames_leave_whole_and_in_order(moves: list[tuple[bool, int]]) -> None:
    core = member()
    total = int(core.state[0]["outbox_bytes"])
    assert outbox.room(core, TO, 1) == outbox.NO_ROOM
    link = core.links[TO]
    link["connected"] = 1
    expected, taken, waiting, mark = bytearray(), bytearray(), 0, 0
    for writes, size in moves:
        if writes:
            at = outbox.room(core, TO, size)
            assert (at == outbox.NO_ROOM) == (waiting + size > total)
            if at != outbox.NO_ROOM:
                mark = mark % 255 + 1
                assert TO * total <= at and at + size <= (TO + 1) * total
                core.outbox[at : at + size] = mark
                outbox.queued(core, TO, at + size)
                expected += bytes([mark]) * size
                waiting += size
        else:
            size = min(size, waiting)
            begin = TO * total + int(link["start"])
            taken += core.outbox[begin : begin + size].tobytes()
            link["start"] += size
            waiting -= size
    begin, end = TO * total + int(link["start"]), TO * total + int(link["end"])
    assert bytes(taken + core.outbox[begin:end].tobytes()) == bytes(expected)


@settings(deadline=None, max_examples=25, derandomize=True)
@given(st.lists(st.tuples(st.booleans(), st.integers(0, 20)), max_size=60))
def test_a_request_is_found_as_long_as_it_waits(moves: list[tuple[bool, int]]) -> None:
    core = member(pending=8)
    core.state[0]["boot"] = 3
    core.state[0]["mark_hard_state"] = 1
    waiting: dict[int, int] = {}
    over: list[int] = []
    for handle, (comes, which) in enumerate(moves):
        if comes:
            slot = pending.await_entry(core, 0, handle, 0)
            assert (slot == pending.FREE) == (len(waiting) == 8)
            if slot != pending.FREE:
                core.pending[slot]["forwarded"] = -1
                waiting[int(core.pending[slot]["request"])] = handle
        elif waiting:
            request = sorted(waiting)[which % len(waiting)]
            pending.let_go(core, pending.waiting(core, 3, request))
            del waiting[request]
            over.append(request)
        found = {request: int(core.pending[pending.waiting(core, 3, request)]["handle"]) for request in waiting}
        assert found == waiting
        assert pending.owed(core) == len(waiting)
        for request in (*over, pending.NO_REQUEST, pending.FREE, *(each + 1 for each in waiting)):
            if request not in waiting:
                assert pending.waiting(core, 3, request) == pending.FREE
        assert all(pending.waiting(core, 2, request) == pending.FREE for request in waiting)
    assert len(set(over)) == len(over)


@pytest.mark.parametrize(
    ("leader", "led_s", "connected_s", "reason"),
    [
        (-1, 0, 0, StoreError.TIMEOUT),
        (-1, 6, 0, StoreError.TIMEOUT_LEADER_FAILED),
        (1, 6, 0, StoreError.TIMEOUT_LEADER_FAILED),
        (1, 8, 0, StoreError.TIMEOUT),
        (1, 0, 0, StoreError.TIMEOUT),
        (1, 0, 7, StoreError.TIMEOUT_CONNECTION_LOST),
        (1, 0, None, StoreError.TIMEOUT_CONNECTION_LOST),
        (0, 0, 0, StoreError.TIMEOUT),
        (0, 0, None, StoreError.TIMEOUT_CONNECTION_LOST),
    ],
)
def test_why_a_write_was_late_is_guessed_as_in_etcd(
    leader: int, led_s: int, connected_s: int | None, reason: StoreError
) -> None:
    """It began at 5 s; a new leader within two election time-outs, or a connection that broke since, may be why."""
    node = member()
    state, second = node.state[0], 1_000_000_000
    state["election_ns"], state["request_timeout_ns"] = second, 7 * second
    state["leader"], state["led_ns"] = leader, led_s * second
    node.links["connected"][1:3] = connected_s is not None
    node.links["connected_ns"][1:3] = (connected_s or 0) * second
    assert pending.why_late(node, 12 * second) == reason


def test_the_following_entries_are_looked_up_together() -> None:
    core = member()
    log_append.begin(core.log)
    keys = [b"k" * size for size in (1, 40, 7, 300, 2)]
    for index, key in enumerate(keys, 1):
        data = pb.PutRequest(key=key).SerializeToString()
        entry = np.frombuffer(bytes(PREFIX_BYTES) + data, np.uint8).copy()
        write_prefix(entry, 0, PUT, 0, 1, index, 0, 0)
        log_append.append(core.log, index, 1, entry, 0, len(entry))
    for index in range(1, len(keys) + 1):
        assert log_append.payload_of(core.log, index) == 0
        log = core.log.state[0]
        rest = [np.frombuffer(key, np.uint8).copy() for key in keys[index - 1 :]]
        assert look_ahead(core, core.log.ring, int(log["found_at"]), int(log["found_bytes"]), len(rest)) == len(rest)
        hashes = [key_hash.hash_key(core.store, name, 0, len(name)) for name in rest]
        assert core.store.lookups["hash"][: len(rest)].tolist() == hashes
