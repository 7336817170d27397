"""``rt.foreign`` in compiled code: an indirect call."""

from typing import Any

from llvmlite import ir
from numba import types
from numba.extending import intrinsic

from kvbench.jit.compiler import compiled_form
from kvbench.rt import foreign


@compiled_form(foreign.call)
@intrinsic
def _call(typing_context: Any, address: Any, a: Any, b: Any, c: Any, d: Any) -> Any:
    def generate(context: Any, builder: Any, signature: Any, args: Any) -> Any:
        word = ir.IntType(64)
        return builder.call(builder.inttoptr(args[0], ir.FunctionType(word, [word] * 4).as_pointer()), args[1:])

    return types.int64(*[types.int64] * 5), generate
