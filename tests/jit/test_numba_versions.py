"""Every minor version of numba that pyproject.toml allows passes the compiler layer's tests."""

import os
import re
import subprocess
import sys

import pytest

from tests.test_packaging import PROJECT, ROOT

FIRST, BEYOND = re.search(r"numba>=0\.(\d+),<0\.(\d+)", " ".join(PROJECT["project"]["dependencies"])).groups()


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize("minor", range(int(FIRST), int(BEYOND)))
def test_the_compiler_layer_works_with(minor, tmp_path):
    subprocess.run([sys.executable, "-m", "pip", "install", "-q", "-t", tmp_path, f"numba==0.{minor}.*"], check=True)
    environment = os.environ | {"PYTHONPATH": str(tmp_path), "KVBENCH_CACHE": str(tmp_path / "cache")}
    tests = [sys.executable, "-m", "pytest", "-q", "tests/jit", "tests/rt", "-m", "not slow"]
    assert subprocess.run(tests, cwd=ROOT, env=environment).returncode == 0
