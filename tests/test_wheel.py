"""The wheel of `make wheel`, installed in an environment of its own."""

import json
import os
import subprocess
import sys
import zipfile

import pytest

from kvbench import __version__, wheel
from kvbench.revision import revision
from tests.jit.inventory import called_from_python


@pytest.mark.slow
def test_an_installed_wheel_runs_without_compiling(tmp_path):
    wheel.build(tmp_path)
    (built,) = tmp_path.glob("*.whl")
    assert built.name == f"kvbench-{__version__}{revision().local_version}-py3-none-any.whl"

    with zipfile.ZipFile(built) as archive:
        shipped = {name.removeprefix("kvbench/_kernels/").split("-")[0] for name in archive.namelist()}
    missing = {kernel: caller for kernel, caller in called_from_python().items() if kernel not in shipped}
    # The simulator is for those who change the store, and so compile it.
    assert all(".store.sim." in caller for caller in missing.values()), f"in no group of compiling.py: {missing}"

    python, temporary = tmp_path / "venv" / "bin" / "python", tmp_path / "tmp"
    temporary.mkdir()
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", tmp_path / "venv"], check=True)
    subprocess.run(
        [sys.executable, "-m", "pip", "--python", python, "install", "-q", "--no-compile", built], check=True
    )
    without_home = {"PATH": os.defpath, "HOME": os.devnull, "TMPDIR": str(temporary)}

    def run(*command, **variables):
        return subprocess.check_output(command, cwd=temporary, env=without_home | variables, text=True, timeout=300)

    summary = json.loads(run(python.with_name("kvbench"), "run", "smoke", "--target", "raft", "--out", "out", "--json"))
    assert summary["runs"][0]["operations"]["put"]["completed"] > 0
    assert not list(temporary.rglob("*.kernel"))
    (manifest,) = temporary.rglob("manifest.json")
    assert json.loads(manifest.read_text())["commit"] == revision().commit

    begin = "from kvbench.jit import ahead; ahead.compile_ahead([ahead.STORE], print, lambda: True)"
    assert "compiled for generic here" in run(python, "-c", begin, NUMBA_CPU_NAME="generic")
    (edited,) = tmp_path.glob("venv/lib/*/site-packages/kvbench/rt/buffer.py")
    edited.write_text(edited.read_text() + "\n")
    assert "the installed files were changed" in run(python, "-c", begin)
