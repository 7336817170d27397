"""The generated reference is complete and correct. tests/test_manual.py checks that the pages are up to date."""

import re
from collections.abc import Iterator

import click

from kvbench.cli.commands import kvbench
from kvbench.manual.commands import commands_reference
from kvbench.manual.figures import figures_table
from kvbench.manual.target_options import DESCRIPTIONS
from kvbench.targets.spec import OPTIONS, parse_target


def commands(group: click.Group, path: str) -> Iterator[tuple[str, click.Command]]:
    for name, command in group.commands.items():
        yield f"{path} {name}", command
        if isinstance(command, click.Group):
            yield from commands(command, f"{path} {name}")


def test_every_option_is_described_under_its_command() -> None:
    sections = dict(section.split("\n", 1) for section in commands_reference().split("\n## ")[1:])
    for path, command in commands(kvbench, "kvbench"):
        for option in command.params:
            if isinstance(option, click.Option) and not option.hidden:
                assert option.help, f"{path} {option.opts[0]} has no help"
                assert f"\n| `{option.opts[0]}" in sections[path]


def test_defaults_have_their_own_column_and_bars_do_not_split_cells() -> None:
    reference = commands_reference()
    assert "| `--quota SIZE` | `2GiB` |" in reference
    assert r"| `--workers N\|ADDRESS` | from this process |" in reference


def test_spelling_out_a_documented_default_changes_no_target() -> None:
    assert DESCRIPTIONS.keys() == OPTIONS.keys()
    literal = {name: text.strip("`") for name, (text, _) in DESCRIPTIONS.items() if re.fullmatch(r"`\w+`", text)}
    assert parse_target("kubernetes").store_kind.name == literal.pop("store")
    for name, default in literal.items():
        scope, kinds = OPTIONS[name]
        target = f"{kinds[0]}://127.0.0.1:1" if scope == "existing" else kinds[0]
        assert parse_target(f"{target}?{name}={default}") == parse_target(target)


def test_figures_say_where_they_can_be_used() -> None:
    rows = {line.split("`")[1]: line for line in figures_table().splitlines()[2:]}
    assert rows["throughput"].endswith("| operation | higher | relative | with ratios |")
    assert rows["errors"].endswith("| phase | lower | absolute | values only |")
