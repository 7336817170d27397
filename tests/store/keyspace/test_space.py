"""Room in the arena: free neighbours are joined, and whoever heeds ``is_short`` never runs out of it."""

from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kvbench.jit import JIT_ENABLED
from kvbench.rt import rng
from kvbench.store.keyspace import arena, changes, compaction
from kvbench.store.keyspace.keyspace_records import CLASSES, new_store, set_identity
from kvbench.wire.proto import messages
from tests.store.keyspace.driver import CLUSTER, MEMBER, Driver
from tests.store.keyspace.invariants import check_invariants
from tests.store.keyspace.test_index import space_of

FLIGHT_BYTES = 6000
"""Of entries that are accepted before any of them is applied."""
RECORD_BYTES = 64
"""What each entry takes of the log beside its request."""


def units_of(size: int) -> int:
    """What a record of ``size`` bytes takes."""
    return int(arena.class_units(arena.class_of((size + 3) // 4)))


def free_records(space: Any, area: Any) -> dict[int, int]:
    """Units of each free record, by reference."""
    found = {}
    for kind in range(CLASSES):
        reference = int(space["free"][kind])
        while reference:
            found[reference] = int(arena.class_units(kind))
            reference = int(area[reference * 4 : reference * 4 + 4].view("<u4")[0])
    return found


def runs(taken: set[int]) -> set[tuple[int, int]]:
    """Beginnings and ends of what lies together."""
    starts = sorted(unit for unit in taken if unit - 1 not in taken)
    ends = sorted(unit + 1 for unit in taken if unit + 1 not in taken)
    return set(zip(starts, ends, strict=True))


@settings(max_examples=60 if JIT_ENABLED else 15)
@given(st.lists(st.tuples(st.integers(1, 3000), st.booleans(), st.booleans()), min_size=1, max_size=60))
def test_free_neighbours_are_joined(records: list[tuple[int, bool, bool]]) -> None:
    units = 1 << 16
    space, area = space_of(units)
    others = set(range(1, units))
    made = [int((arena.allocate_far if far else arena.allocate)(space, area, size)) for size, far, _ in records]
    for reference, (size, _, stays) in zip(made, records, strict=True):
        if stays:
            others -= set(range(reference, reference + units_of(size)))
        else:
            arena.release(space, area, reference, size)
    space["released_units"] = units
    assert arena.join_when_due(space, area) and not arena.join_when_due(space, area)
    found = free_records(space, area)
    free = {unit for reference, size in found.items() for unit in range(reference, reference + size)}
    assert len(free) == sum(found.values()) == int(space["free_units"])
    assert runs(others) == runs(free) | {(int(space["top"]), int(space["end"]))}
    assert int(space["room_units"]) == sum(size for size in found.values() if size >= space["large_units"])
    assert not area[units * 4 :].any()


def small_store(seed: int = 0) -> Driver:
    """A store of half a megabyte that expects FLIGHT_BYTES on their way."""
    store = new_store(arena_bytes=1 << 19, keys_max=64, leases_max=64, watchers_max=16, streams_max=16, seed=seed)
    set_identity(store, CLUSTER, MEMBER)
    store.state["flight_bytes"] = FLIGHT_BYTES
    return Driver(store)


def compact(driver: Driver) -> None:
    """Compact up to now, and do all of it."""
    driver.apply(messages.CompactionRequest(revision=int(driver.state["revision"])))
    while compaction.compact_some(driver.store, 256):
        pass
    assert not compaction.is_behind(driver.store)


EVERYTHING = messages.DeleteRangeRequest(key=b"\0", range_end=b"\0")


def test_values_of_another_size_find_the_room_that_others_left() -> None:
    driver = small_store()
    for size in (1000, 2000, 300, 9000, 1000):
        count = 0
        while not changes.is_short(driver.store, 1):
            driver.apply(messages.PutRequest(key=b"%05d" % count, value=b"v" * size))
            count += 1
        assert count * size > 260_000
        assert driver.apply(EVERYTHING).deleted == count
        compact(driver)
        assert not changes.is_short(driver.store, 2)
    check_invariants(driver.store)


def proposals(seed: int, turn: int) -> list[Any]:
    """Writes of at most FLIGHT_BYTES in all: large, small, or as many tiny ones with a lease as fit."""
    found: list[Any] = []
    left, style = FLIGHT_BYTES, rng.mix(seed, turn) % 3
    while True:
        number = rng.mix(seed, turn * 1000 + len(found)) % 100_000
        if style == 2:
            ops = [
                messages.RequestOp(request_put=messages.PutRequest(key=number_key(number + i), lease=1))
                for i in range(128)
            ]
            request: Any = messages.TxnRequest(success=ops)
        else:
            request = messages.PutRequest(key=b"%d" % number, value=b"v" * (number % (3000 if style else 30)))
        left -= request.ByteSize() + RECORD_BYTES
        if left < 0:
            return found
        found.append(request)


def number_key(number: int) -> bytes:
    """A key of three bytes."""
    return number.to_bytes(3, "big")


@pytest.mark.parametrize("seed", range(4 if JIT_ENABLED else 1))
def test_what_was_accepted_while_there_was_room_fits_and_so_does_deleting_all(seed: int) -> None:
    driver = small_store(seed)
    driver.apply(messages.LeaseGrantRequest(ID=1, TTL=100))
    turn = 0
    for _ in range(3 if JIT_ENABLED else 1):
        while not changes.is_short(driver.store, 1):
            for request in proposals(seed, turn):
                driver.apply(request)
            turn += 1
            if turn % 8 == 0:
                compact(driver)
        assert driver.apply(EVERYTHING).deleted > 0
        driver.apply(messages.PutRequest(key=b"last"))
        compact(driver)
        assert not changes.is_short(driver.store, 2)
    check_invariants(driver.store)
