"""Machine code on disk, one file for each kernel and its argument types, found by all that it was made from.

A file's name says what it was made from and its first bytes what it holds, and it appears whole by one rename. So
readers need no lock, and a cache may be read-only, shared by several versions of kvbench, or copied from elsewhere.
"""

import fcntl
import hashlib
import os
import shutil
import sys
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import cache
from io import FileIO
from pathlib import Path
from typing import Any

from kvbench.cache_folder import cache_folder, make_private, temporary_folder
from kvbench.jit import sources, target
from kvbench.jit.arguments import digest
from kvbench.jit.settings import BOUNDSCHECK

BYTES_MAX = 1 << 30
"""What a cache may take; all kernels of one version take about 20 MB with their parts."""
UNUSED_S = 60 * 86400.0
"""What was not used for so long is removed."""
IN_USE_S = 3600.0
"""What was used so recently is never removed: a process that started then may still load it."""
DIGEST_BYTES = 32
SUFFIX = ".kernel"
SHIPPED = sources.PACKAGE_ROOT / "_kernels"
"""The machine code that came with a wheel."""
USED: set[str] = set()
"""The files that this process has read or written: what a wheel has to bring to do the same."""

_uncached: dict[Callable[..., Any], int] = {}
"""Kernels from outside the package (of tests), numbered. They are compiled in each process."""


def folders() -> list[Path]:
    """Where compiled kernels are looked for, in this order; new ones go to the first that can be written."""
    return list(dict.fromkeys([cache_folder() / "kernels", temporary_folder() / "kernels"]))


def name_of(module: str, name: str, made_from: Iterable[str] = ()) -> str:
    """The name of what was made from a module's sources and ``made_from``, for this processor.

    The versions of Python and numba are not in it: machine code calls neither.
    """
    texts = (str(BOUNDSCHECK), os.uname().machine, *target.processor(), sources.stamp(module), *made_from)
    return f"{module.removeprefix('kvbench.')}.{name}-{digest(texts)}"


def symbol_of(function: Callable[..., Any], type_names: Iterable[str]) -> str:
    """The name of a function's code for such arguments."""
    if sources.is_own(function):
        return name_of(function.__module__, function.__name__, (str(function.__code__.co_firstlineno), *type_names))
    return f"{function.__name__}-{_uncached.setdefault(function, len(_uncached))}-{digest(type_names)}"


def with_checksum(data: bytes) -> bytes:
    """The content of the file that holds ``data``."""
    return hashlib.sha256(data).digest() + data


def read(name: str) -> bytes | None:
    """What was kept under ``name``; None: nothing, or it is damaged."""
    for folder in (SHIPPED, *folders()):
        try:
            path = folder / name
            if temporary_folder() == folder.parent and path.stat().st_uid != os.getuid():
                continue
            data = path.read_bytes()
        except OSError:
            continue
        if with_checksum(data[DIGEST_BYTES:]) == data:
            with suppress(OSError):
                os.utime(path)  # for ``clear_away``
            USED.add(name)
            return data[DIGEST_BYTES:]
    return None


def keep(name: str, data: bytes) -> bool:
    """Keep ``data`` under ``name``. Returns False when no folder takes it; that is said, with the remedy."""
    reasons = []
    for folder in folders():
        try:
            make_private(folder)
            with tempfile.NamedTemporaryFile(dir=folder, prefix=".new-", delete=False) as file:
                try:
                    file.write(with_checksum(data))
                    file.flush()
                    os.chmod(file.name, 0o644)
                    os.replace(file.name, folder / name)
                except BaseException:
                    os.unlink(file.name)
                    raise
        except OSError as error:
            reasons.append(reason(folder, error))
            continue
        if reasons:
            say_once(f"cannot keep compiled code in {reasons[0]}; using the temporary folder {folder}")
        clear_away_once(folder)
        USED.add(name)
        return True
    say_uncached(reasons)
    return False


def reason(folder: Path, error: OSError) -> str:
    """Why nothing can be kept in ``folder``."""
    return f"{folder} ({error.strerror or type(error).__name__})"


def say_uncached(reasons: Sequence[str]) -> None:
    """Say that no folder takes anything."""
    say_once(f"cannot keep compiled code in {' or '.join(reasons)}, so every start compiles again")


@cache
def say_once(what: str) -> None:
    """Say on standard error what keeps code from being kept, and what to do."""
    print(f"kvbench: {what}. Set KVBENCH_CACHE to a writable folder", file=sys.stderr, flush=True)


@cache
def clear_away_once(folder: Path) -> None:
    """``clear_away``, once in each process that keeps something."""
    clear_away(folder, time.time())


def clear_away(folder: Path, now_s: float) -> None:
    """Remove what was not used for UNUSED_S, and what was unused for the longest time beyond BYTES_MAX.

    Whoever has loaded a kernel does not need its file any more, and whoever misses one compiles it.
    """
    total = 0
    with suppress(OSError):
        for used_s, size, path in sorted(map(entry_of, folder.iterdir()), reverse=True):
            total += size
            is_left_behind = path.name.startswith(".")  # by a process that was killed
            if now_s - used_s > IN_USE_S and (total > BYTES_MAX or now_s - used_s > UNUSED_S or is_left_behind):
                if path.is_dir():
                    shutil.rmtree(path, ignore_errors=True)
                else:
                    path.unlink(missing_ok=True)


def entry_of(path: Path) -> tuple[float, int, Path]:
    """When a file, or a folder of an older kvbench, was last used, its bytes, and itself."""
    found = [each.stat() for each in (path, *path.rglob("*"))] if path.is_dir() else [path.lstat()]
    return max(each.st_mtime for each in found), sum(each.st_size for each in found), path


@contextmanager
def alone(name: str) -> Iterator[bool]:
    """Only one process at a time makes what is kept under ``name``: the others wait, and find it.

    Yields False where nothing can be written, and so nobody waits.
    """
    lock = open_lock(name)
    if lock is None:
        yield False
        return
    with lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        with suppress(OSError):  # the disk is full, and nobody is told who holds it
            lock.truncate(0)
            lock.write(str(os.getpid()).encode())
        try:
            yield True
        finally:
            # Who waits for it has it open, and finds the code; who comes later makes a new one, and finds it too.
            with suppress(OSError):
                os.unlink(lock.name)


def open_lock(name: str) -> FileIO | None:
    """The lock file for ``name`` in the first folder that can be written. None, which is said: none can."""
    reasons = []
    for folder in folders():
        try:
            make_private(folder)
            return open(folder / f"{name}.lock", "ab", buffering=0)
        except OSError as error:
            reasons.append(reason(folder, error))
    say_uncached(reasons)
    return None


def writable_folder() -> Path | None:
    """The first folder that can be written; None, which is said: none can."""
    lock = open_lock("writable")
    if lock is None:
        return None
    lock.close()
    with suppress(OSError):
        os.unlink(lock.name)
    return Path(lock.name).parent


def holder(name: str) -> int:
    """The process that makes what will be kept under ``name``; 0: none, or not known."""
    for folder in folders():
        with suppress(OSError, ValueError):
            return int((folder / f"{name}.lock").read_text())
    return 0
