"""``kvbench capacity``, and the commands that read its results."""

import json
from dataclasses import replace
from pathlib import Path

import pytest

from kvbench.capacity.result import load, save
from kvbench.capacity.search import FULL
from kvbench.cli import capacity_search, main
from tests.capacity.simulated import result_of, searched, store

Capture = pytest.CaptureFixture[str]


def stored(folder: Path, limit: int, name: str = "etcd") -> str:
    folder.mkdir()
    save(result_of(searched(store(limit), name=name)), folder)
    return str(folder)


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ("--target etcd://127.0.0.1:1", "--data backup.db"),
        ("--target memory", "needs a store"),
        ("--set nodes.node.count=5", "cannot be set"),
        ("--set store.pods_s=0", "at least 0.01"),
        ("--try members=3", "a second --target"),
        ("--try data-dir=missing", "not a writable folder"),
        ("--start-nodes 9 --max-nodes 8", "larger than"),
        ("--target raft?quota=1MiB", "too little for one node"),
    ],
)
def test_bad_input_is_refused(options: str, message: str, tmp_path: Path, capsys: Capture) -> None:
    assert main(["capacity", *options.split(), "--out", str(tmp_path)]) == 2
    assert message in capsys.readouterr().err and not list(tmp_path.iterdir())


@pytest.mark.parametrize(("limit", "allowed", "code"), [(7000, "30%", 0), (4000, "30%", 1), (7000, "2%", 5)])
def test_gate_judges_the_ranges(limit: int, allowed: str, code: int, tmp_path: Path) -> None:
    sides = "--baseline", stored(tmp_path / "a", 7000), "--candidate", stored(tmp_path / "b", limit)
    assert main(["gate", *sides, "--fail", f"nodes:{allowed}"]) == code


def test_compare_and_report_need_only_the_stored_file(tmp_path: Path, capsys: Capture) -> None:
    folders = stored(tmp_path / "a", 7000), stored(tmp_path / "b", 3500, "<b>new")
    assert main(["compare", *folders]) == 0
    assert "Compared with etcd, <b>new costs " in capsys.readouterr().out
    assert main(["report", *folders, "--out", str(tmp_path)]) == 0
    for name in ("report.html", "capacity.svg"):
        assert "&lt;b&gt;new" in (content := (tmp_path / name).read_text()) and "<b>new" not in content


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ('"nodes": 1000', '"nodes": "x"', "is damaged"),
        ('"schema": 1', '"schema": 2', "upgrade kvbench"),
        ('"cpus": 2', '"cpus": 8', "cores: 2 and 8"),
        ('"pods_per_node": 30', '"pods_per_node": 5', "options differ"),
    ],
)
def test_damaged_or_unlike_results_are_refused(
    old: str, new: str, message: str, tmp_path: Path, capsys: Capture
) -> None:
    other = Path(stored(tmp_path / "b", 7000)) / "capacity.json"
    other.write_text(other.read_text().replace(old, new))
    assert main(["compare", stored(tmp_path / "a", 7000), str(other)]) == 2
    assert message in capsys.readouterr().err


@pytest.mark.slow
@pytest.mark.long
def test_a_whole_search_on_a_real_store(tmp_path: Path, capsys: Capture, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(capacity_search, "FULL", replace(FULL, warm_up_s=0.2, step_s=1.5, confirm_s=3))
    options = "--target raft?quota=64MiB --max-other-load 100 --json --out"
    assert main(["capacity", *options.split(), str(tmp_path)]) == 0
    answer = json.loads(capsys.readouterr().out)["searches"][0]["answer"]
    steps = load(tmp_path).searches[0].steps
    assert steps[-1].confirms and answer["low"] == steps[-1].nodes and not any(step.fatal for step in steps)
    # A stalled machine may break a service level first.
    assert answer["limit"] == "quota" or not all(step.passed for step in steps)
    assert {path.name for path in tmp_path.iterdir()} == {"capacity.json", "logs", "report"}


@pytest.mark.slow
@pytest.mark.long
def test_a_quota_that_runs_out_unexpectedly_is_the_limit(
    tmp_path: Path, capsys: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(capacity_search, "fit_to_machine", lambda procedure, subject: procedure)
    options = "--target raft?quota=4MiB --start-nodes 100 --max-nodes 100 --quick --budget 1s --out"
    assert main(["capacity", *options.split(), str(tmp_path)]) == 0
    assert "fewer than 100 nodes here (rough): the store's quota ran out" in capsys.readouterr().out
