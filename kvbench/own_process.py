"""The command that runs a module of this kvbench, and of no other, in a process of its own."""

import os
import sys
from pathlib import Path


def module_command(module: str) -> tuple[str, ...]:
    """``python -m module``. Python looks in the current folder first, which may be a checkout of another version."""
    is_in_own_checkout = os.path.realpath("/proc/self/cwd") == str(Path(__file__).resolve().parents[1])
    return (sys.executable, *(() if is_in_own_checkout else ("-P",)), "-m", module)
