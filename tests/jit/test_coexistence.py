"""kvbench, a user's own numba code and its cache share a process, in either order."""

import os
import subprocess
import sys

import pytest

PROGRAM = """
import inspect, os, sys
from typing import NamedTuple
import numba, numpy as np

class Pair(NamedTuple):
    counts: np.ndarray
    weights: np.ndarray

@numba.njit(cache=True)
def pair_of(counts, weights):
    return Pair(counts[: max(len(counts), 1)], weights)

def user():
    assert pair_of(np.arange(3), np.ones(2)).counts[2] == 2

def functions_of_numba():
    modules = [module for name, module in sys.modules.items() if name.startswith("numba.")]
    classes = [each for module in modules for each in vars(module).values() if inspect.isclass(each)]
    return {(id(owner), name): each for owner in modules + classes for name, each in vars(owner).items()
            if inspect.isfunction(each)}

def kvbench():
    environment, functions = dict(os.environ), functions_of_numba()
    from kvbench import jit
    held = jit.bundle(Pair)(np.arange(3), np.ones(2))
    assert jit.kernel(lambda held: max(len(held.counts), 1))(held) == 3
    assert dict(os.environ) == environment and numba.config.CPU_NAME is None
    assert functions.items() <= functions_of_numba().items()

for step in sys.argv[1:]:
    globals()[step]()
print(sum(pair_of.stats.cache_hits.values()))
"""


@pytest.mark.slow
@pytest.mark.parametrize("order", [("kvbench", "user"), ("user", "kvbench", "user")])
def test_numba_is_left_as_it_was(tmp_path, order):
    (tmp_path / "program.py").write_text(PROGRAM)
    plain = {name: value for name, value in os.environ.items() if not name.startswith("NUMBA_")}

    def cache_hits(*steps):
        return int(subprocess.check_output([sys.executable, "program.py", *steps], cwd=tmp_path, env=plain))

    assert cache_hits(*order) == 0
    assert cache_hits(*order[1:]) == 1
