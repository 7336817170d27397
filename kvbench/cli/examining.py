"""``kvbench doctor``."""

from dataclasses import asdict
from pathlib import Path

from rich import box
from rich.table import Table
from rich.text import Text

from kvbench.cli import consoles
from kvbench.doctor import BAD, OK, WARN, examine

COLOURS = {OK: "green", WARN: "yellow", BAD: "red"}


def doctor_command(as_json: bool, results: Path) -> None:
    """Print every finding."""
    found = examine(results)
    if as_json:
        consoles.print_json([asdict(finding) for finding in found])
        return
    table = Table(box=box.SIMPLE_HEAD)
    for column in ("", "what", "seen", "remedy"):
        table.add_column(column)
    *rows, etcd = found
    for finding in rows:
        table.add_row(
            Text(finding.state, COLOURS[finding.state]), Text(finding.name), Text(finding.seen), Text(finding.remedy)
        )
    consoles.stdout().print(table)
    consoles.stdout().print(Text.assemble((f"Is this machine {etcd.name}? ", "bold"), etcd.seen))
    if etcd.remedy:
        consoles.stdout().print(Text(f"Remedy: {etcd.remedy}."))
