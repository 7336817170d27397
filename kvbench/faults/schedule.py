"""The faults of one phase: each starts at its time, or on request, and runs in a thread of its own."""

import math
import random
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from typing import NamedTuple

from kvbench.admin.contract import AdminError
from kvbench.artifact import schema
from kvbench.faults.injection import Injection, Testbed
from kvbench.faults.plan import Fault
from kvbench.faults.selection import label_of, select_members
from kvbench.targets.running import TargetError

LOOK_AHEAD_S = 0.3
"""A fault's members are selected this long before it is due."""
POLL_S = 0.1


class NotInjectedError(Exception):
    """A fault could not start. The message says why."""


class Active(NamedTuple):
    """A fault that has not been undone yet."""

    fault: Fault
    injection: Injection
    thread: threading.Thread


class Schedule:
    """Injects faults from its creation until ``end``. Any thread may call its methods."""

    def __init__(
        self, testbed: Testbed, faults: Sequence[Fault], numbers: Iterator[int], before_each: Callable[[], None]
    ) -> None:
        self._testbed, self._numbers, self._before_each = testbed, numbers, before_each
        self._start = time.monotonic()
        self._helpers_cpu_s = {helper: helper.cpu_s() for helper in testbed.cluster.helpers}
        self._active: dict[int, Active] = {}
        self._lock = threading.Lock()
        self._ended = threading.Event()
        self.failure: Exception | None = None
        """The first error that an action raised."""
        self.has_injected = False
        self.missed: list[str] = []
        """Planned faults that did not happen, with the reason."""
        self._timer = threading.Thread(target=self._follow_plan, args=(faults,), name="faults", daemon=True)
        self._timer.start()

    @property
    def elapsed_s(self) -> float:
        """Time since the phase began."""
        return time.monotonic() - self._start

    @property
    def active(self) -> list[Active]:
        """The faults in progress. ``injection.release()`` undoes one early."""
        return list(self._active.values())

    def inject(self, fault: Fault) -> Active:
        """Start an unplanned fault now, whatever its ``at_s``. Raises NotInjectedError."""
        missing = fault.action.intercepts - self._testbed.cluster.spec.intercept
        if missing:
            raise NotInjectedError(f"it needs a target with intercept={'+'.join(sorted(missing))}")
        return self._launch(replace(fault, at_s=self.elapsed_s))

    def end(self, abort: bool, is_interrupted: Callable[[], bool] = lambda: False) -> None:
        """Undo all faults and wait for that. With ``abort``, members that are down are not restarted.

        An upgrade or a restore may go on for minutes, so an interruption during the wait aborts too.
        """
        with self._lock:
            self._ended.set()
        while active := self.active:
            for each in active:
                each.injection.release(abort or is_interrupted())
            active[0].thread.join(POLL_S)
        self._timer.join()

    def _follow_plan(self, faults: Sequence[Fault]) -> None:
        for fault in faults:
            try:
                self._sleep_until(fault.at_s - LOOK_AHEAD_S)
                for earlier in self.active:
                    if earlier.fault.until_s <= fault.at_s:
                        earlier.thread.join()
                self._launch(fault)
            except NotInjectedError as error:
                self.missed.append(f"{fault.title} at {fault.at_s:g} s: {error}")

    def _sleep_until(self, at_s: float) -> None:
        if self._ended.wait(max(0.0, at_s - self.elapsed_s)) or self.failure is not None:
            raise NotInjectedError("the phase ended first")

    def _launch(self, fault: Fault) -> Active:
        cluster, number = self._testbed.cluster, next(self._numbers)
        busy = {
            member for each in self.active for member in each.injection.members
            if each.fault.action.takes_down or each.fault.action.controls & fault.action.controls
        }  # fmt: skip
        free = [member for member in range(len(cluster.members)) if member not in busy]
        members = select_members(fault, cluster, free, random.Random(f"{self._testbed.seed}/{number}"), self._ended)
        self._sleep_until(fault.at_s)
        if not members:
            raise NotInjectedError("there was no such member at that time")
        injection = Injection(
            self._testbed, number, members, [member for member in free if member not in members],
            label_of(fault, cluster, members), time.monotonic() + (fault.for_s or math.inf),
            partial(self._record_start, fault),
        )  # fmt: skip
        thread = threading.Thread(target=self._run, args=(fault, injection), name=fault.action.name, daemon=True)
        with self._lock:
            self._require_free(fault, members)
            active = self._active[number] = Active(fault, injection, thread)
            self.has_injected = True
            thread.start()
        return active

    def _require_free(self, fault: Fault, members: Sequence[int]) -> None:
        if self._ended.is_set():
            raise NotInjectedError("the phase ended first")
        for each in self.active:
            if each.fault.action.controls & fault.action.controls and set(members) & set(each.injection.members):
                raise NotInjectedError(f'it would interfere with "{each.injection.label}"')

    def _run(self, fault: Fault, injection: Injection) -> None:
        try:
            fault.action.run(injection)
            if injection.has_begun:
                details = injection.details | ({"outcome": injection.outcome} if injection.outcome else {})
                self._testbed.event(schema.FAULT_FINISHED, fault=injection.number, what=injection.label, **details)
        except AdminError as error:
            self.failure = self.failure or TargetError(f"{injection.label}: {error.what}", error.remedy)
        except Exception as error:  # The run's own thread raises it again.
            self.failure = self.failure or error
        finally:
            del self._active[injection.number]

    def _record_start(self, fault: Fault, injection: Injection) -> None:
        cores = {each.name: (each.cpu_s() - cpu_s) / self.elapsed_s for each, cpu_s in self._helpers_cpu_s.items()}
        self._before_each()
        self._testbed.event(
            schema.FAULT_STARTED, t_ns=time.monotonic_ns(), fault=injection.number, what=injection.label,
            title=fault.title, members=injection.names, phase=fault.phase, repeated=bool(fault.every_s),
            **({"helper_cores": cores} if cores else {}),
        )  # fmt: skip
