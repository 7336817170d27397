"""Calls of C functions by address. The address is data, so cached machine code does not depend on the library."""

import ctypes

from kvbench.jit import compiled_in

_FUNCTION = ctypes.CFUNCTYPE(ctypes.c_int64, *[ctypes.c_int64] * 4)


def call(address: int, a: int, b: int, c: int, d: int) -> int:
    """Call a function of up to four integers or pointers, and return its result register.

    64-bit Linux passes these in registers, so surplus arguments are ignored. Of a C ``int`` only 32 bits are valid.
    """
    return int(_FUNCTION(int(address))(int(a), int(b), int(c), int(d)))


compiled_in("kvbench.rt.compiled.foreign")
