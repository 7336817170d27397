"""Pages are mapped ahead of a growing arena: a bounded number, and without changing a byte."""

import ctypes
import mmap

import numpy as np
import pytest

from kvbench.rt import libc
from kvbench.store.keyspace.keyspace_records import UNIT_BYTES, Store, new_store
from kvbench.store.server.prefault import HUGE_PAGE_BYTES, LEAD_BYTES_MAX, MADV_POPULATE_WRITE, Prefaulter, pages_ahead

MIB = 1 << 20


def resident_bytes(store: Store) -> int:
    pages = np.zeros(len(store.arena) // mmap.PAGESIZE, np.uint8)
    assert ctypes.CDLL(None).mincore(store.arena.ctypes, ctypes.c_size_t(len(store.arena)), pages.ctypes) == 0
    return int((pages & 1).sum()) * mmap.PAGESIZE


def test_the_lead_follows_the_direction_and_speed_of_growth() -> None:
    assert list(pages_ahead(21 * MIB - 1000, 21 * MIB)) == []
    assert list(pages_ahead(20 * MIB, 21 * MIB)) == [11, 12]
    assert list(pages_ahead(22 * MIB, 21 * MIB)) == [9]
    assert len(pages_ahead(0, 1000 * MIB)) == LEAD_BYTES_MAX // HUGE_PAGE_BYTES


def test_only_growth_maps_pages_and_their_content_stays() -> None:
    store = new_store(arena_bytes=128 * MIB)
    if libc.madvise(libc.address(store.arena, 0), mmap.PAGESIZE, MADV_POPULATE_WRITE) < 0:
        pytest.skip("needs Linux 5.14")
    prefaulter, space = Prefaulter(store), store.spaces[0]
    store.arena[24 * MIB] = 7
    before = resident_bytes(store)
    assert not prefaulter.poll()
    assert resident_bytes(store) == before
    space["top"] += 20 * MIB // UNIT_BYTES
    space["end"] -= 20 * MIB // UNIT_BYTES
    assert prefaulter.poll()
    assert 2 * LEAD_BYTES_MAX - HUGE_PAGE_BYTES <= resident_bytes(store) - before <= 2 * LEAD_BYTES_MAX
    assert store.arena[24 * MIB] == 7
    space["top"] -= 10 * MIB // UNIT_BYTES
    assert not prefaulter.poll()
