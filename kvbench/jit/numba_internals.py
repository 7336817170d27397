"""Everything that kvbench uses of numba's inside. tests/jit/test_numba_internals.py has a test for each assumption.

Nothing of numba's is changed: this module only adds two types, which no other code has values of.
"""

import inspect
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import cache, reduce
from itertools import accumulate
from typing import Any

import numba
from llvmlite import binding, ir
from numba import types
from numba.core import cgutils, typed_passes, untyped_passes
from numba.core.codegen import CodeLibrary
from numba.core.compiler import CompilerBase, Flags, compile_extra
from numba.core.compiler_lock import global_compiler_lock
from numba.core.compiler_machinery import PassManager
from numba.core.registry import cpu_target
from numba.core.typing.templates import AttributeTemplate, infer_global
from numba.extending import infer_getattr, lower_getattr_generic, models, register_model
from numba.np.numpy_support import as_dtype

from kvbench.jit import arguments
from kvbench.jit.settings import BOUNDSCHECK

Types = tuple[Any, ...]
"""numba's types of a function's arguments."""
WORD = ir.IntType(64)
TYPING, TARGET = cpu_target.typing_context, cpu_target.target_context

# Lowering one function

PASSES = (
    untyped_passes.TranslateByteCode,
    untyped_passes.FixupArgs,
    untyped_passes.IRProcessing,
    untyped_passes.RewriteSemanticConstants,
    untyped_passes.DeadBranchPrune,  # what is meant for interpreted kernels alone
    untyped_passes.GenericRewrites,  # fields of records by name
    untyped_passes.ReconstructSSA,
    untyped_passes.DeadBranchPrune,
    typed_passes.NopythonTypeInference,
    typed_passes.PreLowerStripPhis,
    typed_passes.InlineOverloads,
    typed_passes.NoPythonSupportedFeatureValidation,
    typed_passes.NativeLowering,
    typed_passes.NoPythonBackend,
)
"""numba's passes without those for closures, comprehensions, array expressions, unrolling and freeing variables.
They would add 11 % to the time of compiling."""


class Pipeline(CompilerBase):  # type: ignore[misc]
    """numba's compiler with PASSES."""

    def define_pipelines(self) -> list[Any]:
        passes = PassManager("kernel")
        for each in PASSES:
            passes.add_pass(each, each.__name__)
        passes.finalize()
        return [passes]


class Collector(CodeLibrary):  # type: ignore[misc]
    """Receives a function's IR in place of a library that would make machine code of it."""

    helpers: tuple[Any, ...] = ()
    """The libraries of numba's own functions that it calls, such as ``max``."""

    def add_ir_module(self, module: Any) -> None:
        self.module = binding.parse_assembly(str(module))

    def add_linking_library(self, library: Any) -> None:
        self.helpers += (library,)

    finalize = get_function = get_llvm_str = get_asm_str = None


@contextmanager
def compiling() -> Iterator[None]:
    """Hold numba's lock, with all that was registered so far known to it."""
    with global_compiler_lock:
        TARGET.refresh()
        yield


def lower(function: Callable[..., Any], kinds: Types, symbol: str) -> tuple[Any, Any]:
    """An LLVM module that defines ``function`` as ``symbol``, and the type that it returns."""
    flags = Flags()
    flags.no_compile = flags.no_cpython_wrapper = flags.no_cfunc_wrapper = True
    flags.nrt = False  # kernels allocate nothing, so there are no references to count
    flags.error_model, flags.boundscheck = "numpy", BOUNDSCHECK
    library = Collector(TARGET.codegen(), symbol)
    lowered = compile_extra(TYPING, TARGET, function, kinds, None, flags, {}, library, Pipeline)
    library.module.get_function(lowered.fndesc.llvm_func_name).name = symbol
    for helper in dict.fromkeys(library.helpers):
        library.module.link_in(helper._get_module_for_linking(), preserve=True)
    return library.module, lowered.signature.return_type


# Calls from kernel to kernel


class Callee(types.Callable, types.Dummy):  # type: ignore[misc]
    """The type of a function that kernels call. ``resolve`` gives its symbol and return type for argument types."""

    def __init__(self, function: Callable[..., Any], resolve: Callable[[Types], tuple[str, Any]]) -> None:
        self.parameters, self.resolve = inspect.signature(function), resolve
        self.signatures: dict[Types, Any] = {}
        super().__init__(f"kernel {function.__module__}.{function.__qualname__} at {id(self):#x}")

    def get_call_type(self, context: Any, args: Types, kws: dict[str, Any]) -> Any:
        bound = self.parameters.bind(*args, **kws)
        bound.apply_defaults()
        kinds = tuple(widened(each) if isinstance(each, types.Type) else type_of(each) for each in bound.args)
        if kinds not in self.signatures:
            symbol, returns = self.resolve(kinds)

            def generate(context: Any, builder: Any, signature: Any, values: Any) -> Any:
                status, result = call(builder, symbol, kinds, returns, values)
                with cgutils.if_unlikely(builder, status.is_error):
                    context.call_conv.return_status_propagate(builder, status)
                return result

            TARGET.insert_func_defn([(generate, (self, kinds), kinds)])
            self.signatures[kinds] = numba.core.typing.signature(returns, *kinds).replace(pysig=self.parameters)
        return self.signatures[kinds]

    def get_call_signatures(self) -> Any:
        return list(self.signatures.values()), True

    def get_impl_key(self, signature: Any) -> Any:
        return self, signature.args


register_model(Callee)(models.OpaqueModel)


def call(builder: Any, symbol: str, kinds: Types, returns: Any, values: Any) -> Any:
    """Emit a call in numba's convention. Returns its status and its result."""
    form = TARGET.call_conv.get_function_type(returns, kinds)
    function = cgutils.get_or_insert_function(builder.module, form, symbol)
    return TARGET.call_conv.call_function(builder, function, returns, kinds, values)


def widened(kind: Any) -> Any:
    """The type that a value is passed as. Else a kernel is compiled again for each constant and each integer width."""
    plain = types.unliteral(kind)
    return types.int64 if isinstance(plain, types.Integer) and plain.bitwidth < 64 else plain


def declare_global(value: object, meaning: Any) -> None:
    """Have kernels take a function of kvbench's for ``meaning``: a callable type or an intrinsic."""
    with compiling():
        infer_global(value, meaning if isinstance(meaning, types.Type) else TYPING.resolve_value_type(meaning))


# Bundles, and calls from Python


class BundleType(types.Type):  # type: ignore[misc]
    """The type of an ``arguments.Bundle``. Its value is the address of its words."""

    def __init__(self, name: str, fields: dict[str, Any]) -> None:
        self.fields, self.offsets, self.words = fields, {}, 0
        for field, kind in fields.items():
            self.offsets[field] = self.words
            self.words += words_of(kind)
        super().__init__(name)


@register_model(BundleType)
class BundleModel(models.PrimitiveModel):  # type: ignore[misc]
    def __init__(self, manager: Any, kind: BundleType) -> None:
        super().__init__(manager, kind, WORD.as_pointer())


@infer_getattr
class BundleFields(AttributeTemplate):  # type: ignore[misc]
    key = BundleType

    def generic_resolve(self, kind: BundleType, field: str) -> Any:
        return kind.fields.get(field)


@lower_getattr_generic(BundleType)
def read_field(context: Any, builder: Any, kind: BundleType, block: Any, field: str) -> Any:
    """Emit ``bundle.field``."""
    return read(builder, kind.fields[field], block, kind.offsets[field])


def type_of(value: Any) -> Any:
    """numba's type of an argument from Python."""
    name = arguments.pack(value)[0]
    if isinstance(value, tuple):
        return BundleType(name, {field: type_of(each) for field, each in value._asdict().items()})  # type: ignore[attr-defined]
    return next((kind for kind in RESULT_FORMATS if kind.name == name), None) or numba.typeof(value)


@cache
def name_of(kind: Any) -> str:
    """The name that ``arguments.pack`` gives to values of a type."""
    if isinstance(kind, types.Record | types.NestedArray):
        return arguments.dtype_name(as_dtype(kind))
    if isinstance(kind, types.Array):
        return arguments.array_name(as_dtype(kind.dtype), kind.ndim, kind.layout, kind.mutable)
    return str(kind.name)


def words_of(kind: Any) -> int:
    """How many words of a block a value takes."""
    if isinstance(kind, types.Array):
        return 2 if (kind.ndim, kind.layout) == (1, "C") else 1 + 2 * int(kind.ndim)
    return kind.words if isinstance(kind, BundleType) else 1


def read(builder: Any, kind: Any, block: Any, offset: int) -> Any:
    """Emit the reading of a value that ``arguments.pack`` wrote at word ``offset`` of a block."""

    def word(position: int, form: Any = WORD) -> Any:
        address = builder.gep(block, [WORD(offset + position)], inbounds=True)
        value = builder.load(builder.bitcast(address, form.as_pointer()))
        # A block never changes, so LLVM may keep what it has read in a register, whatever is written elsewhere.
        value.set_metadata("invariant.load", builder.module.add_metadata([]))
        return value

    if isinstance(kind, BundleType):
        return builder.gep(block, [WORD(offset)], inbounds=True)
    if kind == types.boolean:
        return builder.trunc(word(0), ir.IntType(1))
    if not isinstance(kind, types.Array):
        return word(0, TARGET.get_value_type(kind))
    numbers = [word(position) for position in range(1, words_of(kind))]
    shape, item_bytes = numbers[: kind.ndim], WORD(item_bytes_of(kind))
    fields = {
        "data": word(0, TARGET.get_data_type(kind.dtype).as_pointer()),
        "nitems": reduce(builder.mul, shape),
        "itemsize": item_bytes,
        "shape": cgutils.pack_array(builder, shape),
        "strides": cgutils.pack_array(builder, numbers[kind.ndim :] or [item_bytes]),
    }
    array = ir.Constant(TARGET.get_value_type(kind), None)
    for name, value in fields.items():
        array = builder.insert_value(array, value, TARGET.data_model_manager[kind].get_field_position(name))
    return array


@cache
def item_bytes_of(array: Any) -> int:
    """The size of an array type's elements."""
    return int(as_dtype(array.dtype).itemsize)


RESULT_FORMATS = {types.int64: "q", types.uint64: "Q", types.float64: "d", types.boolean: "?7x"}
"""The numbers that pass between Python and kernels, each with the ``struct`` format of its word."""


def python_wrapper(symbol: str, callee: str, kinds: Types, returns: Any) -> tuple[Any, str]:
    """An LLVM module that defines ``symbol`` with ``loader.PROTOTYPE`` to call ``callee``, and its results' format."""
    module, pointer = TARGET.create_module(symbol), WORD.as_pointer()
    function = ir.Function(module, ir.FunctionType(pointer, [pointer, pointer]), symbol)
    builder, (block, room) = ir.IRBuilder(function.append_basic_block()), function.args
    offsets = accumulate(map(words_of, kinds), initial=0)
    values = [read(builder, kind, block, offset) for kind, offset in zip(kinds, offsets, strict=False)]
    status, result = call(builder, callee, kinds, returns, values)
    with builder.if_then(status.is_error):
        builder.ret(builder.bitcast(status.excinfoptr, pointer))
    results = [] if returns == types.none else [(returns, result)]
    if isinstance(returns, types.BaseTuple):
        results = list(zip(returns, cgutils.unpack_tuple(builder, result), strict=True))
    formats = ""
    for position, (kind, value) in enumerate(results):
        wide = types.int64 if isinstance(kind, types.IntEnumMember) else widened(kind)
        if wide not in RESULT_FORMATS:
            raise TypeError(f"{symbol} returns {kind}; Python gets only numbers and tuples of numbers from a kernel")
        place = builder.bitcast(builder.gep(room, [WORD(position)]), TARGET.get_data_type(wide).as_pointer())
        TARGET.pack_value(builder, wide, TARGET.cast(builder, value, kind, wide), place)
        formats += RESULT_FORMATS[wide]
    builder.ret(pointer(None))
    return binding.parse_assembly(str(module)), formats
