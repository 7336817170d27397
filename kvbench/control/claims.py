"""What the control plane says that it did, for whoever judges it by the store's history."""

from collections.abc import Sequence

import numpy as np

from kvbench.control.history import Claims
from kvbench.control.plane.plane_records import DELETE, DRAIN, EVICT, OPERATION_NAMES, SENT
from kvbench.control.shares import Share
from kvbench.ops.results import PhaseResult

DELETIONS = (DELETE, EVICT, DRAIN)


class Ledger:
    """Counts over all phases."""

    def __init__(self) -> None:
        self._accepted = self._deletions = 0

    def add(self, result: PhaseResult, shares: Sequence[Share]) -> None:
        """A phase is over. ``shares``: all of it, the leading one first. What was not answered may have happened."""
        self._accepted += int(shares[0].row["placed"])
        answered = result.completed.sum(axis=0) + result.errors.sum(axis=(0, 2))
        names = {OPERATION_NAMES[kind] for kind in DELETIONS}
        self._deletions += sum(int(answered[at]) for at, name in enumerate(result.operations) if name in names)
        for share in shares:
            requests = share.plane.requests
            self._deletions += int(((requests["state"] == SENT) & np.isin(requests["kind"], DELETIONS)).sum())

    def claims(self, leading: Share) -> Claims:
        """In the end; ``leading`` has the kubelets' books."""
        bound = leading.pods(leading.plane.entries["accepted"] == 1)
        return Claims(bound, self._accepted, self._deletions)
