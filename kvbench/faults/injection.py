"""One occurrence of a fault: what its action may use while it runs."""

import random
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, TypeVar, cast

from kvbench.targets.cluster import LocalCluster
from kvbench.targets.running import RunningTarget

State = TypeVar("State")


@dataclass(frozen=True)
class Testbed:
    """What all faults of a run share."""

    target: RunningTarget
    cluster: LocalCluster
    """The store: the target itself, or the one beneath Kubernetes."""
    folder: Path
    """The run's artifact folder."""
    seed: int
    event: Callable[..., None]
    """(kind, **fields): append to events.jsonl."""
    _states: dict[type, object] = field(default_factory=dict)

    def state(self, kind: type[State]) -> State:
        """The run's one instance of a class, created on first use: how an action leaves something for later ones."""
        return cast(State, self._states.setdefault(kind, kind()))


@dataclass
class Injection:
    """A fault in progress."""

    testbed: Testbed
    number: int
    members: list[int]
    """Positions in the cluster of the members that ``whom`` selected."""
    others: list[int]
    """Positions of the remaining members that were up at that time."""
    label: str
    """The title with the members' names: "leader m2 killed"."""
    undo_at: float
    """When ``for_s`` is over, by time.monotonic(); may be infinite."""
    on_begin: Callable[["Injection"], None]
    outcome: str = ""
    """What the action observed, as a clause for the result: "m2 exited and was restarted"."""
    details: dict[str, Any] = field(default_factory=dict)
    """Further fields for the event that ends the fault."""
    aborted: bool = False
    """The run was interrupted or has failed: return quickly, and restart nothing."""
    has_begun: bool = False
    _released: threading.Event = field(default_factory=threading.Event)

    @property
    def cluster(self) -> LocalCluster:
        """The store."""
        return self.testbed.cluster

    @property
    def names(self) -> list[str]:
        """The names of the selected members."""
        return [self.cluster.members[member].name for member in self.members]

    @property
    def nodes(self) -> list[int]:
        """The numbers by which the relay and the disk supervisor know the selected members."""
        return [self.cluster.nodes[member] for member in self.members]

    def random(self) -> random.Random:
        """A new generator that depends only on the run's seed and this fault's number."""
        return random.Random(f"{self.testbed.seed}/{self.number}")

    def begin(self, label: str = "") -> None:
        """Record that the fault starts now. Its span in the result ends when the action returns."""
        self.label, self.has_begun = label or self.label, True
        self.on_begin(self)

    def hold(self, at_most_s: float = threading.TIMEOUT_MAX) -> bool:
        """Sleep until the fault is to be undone, or for ``at_most_s``. Returns whether it still holds."""
        left_s = self.undo_at - time.monotonic()
        return not self._released.wait(max(0.0, min(at_most_s, left_s))) and at_most_s < left_s

    def release(self, abort: bool = False) -> None:
        """End ``hold`` early. Any thread may call this."""
        self.aborted |= abort
        self._released.set()
