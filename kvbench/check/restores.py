"""Check a history in which the store was restored from backups.

A restore forks the history. The new branch inherits the operations up to the backup's revision and continues with
those answered after the restore. Each branch must be a correct history on its own, so the restored store has to hold
exactly what the backup's revision held: nothing less, and nothing that was acknowledged later.
"""

from collections.abc import Sequence

import numpy as np

from kvbench.check.branches import Restore, branch_at, split_branches
from kvbench.check.findings import Violation
from kvbench.check.promises import History, Judgement, judge, placed
from kvbench.ops.history import CAS, DELETE, OK, OLD_READ, WRITE

OPERATOR = -2
"""``client`` of the deletes that a ``delete-all`` step made."""


def judge_branches(history: History, kind: str, fanout: int | None, restores: Sequence[Restore]) -> Judgement:
    """Like ``promises.judge``, for a history with any number of restores, given in order."""
    if not restores:
        return judge(history, kind, fanout)
    is_write = np.isin(history["act"], (WRITE, CAS, DELETE)) & (history["seen"] == OK)
    branches = split_branches(history, restores)
    violations: list[Violation] = []
    for restore in restores:
        parent = branches[branch_at(restore.backup_ns, restores)]
        is_due = is_write & parent & (history["returned"] < restore.backup_ns)
        for row in np.flatnonzero(is_due & (history["revision"] > restore.revision))[:1]:
            what = (
                f"the backup ends at revision {restore.revision}, but revision {history['revision'][row]} had been"
                " acknowledged before it was requested"
            )
            violations.append(Violation(what, (int(row),)))
    for branch in branches:
        rows = np.flatnonzero(branch)
        last = judge(history[rows], kind, fanout, is_complete=branch is branches[-1])
        violations += placed(rows, last.violations)
    operations = int((history["act"] <= OLD_READ).sum())
    rolled_back = int((is_write & ~branches[-1] & (history["client"] != OPERATOR)).sum())
    return Judgement(operations, len(history) - operations, last.lost_keys, [*dict.fromkeys(violations)], rolled_back)


def count_deleted(history: History, restores: Sequence[Restore]) -> int:
    """How many keys ``delete-all`` steps deleted that no restore brought back."""
    deletes = history[history["client"] == OPERATOR]
    return len(np.unique(deletes["key"][split_branches(deletes, restores)[-1]]))
