"""How the live view follows a run, without ``run`` depending on it."""

from typing import Protocol

from kvbench.faults.injector import Injector


class Observer(Protocol):
    """Called by the run's own thread, in this order, once for each target and repeat."""

    def attach(self, label: str, injector: Injector) -> None:
        """The servers are up and the first phase is about to start."""

    def detach(self) -> None:
        """The load is over, however it ended: stop using the servers. May be called twice, or without ``attach``."""

    def conclude(self, sentence: str, has_passed: bool) -> None:
        """The run's verdict: why it failed, else what its check found, else ""."""
