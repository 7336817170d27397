"""What maintenance did to the data in one run. Later steps and the consistency check read it."""

from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple


class Backup(NamedTuple):
    """A saved copy of the store. Times are CLOCK_MONOTONIC."""

    path: Path
    revision: int
    """The last revision or zxid that it contains."""
    requested_ns: int


class Deletion(NamedTuple):
    """Keys that one transaction deleted."""

    invoked_ns: int
    returned_ns: int
    revision: int
    keys: list[bytes]


@dataclass
class Journal:
    """Lives as long as the run."""

    backup: Backup | None = None
    """The latest one."""
    restores: list[tuple[Backup, int]] = field(default_factory=list)
    """Each restored backup, with a moment between the end of the old members and the start of the new ones."""
    past_versions: list[str] = field(default_factory=list)
    """What the cluster ran before its current version."""
    deletions: list[Deletion] = field(default_factory=list)
