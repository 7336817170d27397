"""Studies on real servers: killed, gone on with, and asked once more."""

import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest

from kvbench.artifact.reader import read_result
from kvbench.cli import main
from kvbench.run.request import ExitCode

ROOT = Path(__file__).resolve().parents[2]
LOAD = 'set = ["load.clients=20", "load.connections=5", "keys.count=1000", "phases.warm-up.duration_s=0", {phase}]'
STUDY = f"""
question = "What does fsync cost?"
workloads = ["put"]
targets = ["raft"]
replicates = 2
{LOAD.format(phase='"phases.measure.duration_s=0", "phases.measure.count=3000"')}
[main]
figure = "throughput"
[[variants]]
name = "fsync"
[[variants]]
name = "no fsync"
options = "fsync=off"
"""
PAIRS = f"""
question = "How far do equal servers differ?"
workloads = ["put"]
targets = ["raft"]
replicates = 1
against_itself = true
{LOAD.format(phase='"phases.measure.duration_s=2"')}
"""
PATIENCE_S = 120.0


def started(folder: Path) -> dict[str, str]:
    """When each run that is there began."""
    return {
        path.parent.name: json.loads((path.parent / "manifest.json").read_text())["started"]
        for path in folder.glob("r*/summary.json")
    }


@pytest.mark.slow
def test_a_killed_study_goes_on_where_it_was(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("fsync.toml").write_text(STUDY)
    command = [sys.executable, "-m", "kvbench", "study", "./fsync.toml"]
    killed = subprocess.Popen(command, stderr=subprocess.PIPE, env={**os.environ, "PYTHONPATH": str(ROOT)})
    deadline = time.monotonic() + PATIENCE_S
    # The second run has begun.
    while len(list(tmp_path.glob("results/fsync/*/r*/manifest.json"))) < 2 and time.monotonic() < deadline:
        time.sleep(0.02)
    killed.send_signal(signal.SIGKILL)
    killed.communicate()
    (folder,) = tmp_path.glob("results/fsync/*")
    before = started(folder)
    assert 1 <= len(before) < 4

    assert main(["study", "./fsync.toml", "--json"]) == ExitCode.OK
    said = capsys.readouterr()
    assert f"resuming {folder.relative_to(tmp_path)}: {len(before)} of 4 runs are done" in said.err
    after = started(folder)
    assert len(after) == 4 and before.items() <= after.items()
    found = json.loads(said.out)
    assert found["answer"].startswith("Throughput is ") and " with fsync " in found["answer"] and found["warnings"]
    assert [figure["runs"] for figure in found["figures"]] == [2] * len(found["figures"])
    assert len(read_result(folder).summary["runs"]) == 4 and main(["compare", str(folder)]) == ExitCode.OK

    capsys.readouterr()
    assert main(["study", "./fsync.toml", "--out", str(folder.relative_to(tmp_path)), "--json"]) == ExitCode.OK
    said = capsys.readouterr()
    assert "all 4 runs are in" in said.err and json.loads(said.out) == found and started(folder) == after
    Path("fsync.toml").write_text(STUDY.replace("throughput", "p99"))
    assert main(["study", "./fsync.toml", "--out", str(folder)]) == ExitCode.BAD_CONFIGURATION
    assert "holds runs of another study: main.figure: throughput and p99" in capsys.readouterr().err


@pytest.mark.slow
@pytest.mark.long
def test_pairs_of_equal_servers_tell_what_a_gate_is_worth(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "study.toml").write_text(PAIRS)
    assert main(["study", str(tmp_path), "--out", str(tmp_path / "out"), "--json"]) == ExitCode.OK
    found = json.loads(capsys.readouterr().out)
    assert {gate["figure"] for gate in found["gates"]} >= {"throughput", "p50", "server-cpu"}
    assert all(gate["pairs"] == 1 and gate["target"] == "raft" for gate in found["gates"])
    assert found["answer"].startswith("A gate with --fail throughput:5% raises a false alarm ")
    assert (tmp_path / "out" / "study.html").exists()
