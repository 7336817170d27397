"""One phase of load: watched while it runs, ended early when something is wrong, written down second by second."""

import time
from collections import deque
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

from kvbench.artifact import schema
from kvbench.artifact.errors import ArtifactError
from kvbench.artifact.writer import Writer
from kvbench.control.interface import PodsEngine
from kvbench.faults.injector import Injector
from kvbench.load.interface import LoadEngine, Progress
from kvbench.load.plan import Phase
from kvbench.measure.sampler import Sampler
from kvbench.ops.results import RESPONSE, PhaseResult
from kvbench.run.interrupt import Interruption
from kvbench.run.request import Display, ExitCode, PhaseView, RunFailure
from kvbench.run.stop_rules import STOP_REMEDY, StopMonitor, StopRule
from kvbench.stats import histograms, percentiles, verdict
from kvbench.targets.running import RunningTarget, TargetError

POLL_S = 0.1
LOOK_AT_SERVERS_EVERY = 5
"""Polls between two looks at the servers' processes."""
STILL_S_MIN = 60.0
"""A phase without one success for so long (or three time-outs of its requests, if that is longer) has lost its server:
without an end of its own, as one that ends by count, it would go on for hours."""
PODS_EVERY_S = 1.0
"""How often the queue and the nodes are noted; at first at every poll, as many runs take a few seconds in all."""
PODS_DENSE_S = 10.0
PODS_COST_MAX = 0.005
"""Share of a core that this may take: with many nodes it is done less often."""
DRAIN_S = 3.0
"""Patience with answers under way once a phase is ended because a server died: some will never come."""


@dataclass
class PhaseLoop:
    """Carries out phases of one run."""

    engine: LoadEngine
    writer: Writer
    sampler: Sampler
    target: RunningTarget
    label: str
    display: Display
    interruption: Interruption
    timeout_s: float
    """Of the plan's requests."""
    injector: Injector | None = None
    """What is broken meanwhile."""
    stop_rules: Sequence[StopRule] = ()
    lost_workers: Mapping[str, str] = field(default_factory=dict)
    """With ``--workers``: those that have failed and why, kept up to date by the engine."""

    def carry_out(self, phase: Phase) -> PhaseResult:
        """Run one phase and write its result, whole or cut short. Raises RunFailure when it was cut short.

        Whatever ended it, what it had is in the artifact before this raises (unless the artifact's disk is full).
        """
        watch = _Watch(self, phase)
        view = PhaseView(self.label, phase.name, phase.duration_s, phase.count)
        view.pods = phase.measured and watch.pods is not None
        recent: deque[tuple[float, int]] = deque(maxlen=round(1 / POLL_S) + 1)
        with self.interruption.shielded():
            self.writer.phase_started(phase.name, measured=phase.measured, arrival=phase.arrival)
            self.sampler.sample_now()
            self.engine.start_phase(phase)
            if self.injector is not None:
                self.injector.begin(phase)
            while True:
                time.sleep(POLL_S)
                # Asked before the poll, which then has all that the threads left.
                running = self.engine.running()
                progress, part = self.engine.poll()
                watch.keep(part)
                watch.check_workers()
                watch.check_stop_rules(progress, part)
                watch.note()
                if self.injector is not None:
                    watch.disturb(self.injector)
                if not running:
                    break
                watch.look(progress)
                watch.note_pods()
                recent.append((progress.elapsed_s, progress.completed))
                _update(view, progress, part, recent)
                self.display.update(view)
            self.sampler.sample_now()
            result = self.engine.finish_phase()
            if self.injector is not None:
                watch.mend(self.injector)
            if watch.failure is not None:
                ended = "interrupted" if watch.failure.code == ExitCode.INTERRUPTED else "failed"
                result = replace(result, end_reason=ended)
            watch.finish(result)
        _final(view, result)
        self.display.phase_done(view)
        if watch.failure is not None:
            raise watch.failure
        return result


class _Watch:
    """Looks for reasons to end a phase early, and ends it."""

    def __init__(self, loop: PhaseLoop, phase: Phase) -> None:
        self.loop = loop
        self.phase = phase
        self.pods = loop.engine if isinstance(loop.engine, PodsEngine) else None
        self.failure: RunFailure | None = None
        self._monitor = StopMonitor(loop.stop_rules)
        self._polls = 0
        self._ended_at = 0.0
        self._hurried = False
        self._disk_full = False
        self._completed = 0
        self._alive_at = time.monotonic()
        self._begun_ns = time.monotonic_ns()
        self._note_ns = self._noted_ns = 0
        """When the pods are to be noted next, and were noted last."""

    def keep(self, part: PhaseResult | None) -> None:
        """Write what became final; a disk that is full ends the phase."""
        if part is None or self._disk_full:
            return
        try:
            self.loop.writer.interval(part)
        except ArtifactError as error:
            self._cannot_write(error)

    def check_stop_rules(self, progress: Progress, part: PhaseResult | None) -> None:
        """End all runs once a limit of ``--stop-if`` is exceeded."""
        # Pods in flight wait for a node, not for an answer.
        if breach := self._monitor.poll(progress, part, expects_answers=self.pods is None):
            what = f"{self.loop.label}: stopped after {progress.elapsed_s:.1f} s of phase {self.phase.name}: {breach}"
            self.end(RunFailure(ExitCode.INVALID_RUN, what, STOP_REMEDY, ends_all=True))

    def check_workers(self) -> None:
        """End all runs once a worker is lost: the load is no longer the plan's."""
        if self.loop.lost_workers:
            lost = ", ".join(f"{worker} ({reason})" for worker, reason in self.loop.lost_workers.items())
            what = f"{self.loop.label}: lost worker {lost} in phase {self.phase.name}; the rest of its share is missing"
            remedy = (
                "the results hold the seconds that it had delivered; see its log and the scheduler's. If it was only"
                " cut off, it writes for some seconds more: `kvbench clean` removes those keys"
            )
            self.end(RunFailure(ExitCode.INVALID_RUN, what, remedy, ends_all=True))

    def note(self) -> None:
        """Write what the workload's own events have done."""
        if self.pods is None or self._disk_full:
            return
        try:
            for event in self.pods.happened():
                self.loop.writer.event(**event)
        except ArtifactError as error:
            self._cannot_write(error)

    def disturb(self, injector: Injector) -> None:
        """Let faults go on, and take in what clients saw of them."""
        if self._disk_full:
            return
        try:
            injector.look()
        except ArtifactError as error:
            self._cannot_write(error)
        if injector.failure is not None:
            self.end(self._broken(injector.failure))
        if injector.is_under_way:
            # A cluster that is down because it was to be is not lost.
            self._alive_at = time.monotonic()

    def mend(self, injector: Injector) -> None:
        """The phase is over: all members are to serve again."""
        try:
            injector.finish(go_on=self.failure is None, is_interrupted=lambda: self.loop.interruption.count > 0)
        except ArtifactError as error:
            self._cannot_write(error)
        except TargetError as error:
            self.failure = self.failure or self._broken(error)
        if self.loop.interruption.count and self.failure is None:
            self.failure = RunFailure(ExitCode.INTERRUPTED, f"interrupted in phase {self.phase.name}")

    def _broken(self, error: TargetError) -> RunFailure:
        what = f"{self.loop.label}: {error.what}"
        return RunFailure(ExitCode.TARGET_FAILED, what, error.remedy, error.log_tail or self.loop.target.log_tail())

    def note_pods(self, end_ns: int = 0) -> None:
        """Write down the queue and the nodes of a measured phase that places pods. ``end_ns``: it ended then."""
        now = time.monotonic_ns()
        if self.pods is None or not self.phase.measured or self._disk_full or (now < self._note_ns and not end_ns):
            return
        t_ns, cpu_ns = max(self._noted_ns, min(now, end_ns or now)), time.thread_time_ns()
        try:
            if sample := self.pods.pods_now():
                self.loop.writer.line(schema.PODS, {"t_ns": t_ns, "phase": self.phase.name, **sample})
        except ArtifactError as error:
            self._cannot_write(error)
        self._noted_ns = t_ns
        every_ns = 0 if now < self._begun_ns + PODS_DENSE_S * 1e9 else PODS_EVERY_S * 1e9
        self._note_ns = now + round(max(every_ns, (time.thread_time_ns() - cpu_ns) / PODS_COST_MAX))

    def finish(self, result: PhaseResult) -> None:
        """Write the phase's totals."""
        self.note_pods(result.start_ns + result.duration_ns)
        self.note()
        if self._disk_full:
            return
        figures = None if self.pods is None else self.pods.figures()
        try:
            self.loop.writer.phase_finished(result)
            if figures:
                self.loop.writer.event(schema.PHASE_SCHEDULING, phase=result.phase, **figures)
        except ArtifactError as error:
            self._cannot_write(error)

    def _cannot_write(self, error: ArtifactError) -> None:
        self._disk_full = True
        self.end(RunFailure(ExitCode.INVALID_RUN, error.what, error.remedy))

    def look(self, progress: Progress) -> None:
        """Once per poll: interruptions, dead servers, a sampler that failed."""
        self._polls += 1
        if self.loop.interruption.count and self.failure is None:
            self.loop.display.say("interrupted: waiting for requests in flight (interrupt again to stop waiting)")
            self.end(RunFailure(ExitCode.INTERRUPTED, f"interrupted in phase {self.phase.name}"))
        if self._polls % LOOK_AT_SERVERS_EVERY == 0 and self.failure is None:
            self._look_at_servers(progress)
        if self.failure is None:
            self._look_for_successes(progress)
        failed = self.loop.sampler.failure
        if isinstance(failed, ArtifactError) and not self._disk_full:
            self._cannot_write(failed)
        self._hurry_if_due()

    def _look_at_servers(self, progress: Progress) -> None:
        dead = self.loop.target.dead_members()
        if not dead:
            return
        names = ", ".join(f"{member.name} ({self.loop.target.how_ended(member)})" for member in dead)
        self.loop.writer.event("member_died", members=[member.name for member in dead], phase=self.phase.name)
        self.end(
            RunFailure(
                ExitCode.TARGET_FAILED,
                f"{self.loop.label}: member {names} exited unexpectedly after {progress.elapsed_s:.1f} s of phase"
                f" {self.phase.name}",
                "see its log below; the results so far are kept",
                self.loop.target.log_tail(members=dead),
            )
        )

    def _look_for_successes(self, progress: Progress) -> None:
        now = time.monotonic()
        if progress.completed > self._completed or not progress.in_flight:
            self._completed, self._alive_at = progress.completed, now
        still_s = now - self._alive_at
        if still_s > max(STILL_S_MIN, 3.0 * self.loop.timeout_s):
            self.end(
                RunFailure(
                    ExitCode.TARGET_FAILED,
                    f"{self.loop.label}: no request succeeded for {still_s:.0f} s of phase {self.phase.name}",
                    "see the errors; the results so far are kept",
                    self.loop.target.log_tail(),
                )
            )

    def end(self, failure: RunFailure) -> None:
        """Stop the phase; of several reasons the first one counts."""
        if self.failure is None:
            self.failure = failure
            self._ended_at = time.monotonic()
            self.loop.engine.stop_phase()

    def _hurry_if_due(self) -> None:
        if self.failure is None or self._hurried:
            return
        interrupted = self.failure.code == ExitCode.INTERRUPTED
        if (interrupted and self.loop.interruption.count > 1) or (
            not interrupted and time.monotonic() - self._ended_at > DRAIN_S
        ):
            self._hurried = True
            self.loop.engine.stop_phase()


def _update(view: PhaseView, progress: Progress, part: PhaseResult | None, recent: deque[tuple[float, int]]) -> None:
    view.elapsed_s, view.completed, view.errors = progress.elapsed_s, progress.completed, progress.errors
    view.in_flight = progress.in_flight
    (first_s, first), (last_s, last) = recent[0], recent[-1]
    if last_s > first_s:
        view.rate_ops_s = (last - first) / (last_s - first_s)
    if part is not None and len(part.histograms):
        newest = part.histograms[part.histograms["second"] == part.histograms["second"].max()]
        _set_percentiles(view, newest, part.operations)


def _set_percentiles(view: PhaseView, rows: histograms.Histograms, operations: tuple[str, ...]) -> None:
    """Of all operations, or of pods from their creation until they are bound."""
    buckets, counts = histograms.of(rows, RESPONSE, operations.index(verdict.POD) if view.pods else None)
    if len(buckets):
        view.p50_ns = percentiles.value_at(buckets, counts, 500_000)
        view.p99_ns = percentiles.value_at(buckets, counts, 990_000)


def _final(view: PhaseView, result: PhaseResult) -> None:
    view.elapsed_s = result.duration_ns / 1e9
    counted = [result.operations.index(verdict.POD)] if view.pods else verdict.request_columns(result.operations)
    view.completed, view.errors = int(result.completed[:, counted].sum()), int(result.errors.sum())
    view.rate_ops_s = view.completed / view.elapsed_s if view.elapsed_s else 0.0
    view.p50_ns = view.p99_ns = None
    _set_percentiles(view, result.histograms, result.operations)
