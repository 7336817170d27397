"""A study's folder: what was asked for, and which runs are there. It outlives interruptions and a kill.

Only one process works on it at a time: the lock is on the folder itself, and goes with the process.
"""

import fcntl
import json
import os
import secrets
import shutil
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime
from functools import lru_cache
from pathlib import Path
from typing import Any

from kvbench import __version__
from kvbench.artifact import schema
from kvbench.artifact.errors import ArtifactError
from kvbench.artifact.files import read_json, write_json
from kvbench.compare.folders import StoredRun, invalid_notes, read_run
from kvbench.run.checks import check_folder
from kvbench.run.request import ExitCode, RunFailure
from kvbench.study.plan import Cell, StudyPlan, differences

STATE = schema.STUDY
SCHEMA = 1
DIFFERENCES_NAMED = 3
Say = Callable[[str], None]


@dataclass
class StudyFolder:
    """The folder of one study under way or finished. Close it when done."""

    path: Path
    plan: StudyPlan
    seed: int
    """Of the order within blocks and of the load."""
    _lock: int = field(default=-1, repr=False)

    def __enter__(self) -> "StudyFolder":
        return self

    def __exit__(self, *exception: object) -> None:
        """Gives the folder free; one that no run went to is removed."""
        with suppress(OSError):
            for part in self.plan.parts:
                if part.name:
                    self.part(part.name).rmdir()
        if [entry.name for entry in self.path.iterdir()] == [STATE]:
            (self.path / STATE).unlink()
            self.path.rmdir()
        os.close(self._lock)

    def part(self, name: str) -> Path:
        """Where the runs of a part are."""
        return self.path / name if name else self.path

    def is_made(self, cell: Cell, block: int) -> bool:
        """Whether a run came to its end and counts."""
        return all(_counts(self.path / name) for name in self.plan.folders(cell, block))

    def invalid_notes(self) -> list[str]:
        """Sentences on the runs that are there but do not count."""
        blocks = [(cell, block) for cell in self.plan.cells for block in range(1, cell.blocks + 1)]
        folders = [self.path / name for cell, block in blocks for name in self.plan.folders(cell, block)]
        return invalid_notes([stored_run(folder) for folder in folders if folder.is_dir()])

    def clear(self, cell: Cell, block: int) -> None:
        """Remove what an earlier attempt left of a run."""
        for name in self.plan.folders(cell, block):
            # Servers of a killed kvbench may be ending just now, and write their last lines.
            for _ in range(3):
                shutil.rmtree(self.path / name, ignore_errors=True)

    @property
    def made(self) -> int:
        """Runs that are there."""
        return sum(self.is_made(cell, block) for cell in self.plan.cells for block in range(1, cell.blocks + 1))


def _counts(folder: Path) -> bool:
    if not (folder / schema.SUMMARY).exists():
        return False
    run = stored_run(folder)
    return not run.invalid and run.manifest.get("exit_code") == ExitCode.OK


def stored_run(folder: Path) -> StoredRun:
    """The run in a folder; it is read again only when its files have changed."""
    states = [path.lstat() for path in folder.iterdir()]
    return _cached_run(folder, frozenset((state.st_ino, state.st_size, state.st_mtime_ns) for state in states))


@lru_cache(maxsize=4096)
def _cached_run(folder: Path, _files: frozenset[tuple[int, int, int]]) -> StoredRun:
    return read_run(folder, folder.name)[0]


def took_s(folder: Path) -> float | None:
    """How long the run in ``folder`` took, from its manifest; None where it does not say."""
    with suppress(ArtifactError, ValueError, TypeError):
        manifest = read_json(folder / schema.MANIFEST)
        began, ended = (datetime.fromisoformat(str(manifest.get(key))) for key in ("started", "ended"))
        return (ended - began).total_seconds()
    return None


def find_unfinished(plan: StudyPlan, parent: Path, say: Say) -> Path | None:
    """The newest folder of this study below ``parent``, if runs of it are still to be made."""
    newest = max((path.parent for path in parent.glob(f"*/{STATE}")), default=None)
    if newest is None:
        return None
    try:
        state = read_json(newest / STATE)
    except ArtifactError:
        return None
    if bool(state.get("quick")) != plan.is_quick or StudyFolder(newest, plan, 0).made == plan.runs:
        return None
    changed = _changes(state, plan)
    if changed:
        say(f"{newest} is unfinished, but the study has changed since ({changed}): starting over")
        return None
    return newest


def open_folder(plan: StudyPlan, path: Path, seed: int | None, command: tuple[str, ...]) -> StudyFolder:
    """Begin a study in an empty folder, or go on with one. Raises RunFailure for other folders, and changed studies."""
    if not (path / STATE).exists():
        check_folder(path)
        lock = _locked(path)
        drawn = secrets.randbelow(2**31) if seed is None else seed
        content = {
            "schema": SCHEMA, "kvbench": __version__, "study": plan.study.name, "question": plan.study.question,
            "quick": plan.is_quick, "seed": drawn, "command": list(command), "definition": plan.definition,
        }  # fmt: skip
        write_json(path / STATE, content)
        return StudyFolder(path, plan, drawn, lock)
    lock = _locked(path)
    state = read_json(path / STATE)
    changed = _changes(state, plan)
    if not changed and seed not in (None, state["seed"]):
        changed = f"--seed: {state['seed']} and {seed}"
    if changed:
        os.close(lock)
        raise RunFailure(
            ExitCode.BAD_CONFIGURATION,
            f"{path} holds runs of another study: {changed}",
            "what is run and compared is fixed before the first run: give another folder with --out",
        )
    return StudyFolder(path, plan, int(state["seed"]), lock)


def _changes(state: dict[str, Any], plan: StudyPlan) -> str:
    """How a stored study differs from this one, in words; empty when it does not."""
    found = differences(state.get("definition") or {}, json.loads(json.dumps(plan.definition)))
    more = len(found) - DIFFERENCES_NAMED
    return "; ".join([*found[:DIFFERENCES_NAMED], *([f"{more} more"] if more > 0 else [])])


def _locked(path: Path) -> int:
    descriptor = os.open(path, os.O_RDONLY | os.O_DIRECTORY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        os.close(descriptor)
        raise RunFailure(
            ExitCode.BAD_CONFIGURATION,
            f"another kvbench is running the study in {path}",
            "wait for it, or start another one with --new",
        ) from None
    except OSError:
        # File systems without locks: nobody else is known to be there.
        return descriptor
    return descriptor
