"""Kernels are the same from Python, within other kernels, and interpreted."""

import math
from typing import Any

import numpy as np
import pytest

from kvbench import jit
from kvbench.jit import cache, loader

compiled_only = pytest.mark.skipif(not jit.JIT_ENABLED, reason="there is no machine code")


@jit.kernel
def outside(value: int) -> int:
    """A kernel that is not the package's."""
    return value + 1


def test_kernels_outside_the_package_are_not_kept() -> None:
    assert outside(1) == 2
    assert not list(cache.folders()[0].glob("outside-*"))


@jit.kernel
def scaled(value: int, factor: int = 10) -> int:
    """Called from Python and, with several constants, from kernels."""
    return value * factor


@jit.kernel
def sums_of_scaled(value: int) -> int:
    """Calls it by position, by name and by default."""
    return scaled(value, 3) + scaled(value, factor=5) + scaled(value)


@jit.kernel
def divided(numerator: float, denominator: float) -> float:
    """A division that kernels may make."""
    return numerator / denominator


def test_a_kernel_is_the_same_from_python_and_within_another() -> None:
    assert sums_of_scaled(2) == 2 * (3 + 5 + 10)
    assert scaled(2, 3) == 6 and scaled(2) == 20
    assert sums_of_scaled(scaled(1, 1 << 40)) == 18 << 40


WIDTHS = np.dtype([("i64", np.int64), ("i32", np.int32), ("u32", np.uint32), ("u8", np.uint8)], align=True)


@jit.kernel
def doubled(value: int) -> int:
    """Called with fields of every width."""
    return int(value) * 2


@jit.kernel
def sum_of_doubled(rows: Any) -> int:
    """Calls it with each field."""
    row = rows[0]
    return doubled(row["i64"]) + doubled(row["i32"]) + doubled(row["u32"]) + doubled(row["u8"])


def test_fields_of_every_width_share_a_kernels_code() -> None:
    rows = np.array([(-(1 << 40), -5, (1 << 32) - 1, 255)], WIDTHS)
    assert sum_of_doubled(rows) == 2 * (-(1 << 40) - 5 + (1 << 32) - 1 + 255)
    if jit.JIT_ENABLED:
        assert len(doubled._numba_type_.signatures) == 1


@jit.entry
def far(rows: Any, factor: int) -> int:
    """Called where it is."""
    return int(rows[0]["i64"]) * factor


@jit.kernel
def sum_of_far(rows: Any) -> int:
    """Calls it with a constant and with a narrow field."""
    return far(rows, 3) + far(rows, rows[0]["u8"])


def test_an_entry_is_the_same_from_python_and_within_a_kernel_and_compiled_once() -> None:
    rows = np.array([(7, -5, 1, 4)], WIDTHS)
    assert sum_of_far(rows) == 7 * 3 + 7 * 4
    assert far(rows, 2) == 14
    if jit.JIT_ENABLED:
        assert len([symbol for symbol in loader.LOADED if symbol.startswith("far-")]) == 1


def test_compiled_division_by_zero_does_not_raise() -> None:
    if jit.JIT_ENABLED:
        assert divided(1.0, 0.0) == float("inf")
    else:
        with pytest.raises(ZeroDivisionError):
            divided(1.0, 0.0)


@jit.kernel
def echo(flag, small, large, fraction, row):
    row["u8"] += 1
    return not flag, small, large, fraction, row["i32"]


def test_numbers_and_records_go_in_and_numbers_come_back():
    rows = np.array([(7, -5, 1, 4)], WIDTHS)
    assert echo(True, np.int32(-3), (1 << 64) - 1, 0.25, rows[0]) == (False, -3, (1 << 64) - 1, 0.25, -5)
    assert rows[0]["u8"] == 5


@jit.kernel
def misspelt(rows):
    return rows[0]["i46"]


@compiled_only
def test_an_error_names_the_kernel_that_has_it_and_not_its_callers():
    with pytest.raises(TypeError, match=r"(?s)^cannot compile [\w.]*misspelt:.*i46") as raised:
        jit.kernel(lambda rows: misspelt(rows))(np.zeros(1, WIDTHS))
    assert "lambda" not in str(raised.value)


@compiled_only
def test_what_would_tie_machine_code_to_one_python_is_refused():
    with pytest.raises(TypeError, match="only numbers and tuples of numbers"):
        jit.kernel(lambda rows: rows)(np.zeros(1))
    with pytest.raises(TypeError, match="may use only libc"):
        jit.kernel(lambda value: math.gamma(value))(1.5)
