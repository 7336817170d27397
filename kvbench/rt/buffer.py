"""Bytes in flat uint8 arrays: copy, compare, fill, and integers of either byte order at any offset.

Compiled code reads and writes where it is told, so callers check room first. Interpreted, and compiled with
NUMBA_BOUNDSCHECK=1, an access that is not wholly within its array raises IndexError: what numba's own checks do for
subscripts.
"""

import struct
from typing import Any

import numpy as np

from kvbench.jit import compiled_in, kernel
from kvbench.jit.records import Buffer

_BE16, _BE32, _BE64, _LE32, _LE64 = (struct.Struct(form) for form in (">H", ">I", ">q", "<I", "<q"))


@kernel
def check(array: Buffer, at: int, size: int) -> None:
    """Raise IndexError unless bytes ``at`` to ``at + size`` are all in ``array``."""
    if at < 0 or size < 0 or at + size > len(array):
        raise IndexError("bytes outside of the array")


def copy(target: Buffer, at: int, source: Buffer, start: int, size: int) -> None:
    """Copy ``size`` bytes from ``source[start:]`` to ``target[at:]``; the two may overlap."""
    check(target, at, size)
    check(source, start, size)
    target[at : at + size] = source[start : start + size].copy()


def fill(target: Buffer, at: int, size: int, byte: int) -> None:
    """Set ``size`` bytes of ``target`` from ``at`` on to ``byte``."""
    check(target, at, size)
    target[at : at + size] = byte


def prefetch(array: np.ndarray[Any, Any], index: int) -> None:
    """Have the memory of ``array[index]`` brought near, without waiting for it; an index out of bounds does no harm."""


def equal(left: Buffer, left_at: int, right: Buffer, right_at: int, size: int) -> bool:
    """Whether ``size`` bytes of two arrays are the same."""
    check(left, left_at, size)
    check(right, right_at, size)
    return bool((left[left_at : left_at + size] == right[right_at : right_at + size]).all())


def compare(left: Buffer, left_at: int, left_size: int, right: Buffer, right_at: int, right_size: int) -> int:
    """-1, 0 or 1: how the bytes of two arrays are ordered, as Python orders bytes."""
    check(left, left_at, left_size)
    check(right, right_at, right_size)
    here, there = bytes(left[left_at : left_at + left_size]), bytes(right[right_at : right_at + right_size])
    return (here > there) - (here < there)


def load_be16(array: Buffer, offset: int) -> int:
    """Big-endian uint16 as int64."""
    return _unpack(_BE16, array, offset)


def load_be32(array: Buffer, offset: int) -> int:
    """Big-endian uint32 as int64 (0 to 2**32 - 1)."""
    return _unpack(_BE32, array, offset)


def load_be64(array: Buffer, offset: int) -> int:
    """Big-endian int64."""
    return _unpack(_BE64, array, offset)


def load_le32(array: Buffer, offset: int) -> int:
    """Little-endian uint32 as int64."""
    return _unpack(_LE32, array, offset)


def load_le64(array: Buffer, offset: int) -> int:
    """Little-endian int64."""
    return _unpack(_LE64, array, offset)


def store_be16(array: Buffer, offset: int, value: int) -> None:
    """Write the low 16 bits of ``value``, big-endian."""
    _pack(_BE16, array, offset, int(value) & 0xFFFF)


def store_be32(array: Buffer, offset: int, value: int) -> None:
    """Write the low 32 bits of ``value``, big-endian."""
    _pack(_BE32, array, offset, int(value) & 0xFFFFFFFF)


def store_be64(array: Buffer, offset: int, value: int) -> None:
    """Write an int64, big-endian."""
    _pack(_BE64, array, offset, value)


def store_le32(array: Buffer, offset: int, value: int) -> None:
    """Write the low 32 bits of ``value``, little-endian."""
    _pack(_LE32, array, offset, int(value) & 0xFFFFFFFF)


def store_le64(array: Buffer, offset: int, value: int) -> None:
    """Write an int64, little-endian."""
    _pack(_LE64, array, offset, value)


def _unpack(form: struct.Struct, array: Buffer, offset: int) -> int:
    check(array, offset, form.size)
    return form.unpack_from(array.data, offset)[0]  # type: ignore[no-any-return]


def _pack(form: struct.Struct, array: Buffer, offset: int, value: int) -> None:
    check(array, offset, form.size)
    form.pack_into(array.data, offset, value)


compiled_in("kvbench.rt.compiled.buffer")
