"""What ``run`` needs from an engine that places pods, beyond what every load engine offers."""

from collections.abc import Iterable, Sequence
from typing import Any, Protocol, runtime_checkable

import numpy as np

from kvbench.control.history import Followed
from kvbench.load.interface import LoadEngine
from kvbench.maintenance.journal import Journal
from kvbench.stats.outages import SEEN, Seen


@runtime_checkable
class PodsEngine(LoadEngine, Protocol):
    """Places pods through a store, in memory, or with the real Kubernetes. Subclasses inherit the defaults below."""

    broken: Sequence[str] = ()
    """Placement rules that were violated, known once ``figures`` has been called."""
    followed: Followed | None = None
    """With ``check = true``: the verdict on the pods' history."""

    def figures(self) -> dict[str, Any] | None:
        """The summary's "scheduling" for the measured phase that has just ended; None after other phases."""

    def check_history(self, journal: Journal) -> Followed | None:
        """``followed``, once the load and all maintenance steps are over."""
        return self.followed

    def pods_now(self) -> dict[str, Any]:
        """The current state of the queue and the nodes (schema.POD_COLUMNS); empty if it is not sampled."""
        return {}

    def happened(self) -> Iterable[dict[str, Any]]:
        """Artifact events for what the workload's own events have done since the last call."""
        return ()

    def seen(self) -> Seen:
        """No timeline of requests is kept."""
        return np.zeros(0, SEEN)

    def note_members(self) -> None:
        """Without a timeline there is nothing to attribute to members."""
        return
