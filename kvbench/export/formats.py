"""The formats by name, and their files."""

import json
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

from kvbench.artifact.errors import ArtifactError, cannot_write
from kvbench.compare.history import Result
from kvbench.export.action import action_files
from kvbench.export.benchfmt import benchfmt_of
from kvbench.export.hgrm import hgrm_files
from kvbench.export.openmetrics import openmetrics_of
from kvbench.export.otava import otava_files
from kvbench.export.pods import pods_csv_of
from kvbench.export.pytest_benchmark import pytest_benchmark_of
from kvbench.export.runs import file_name
from kvbench.export.table import csv_of

Format = Callable[[Sequence[Result]], dict[str, str]]
"""From a history to texts by file name."""


def _json(content: Any) -> str:
    return json.dumps(content, indent=2, ensure_ascii=False, allow_nan=False) + "\n"


def _per_result(files_of: Callable[[Result], dict[str, str]]) -> Format:
    """A format whose files hold one result each. Those of a history are numbered in order of time."""

    def files(history: Sequence[Result]) -> dict[str, str]:
        return {
            f"{number:04d}_{file_name(result.name)}_{name}" if len(history) > 1 else name: text
            for number, result in enumerate(history, 1)
            for name, text in files_of(result).items()
        }

    return files


FORMATS: Mapping[str, Format] = {
    "csv": lambda history: {"runs.csv": csv_of(history)},
    "pods-csv": lambda history: {"pods.csv": pods_csv_of(history)},
    "hgrm": _per_result(hgrm_files),
    "benchfmt": lambda history: {"benchmark.txt": benchfmt_of(history)},
    "pytest-benchmark": _per_result(lambda result: {"pytest-benchmark.json": _json(pytest_benchmark_of(result))}),
    "github-action-benchmark": _per_result(
        lambda result: {name: _json(entries) for name, entries in action_files(result).items()}
    ),
    "openmetrics": lambda history: {"metrics.prom": openmetrics_of(history)},
    "otava": otava_files,
}


def write(files: Mapping[str, str], out: Path) -> list[Path]:
    """Write the files into a folder. Raises ArtifactError."""
    written = []
    for name, text in files.items():
        try:
            out.mkdir(parents=True, exist_ok=True)
            (out / name).write_text(text, encoding="utf-8", errors="backslashreplace")
        except OSError as error:
            raise cannot_write(out / name, error) from error
        written.append(out / name)
    return written


def only(files: Mapping[str, str], name: str) -> str:
    """The text of a format that is one file. Raises ArtifactError for several."""
    if len(files) != 1:
        raise ArtifactError(
            f"{name} makes {len(files)} files, which standard output cannot keep apart", "give --out FOLDER"
        )
    return next(iter(files.values()))
