"""What Python passes to a kernel: each argument as a type name, which selects the machine code, and 64-bit words.

    number    its value
    record    its address
    array     address and shape; also the strides, unless it has one dimension and no gaps
    bundle    the words of its fields, one after another

The words of all arguments form one *block*, whose address the machine code gets. ``numba_internals.read`` is the other
side. The layout is kvbench's own, so machine code works with every version of Python and numba.
"""

import hashlib
import struct
from collections.abc import Iterable
from functools import cache, cached_property
from typing import Any, TypeVar, cast

import numpy as np

T = TypeVar("T")


class Bundle:
    """The base of classes marked ``@bundle``."""

    @cached_property
    def _packed(self) -> tuple[str, bytes]:
        names, block = pack_all(cast(Iterable[object], self))
        return bundle_name(type(self), names), block

    def __getstate__(self) -> None:
        """A copy has its own arrays, so it must not inherit the addresses in ``_packed``."""


def bundle(named: type[T]) -> type[T]:
    """Mark a NamedTuple of arrays, numbers and other bundles as state that kernels pass around by its address.

    numba would pass seven numbers for each array: 500 arguments to every function of the store's member.
    Only Python creates a bundle. Kernels read its fields by name and write into its arrays.
    """
    same = {name: getattr(named, name) for name in ("__module__", "__qualname__", "__doc__")}
    return cast(type[T], type(named.__name__, (named, Bundle), same))


def pack_all(values: Iterable[object]) -> tuple[tuple[str, ...], bytes]:
    """The type names of ``values``, and their block."""
    names, block = [], b""
    for value in values:
        name, words = pack(value)
        names.append(name)
        block += words
    return tuple(names), block


def pack(value: object) -> tuple[str, bytes]:
    """The type name and the words of one argument."""
    if type(value) is int and value < 1 << 63:  # first, since most arguments are
        return "int64", struct.pack("q", value)
    if isinstance(value, Bundle):
        return value._packed
    if isinstance(value, (bool, np.bool_)):
        return "bool", struct.pack("q", bool(value))
    if isinstance(value, (int, np.integer)):
        if isinstance(value, np.uint64) or int(value) >= 1 << 63:
            return "uint64", struct.pack("Q", value)
        return "int64", struct.pack("q", value)
    if isinstance(value, np.ndarray):
        flags = value.flags
        layout = "C" if flags.c_contiguous else "F" if flags.f_contiguous else "A"
        words = (value.ctypes.data, *value.shape, *(() if (value.ndim, layout) == (1, "C") else value.strides))
        return array_name(value.dtype, value.ndim, layout, flags.writeable), struct.pack(f"{len(words)}q", *words)
    if isinstance(value, (float, np.floating)):
        return "float64", struct.pack("d", value)
    if isinstance(value, np.void):
        return dtype_name(value.dtype), struct.pack("q", np.frombuffer(value.data, np.uint8).ctypes.data)
    raise TypeError(f"kernels take numbers, arrays, records and @bundle NamedTuples, not {type(value).__name__}")


@cache
def dtype_name(dtype: np.dtype[Any]) -> str:
    """A dtype's name, from everything that machine code knows of it."""
    if dtype.subdtype is not None:
        base, shape = dtype.subdtype
        return f"{dtype_name(base)}{list(shape)}"
    if dtype.fields is None:
        return dtype.str
    fields = (f"{name}:{dtype_name(field[0])}@{field[1]}" for name, field in dtype.fields.items())
    return f"record{dtype.itemsize}-{digest(fields)}"


def array_name(dtype: np.dtype[Any], dimensions: int, layout: str, is_writable: bool) -> str:
    """The type name of an array."""
    return f"{dtype_name(dtype)}[{dimensions}{layout}{'' if is_writable else ' read-only'}]"


def bundle_name(named: Any, field_types: Iterable[str]) -> str:
    """The type name of a bundle."""
    return f"{named.__name__}-{digest((*named._fields, *field_types))}"


def digest(texts: Iterable[str]) -> str:
    """A hash in place of names that would be kilobytes long."""
    return hashlib.sha256("\0".join(texts).encode()).hexdigest()[:32]
