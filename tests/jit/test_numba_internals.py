"""What ``jit.numba_internals`` assumes of numba, one test for each: with a new version, these say what broke."""

import inspect

import numba
import numpy as np
import pytest
from numba import types
from numba.core.codegen import CodeLibrary
from numba.core.compiler import DefaultPassBuilder, Flags, compile_extra

from kvbench import jit
from kvbench.jit import arguments, compiler
from kvbench.jit import numba_internals as internals

pytestmark = pytest.mark.skipif(not jit.JIT_ENABLED, reason="numba compiles nothing")

LEFT_OUT = {
    "AnnotateTypes", "DumpParforDiagnostics", "FindLiterallyCalls", "IRLegalization", "InlineClosureLikes",
    "InlineInlinables", "LiteralPropagationSubPipelinePass", "LiteralUnroll", "MakeFunctionToJitFunction",
    "NopythonRewrites", "RewriteDynamicRaises", "WithLifting",
}  # fmt: skip


def lowered(function, *kinds):
    with internals.compiling():
        return internals.lower(function, kinds, "probe")


def test_compile_extra_takes_contexts_a_library_and_a_pipeline():
    expected = "typingctx targetctx func args return_type flags locals library pipeline_class"
    assert " ".join(inspect.signature(compile_extra).parameters) == expected


def test_the_flags_exist():
    ours = {"no_compile", "no_cpython_wrapper", "no_cfunc_wrapper", "nrt", "error_model", "boundscheck"}
    assert ours <= Flags.options.keys()


def test_numba_has_no_pass_that_was_not_considered():
    state = internals.Pipeline(internals.TYPING, internals.TARGET, None, (), None, Flags(), {}).state
    theirs = {each.__name__ for each, _ in DefaultPassBuilder.define_nopython_pipeline(state).passes}
    assert theirs == {each.__name__ for each in internals.PASSES} | LEFT_OUT


def test_our_library_and_callable_type_have_all_required_methods():
    assert CodeLibrary.__abstractmethods__ <= vars(internals.Collector).keys()
    assert types.Callable.__abstractmethods__ <= vars(internals.Callee).keys()


def test_a_function_is_lowered_without_machine_code_and_for_no_particular_processor():
    module, returns = lowered(lambda a, b: max(a, b), types.int64, types.int64)
    assert returns == types.int64 and not module.get_function("probe").is_declaration
    assert "target-cpu" not in str(module) and "target-features" not in str(module)


def test_numbas_own_functions_come_as_libraries_to_link():
    assert jit.kernel(lambda a, b: max(a, b) + min(a, b, 1) + abs(a))(-3, 4) == 4


def test_the_convention_by_which_shipped_entries_are_called():
    """Result, exception, then an array as two owners, count, item size, data, shape and stride."""
    module, _ = lowered(lambda array, number: number, types.int64[::1], types.int64)
    words = " ".join(
        "ptr" if each.type.is_pointer else str(each.type) for each in module.get_function("probe").arguments
    )
    assert words == "ptr ptr ptr ptr i64 i64 ptr i64 i64 i64"


def test_the_fields_of_an_array():
    model = internals.TARGET.data_model_manager[types.int64[::1]]
    assert model._fields == ("meminfo", "parent", "nitems", "itemsize", "data", "shape", "strides")


def test_an_object_may_name_its_own_type():
    assert isinstance(numba.typeof(jit.kernel(lambda: 0)), internals.Callee)


def test_a_plain_function_may_be_given_a_type():
    def plain():
        return 1

    compiler.compiled_form(plain)(lambda: 2)
    assert jit.kernel(lambda: plain())() == 2


def test_an_exception_is_a_pickle_of_its_class_and_arguments():
    @jit.kernel
    def failing(value):
        if value:
            raise IndexError("as it was written")

    with pytest.raises(IndexError, match="as it was written"):
        jit.kernel(lambda value: failing(value))(1)


def test_types_lead_back_to_their_dtypes():
    rows = np.zeros(2, np.dtype([("z", np.uint8), ("a", np.int64, 3), ("m", [("x", np.int32)])], align=True))
    for value in (rows, rows[0], rows["z"], np.zeros((2, 2), bool), 1, 1.5, True):
        assert internals.name_of(internals.type_of(value)) == arguments.pack(value)[0]
