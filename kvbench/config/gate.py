"""What a file says to ``kvbench gate``: its table [gate]."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from kvbench.config.file_kinds import is_kubernetes_file
from kvbench.config.source import Document
from kvbench.config.table import Table
from kvbench.config.workload_files import find_workload
from kvbench.config.workload_keys import GATE, TOP


@dataclass(frozen=True)
class GateKeys:
    """The keys that are there, checked."""

    workload: str | None
    """Name or path of the workload that they are for; None if the file neither is nor names one."""
    values: dict[str, Any]
    places: dict[str, str]
    """Of each key: file, line and name, for errors."""


def load_gate(name: str, settings: Sequence[str] = ()) -> GateKeys:
    """Read the table [gate] of a workload, or of a file that has nothing else. Raises ConfigError."""
    if is_kubernetes_file(name):
        # Kubernetes' own files have no such table.
        return GateKeys(name, {}, {})
    path = find_workload(name)
    document = Document.read(path, name)
    for setting in settings:
        if setting.lstrip().startswith("gate."):
            document.override(setting)
    table = Table(document, (), document.values, TOP).table("gate", GATE)
    readers: dict[str, Callable[[str], Any]] = {
        "fail": table.texts,
        "max_pairs": table.integer,
        "seconds": table.integer,
        "whole_runs": table.flag,
    }
    values: dict[str, Any] = {key: readers.get(key, table.text)(key) for key in table.values}
    is_workload = any(key != "gate" and not isinstance(value, str) for key, value in document.values.items())
    workload = values.pop("workload", name if is_workload else None)
    if workload not in (None, name) and ("/" in workload or workload.endswith(".toml")):
        workload = str(path.parent / Path(workload).expanduser())
    places = {key: f"{document.where(('gate', key))}: gate.{key}" for key in values}
    return GateKeys(workload, values, places)
