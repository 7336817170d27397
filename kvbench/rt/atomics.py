"""Loads, stores, additions and changes of bits that another thread sees: flags and counters shared between threads.

A plain ``while flags[0] == 0`` in a kernel is hoisted out of the loop and never ends; these are not. Each takes an
int64 array and a position. Interpreted, they are plain reads and writes, which the GIL orders.
"""

from kvbench.jit import compiled_in
from kvbench.jit.records import Numbers


def load(array: Numbers, index: int) -> int:
    """Element ``index`` of an int64 array, read with acquire ordering."""
    return int(array[index])


def store(array: Numbers, index: int, value: int) -> None:
    """Write element ``index`` of an int64 array with release ordering."""
    array[index] = value


def add(array: Numbers, index: int, value: int) -> int:
    """Add to element ``index`` of an int64 array; returns what it was before."""
    before = int(array[index])
    array[index] = before + value
    return before


def set_bits(array: Numbers, index: int, mask: int) -> int:
    """Set the bits of ``mask`` in element ``index`` of an int64 array; returns what it was before."""
    before = int(array[index])
    array[index] = before | mask
    return before


def clear_bits(array: Numbers, index: int, mask: int) -> int:
    """Clear the bits of ``mask`` in element ``index`` of an int64 array; returns what it was before."""
    before = int(array[index])
    array[index] = before & ~mask
    return before


compiled_in("kvbench.rt.compiled.atomics")
