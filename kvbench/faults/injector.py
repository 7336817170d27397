"""A run's faults and marks: carried out or taken in while a phase goes on, with what clients see of them."""

import itertools
from collections import deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any

from kvbench.artifact import schema, timeline
from kvbench.artifact.writer import Writer
from kvbench.faults.injection import Testbed
from kvbench.faults.marks import Inbox
from kvbench.faults.plan import Fault
from kvbench.faults.schedule import Schedule
from kvbench.load.interface import LoadEngine
from kvbench.load.plan import Phase
from kvbench.measure.sampler import Sampler
from kvbench.stats.outages import BEFORE_NS, STEP_NS, Seen
from kvbench.targets.cluster import LocalCluster
from kvbench.targets.kubernetes import LocalKubernetes
from kvbench.targets.running import RunningTarget, TargetError

KEPT_STEPS = (BEFORE_NS + 10_000_000_000) // STEP_NS
"""What is kept of the time before something happens."""
AFTER_STEPS = 60_000_000_000 // STEP_NS
"""How long after the last thing that happened the timeline is written."""


@dataclass
class Injector:
    """What breaks, or is said to be broken, during the phases of one run. One thread calls."""

    engine: LoadEngine
    writer: Writer
    sampler: Sampler
    target: RunningTarget
    faults: Sequence[Fault]
    inbox: Inbox
    addresses: Sequence[str]
    """Where the load's connections go, in the engine's order."""
    seed: int
    warnings: list[str] = field(default_factory=list)
    on_event: Callable[[str, Mapping[str, Any]], None] = lambda kind, fields: None
    on_seen: Callable[[Seen], None] = lambda rows: None
    """For the live view: each event of a fault or mark, and what clients saw since the last call."""
    _phase: Phase | None = None
    schedule: Schedule | None = None
    """The current phase's faults; None between phases, and on a cluster that kvbench did not start."""
    _numbers: Iterator[int] = field(default_factory=lambda: itertools.count(1))
    _pids: dict[str, int | None] = field(default_factory=dict)
    _kept: deque[Seen] = field(default_factory=deque)
    _is_headed: bool = False
    _written_to: int = -1
    """The step up to which the timeline is written; -1: nothing has happened yet."""
    _happened: bool = False

    def __post_init__(self) -> None:
        members = {member.address: member for member in self.target.members}
        if self.testbed is not None:
            members |= self.testbed.cluster.client_addresses()
        self._names = [members[address].name if address in members else address for address in self.addresses]

    def begin(self, phase: Phase) -> None:
        """A phase has begun."""
        self._phase, self._is_headed, self._happened, self._written_to = phase, False, False, -1
        self._kept.clear()
        self.inbox.take()
        own = [each for fault in self.faults if fault.phase == phase.name for each in fault.times(phase.duration_s)]
        own.sort(key=lambda fault: fault.at_s)
        self._pids = {member.name: member.pid for member in self.target.members}
        if self.testbed is not None:
            self.schedule = Schedule(self.testbed, own, self._numbers, self.engine.note_members)

    @cached_property
    def testbed(self) -> Testbed | None:
        """What faults act on; None if kvbench did not start the servers."""
        store = self.target.store if isinstance(self.target, LocalKubernetes) else self.target
        if not isinstance(store, LocalCluster):
            return None
        return Testbed(self.target, store, self.writer.folder, self.seed, self._event)

    def _follow_restarts(self) -> None:
        for member in list(self.target.members):
            if member.pid is not None and self._pids.setdefault(member.name, member.pid) != member.pid:
                self._pids[member.name] = member.pid
                self.sampler.restarted(member.name, member.pid)

    def _event(self, kind: str, **fields: object) -> None:
        self._happened = True
        self.writer.event(kind, **fields)
        self.on_event(kind, fields)

    def look(self) -> None:
        """Ten times a second: take marks in, and keep or write what clients saw."""
        if self._phase is None:
            return
        self._follow_restarts()
        for mark in self.inbox.take():
            self._event(schema.MARK, t_ns=mark.t_ns, what=mark.what, phase=self._phase.name, key=mark.key)
        rows = self.engine.seen()
        if not len(rows):
            return
        self.on_seen(rows)
        self._kept.append(rows)
        newest = int(rows["step"].max())
        if self._happened or self.is_under_way:
            self._happened = False
            self._written_to = newest + AFTER_STEPS
        if newest <= self._written_to:
            self._write()
        while self._kept and int(self._kept[0]["step"].max()) < newest - KEPT_STEPS:
            self._kept.popleft()

    def _write(self) -> None:
        if self._phase is None:
            return
        if not self._is_headed:
            self.writer.line(timeline.FILE, timeline.heading(self._phase.name, self._names))
            self._is_headed = True
        while self._kept:
            self.writer.line(timeline.FILE, timeline.content(self._phase.name, self._kept.popleft()))

    @property
    def is_under_way(self) -> bool:
        """Whether a member is broken now."""
        return self.schedule is not None and bool(self.schedule.active)

    @property
    def failure(self) -> TargetError | None:
        """Why a member could not be broken, or started again."""
        failure = None if self.schedule is None else self.schedule.failure
        if failure is None or isinstance(failure, TargetError):
            return failure
        raise failure

    def finish(self, go_on: bool, is_interrupted: Callable[[], bool]) -> None:
        """The phase is over: undo what is still broken. ``go_on``: and wait until all members serve again.

        Raises TargetError when one does not come back.
        """
        self.look()
        schedule, self.schedule, self._phase = self.schedule, None, None
        if schedule is None:
            return
        schedule.end(abort=not go_on, is_interrupted=is_interrupted)
        go_on = go_on and not is_interrupted()
        self._follow_restarts()
        self.warnings += schedule.missed
        if go_on and schedule.failure is not None:
            raise schedule.failure
        if go_on and schedule.has_injected and self.testbed is not None:
            self.testbed.cluster.wait_until_whole()

    def close(self) -> None:
        """The run is over, however it ended."""
        if self.schedule is not None:
            self.schedule.end(abort=True)
            self.schedule = None
        self.inbox.close()
