"""Schedulers that are killed in the middle of their work, and those that follow them."""

import random
import time
from collections.abc import Callable, Sequence

from kvbench.config.pods import PodsWorkload
from kvbench.config.pods_events import KILL, Event
from kvbench.control.plane.plane_records import STOP_KILL
from kvbench.control.shares import Share
from kvbench.net import table

KILL_AFTER_S = 0.3
"""A scheduler that is to be killed binds pods for up to so long before."""


class Kills:
    """``start_another`` starts a new scheduler at a position among the threads, in place of one that was killed."""

    def __init__(self, workload: PodsWorkload, start_another: Callable[[int], Share]) -> None:
        self._workload = workload
        self._start_another = start_another
        self._random = random.Random(workload.options.seed)
        self._left = self._kill_at_ns = self._start_ns = 0
        self._planned: list[tuple[int, Event]] = []
        """Kills that events ask for, with their events' numbers."""
        self._absent: dict[int, tuple[int, int]] = {}
        """By position among the threads: when another scheduler starts, and the event that has ended the last one."""
        self.missed = 0
        """How many of the kills at random did not happen before the phase was over."""
        self.followers: dict[int, Share] = {}
        """By event, the scheduler that was started after it."""

    def begin(self, start_ns: int) -> None:
        """The phase has begun in which it happens."""
        self._left, self._start_ns = self._workload.kills, start_ns
        self._planned = [(number, event) for number, event in enumerate(self._workload.events) if event.what == KILL]

    def look(self, shares: Sequence[Share]) -> None:
        """End and start schedulers as far as it is their time."""
        now = time.monotonic_ns()
        for place, (at_ns, number) in [*self._absent.items()]:
            if at_ns <= now:
                del self._absent[place]
                self.followers[number] = self._start_another(place)
        if self._planned and now >= self._start_ns + int(self._planned[0][1].at_s * 1e9):
            number, event = self._planned.pop(0)
            place = 1 + number % (len(shares) - 1)
            kill(shares[place])
            self._absent[place] = now + int(event.for_s * 1e9), number
        if self._left:
            self._at_random(shares, now)

    def _at_random(self, shares: Sequence[Share], now: int) -> None:
        """End a scheduler that has bound pods for a moment, and start another one."""
        place = 1 + self._left % (len(shares) - 1)
        victim = shares[place]
        if victim.row["first_bind_ns"] == 0 or not victim.is_alive():
            return
        if self._kill_at_ns == 0:
            self._kill_at_ns = now + int(1e9 * self._random.uniform(0.0, KILL_AFTER_S))
        if now >= self._kill_at_ns:
            kill(victim)
            self._start_another(place)
            self._left -= 1
            self._kill_at_ns = 0

    def end(self) -> list[int]:
        """The phase is over. Returns the positions of killed schedulers that nobody has followed, the last first."""
        places = sorted(self._absent, reverse=True)
        self.missed = self._left
        self._left, self._planned, self._absent = 0, [], {}
        return places


def kill(victim: Share) -> None:
    """End a scheduler's thread, and its connections with it."""
    victim.stop(STOP_KILL)
    victim.check()
    table.close_all(victim.net)
