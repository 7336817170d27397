"""What maintenance did to the data in one run. Later steps and the consistency check read it."""

from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

from kvbench.check.branches import Restore


class Backup(NamedTuple):
    """A saved copy of the store. Times are CLOCK_MONOTONIC."""

    path: Path
    revision: int
    """The last revision or zxid that it contains."""
    requested_ns: int
    saved_ns: int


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
    restores: list[Restore] = field(default_factory=list)
    past_versions: list[str] = field(default_factory=list)
    """What the cluster ran before its current version."""
    deletions: list[Deletion] = field(default_factory=list)

    def note_restore(self, backup: Backup, down_ns: int) -> None:
        """``down_ns`` lies between the end of the old members and the start of the new ones."""
        self.restores.append(Restore(backup.requested_ns, backup.revision, down_ns, backup.saved_ns))
