"""``pause`` and ``slow``: freeze members' processes, for the whole time or in pulses."""

import signal
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass

from kvbench.faults.action import Action, option
from kvbench.faults.injection import Injection

PULSE_S = 0.05
"""A slowed member is frozen once in each period of this length."""


@dataclass(frozen=True)
class Pause(Action):
    """A long stall, like that of a suspended virtual machine."""

    name = "pause"
    summary = "Freezes the process with SIGSTOP; its connections stay open."
    takes_down = True

    def title(self, subject: str) -> str:
        return f"{subject} paused"

    def run(self, injection: Injection) -> None:
        injection.begin()
        with _frozen(injection):
            injection.hold()


@dataclass(frozen=True)
class Slow(Action):
    """Many short stalls, like those of a throttled container."""

    name = "slow"
    summary = "Freezes the process for part of every 50 ms."

    share: float = option(0.5, "the share of the time for which the member is frozen.", least=0.05, most=0.95)

    def title(self, subject: str) -> str:
        return f"{subject} slowed"

    def run(self, injection: Injection) -> None:
        injection.begin()
        while injection.hold((1 - self.share) * PULSE_S):
            with _frozen(injection):
                injection.hold(self.share * PULSE_S)


@contextmanager
def _frozen(injection: Injection) -> Iterator[None]:
    try:
        for member in injection.members:
            injection.cluster.signal_member(member, signal.SIGSTOP)
        yield
    finally:
        for member in injection.members:
            injection.cluster.signal_member(member, signal.SIGCONT)
