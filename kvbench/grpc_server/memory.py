"""Reserves large arrays whose pages take physical memory only once they are touched."""

import mmap
from typing import cast

import numpy as np

from kvbench.jit.records import Buffer, R, Table, dtype_of

MAP_NORESERVE = 0x4000
"""Linux's, on x86-64 and ARM; Python names it since 3.13 only."""


def reserve(size: int) -> Buffer:
    """uint8[size] of zeros of which only touched pages take memory, however large the machine's memory is.

    Pages are small: with large ones, a few bytes touched here and there would take 2 MiB each. Raises OSError.
    """
    memory = mmap.mmap(-1, max(size, 1), flags=mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS | MAP_NORESERVE)
    memory.madvise(mmap.MADV_NOHUGEPAGE)
    return np.frombuffer(memory, np.uint8)[:size]


def reserve_table(record: type[R], length: int) -> Table[R]:
    """A table of ``length`` zeroed records in memory from ``reserve``."""
    layout = dtype_of(record)
    return cast(Table[R], reserve(length * layout.itemsize).view(layout))
