"""The fixture ``kvbench_gate`` in a user's tests, run by a pytest of their own."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.report import results


def run_pytest(folder: Path, test: str) -> str:
    """What pytest says of one file of tests."""
    (folder / "test_mine.py").write_text(test)
    command = [sys.executable, "-m", "pytest", "-rA", "-p", "kvbench.pytest_plugin", "-p", "no:cacheprovider"]
    environment = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
    done = subprocess.run(
        [*command, "--basetemp", str(folder / "temporary"), "test_mine.py"], cwd=folder, env=environment,
        capture_output=True, text=True, check=False,
    )  # fmt: skip
    return done.stdout


def test_a_verdict_on_stored_runs_is_a_tests(tmp_path: Path) -> None:
    results.write(tmp_path / "runs", repeats=6, seconds=2)
    results.write(tmp_path / "few", repeats=3, seconds=2)
    results.write(tmp_path / "errors", repeats=1, seconds=4)
    said = run_pytest(
        tmp_path,
        """
def test_much_worse(kvbench_gate):
    kvbench_gate(baseline="runs", candidate="runs", fail="throughput:5%")
def test_allowed(kvbench_gate):
    found = kvbench_gate(baseline="runs", candidate="runs", fail=["throughput:900%"])
    assert found["verdict"] == "passed" and found["pairs"] == 6
def test_too_few(kvbench_gate):
    kvbench_gate(baseline="few", candidate="few", fail="throughput:5%")
def test_too_few_but_fine(kvbench_gate):
    assert kvbench_gate(baseline="few", candidate="few", fail="throughput:5%", inconclusive="pass")
def test_more_errors(kvbench_gate):
    kvbench_gate(baseline="errors", candidate="errors", fail="throughput:900%", inconclusive="pass")
def test_no_such_folder(kvbench_gate):
    kvbench_gate(baseline="no/such", candidate="runs", fail="throughput:5%")
""",
    )
    assert "3 failed, 2 passed, 1 skipped" in said, said
    assert "FAILED test_mine.py::test_much_worse - Failed: regressed: zookeeper" in said
    assert "test_more_errors - Failed: inconclusive" in said
    assert "no verdict: there is no folder no/such (exit code 2 of kvbench gate)" in said


@pytest.mark.slow
@pytest.mark.long
def test_a_gate_that_makes_its_runs(tmp_path: Path) -> None:
    said = run_pytest(
        tmp_path,
        """
def test_short(kvbench_gate, tmp_path):
    found = kvbench_gate("put", baseline="etcd", candidate="etcd", fail="throughput:5%", seconds=2, budget="1s",
                         settings=["load.clients=50", "load.connections=5"], inconclusive="pass")
    assert found["pairs"] == 1 and (tmp_path / "gate-put-1" / "summary.json").exists()
""",
    )
    assert "1 passed" in said, said
