"""Where tables and JSON are printed."""

import json
import shlex
import sys
from pathlib import Path
from typing import Any

from rich.console import Console
from rich.table import Table

from kvbench.cli.narrow_tables import fit

WIDTH = 160
"""Columns when standard output is no terminal, which has none of its own: wide enough for every table."""


class FittingConsole(Console):
    """Prints every cell of a table in full, however narrow the terminal."""

    def print(self, *objects: Any, **options: Any) -> None:
        """As ``Console.print``."""
        fitted = [part for each in objects for part in (fit(each, self) if isinstance(each, Table) else [each])]
        super().print(*fitted, **options)


def stdout() -> Console:
    """A console on standard output."""
    return FittingConsole(width=None if sys.stdout.isatty() else WIDTH)


def print_json(content: Any) -> None:
    """Print as JSON that any reader takes: with escapes where standard output is not UTF-8."""
    is_utf8 = (sys.stdout.encoding or "").lower().startswith("utf")
    print(json.dumps(content, indent=2, ensure_ascii=not is_utf8))


def tell_results(folder: Path) -> None:
    """Say on standard error where results are, with a command for them that a shell takes as it stands."""
    print(f"results: {folder}   (kvbench report {shlex.quote(str(folder))})", file=sys.stderr)
