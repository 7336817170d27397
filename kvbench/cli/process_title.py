"""Takes passwords out of the command line that ``ps`` shows."""

import ctypes
from contextlib import suppress
from pathlib import Path

from kvbench.targets.spec_text import PASSWORD

_ARG_START = 48 - 3
"""Field of /proc/self/stat (proc(5)), counted from the first one behind the program's name."""


def mask_passwords() -> None:
    """Overwrite them in the process's original arguments. Python works with its own copy."""
    with suppress(OSError, IndexError):
        start = int(Path("/proc/self/stat").read_bytes().rpartition(b")")[2].split()[_ARG_START])
        line = Path("/proc/self/cmdline").read_bytes()
        for found in PASSWORD.finditer(line.decode("latin-1")) if start else ():
            ctypes.memset(start + found.end(1), ord("*"), found.end() - found.end(1))
