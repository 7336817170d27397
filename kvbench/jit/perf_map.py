"""Gives kernels their names in Linux's ``perf``, which reads the symbols of generated code from /tmp/perf-PID.map."""

import functools
import os
import struct
from collections.abc import Iterator

ELF_SECTION = struct.Struct("<4xI16xQQI20x")
"""Of Elf64_Shdr: type, offset, size, linked section."""
ELF_SYMBOL = struct.Struct("<IB3xQQ")
"""Of Elf64_Sym: name, type, offset, size."""
SHT_SYMTAB = STT_FUNC = 2


def add(elf: bytes, symbol: str, address: int) -> None:
    """Name the functions of an object file that was loaded with ``symbol`` at ``address``."""
    found = list(functions(elf))
    base = address - next(offset for name, offset, _ in found if name == symbol)
    lines = (f"{base + offset:x} {size:x} {name.partition('-')[0]}\n" for name, offset, size in found)
    os.write(_map_of(os.getpid()), "".join(lines).encode())


@functools.cache
def _map_of(pid: int) -> int:
    return os.open(f"/tmp/perf-{pid}.map", os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_NOFOLLOW, 0o644)


def functions(elf: bytes) -> Iterator[tuple[str, int, int]]:
    """Name, offset and size of each function in an object file."""
    (table,), (count,) = struct.unpack_from("<Q", elf, 0x28), struct.unpack_from("<H", elf, 0x3C)
    sections = [ELF_SECTION.unpack_from(elf, table + index * ELF_SECTION.size) for index in range(count)]
    _, start, length, link = next(section for section in sections if section[0] == SHT_SYMTAB)
    names = sections[link][1]
    for name, kind, offset, size in ELF_SYMBOL.iter_unpack(elf[start : start + length]):
        if kind & 0xF == STT_FUNC:
            yield elf[names + name : elf.index(0, names + name)].decode(), offset, size
