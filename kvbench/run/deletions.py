"""The deletes of ``delete-all`` steps as rows of the history, so that the check expects those keys to be gone."""

from collections.abc import Sequence

import numpy as np
import numpy.typing as npt

from kvbench.admin.zookeeper import LEASE
from kvbench.check.restores import OPERATOR
from kvbench.load.history import LEASES
from kvbench.load.keys import new_keyspace, write_key
from kvbench.load.plan import Plan
from kvbench.maintenance.journal import Deletion
from kvbench.ops.history import DELETE, HISTORY, UNKNOWN

SESSION = np.iinfo(np.int64).min
"""No connection of the load or of the read-back has this number."""


def deletion_rows(deletions: Sequence[Deletion], plan: Plan, keys: npt.NDArray[np.int64]) -> list[npt.NDArray[np.void]]:
    """HISTORY rows for each deletion, limited to the load's own ``keys``."""
    if not deletions:
        return []
    keyspace, name = new_keyspace(plan.keys, plan.seed), np.zeros(plan.keys.size_bytes, np.uint8)
    numbers = {}
    for number in keys.tolist():
        write_key(keyspace, number, name, 0)
        numbers[name.tobytes().lstrip(b"/")] = number
    parts = []
    for deletion in deletions:
        own = [number for key in deletion.keys if (number := numbers.get(key.lstrip(b"/"))) is not None]
        rows = np.zeros(len(own), HISTORY)
        rows["key"], rows["act"], rows["client"], rows["session"] = own, DELETE, OPERATOR, SESSION
        rows["invoked"], rows["returned"] = deletion.invoked_ns, deletion.returned_ns
        rows["revision"] = deletion.revision
        parts.append(rows)
    return parts


def session_deletion_rows(deletion: Deletion) -> npt.NDArray[np.void]:
    """On ZooKeeper, deleting a lease's znode leaves its session alive, so the lease may be found or not."""
    sessions = [int(found[1], 16) for key in deletion.keys if (found := LEASE.search(key.decode()))]
    rows = np.zeros(len(sessions), HISTORY)
    rows["key"] = [-LEASES - session % LEASES for session in sessions]
    rows["act"], rows["seen"], rows["client"] = DELETE, UNKNOWN, OPERATOR
    rows["invoked"], rows["returned"] = deletion.invoked_ns, deletion.returned_ns
    return rows
