"""Counter-based pseudo-random numbers: pure functions of a key and a counter, with no state to carry.

The mixer is SplitMix64's finaliser (Steele, Lea, Flood: "Fast splittable pseudorandom number generators", 2014).
The arithmetic wraps in 64 bits; everything outside sees int64 and float64 only.
"""

import struct

import numpy as np

from kvbench.jit import compiled_in, kernel
from kvbench.jit.records import Buffer

_MASK = (1 << 64) - 1
GOLDEN = 0x9E3779B97F4A7C15
MIX_1 = 0xBF58476D1CE4E5B9
MIX_2 = 0x94D049BB133111EB
_POSITIVE = (1 << 63) - 1
_MANTISSA = (1 << 53) - 1
_UNIT = 1.0 / 9007199254740992.0


def mix(key: int, counter: int) -> int:
    """The ``counter``-th 64 random bits of the stream ``key``, as an int64."""
    z = (int(key) + (int(counter) + 1) * GOLDEN) & _MASK
    z = ((z ^ (z >> 30)) * MIX_1) & _MASK
    z = ((z ^ (z >> 27)) * MIX_2) & _MASK
    z ^= z >> 31
    return z - (1 << 64) if z >> 63 else z


def fill(target: Buffer, at: int, size: int, seed: int) -> None:
    """Write ``size`` pseudo-random bytes, a function of ``seed``, to ``target[at:]``.

    Word i is seed + i * golden through a multiply between two shift-xors: weaker than ``mix`` and twice as fast, meant
    for content that must not compress, with a ``seed`` that is itself a result of ``mix``.
    """
    words = []
    state = int(seed) & _MASK
    for _ in range((size + 7) >> 3):
        z = ((state ^ (state >> 32)) * MIX_1) & _MASK
        words.append(z ^ (z >> 29))
        state = (state + GOLDEN) & _MASK
    target[at : at + size] = np.frombuffer(struct.pack(f"<{len(words)}Q", *words)[:size], np.uint8)


@kernel
def derive(seed: int, stream: int) -> int:
    """The key (int64 >= 0) of an independent stream of numbers, by seed and stream number."""
    return mix(mix(seed, stream), stream) & _POSITIVE


@kernel
def integer(key: int, counter: int) -> int:
    """int64 in 0 .. 2**63 - 1."""
    return mix(key, counter) & _POSITIVE


@kernel
def unit(key: int, counter: int) -> float:
    """float64 in [0, 1) with 53 random bits."""
    return ((mix(key, counter) >> 11) & _MANTISSA) * _UNIT


@kernel
def below(key: int, counter: int, bound: int) -> int:
    """int64 in 0 .. bound - 1 for 0 < bound < 2**53; bias below bound / 2**53."""
    return int(unit(key, counter) * bound)


compiled_in("kvbench.rt.compiled.rng")
