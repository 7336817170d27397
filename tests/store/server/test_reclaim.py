"""Deleted files are freed in steps, but never under somebody who can still read them."""

import os
import threading
from pathlib import Path

import pytest

from kvbench.store.server import reclaim
from kvbench.store.server.reclaim import FILES_MAX, STEP_BYTES, Reclaimer

SIZE = 2 * STEP_BYTES + 5


@pytest.fixture(autouse=True)
def enough_space(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(reclaim, "FREE_BYTES_MIN", 0)


def large_file(path: Path) -> Path:
    path.touch()
    os.truncate(path, SIZE)
    return path


def size_after_shrinking(path: Path) -> int:
    with path.open("r+b") as file:
        path.unlink()
        Reclaimer().shrink(file.fileno(), path.parent)
        return os.fstat(file.fileno()).st_size


def open_files(folder: Path) -> int:
    return sum(os.path.realpath(link).startswith(str(folder)) for link in Path("/proc/self/fd").iterdir())


def test_only_a_file_that_nobody_else_has_is_truncated(tmp_path: Path) -> None:
    assert size_after_shrinking(large_file(tmp_path / "alone")) == 0
    with large_file(tmp_path / "read").open("rb"):
        assert size_after_shrinking(tmp_path / "read") == SIZE
    (tmp_path / "backup").hardlink_to(large_file(tmp_path / "linked"))
    assert size_after_shrinking(tmp_path / "linked") == SIZE


def test_names_go_at_once_and_the_backlog_is_bounded(tmp_path: Path) -> None:
    reclaimer = Reclaimer()
    for number in range(FILES_MAX + 3):
        reclaimer.delete(large_file(tmp_path / str(number)))
    reclaimer.delete(tmp_path / "missing")
    assert (list(tmp_path.iterdir()), open_files(tmp_path)) == ([], FILES_MAX)
    reclaimer.start()
    reclaimer.stop()
    assert open_files(tmp_path) == 0


def test_a_nearly_full_disk_gets_its_space_back_at_once(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(reclaim, "FREE_BYTES_MIN", 1 << 62)
    Reclaimer().delete(large_file(tmp_path / "file"))
    assert (list(tmp_path.iterdir()), open_files(tmp_path)) == ([], 0)


@pytest.mark.parametrize("sync", [False, True])
def test_the_folder_is_synced_only_with_fsync_on(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, sync: bool) -> None:
    synced: list[Path] = []
    reclaimer, shrinking = Reclaimer(), threading.Event()
    monkeypatch.setattr(reclaim, "sync_path", synced.append)
    monkeypatch.setattr(reclaim, "is_last_reference", lambda _: shrinking.set())
    reclaimer.delete(large_file(tmp_path / "file"), sync)
    reclaimer.start()
    assert shrinking.wait(60)
    reclaimer.stop()
    assert synced == ([tmp_path] if sync else [])
