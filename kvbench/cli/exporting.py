"""``kvbench export``."""

import sys
from collections.abc import Sequence
from pathlib import Path


def export_command(folders: Sequence[Path], name: str, out: Path | None) -> None:
    """Write results in another tool's format, and print where they are; with "-" the text itself."""
    from kvbench.export.formats import FORMATS, only, write
    from kvbench.export.runs import open_history

    files = FORMATS[name](open_history(folders, lambda line: print(f"warning: {line}", file=sys.stderr)))
    if str(out) == "-":
        sys.stdout.write(only(files, name))
        return
    for path in write(files, out if out is not None else folders[0] / "export"):
        print(path)
