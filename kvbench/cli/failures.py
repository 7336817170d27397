"""Every exception that can end a command, as a message on standard error and an exit code."""

import errno
import os
import re
import sys
import tempfile
import traceback
from collections.abc import Sequence
from datetime import datetime
from pathlib import Path

import click

from kvbench.admin.contract import AdminError
from kvbench.artifact.errors import ArtifactError
from kvbench.config.source import ConfigError
from kvbench.load.interface import EngineError
from kvbench.run.request import ExitCode, RunFailure
from kvbench.store.server.snapshot_errors import SnapshotDamaged, SnapshotError
from kvbench.targets.running import TargetError
from kvbench.targets.spec import TargetSpecError

CONTROL = re.compile(r"\x1b\[[0-9;?]*[A-Za-z]|[\x00-\x08\x0b-\x1f\x7f-\x9f]")
"""Colours, and all else that a terminal does not print: names and logs have them."""
LINE_CHARACTERS_MAX = 1500
"""Longer lines quote input wholesale."""
MACHINE_REMEDIES = {
    errno.ENOSPC: "free some space, or use a folder on another disk",
    errno.EDQUOT: "free some space, or use a folder on another disk",
    errno.EROFS: "use a writable folder",
    errno.EACCES: "check its owner and permissions",
    errno.ENAMETOOLONG: "use a shorter name",
    errno.EMFILE: "raise the limit with ulimit -n",
}
"""Errors that are caused by the machine wherever they occur."""


def abridged(line: str) -> str:
    """The line, without its middle if it is too long to read: the place comes first and the remedy last."""
    kept = LINE_CHARACTERS_MAX // 6
    return line if len(line) <= LINE_CHARACTERS_MAX else f"{line[:kept]} [...] {line[-kept:]}"


def tell(what: str, remedy: str = "", log_tail: str = "") -> None:
    """An error for people: what, how to mend it, and the servers' last words."""
    for text in (f"kvbench: {what}", remedy and f"  {remedy}", log_tail):
        for line in CONTROL.sub("", text).splitlines():
            print(abridged(line), file=sys.stderr)


def explain(error: Exception, command: Sequence[str]) -> int:
    """Print what ``error`` means and return the exit code."""
    if isinstance(error, click.exceptions.Exit):
        return int(error.exit_code)
    if isinstance(error, click.exceptions.Abort):
        print("interrupted", file=sys.stderr)
        return ExitCode.INTERRUPTED
    if isinstance(error, click.ClickException):
        error.show()
        return ExitCode.BAD_CONFIGURATION
    if isinstance(error, ConfigError):
        tell(str(error))
        return ExitCode.BAD_CONFIGURATION
    if isinstance(error, TargetSpecError):
        tell(error.what, error.remedy)
        return ExitCode.BAD_CONFIGURATION
    if isinstance(error, RunFailure):
        tell(error.what, error.remedy, error.log_tail)
        return error.code
    if isinstance(error, TargetError):
        tell(error.what, error.remedy, error.log_tail)
        return ExitCode.TARGET_FAILED
    if isinstance(error, EngineError):
        tell(str(error))
        return ExitCode.TARGET_FAILED
    if isinstance(error, ArtifactError):
        tell(error.what, error.remedy)
        return ExitCode.BAD_CONFIGURATION
    if isinstance(error, SnapshotError):
        tell(error.what, error.remedy)
        return ExitCode.TARGET_FAILED if isinstance(error, SnapshotDamaged) else ExitCode.BAD_CONFIGURATION
    if isinstance(error, AdminError):
        tell(error.what, error.remedy)
        return ExitCode.TARGET_FAILED
    if isinstance(error, OSError) and error.errno in MACHINE_REMEDIES:
        tell(f"{error.filename or 'cannot continue'}: {error.strerror}", MACHINE_REMEDIES[error.errno])
        return ExitCode.BAD_CONFIGURATION
    kept = write_crash(error, command)
    tell(f"this is a bug in kvbench: {type(error).__name__}: {error}", f"details: {kept}")
    return ExitCode.INTERNAL


def write_crash(error: Exception, command: Sequence[str]) -> str:
    """Keep the traceback in the cache folder, else in the temporary one. Returns the file's name."""
    from kvbench.cache_folder import cache_folder

    name = f"crash-{datetime.now():%Y%m%d-%H%M%S}-{os.getpid()}.txt"
    text = f"{' '.join(command)}\n\n{''.join(traceback.format_exception(error))}"
    for folder in (cache_folder() / "crashes", Path(tempfile.gettempdir())):
        try:
            folder.mkdir(parents=True, exist_ok=True)
            path = folder / name
            path.write_text(text, encoding="utf-8", errors="backslashreplace")
            return str(path)
        except OSError:
            continue
    return "could not be written anywhere"
