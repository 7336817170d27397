"""``kvbench report``."""

from collections.abc import Sequence
from pathlib import Path


def make_report(folders: Sequence[Path], out: Path | None) -> None:
    """Write the page and its charts, and print where they are."""
    from kvbench.capacity.page import write_report
    from kvbench.capacity.result import is_result, load_all
    from kvbench.report import write

    out = out or folders[0] / "report"
    paths = write_report(load_all(folders), out) if any(map(is_result, folders)) else write(folders, out)
    for path in paths:
        print(path)
