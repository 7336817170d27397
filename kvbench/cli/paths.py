"""The type of every option and argument that takes a path."""

import os
from pathlib import Path
from typing import Any

import click


class UserPath(click.Path):
    """A path with ``~`` expanded, which shells do not do in ``--out=~/results``."""

    def __init__(self, *, exists: bool = False, file_okay: bool = True, dir_okay: bool = True) -> None:
        super().__init__(exists=exists, file_okay=file_okay, dir_okay=dir_okay, path_type=Path)

    def convert(self, value: str | os.PathLike[str], param: click.Parameter | None, ctx: click.Context | None) -> Any:
        """Expand, then check."""
        return super().convert(os.path.expanduser(value), param, ctx)
