"""External commands: run with progress, ended when kvbench is interrupted, and explained when they fail."""

import math
import os
import re
import shlex
import shutil
import signal
import subprocess
import threading
import time
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from kvbench.targets.cache import Progress, silent
from kvbench.targets.guard import guard
from kvbench.targets.running import TargetError

TAIL_LINES = 20
PLAIN_LOCALE = {"LC_ALL": "C.UTF-8", "LANGUAGE": ""}
"""For programs whose output is read here: English whatever the user speaks, and able to open any file's name."""
_ESCAPES = re.compile(r"\x1b\[[0-9;]*[A-Za-z]")


def require_tool(name: str, purpose: str, remedy: str) -> str:
    """The full path of the command ``name``, or a TargetError that says what it is needed for."""
    path = shutil.which(name)
    if path is None:
        raise TargetError(f"{purpose} needs the command `{name}`, which is not on PATH", remedy)
    return path


def is_noexec(path: Path) -> bool:
    """Whether ``path``, which need not exist, is on a file system that forbids running programs."""
    path = path.absolute()
    nearest = next(each for each in (path, *path.parents) if os.path.exists(each))
    return bool(os.statvfs(nearest).f_flag & os.ST_NOEXEC)


def require_runnable(program: Path) -> None:
    """Raise TargetError if ``program`` is a file that this machine refuses to run."""
    if not program.is_file() or os.access(program, os.X_OK):
        return
    if is_noexec(program):
        raise TargetError(
            f"{program} cannot be run: its file system is mounted noexec",
            "move it to another one; KVBENCH_CACHE says where commits are built",
        )
    raise TargetError(f"{program} is not executable", f"chmod +x {shlex.quote(str(program))}")


def run_command(
    command: Sequence[str],
    what: str,
    remedy: str,
    folder: Path,
    progress: Progress = silent,
    environment: Mapping[str, str] | None = None,
    timeout_s: float = math.inf,
    is_cancelled: Callable[[], bool] = lambda: False,
) -> list[str]:
    """Run ``command`` in ``folder`` and return its output (both streams) as lines.

    ``what`` names the step in an error; every line is passed on to ``progress``. The command has a process group of
    its own, which is killed when this function is left by an exception (Ctrl-C, for one) and when kvbench is killed.
    Raises TargetError with the last lines of the output when the command cannot start, fails, times out or is
    cancelled.
    """
    overseer = guard()
    overseer.start()
    try:
        process = subprocess.Popen(
            command,
            cwd=folder,
            env=dict(os.environ if environment is None else environment) | PLAIN_LOCALE | overseer.environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            encoding="utf-8",
            errors="replace",
            start_new_session=True,
        )
    except OSError as error:
        raise TargetError(f"{what} failed: cannot run {command[0]}: {error.strerror}", remedy) from error
    overseer.watch_process(process.pid)
    lines: list[str] = []
    tail: deque[str] = deque(maxlen=TAIL_LINES)
    deadline, finished = time.monotonic() + timeout_s, threading.Event()

    def supervise() -> None:
        while not finished.wait(0.1):
            if is_cancelled() or time.monotonic() > deadline:
                _kill_group(process)
                return

    try:
        threading.Thread(target=supervise, daemon=True).start()
        assert process.stdout is not None
        with process.stdout:
            for raw in process.stdout:
                line = _ESCAPES.sub("", raw).rstrip()
                if line:
                    lines.append(line)
                    tail.append(line)
                    progress(f"  {line}")
        code = process.wait()
    except BaseException:
        _kill_group(process)
        raise
    finally:
        finished.set()
        overseer.forget_process(process.pid)
    if code != 0 and time.monotonic() > deadline:
        raise TargetError(f"{what} timed out after {timeout_s:g} s", remedy, "\n".join(tail))
    if code != 0:
        raise TargetError(f"{what} failed: `{' '.join(command)}` ended with {_ended(code)}", remedy, "\n".join(tail))
    return lines


def ask(command: Sequence[str], timeout_s: float = 10.0) -> str:
    """The output (both streams) of a short question such as ``etcd --version``; "" when it fails or takes too long."""
    try:
        done = subprocess.run(
            command,
            env=dict(os.environ) | PLAIN_LOCALE,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            encoding="utf-8",
            errors="replace",
            timeout=timeout_s,
            check=False,
        )
    except (OSError, subprocess.TimeoutExpired):
        return ""
    return done.stdout if done.returncode == 0 else ""


def _ended(code: int) -> str:
    if code >= 0:
        return f"exit code {code}"
    try:
        return f"signal {signal.Signals(-code).name}"
    except ValueError:
        return f"signal {-code}"


def _kill_group(process: "subprocess.Popen[str]") -> None:
    try:
        os.killpg(process.pid, signal.SIGKILL)
    except (ProcessLookupError, PermissionError):
        process.kill()
    process.wait()
