"""One store and the cluster that grows in it. A cluster never shrinks: deleted pods would slow down later steps."""

import time
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from kvbench.capacity.meters import LoadMeter, SpaceMeter, free_bytes
from kvbench.capacity.search import Procedure, StepPlan
from kvbench.capacity.steps import CRASH, MEMORY, QUOTA, STALL, Level, Space, Step
from kvbench.capacity.traffic import history_growth
from kvbench.client.dispatch import ETCD
from kvbench.control.growing import GrowingEngine
from kvbench.control.service_levels import MINUTE_S
from kvbench.load.plan import Phase
from kvbench.measure.machine import out_of_memory_kills
from kvbench.run.request import Display
from kvbench.targets.running import RunningTarget

POLL_S, SAMPLE_S, JUDGE_S, PROGRESS_S = 0.25, 3.0, 10.0, 30.0
STALL_S = 60.0
"""A fill that makes no progress for this long has failed."""


@dataclass
class StoreFailed(Exception):
    """The store cannot go on; ``cause`` is a value of ``Step.fatal``."""

    cause: str


def levels_of(figures: Mapping[str, Any]) -> dict[str, Level]:
    """The engine's service levels. Pods that never started count as failures."""
    return {
        name: Level(
            each["worst"], each["p99_s"], each["limit_s"], each["kept"], each.get("not_started", each["failed"])
        )
        for name, each in figures.items()
    }


class Testbed:
    """Measures steps on running servers whose data is in ``folder``."""

    def __init__(self, target: RunningTarget, engine: GrowingEngine, folder: Path, display: Display) -> None:
        self._target = target
        self._engine = engine
        self._folder = folder
        self._display = display
        self._space = SpaceMeter(target, folder)
        self._oom_kills = out_of_memory_kills()
        self._usable = True
        self._client_thread = 0.0
        self._history_s = 0.0
        """Seconds of traffic since the last compaction."""

    def can_measure(self, plan: StepPlan) -> bool:
        """Whether a step can follow on this store."""
        return self._usable and plan.nodes >= self._engine.nodes

    def measure(self, plan: StepPlan, procedure: Procedure, search_start_s: float) -> Step:
        """Grow the cluster, let the store recover from the fill, and measure."""
        engine, start_s, load = self._engine, time.monotonic(), LoadMeter(self._target)
        added, compactions = plan.nodes - engine.nodes, engine.compactions
        fatal, levels, fill_s = "", {}, 0.0
        try:
            for phase in engine.growth(plan.nodes):
                self._run(phase)
            fill_s = time.monotonic() - start_s
            if added:
                self._run(engine.warm_up(procedure.warm_up_s))
                self._history_s += procedure.warm_up_s
            load, start_s = LoadMeter(self._target), time.monotonic()
            levels = self._run(engine.measurement(plan.duration_s, plan.compact_at_s))
        except StoreFailed as failure:
            fatal = failure.cause
        measured_s = min(time.monotonic() - start_s, plan.duration_s) if engine.phase.measured else 0.0
        cpu = load.cpu(self._client_thread)
        history_s = self._history_s + min(plan.compact_at_s, measured_s)
        growth = history_growth(engine.template, self._target.spec.kind, history_s)
        self._history_s = plan.duration_s - plan.compact_at_s
        return Step(
            nodes=plan.nodes,
            levels=levels,
            confirms=plan.confirms,
            fatal=fatal,
            disturbed=cpu.others > procedure.max_other_load * cpu.cores,
            cpu=cpu,
            space={
                name: Space(used, total, int(plan.nodes * total / (max(used, 1) * growth)))
                for name, (used, total) in self._space.sample().items()
            },
            slowest_sync_s=load.slowest_sync_s(),
            major_faults=load.major_faults(),
            compactions=engine.compactions - compactions,
            lacks_compaction=plan.confirms and engine.store.protocol == ETCD and engine.compactions == compactions,
            added_nodes=added,
            fill_s=round(fill_s, 1),
            measured_s=round(measured_s, 1),
            elapsed_s=round(time.monotonic() - search_start_s, 1),
        )

    def _run(self, phase: Phase) -> dict[str, Level]:
        """Run a phase and return its service levels. Raises StoreFailed."""
        engine, self._usable = self._engine, False
        engine.start_phase(phase)
        try:
            broken = self._watch(phase)
        finally:
            if engine.running():
                # The second call cancels what is in flight.
                engine.stop_phase()
                engine.stop_phase()
            result = engine.finish_phase()
        self._client_thread = max(use.cpu_ns / max(use.wall_ns, 1) for use in result.threads)
        self._check_health()
        if result.end_reason == "failed":
            raise StoreFailed(QUOTA if "space exceeded" in result.error_text else STALL)
        levels = broken or levels_of(engine.levels.figures(engine.unstarted_pods()))
        self._usable = not broken and not engine.unstarted_pods()
        return levels

    def _watch(self, phase: Phase) -> dict[str, Level]:
        """Wait for a phase. If a minute of a long one breaks a service level, return the levels at once."""
        engine = self._engine
        sample_s, report_s, judge_s, progress_s, completed = SAMPLE_S, PROGRESS_S, MINUTE_S + 1.5, 0.0, 0
        while engine.running():
            time.sleep(POLL_S)
            progress, _ = engine.poll()
            now_s = progress.elapsed_s
            self._check_health()
            if progress.completed > completed:
                completed, progress_s = progress.completed, now_s
            elif phase.count and now_s - progress_s > STALL_S:
                raise StoreFailed(STALL)
            if now_s >= sample_s:
                sample_s = now_s + SAMPLE_S
                self._space.sample()
            if report_s <= now_s and (phase.count or now_s < phase.duration_s):
                report_s += PROGRESS_S
                done = f"{completed:,} objects written" if phase.count else f"{now_s:.0f} of {phase.duration_s:.0f} s"
                self._display.say(f"    {done}")
            if judge_s <= now_s < phase.duration_s:
                judge_s += JUDGE_S
                levels = levels_of(engine.levels.figures())
                if not all(level.kept for level in levels.values()):
                    return levels
        return {}

    def _check_health(self) -> None:
        """Raise StoreFailed before the machine runs out of disk or memory, or when a member has died."""
        for name, free in free_bytes(self._folder).items():
            if not free:
                raise StoreFailed(name)
        for member in self._target.dead_members():
            self._display.say(f"    member {member.name} ended with {self._target.how_ended(member)}")
            self._display.say(self._target.log_tail(5, [member]))
            raise StoreFailed(MEMORY if out_of_memory_kills() > self._oom_kills else CRASH)
