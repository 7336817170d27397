"""Each restore forks a history. This module says which operations belong to which branch."""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
import numpy.typing as npt

from kvbench.ops.history import NEVER, OLD_READ, UNKNOWN

History = npt.NDArray[np.void]
Mask = npt.NDArray[np.bool_]


class Restore(NamedTuple):
    """One restore. Times are on the history's clock."""

    backup_ns: int
    """When the backup was requested."""
    revision: int
    """The last revision in the backup."""
    restored_ns: int
    """A moment when the old members were gone and the restored ones had not started yet."""
    saved_ns: int
    """When the backup was complete."""


def split_branches(history: History, restores: Sequence[Restore]) -> list[Mask]:
    """The rows of the original branch, then those of the branch that each restore started."""
    is_unknown = history["seen"] == UNKNOWN
    has_revision = (history["act"] <= OLD_READ) & (history["revision"] > 0)
    ends = [*(restore.restored_ns for restore in restores), NEVER]
    answered_in = np.searchsorted(ends, history["returned"])
    branches: list[Mask] = []
    for number, end in enumerate(ends):
        # A write without an answer may take effect at any later time, so it belongs to every later branch too.
        branch = np.where(is_unknown, history["invoked"] <= end, answered_in == number)
        if number:
            restore = restores[number - 1]
            parent = branches[branch_at(restore.backup_ns, restores)]
            branch |= parent & has_revision & (history["revision"] <= restore.revision)
        branches.append(branch)
    return branches


def split_by_time(
    invoked: npt.NDArray[np.int64], returned: npt.NDArray[np.int64], restores: Sequence[Restore]
) -> list[tuple[Mask, Mask]]:
    """For operations without revisions: those that are certainly in each branch, and those that possibly are.

    The two differ by the operations that overlap a backup or a restore.
    """
    moments = [restore.restored_ns for restore in restores]
    first, last = np.searchsorted(moments, invoked), np.searchsorted(moments, returned)
    branches: list[tuple[Mask, Mask]] = []
    for number in range(len(restores) + 1):
        certain, possible = (first == number) & (last == number), (first <= number) & (number <= last)
        if number:
            restore = restores[number - 1]
            certain_before, possible_before = branches[branch_at(restore.backup_ns, restores)]
            certain |= certain_before & (returned < restore.backup_ns)
            possible |= possible_before & (invoked <= restore.saved_ns)
        branches.append((certain, possible))
    return branches


def branch_at(time_ns: int, restores: Sequence[Restore]) -> int:
    """The number of the branch that was current at a moment."""
    return sum(restore.restored_ns < time_ns for restore in restores)
