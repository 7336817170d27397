"""Defragment: what the keyspace does not use goes back to the system. Nothing moves."""

from kvbench.jit import kernel
from kvbench.jit.records import Buffer
from kvbench.rt import libc
from kvbench.rt.buffer import load_le32
from kvbench.store.keyspace import arena
from kvbench.store.keyspace.changes import count_bytes
from kvbench.store.keyspace.keyspace_records import CLASSES, UNIT_BYTES, Store

PAGE_BYTES = 4096


@kernel
def give_pages(area: Buffer, at: int, end: int) -> int:
    """Give back the whole pages of ``area[at:end]``. Returns their bytes."""
    base = libc.address(area, 0)
    first = (base + at + PAGE_BYTES - 1) // PAGE_BYTES * PAGE_BYTES
    size = (base + end) // PAGE_BYTES * PAGE_BYTES - first
    if size <= 0 or libc.madvise(first, size, libc.MADV_DONTNEED) < 0:
        return 0
    return size


@kernel
def defragment(store: Store) -> None:
    """Join what is free of the arena, and give back all of its pages."""
    space, area = store.spaces[0], store.arena
    arena.join(space, area)
    given = 0
    for kind in range(arena.class_of(PAGE_BYTES // UNIT_BYTES), CLASSES):
        size = arena.class_units(kind) * UNIT_BYTES
        reference = int(space["free"][kind])
        while reference != 0:
            at = reference * UNIT_BYTES
            # Its first unit says which free record follows.
            given += give_pages(area, at + UNIT_BYTES, at + size)
            reference = load_le32(area, at)
    give_pages(area, int(space["top"]) * UNIT_BYTES, int(space["end"]) * UNIT_BYTES)
    space["idle_units"] = given // UNIT_BYTES
    count_bytes(store)
