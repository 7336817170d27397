"""Every command and option, from the same definitions as ``--help``."""

import inspect
import re
import textwrap
from collections.abc import Iterator

import click

from kvbench.cli.commands import kvbench
from kvbench.cli.overview import SECTIONS
from kvbench.manual.markdown import table

WIDTH = 120
VERBATIM = "\b\n"
"""Starts a paragraph that click does not rewrap."""
DESCRIBED_DEFAULT = re.compile(r"\s*\[default: (.*)\]$")
"""Ends the help of an option whose default is not a plain value."""


def commands_reference() -> str:
    """An index of the commands, then a section for each."""
    root = click.Context(kvbench, info_name="kvbench")
    commands = [kvbench.commands[name] for names in SECTIONS.values() for name in names]
    index = [(f"[`{each.name}`](#kvbench-{each.name})", each.get_short_help_str(WIDTH)) for each in commands]
    blocks = [block for command in commands for block in _section(command, root)]
    return "\n\n".join([table(("command", "purpose"), index), *blocks])


def _section(command: click.Command, parent: click.Context) -> Iterator[str]:
    context = click.Context(command, parent, command.name)
    yield f"## {context.command_path}"
    yield f"`{context.command_path} {' '.join(command.collect_usage_pieces(context))}`"
    for paragraph in inspect.cleandoc(command.help or "").split("\n\n"):
        if paragraph.startswith(VERBATIM):
            yield f"```\n{paragraph.removeprefix(VERBATIM)}\n```"
        else:
            yield textwrap.fill(paragraph, WIDTH, break_on_hyphens=False)
    options = [each for each in command.params if isinstance(each, click.Option) and not each.hidden]
    if options:
        yield table(("option", "default", "range", "meaning"), (_row(option, context) for option in options))
    if isinstance(command, click.Group):
        for subcommand in command.commands.values():
            yield from _section(subcommand, context)


def _row(option: click.Option, context: click.Context) -> tuple[str, ...]:
    usage, _ = option.get_help_record(context) or ("", "")
    meaning = DESCRIBED_DEFAULT.sub("", option.help or "")
    return f"`{usage.removesuffix(' RANGE')}`", _default(option), _range(option), meaning


def _default(option: click.Option) -> str:
    if described := DESCRIBED_DEFAULT.search(option.help or ""):
        return described[1]
    if option.show_default:
        values = option.default if isinstance(option.default, tuple) else (option.default,)
        return ", ".join(f"`{value}`" for value in values)
    return "required" if option.required else ""


def _range(option: click.Option) -> str:
    bounds = option.type
    if not isinstance(bounds, click.IntRange | click.FloatRange):
        return ""
    lower = "" if bounds.min is None else f"{'above' if bounds.min_open else 'from'} {bounds.min:,}"
    upper = "" if bounds.max is None else f"{'to below' if bounds.max_open else 'to'} {bounds.max:,}"
    return f"{lower} {upper}".strip()
