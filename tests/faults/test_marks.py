"""Marks: how a run takes them in, and how it is found."""

import json
import os
import threading
from pathlib import Path

import pytest

from kvbench.cli.marking import find
from kvbench.config.source import ConfigError
from kvbench.faults import marks


@pytest.fixture(autouse=True)
def own_cache(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("KVBENCH_CACHE", str(tmp_path / "cache"))


def test_a_run_under_way_is_found_and_marked(tmp_path: Path) -> None:
    folder = tmp_path / "out" / "r01-etcd"
    folder.mkdir(parents=True)
    inbox = marks.Inbox(folder, "paced", "etcd")
    assert find(None) == folder == find(tmp_path / "out") == find(folder)
    taken: list[marks.Mark] = []

    def run() -> None:
        """Answer the first mark, as a run does."""
        while not taken:
            taken.extend(inbox.take())
        event = {"kind": "mark", "what": taken[0].what, "key": taken[0].key, "phase": "measure"}
        (folder / "events.jsonl").write_text(json.dumps(event) + "\n")

    answering = threading.Thread(target=run)
    answering.start()
    event = marks.leave(folder, "rack 2\n\x1b[31m off")
    answering.join()
    assert event is not None and event["what"] == "rack 2 [31m off"
    assert inbox.take() == []
    inbox.close()
    assert list(folder.iterdir()) == [folder / "events.jsonl"] and marks.running() == []
    with pytest.raises(ConfigError, match="you have no run in progress"):
        find(None)
    with pytest.raises(ConfigError, match="no run is in progress in that folder"):
        find(tmp_path / "out")


def test_what_is_no_mark_is_passed_over(tmp_path: Path) -> None:
    inbox = marks.Inbox(tmp_path, "paced", "etcd")
    file = tmp_path / marks.FILE
    whole = '{"key": "a", "t_ns": 5, "what": "one"}\n'
    file.write_text(f'nonsense\n{{"key": 1}}\n{whole}{whole[:9]}')
    assert [mark.what for mark in inbox.take()] == ["one"]
    file.write_text(file.read_text() + whole[9:])
    assert [mark.what for mark in inbox.take()] == ["one"]
    inbox.close()


def test_of_several_runs_one_has_to_be_named_and_dead_ones_are_forgotten(tmp_path: Path) -> None:
    first = marks.Inbox(tmp_path, "paced", "etcd")
    folder = tmp_path / "cache" / "running"
    known = json.loads(next(folder.glob(f"{os.getpid()}-*.json")).read_text())
    (folder / "1.json").write_text(json.dumps(known | {"target": "raft"}))
    (folder / "2.json").write_text(json.dumps(known | {"start": 1}))
    with pytest.raises(ConfigError, match=r"2 runs are in progress; choose one: --run .* \(paced on etcd\)"):
        find(None)
    assert not (folder / "2.json").exists()
    first.close()


def test_two_runs_of_one_process_are_both_announced(tmp_path: Path) -> None:
    first, second = (marks.Inbox(tmp_path / name, "put", name) for name in ("a", "b"))
    assert sorted(run.target for run in marks.running()) == ["a", "b"]
    second.close()
    assert [run.target for run in marks.running()] == ["a"]
    first.close()
