"""CRC32C (Castagnoli; RFC 3720, appendix B.4): the checksum of everything on disk and between members.

On x86-64 it is SSE4.2's instruction, 8 bytes a step; on other machines, and interpreted, it is eight tables of 256
("slicing by 8": Kounavis and Berry, "A systematic approach to building high performance software-based CRC
generators", 2005). Which one is settled when this module is imported, by the features that kernels are built for;
compiled code is cached by these too, so a cache carried to another machine is not used there.
"""

from typing import Any

import numpy as np

from kvbench.jit import JIT_ENABLED, compiled_in, kernel
from kvbench.jit.records import Buffer
from kvbench.jit.target import processor
from kvbench.rt.buffer import load_le64

POLYNOMIAL = 0x82F63B78
"""x^32 + x^28 + x^27 + ... + 1 without its first term, lowest power in the highest bit."""
MASK = 0xFFFFFFFF


def has_instruction() -> bool:
    """Whether compiled code may use the instruction: without it LLVM would end the process while compiling.

    LLVM counts it as a feature of its own, which every machine with SSE4.2 has.
    """
    return JIT_ENABLED and {"+sse4.2", "+crc32"} <= set(processor().features.split(","))


def _tables() -> Any:
    """int64[8 * 256]: entry 256 * i + b is the checksum register after byte b and then i zero bytes.

    Interpreted a list, whose elements Python gets at several times as fast.
    """
    table = np.arange(256, dtype=np.int64)
    for _ in range(8):
        table = np.where(table & 1, (table >> 1) ^ POLYNOMIAL, table >> 1)
    tables = [table]
    for _ in range(7):
        tables.append(table[tables[-1] & 255] ^ (tables[-1] >> 8))
    whole = np.concatenate(tables)
    return whole if JIT_ENABLED else whole.tolist()


_TABLES = _tables()


def step(register: int, word: int) -> int:
    """The register after 8 more bytes, by the instruction."""
    return crc32c_by_table(np.array([word], "<i8").view(np.uint8), 0, 8, register ^ MASK) ^ MASK


@kernel
def crc32c_by_instruction(buf: Buffer, at: int, size: int, seed: int) -> int:
    """``crc32c`` where ``has_instruction``."""
    register = seed ^ MASK
    words = size >> 3
    for i in range(words):
        register = step(register, load_le64(buf, at + 8 * i))
    for i in range(at + 8 * words, at + size):
        register = int(_TABLES[(register ^ int(buf[i])) & 255]) ^ (register >> 8)
    return register ^ MASK


@kernel
def crc32c_by_table(buf: Buffer, at: int, size: int, seed: int) -> int:
    """``crc32c`` anywhere."""
    register = seed ^ MASK
    words = size >> 3
    for i in range(words):
        word = load_le64(buf, at + 8 * i)
        low = register ^ (word & MASK)
        high = (word >> 32) & MASK
        register = (
            int(_TABLES[1792 + (low & 255)])
            ^ int(_TABLES[1536 + (low >> 8 & 255)])
            ^ int(_TABLES[1280 + (low >> 16 & 255)])
            ^ int(_TABLES[1024 + (low >> 24)])
            ^ int(_TABLES[768 + (high & 255)])
            ^ int(_TABLES[512 + (high >> 8 & 255)])
            ^ int(_TABLES[256 + (high >> 16 & 255)])
            ^ int(_TABLES[high >> 24])
        )
    for i in range(at + 8 * words, at + size):
        register = int(_TABLES[(register ^ int(buf[i])) & 255]) ^ (register >> 8)
    return register ^ MASK


crc32c = crc32c_by_instruction if has_instruction() else crc32c_by_table
"""crc32c(buf, at, size, seed): checksum (0 .. 2**32 - 1) of ``size`` bytes from ``buf[at]`` on, after bytes whose
checksum is ``seed`` (0: none before)."""

compiled_in("kvbench.rt.compiled.crc32c")
