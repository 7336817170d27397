"""Gives kernels their names in Linux's ``perf``, which reads the symbols of generated code from /tmp/perf-PID.map."""

import os
import pickle
import struct
from collections.abc import Iterator

from kvbench.jit import cache, loader

ELF_SECTION = struct.Struct("<4xI16xQQI20x")
"""Of Elf64_Shdr: type, offset, size, linked section."""
ELF_SYMBOL = struct.Struct("<IB3xQQ")
"""Of Elf64_Sym: name, type, offset, size."""
SHT_SYMTAB = STT_FUNC = 2

_written: set[str] = set()


def update() -> None:
    """Add the code that was loaded since the last call to this process's map."""
    flags = os.O_WRONLY | os.O_CREAT | os.O_NOFOLLOW | (os.O_APPEND if _written else os.O_TRUNC)
    with open(os.open(f"/tmp/perf-{os.getpid()}.map", flags, 0o644), "w") as out:
        for symbol in set(loader.LOADED) - _written:
            _written.add(symbol)
            if data := cache.read(symbol + cache.SUFFIX):
                found = list(functions(pickle.loads(data)[0]))
                base = loader._linker().get_function_address(symbol)
                base -= next(at for name, at, _ in found if name == symbol)
                out.writelines(f"{base + at:x} {size:x} {name.partition('-')[0]}\n" for name, at, size in found)


def functions(elf: bytes) -> Iterator[tuple[str, int, int]]:
    """Name, offset and size of each function in an object file."""
    (table,), (count,) = struct.unpack_from("<Q", elf, 0x28), struct.unpack_from("<H", elf, 0x3C)
    sections = [ELF_SECTION.unpack_from(elf, table + index * ELF_SECTION.size) for index in range(count)]
    _, start, length, link = next(section for section in sections if section[0] == SHT_SYMTAB)
    names = sections[link][1]
    for name, kind, offset, size in ELF_SYMBOL.iter_unpack(elf[start : start + length]):
        if kind & 0xF == STT_FUNC:
            yield elf[names + name : elf.index(0, names + name)].decode(), offset, size
