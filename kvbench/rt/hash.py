"""A hash of bytes for tables in memory: fast, seeded, the same compiled and interpreted. Not for anything that is kept.

Each 8-byte word is mixed in by an xor and a multiplication whose 128 bits are folded to 64; an incomplete last word is
read so that it overlaps the one before. The factor comes of the seed: who does not know that cannot choose keys that
collide, which with a factor that is known takes two words and no seed at all.
"""

from kvbench.jit import compiled_in
from kvbench.jit.records import Buffer
from kvbench.rt import buffer

_MASK = (1 << 64) - 1
GOLDEN = 0x9E3779B97F4A7C15
SPREAD = 0xD6E8FEB86659FD93
LAST = 0xBF58476D1CE4E5B9
POSITIVE = (1 << 62) - 1


def hash_bytes(array: Buffer, at: int, size: int, seed: int) -> int:
    """0 .. 2**62 - 1: the hash of ``size`` bytes of ``array`` from ``at`` on."""
    buffer.check(array, at, size)
    data = bytes(array[at : at + size])
    words = [data[i : i + 8] for i in range(0, size - 7, 8)]
    if size & 7:
        words.append(data[-8:] if size >= 8 else data)
    factor = (int(seed) ^ LAST) * SPREAD & _MASK | 1
    state = int(seed) + int(size) * GOLDEN & _MASK
    for word in words:
        state = _fold_twin(state ^ int.from_bytes(word, "little"), factor)
    return _fold_twin(state ^ factor, LAST) & POSITIVE


def _fold_twin(a: int, b: int) -> int:
    product = a * b
    return product >> 64 ^ product & _MASK


compiled_in("kvbench.rt.compiled.hash")
