"""The commit that this kvbench was made from. setup.py runs this file too, so it uses the standard library alone."""

import json
import subprocess
from datetime import UTC, datetime
from functools import cache
from pathlib import Path
from typing import NamedTuple

PACKAGE = Path(__file__).resolve().parent
FILE_NAME = "_revision.json"
"""Written into wheels and source archives, which have no git to ask."""


class Revision(NamedTuple):
    """Both are empty where nothing is known."""

    commit: str = ""
    """Its hash, with "+changes" if files differ from it."""
    local_version: str = ""
    """As in 0.3.0+20270105120000.g1a2b3c4: pip replaces an installed package only if the version differs."""


@cache
def revision() -> Revision:
    """From the package's own file, else from the checkout that it lies in."""
    if (PACKAGE / FILE_NAME).exists():
        return Revision(**json.loads((PACKAGE / FILE_NAME).read_text()))
    if not (PACKAGE.parent / ".git").exists():
        return Revision()
    try:
        commit, seconds = _git("log", "-1", "--no-show-signature", "--format=%H %ct").split()
        is_changed = bool(_git("status", "--porcelain", "--untracked-files=no"))
    except (OSError, subprocess.SubprocessError):
        return Revision()
    local = f"+{datetime.fromtimestamp(int(seconds), UTC):%Y%m%d%H%M%S}.g{commit[:7]}"
    return Revision(f"{commit}+changes", f"{local}.changes") if is_changed else Revision(commit, local)


def _git(*arguments: str) -> str:
    command = ["git", "-C", str(PACKAGE.parent), *arguments]
    return subprocess.run(command, capture_output=True, text=True, timeout=30, check=True).stdout.strip()
