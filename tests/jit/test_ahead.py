"""Kernels compiled ahead, in processes of their own."""

import os
import sys
import threading
from pathlib import Path

import pytest

from kvbench.jit import ahead, cache
from kvbench.jit.ahead import Group, compile_ahead

pytestmark = pytest.mark.skipif(not ahead.JIT_ENABLED, reason="there is no machine code")

SMALL = Group("a small kernel", "rt.bits", "make")


@pytest.fixture(autouse=True)
def empty(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """An empty cache, and a group that says when it is compiled and ends when it is told."""
    monkeypatch.setenv("KVBENCH_CACHE", str(tmp_path / "cache"))
    monkeypatch.setenv("PROBE", str(tmp_path))
    monkeypatch.setattr(ahead, "SAY_AFTER_S", 0.0)
    monkeypatch.setattr(ahead, "SAY_EVERY_S", 0.0)


def program(body: str) -> list[str]:
    """A command that does ``body`` as the group's function would be done."""
    start = "import os, sys, time\nfrom pathlib import Path\nfrom kvbench.jit import cache\n"
    return [sys.executable, "-c", start + body]


def test_it_is_done_once_and_says_what_it_does(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    wait = f"""
with cache.alone({SMALL.file!r}):
    while not Path({str(tmp_path / "go")!r}).exists():
        time.sleep(0.01)
    cache.keep({SMALL.file!r}, b"")
"""
    monkeypatch.setattr(ahead, "command", lambda group, folder: program(wait))
    said: list[str] = []

    def say(line: str) -> None:
        said.append(line)
        if len(said) == 3:
            (tmp_path / "go").touch()

    assert compile_ahead([SMALL], say) > 0
    assert said[0].startswith("compiling a small kernel, once for this version of kvbench: ")
    assert compile_ahead([SMALL], said.append) == 0.0


def test_who_waits_for_another_process_is_told(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setattr(ahead, "command", lambda group, folder: program(f"with cache.alone({SMALL.file!r}): pass"))
    said: list[str] = []
    is_told = threading.Event()

    def say(line: str) -> None:
        said.append(line)
        is_told.set()

    with cache.alone(SMALL.file):
        waiting = threading.Thread(target=compile_ahead, args=([SMALL], say))
        waiting.start()
        assert is_told.wait(60)
    waiting.join()
    assert f"waiting for process {os.getpid()}, which is compiling a small kernel: " in said[0]


def test_who_is_told_to_stop_leaves_nothing(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    started: list[int] = []
    monkeypatch.setattr(ahead, "command", lambda group, folder: program("time.sleep(600)"))
    plain = ahead.Compiler.__enter__

    def entered(self: ahead.Compiler) -> ahead.Compiler:
        started.append(self.process.pid)
        return plain(self)

    monkeypatch.setattr(ahead.Compiler, "__enter__", entered)
    compile_ahead([SMALL], lambda line: None, lambda: bool(started))
    assert not Path(f"/proc/{started[0]}").exists()
    assert not list(cache.folders()[0].iterdir())


@pytest.mark.slow
@pytest.mark.long
def test_the_process_compiles_the_group(monkeypatch: pytest.MonkeyPatch) -> None:
    """The smallest there is: what reads saved snapshots."""
    assert compile_ahead([ahead.SNAPSHOT_READER], lambda line: None) > 0
    names = [path.name for path in cache.folders()[0].glob("*.kernel")]
    assert any(name.startswith("store.keyspace.hash_kv.hash_some") for name in names)
    assert b"hash_kv.hash_some" in cache.read(ahead.SNAPSHOT_READER.file)
