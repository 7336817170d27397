"""Loads machine code into this process and calls it, with llvmlite's linker and ctypes."""

import ctypes
import functools
import pickle
import struct
from threading import RLock
from typing import Any, NamedTuple

from llvmlite import binding

from kvbench.jit import cache, perf_map, target
from kvbench.jit.settings import PERF_MAP

PROTOTYPE = ctypes.CFUNCTYPE(ctypes.c_void_p, ctypes.c_char_p, ctypes.c_void_p)
"""``exception or NULL = kernel(block of arguments, room for results)``; ctypes releases the GIL for the call."""


class ObjectFile(NamedTuple):
    """A kernel, compiled for one set of argument types."""

    elf: bytes
    results: str
    """The format of what it returns, for ``struct``."""
    entries: tuple[str, ...]
    """The symbols of the ``@entry`` kernels that it calls."""


class Code:
    """Machine code in this process."""

    def __init__(self, address: int, results: str) -> None:
        self.address = address
        self._function = PROTOTYPE(address)
        self._results = struct.Struct(results)
        self._room = ctypes.c_int64 * (self._results.size // 8)

    def __call__(self, block: bytes) -> Any:
        room = self._room()
        exception = self._function(block, room)
        if exception:
            raise _exception_at(exception)
        results = self._results.unpack(room)
        return results if len(results) > 1 else results[0] if results else None


LOADED: dict[str, Code] = {}
"""By symbol."""
_lock = RLock()


def load(symbol: str) -> Code | None:
    """Code from this process or from the cache. None if it is missing, or an entry that it calls is."""
    with _lock:
        if symbol not in LOADED and (data := cache.read(symbol + cache.SUFFIX)):
            found = ObjectFile(*pickle.loads(data))
            if all(map(load, found.entries)):
                link(symbol, found)
        return LOADED.get(symbol)


def link(symbol: str, file: ObjectFile) -> Code:
    """Bring an object file, whose entries are loaded, into this process."""
    with _lock:
        _linker().add_object_file(binding.ObjectFileRef.from_data(file.elf))
        _linker().finalize_object()
        LOADED[symbol] = Code(_linker().get_function_address(symbol), file.results)
        if PERF_MAP:
            perf_map.add(file.elf, symbol, LOADED[symbol].address)
        return LOADED[symbol]


@functools.cache
def _linker() -> Any:
    return binding.create_mcjit_compiler(binding.parse_assembly(""), target.new_machine())


def _exception_at(address: int) -> BaseException:
    """What a failed bounds check left: the address and size of a pickled class with its arguments."""
    pickled = ctypes.string_at(*struct.unpack("Pi", ctypes.string_at(address, struct.calcsize("Pi"))))
    kind, args, _ = pickle.loads(pickled)
    error: BaseException = kind(*args or ())
    return error
