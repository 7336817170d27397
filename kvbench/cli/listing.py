"""``kvbench list``: workloads and operations."""

import tomllib

from rich import box
from rich.table import Table

from kvbench.cli import consoles
from kvbench.config.workload_files import packaged_pods, packaged_workloads


def list_workloads(as_json: bool) -> None:
    """Names and questions. Loading the workloads whole would take seconds: some have 100,000 different pods."""
    rows = []
    for name, path in {**packaged_workloads(), **packaged_pods()}.items():
        content = tomllib.loads(path.read_text(encoding="utf-8"))
        rows.append({"name": name, **{key: content.get(key, "").strip() for key in ("question", "description")}})
    if as_json:
        consoles.print_json(rows)
        return
    table = Table(box=box.SIMPLE_HEAD)
    table.add_column("workload", no_wrap=True)
    table.add_column("question")
    for row in rows:
        table.add_row(row["name"], row["question"])
    consoles.stdout().print(table)


def show_workload(name: str) -> None:
    """A workload as a file to start from."""
    from kvbench.config.workload_text import starting_file

    pods = packaged_pods()
    print(pods[name].read_text(encoding="utf-8") if name in pods else starting_file(name), end="")


def list_operations(as_json: bool) -> None:
    """What each operation is on the wire and what it guarantees, per target."""
    from kvbench.client import operations

    rows = operations.rows()
    if as_json:
        consoles.print_json(rows)
        return
    table = Table(box=box.SIMPLE_HEAD)
    for column in rows[0]:
        table.add_column(column)
    for row in rows:
        table.add_row(*(str(value) for value in row.values()))
    consoles.stdout().print(table)
