"""Marks: what somebody else did to a cluster while it is measured, noted from another process.

A run under way has a file beside its results that marks are appended to, one JSON line each, with the clock's time; it
looks there ten times a second. A small file in the cache folder says where that is.
"""

import json
import os
import time
import uuid
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass
from pathlib import Path

from kvbench.artifact import schema
from kvbench.artifact.files import json_lines
from kvbench.cache_folder import cache_folder, make_private
from kvbench.targets.watchdog import start_time

FILE = "marks.partial.jsonl"
TEXT_MAX = 200
ANSWER_S = 5.0
POLL_S = 0.05


@dataclass(frozen=True)
class Running:
    """A run under way."""

    pid: int
    start: int
    """The process's start time: pids are used again."""
    folder: str
    """The artifact's."""
    workload: str
    target: str
    addresses: Sequence[str] = ()
    """host:port of the members that it uses."""


@dataclass(frozen=True)
class Mark:
    """One mark."""

    key: str
    """Tells it from the others."""
    t_ns: int
    """CLOCK_MONOTONIC."""
    what: str


class Inbox:
    """The run's end: says that it listens, and takes marks."""

    def __init__(self, folder: Path, workload: str, target: str, addresses: Sequence[str] = ()) -> None:
        """Where it cannot be written, marks reach the run by its folder only, or not at all."""
        self._path = folder.absolute() / FILE
        self._read = 0
        # An alternating gate has two runs in one process.
        self._announced = cache_folder() / "running" / f"{os.getpid()}-{uuid.uuid4().hex[:12]}.json"
        about = Running(os.getpid(), start_time(os.getpid()), str(folder.absolute()), workload, target, addresses)
        with suppress(OSError):
            self._path.touch()
        with suppress(OSError):
            make_private(self._announced.parent)
            self._announced.write_text(json.dumps(asdict(about)), encoding="utf-8")

    def take(self) -> list[Mark]:
        """The marks that came since the last call."""
        try:
            if self._path.stat().st_size <= self._read:
                return []
            with self._path.open("rb") as file:
                file.seek(self._read)
                whole = file.read().rpartition(b"\n")[0]
        except OSError:
            return []
        self._read += len(whole) + 1 if whole else 0
        marks = []
        for line in whole.splitlines():
            with suppress(ValueError, KeyError, TypeError):
                said = json.loads(line)
                marks.append(Mark(str(said["key"]), int(said["t_ns"]), clean(str(said["what"]))))
        return marks

    def close(self) -> None:
        """Listen no more."""
        for path in (self._path, self._announced):
            with suppress(OSError):
                path.unlink()


def clean(text: str) -> str:
    """One line of printable text, no longer than TEXT_MAX."""
    return " ".join("".join(letter if letter.isprintable() else " " for letter in text).split())[:TEXT_MAX]


def running() -> list[Running]:
    """The runs of this user that are under way on this machine. What ended ones left is removed."""
    found = []
    for path in sorted((cache_folder() / "running").glob("*.json")):
        try:
            about = Running(**json.loads(path.read_text(encoding="utf-8")))
        except (OSError, ValueError, TypeError):
            continue
        if start_time(about.pid) == about.start:
            found.append(about)
        else:
            with suppress(OSError):
                path.unlink()
    return found


def folder_of(path: Path) -> Path | None:
    """The artifact under way in a folder that `kvbench run` writes to; None when there is none."""
    found = [path] if (path / FILE).exists() else sorted(each.parent for each in path.glob(f"*/{FILE}"))
    return found[-1] if found else None


def leave(folder: Path, what: str) -> dict[str, object] | None:
    """Mark the run that writes to ``folder``. Returns the event that it made of it; None when it did not answer.

    Raises OSError when the mark cannot be written.
    """
    mark = Mark(uuid.uuid4().hex[:12], time.monotonic_ns(), clean(what))
    descriptor = os.open(folder / FILE, os.O_WRONLY | os.O_APPEND | os.O_CLOEXEC)
    try:
        os.write(descriptor, (json.dumps(asdict(mark), ensure_ascii=False) + "\n").encode())
    finally:
        os.close(descriptor)
    give_up = time.monotonic() + ANSWER_S
    while time.monotonic() < give_up:
        for event in json_lines(folder / schema.EVENTS):
            if event.get("kind") == schema.MARK and event.get("key") == mark.key:
                return event
        time.sleep(POLL_S)
    return None
