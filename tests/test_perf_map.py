"""The symbol map that Linux's perf reads."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

PROGRAM = """
from kvbench.jit import loader
from kvbench.load import recorder
recorder.new_recorder(1, 0, 1.0)
print(*(f"{code.address:x}" for code in loader.LOADED.values()))
"""


@pytest.mark.slow
def test_a_kernel_is_named_at_its_address():
    environment = {**os.environ, "KVBENCH_PERF_MAP": "1"}
    with subprocess.Popen([sys.executable, "-c", PROGRAM], env=environment, stdout=subprocess.PIPE, text=True) as child:
        address = child.stdout.read().strip()
    path = Path(f"/tmp/perf-{child.pid}.map")
    names = {at: name for at, _, name in map(str.split, path.read_text().splitlines())}
    path.unlink()
    assert names[address] == "load.recorder.begin"
