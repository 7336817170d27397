"""One bit for each of very many things, set and cleared by several threads at once.

Memory is touched for the first time when it is made, as far as it is sure to be used: a page fault in the middle of a
measurement costs as much as many requests, and one of a huge page more than a thousand microseconds.
"""

import numpy as np
import numpy.typing as npt

from kvbench.jit import kernel
from kvbench.jit.records import Numbers
from kvbench.rt import atomics

WORD_BITS = 64
_WORD_SHIFT, _WORD_MASK = 6, 63
_LAST_BIT = -(1 << 63)


def new_bitmap(places: int, in_use: int) -> npt.NDArray[np.int64]:
    """int64[words]: ``places`` bits of 0, the first ``in_use`` of them in memory from now on."""
    bits = np.zeros(places // WORD_BITS + 1, np.int64)
    bits[: in_use // WORD_BITS + 1].fill(0)
    return bits


def count(bits: npt.NDArray[np.int64]) -> int:
    """How many bits are set."""
    return int(np.bitwise_count(bits.view(np.uint64)).sum(dtype=np.int64))


@kernel
def is_set(bits: Numbers, place: int) -> bool:
    """Whether a bit is set; one beyond the bitmap never is."""
    word = place >> _WORD_SHIFT
    return bool(0 <= word < len(bits) and (atomics.load(bits, word) >> (place & _WORD_MASK)) & 1 == 1)


@kernel
def change(bits: Numbers, place: int, to: int) -> bool:
    """Make a bit ``to`` (0 or 1). Returns whether it was the other one; for one beyond the bitmap False."""
    word, bit = place >> _WORD_SHIFT, place & _WORD_MASK
    if word < 0 or word >= len(bits) or (atomics.load(bits, word) >> bit) & 1 == to:
        return False
    mask = _LAST_BIT if bit == _WORD_MASK else 1 << bit
    before = atomics.set_bits(bits, word, mask) if to == 1 else atomics.clear_bits(bits, word, mask)
    return bool((before >> bit) & 1 != to)
