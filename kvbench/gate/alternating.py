"""A pair whose sides are both up, with the load going to one and the other in turns of a second.

Whatever else the machine does lands on both sides alike, so such pairs scatter a quarter as much as whole runs one
after the other. What a side does in its background lands in the other one's seconds: whole runs tell more about
snapshots, stalls and memory.

One run is made inside the other: the second target starts when the first one is warm, and has ended before it.
"""

import threading
import time
from collections.abc import Iterable
from dataclasses import dataclass, field, replace
from itertools import cycle, islice
from typing import Any

import numpy as np

from kvbench.load import merge
from kvbench.load.interface import LoadEngine
from kvbench.load.plan import Phase, Plan
from kvbench.measure.process import ProcessTree
from kvbench.measure.rows import empty_row
from kvbench.ops.results import PhaseResult, ThreadUse
from kvbench.run.engines import make_engine
from kvbench.run.phases import PhaseLoop
from kvbench.run.request import ExitCode, RunFailure
from kvbench.stats import histograms

TURN_S = 1.0
TURNS = 8
"""Of each side in a pair, unless told otherwise."""
WARM_UP_S = 1.0
"""Longest phase by time before the measured one; the pairs cancel what a longer one would change."""
ORDER = (0, 1, 1, 0)
"""First and second side in turns: with any steady drift both have the same share of it."""
POLL_S = 0.01
EXTRA_CLIENTS = 0.2
"""Of a self-test: clients beside the counted ones, as a share of them."""


class OwnTime:
    """The time of a side, which stands still while the other one has the load."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._paused_ns = 0
        self._since_ns: int | None = None

    def pause(self) -> None:
        """Stop it now."""
        with self._lock:
            self._since_ns = time.monotonic_ns()

    def resume(self) -> None:
        """Let it go on from where it stopped."""
        with self._lock:
            if self._since_ns is not None:
                self._paused_ns += time.monotonic_ns() - self._since_ns
                self._since_ns = None

    def at(self, t_ns: int) -> int:
        """A moment of just now, given as CLOCK_MONOTONIC, in the side's time."""
        with self._lock:
            return (t_ns if self._since_ns is None else min(t_ns, self._since_ns)) - self._paused_ns


@dataclass
class Side:
    """One target while both are up."""

    loop: PhaseLoop
    phase: Phase
    """The measured one."""
    extra: LoadEngine | None = None
    """Load that is not counted."""
    time: OwnTime = field(default_factory=OwnTime)
    start_ns: int = 0
    turns: list[PhaseResult] = field(default_factory=list)

    def take_turn(self) -> None:
        """Load this side for one turn. Raises RunFailure when a server died or somebody interrupted."""
        self.time.resume()
        self._read_cpu()
        if not self.turns:
            self.start_ns = self.time.at(time.monotonic_ns())
        phase = replace(self.phase, duration_s=TURN_S, count=0)
        engines = [self.loop.engine, *([self.extra] if self.extra is not None else [])]
        stopped = 0
        for engine in engines:
            engine.start_phase(phase)
        while any(engine.running() for engine in engines):
            time.sleep(POLL_S)
            if self.loop.interruption.count > stopped:
                stopped = self.loop.interruption.count
                for engine in engines:
                    engine.stop_phase()
        results = [engine.finish_phase() for engine in engines]
        self._read_cpu()
        self.time.pause()
        self.turns.append(results[0])
        self._check()

    def _check(self) -> None:
        if self.loop.interruption.count:
            raise RunFailure(ExitCode.INTERRUPTED, f"interrupted while loading {self.loop.label}")
        dead = self.loop.target.dead_members()
        if dead:
            names = ", ".join(f"{member.name} ({self.loop.target.how_ended(member)})" for member in dead)
            raise RunFailure(
                ExitCode.TARGET_FAILED,
                f"{self.loop.label}: member {names} exited unexpectedly",
                "see its log below",
                self.loop.target.log_tail(members=dead),
            )

    def _read_cpu(self) -> None:
        """CPU time of the servers at the turn's very start and end, where the sampler's rows may be a second away."""
        self.loop.sampler.ask_remote_members()
        for member in self.loop.target.members:
            use = ProcessTree(member.pid).read() if member.pid is not None else None
            if use is not None:
                row = empty_row(time.monotonic_ns(), member.name, member.pid)
                row["cpu_user_s"], row["cpu_system_s"] = use.cpu_user_s, use.cpu_system_s
                self.loop.writer.resource(row)

    def finish(self) -> PhaseResult:
        """Write all turns as one phase."""
        result = joined(self.phase.name, self.start_ns, self.turns)
        self.loop.writer.phase_finished(result)
        return result


def joined(phase: str, start_ns: int, turns: list[PhaseResult]) -> PhaseResult:
    """Turns as seconds of one phase: what came of the n-th, late answers included, stands in second n."""
    total = _as_second(turns[0], phase, start_ns, 0)
    for place, turn in enumerate(turns[1:], 1):
        total = merge.add(total, _as_second(turn, phase, start_ns, place))
    return replace(
        total,
        duration_ns=sum(turn.duration_ns for turn in turns),
        load_ns=sum(turn.load_ns for turn in turns),
        threads=[_sum_of_threads(uses) for uses in zip(*(turn.threads for turn in turns), strict=True)],
        in_flight_cap=max(turn.in_flight_cap for turn in turns),
        in_flight_max=max(turn.in_flight_max for turn in turns),
        keys_touched=max(turn.keys_touched for turn in turns),
    )


def _as_second(turn: PhaseResult, phase: str, start_ns: int, place: int) -> PhaseResult:
    counts: dict[str, Any] = {}
    for name in ("offered", "sent", "completed", "errors"):
        known = getattr(turn, name)
        counts[name] = np.zeros((place + 1, *known.shape[1:]), dtype=np.int64)
        counts[name][place] = known.sum(axis=0)
    rows = turn.histograms.copy()
    rows["second"] = place
    return replace(turn, phase=phase, start_ns=start_ns, histograms=histograms.grouped(rows), **counts)


def _sum_of_threads(uses: Iterable[ThreadUse]) -> ThreadUse:
    known = list(uses)
    return ThreadUse(
        wall_ns=sum(use.wall_ns for use in known),
        cpu_ns=sum(use.cpu_ns for use in known),
        run_delay_ns=sum(use.run_delay_ns for use in known),
        send_lag_ns_max=max(use.send_lag_ns_max for use in known),
    )


def prepared(loop: PhaseLoop, phases: tuple[Phase, ...], extra_of: Plan | None = None) -> Side:
    """Carry out all phases before the measured one. ``extra_of``: the plan, if a fifth more clients are to come."""
    for phase in phases:
        if not phase.measured:
            loop.carry_out(phase)
    extra = None
    if extra_of is not None:
        plan = replace(
            extra_of,
            clients=max(1, round(EXTRA_CLIENTS * extra_of.clients)),
            connections=max(1, round(EXTRA_CLIENTS * extra_of.connections)),
            seed=extra_of.seed + 1,
        )
        extra = make_engine("fast", 1, plan, loop.target.spec, loop.target.addresses_for_load())
        extra.open()
    side = Side(loop, next(phase for phase in phases if phase.measured), extra)
    loop.writer.own_time = side.time.at
    loop.writer.phase_started(side.phase.name, measured=True, arrival=side.phase.arrival)
    side.time.pause()
    return side


def take_turns(first: Side, second: Side) -> None:
    """Load both sides for the measured phase's time each. Raises RunFailure."""
    sides = first, second
    turns = 2 * round(first.phase.duration_s / TURN_S)
    with first.loop.interruption.shielded():
        for place in islice(cycle(ORDER), turns):
            sides[place].take_turn()
    for side in sides:
        side.time.resume()


def for_turns(plan: Plan, seconds: int) -> Plan:
    """The plan with a measured phase of so many turns, and short ones before it. Raises ValueError with the reason
    where turns of a second cannot carry it out.
    """
    measured = [phase for phase in plan.phases if phase.measured]
    if len(measured) != 1:
        raise ValueError(f"the workload has {len(measured)} measured phases")
    if plan.replay or measured[0].arrival in ("ramp", "steps"):
        raise ValueError("its load changes while it runs")
    phases = [
        replace(phase, duration_s=seconds * TURN_S, count=0)
        if phase.measured
        else replace(phase, duration_s=min(phase.duration_s, WARM_UP_S))
        for phase in plan.phases
    ]
    return replace(plan, phases=tuple(phases))
