"""Narrow terminals, long errors, and paths as people type them."""

import io
from collections.abc import Iterator
from pathlib import Path

import click
import pytest
from rich import box
from rich.table import Table

from kvbench.cli import failures
from kvbench.cli.commands import kvbench
from kvbench.cli.consoles import FittingConsole
from kvbench.config.workload_files import find_workload
from kvbench.targets.own import split_command
from kvbench.targets.spec import parse_target


@pytest.mark.parametrize("width", [40, 53, 80, 200])
def test_a_table_loses_no_figure_however_narrow_the_terminal(width: int) -> None:
    table = Table("target", "operation", box=box.SIMPLE_HEAD)
    figures = [f"{number},000 ms" for number in range(101, 110)]
    for _ in figures:
        table.add_column("created to bound", justify="right", no_wrap=True)
    table.add_row("etcd?members=3,snapshots=off", "read_modify_write", *figures)
    screen = io.StringIO()
    FittingConsole(file=screen, width=width).print(table)
    lines = screen.getvalue().splitlines()
    assert max(map(len, lines)) <= width
    for figure in figures:
        (line,) = (line for line in lines if figure in line)
        assert "etcd?" in line


def test_an_error_that_quotes_a_file_keeps_its_place_and_remedy(capsys: pytest.CaptureFixture[str]) -> None:
    failures.tell(f"big.yaml:1: is {'x' * 100_000}: give a list")
    message = capsys.readouterr().err
    assert len(message) < 600
    assert message.startswith("kvbench: big.yaml:1:")
    assert message.endswith("give a list\n")


def parameters(command: click.Command) -> Iterator[click.Parameter]:
    yield from command.params
    for inner in getattr(command, "commands", {}).values():
        yield from parameters(inner)


def test_every_path_takes_a_tilde(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    file = tmp_path / "a.toml"
    file.touch()
    for parameter in parameters(kvbench):
        if isinstance(parameter.type, click.Path):
            typed, meant = ("~/a.toml", file) if parameter.type.file_okay else ("~", tmp_path)
            assert parameter.type.convert(typed, None, None) == meant, f"{parameter.name} is not a UserPath"
    assert find_workload("~/a.toml") == file
    assert parse_target("etcd://127.0.0.1?ca=~/a.toml").tls_ca == str(file)
    assert split_command(parse_target("etcd?command=x {port} --config=~/a.toml"))[-1] == f"--config={file}"
