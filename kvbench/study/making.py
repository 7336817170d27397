"""Makes the runs of a study that are not there yet, block by block, each with fresh servers."""

import os
import time
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from statistics import mean

from kvbench.artifact import schema
from kvbench.artifact.errors import ArtifactError
from kvbench.artifact.files import read_json
from kvbench.artifact.summary import write_result
from kvbench.config.workload import with_load
from kvbench.doctor import OK, steal_and_load
from kvbench.gate.pairs import PairMaker
from kvbench.run.checks import check_disk, check_memory, check_runnable
from kvbench.run.display import milliseconds
from kvbench.run.engines import CONTROL, compile_kernels
from kvbench.run.interleave import FailedRun, RunOutcome
from kvbench.run.interrupt import Interruption
from kvbench.run.last_look import READ_BACK
from kvbench.run.request import Display, ExitCode, PhaseView, RunFailure, RunRequest
from kvbench.run.single import SingleRun
from kvbench.study import estimates
from kvbench.study.folder import StudyFolder, took_s
from kvbench.study.plan import QUICK, Cell, Part, StudyPlan
from kvbench.targets.launch import check_startable
from kvbench.targets.running import TargetError

QUICK_WARNING = f"{QUICK}: every phase is shortened"

Missing = tuple[int, tuple[str, ...], Cell]
"""A run to be made: its block, the names of the block's cells in their order, and its own cell."""


class RunDisplay:
    """What is seen of one run after the other: the phase under way, and a line when a run is done."""

    def __init__(self, display: Display) -> None:
        self._display = display
        self._said: set[str] = set()
        self.run = ""
        """Which run it is, of how many."""
        self.rest_s = 0.0
        """What the runs after it will take."""
        self.last: PhaseView | None = None
        """The phase that ended last."""

    def say(self, line: str) -> None:
        """A warning that was not said before; what else a run says of its steps is left out."""
        if line.startswith(("warning:", "interrupted")) and line not in self._said:
            self._said.add(line)
            self._display.say(line)

    def tell(self, line: str) -> None:
        """A line of the study's own."""
        self._display.say(line)

    def update(self, phase: PhaseView) -> None:
        """The phase under way."""
        left = time_left(self.rest_s + (phase.left_s or 0.0))
        self._display.update(replace(phase, target=f"{self.run}, {left} left: {phase.target}"))

    def phase_done(self, phase: PhaseView) -> None:
        """Kept for the run's line, unless it is a check's reading of keys."""
        if phase.phase != READ_BACK:
            self.last = phase


@dataclass
class Forecast:
    """How long runs take: as those before them, else as estimated."""

    measured: dict[str, list[float]] = field(default_factory=dict)

    def note(self, cell: Cell, seconds: float) -> None:
        """A run of this cell took so long."""
        self.measured.setdefault(_key(cell), []).append(seconds)

    def run_s(self, cell: Cell) -> float:
        """One more run of this cell."""
        known = self.measured.get(_key(cell))
        return mean(known) if known else estimates.run_s(cell)


def _key(cell: Cell) -> str:
    return f"{cell.part.name}/{cell.runs[0].label}"


def check_targets(plan: StudyPlan) -> None:
    """Refuse a study whose servers are not all there. Raises one TargetError that names all that are missing."""
    errors: dict[str, TargetError] = {}
    for cell in plan.cells:
        for target in cell.runs:
            try:
                check_startable(target.spec)
            except TargetError as error:
                errors.setdefault(error.what, error)
    if errors:
        remedies = dict.fromkeys(error.remedy for error in errors.values())
        raise TargetError("; ".join(errors), "\n  ".join(remedies))


def check_versions(folder: StudyFolder) -> None:
    """Refuse to go on with other servers than those of the runs that are there. Raises RunFailure."""
    plan = folder.plan
    for cell in plan.cells:
        server = check_startable(cell.runs[0].spec)
        block = next((each for each in range(1, cell.blocks + 1) if folder.is_made(cell, each)), None)
        if server is None or block is None:
            continue
        target = read_json(folder.path / plan.folders(cell, block)[0] / schema.MANIFEST)["target"]
        if target["version"] != server.version:
            raise RunFailure(
                ExitCode.BAD_CONFIGURATION,
                f"{plan.called(cell)} was version {target['version']} in the finished runs, but is {server.version}"
                " now",
                f"start over with --new, or name the version in the study: {target['kind']}?version=...",
            )


def engine_of(part: Part) -> str:
    """The load engine of a part's runs."""
    return "fast" if part.workload.placing is None else CONTROL


def requests_of(folder: StudyFolder, command: tuple[str, ...]) -> dict[str, RunRequest]:
    """What is asked of the runs of each part, by the part's name."""

    def request(part: Part) -> RunRequest:
        workload = with_load(part.workload, seed=folder.seed)
        out = folder.part(part.name)
        return RunRequest(
            workload, part.targets, out, repeat=folder.plan.replicates, engine=engine_of(part), seed=folder.seed,
            command=command,
        )  # fmt: skip

    return {part.name: request(part) for part in folder.plan.parts}


def make_missing(folder: StudyFolder, requests: dict[str, RunRequest], display: Display) -> RunOutcome:
    """Make every run that is not there yet. A run that fails keeps no other from being made.

    Raises ConfigError, TargetError or RunFailure for what is refused before anything is started.
    """
    check_versions(folder)
    warnings: dict[str, None] = {}
    for name, request in requests.items():
        check_runnable(request, display.say)
        folder.part(name).mkdir(exist_ok=True)
        warnings |= dict.fromkeys([*check_disk(request), *check_memory(request)])
    for note in dict.fromkeys(note for request in requests.values() for note in request.workload.notes):
        display.say(note)
    others = steal_and_load()
    if others.state != OK:
        warnings[f"{others.seen}, which affects every figure: {others.remedy}"] = None
    for warning in warnings:
        display.say(f"warning: {warning}")
    with Interruption() as interruption:
        making = _Making(folder, requests, RunDisplay(display), interruption)
        ended_by: RunFailure | None
        try:
            for engine in dict.fromkeys(engine_of(part) for part in folder.plan.parts):
                parts = [part for part in folder.plan.parts if engine_of(part) == engine]
                compile_kernels(engine, [target.spec for part in parts for target in part.targets], display)
            ended_by = making.all_blocks()
        except KeyboardInterrupt:
            ended_by = RunFailure(ExitCode.INTERRUPTED, "interrupted")
        with interruption.shielded():
            for name in requests:
                # Of a part without a run there is nothing to write.
                with suppress(ArtifactError):
                    write_result(folder.part(name))
        return RunOutcome(None, tuple(making.failed), ended_by)


@dataclass
class _Making:
    """The runs while they are made."""

    folder: StudyFolder
    requests: dict[str, RunRequest]
    display: RunDisplay
    interruption: Interruption
    failed: list[FailedRun] = field(default_factory=list)
    forecast: Forecast = field(default_factory=Forecast)

    def all_blocks(self) -> RunFailure | None:
        """Returns what ended all runs before the last one."""
        left = list(self._missing())
        plan = self.folder.plan
        while left:
            block, order, cell = left[0]
            number = plan.runs - len(left) + 1
            left.pop(0)
            run = self.display.run = f"run {number} of {plan.runs}"
            self.display.rest_s = self._left_s(left)
            began = time.monotonic()
            self.folder.clear(cell, block)
            failure = self._make(cell, block, order)
            if failure is None:
                self.forecast.note(cell, time.monotonic() - began)
                then = f"; {time_left(self._left_s(left))} left" if left else ""
                self.display.tell(f"{run}, block {block}: {self._done(cell)}{then}")
                continue
            if failure.code == ExitCode.INTERRUPTED:
                return failure
            self.failed.append(FailedRun(plan.called(cell), block, failure))
            self.display.tell(f"{run}, block {block} failed: {failure.what}")
            try:
                check_disk(self.requests[cell.part.name])
            except RunFailure as full:
                return full
        return None

    def _left_s(self, left: Sequence[Missing]) -> float:
        return sum(self.forecast.run_s(cell) for _, _, cell in left)

    def _missing(self) -> Iterator[Missing]:
        """(block, its order, cell) of each run that is not there; notes how long the others took."""
        plan = self.folder.plan
        for block, cells in plan.blocks(self.folder.seed):
            order = tuple(plan.called(cell) for cell in cells)
            for cell in cells:
                if not self.folder.is_made(cell, block):
                    yield block, order, cell
                elif (took := took_s(self.folder.path / plan.folders(cell, block)[0])) is not None:
                    self.forecast.note(cell, took)

    def _make(self, cell: Cell, block: int, order: tuple[str, ...]) -> RunFailure | None:
        # What the last server left to be written would slow the next one down.
        os.sync()
        request = self.requests[cell.part.name]
        if len(cell.runs) == 2:
            return PairMaker(request, self.display, self.interruption, alternates=True).make(block)
        folder = self.folder.path / self.folder.plan.folders(cell, block)[0]
        warnings = [QUICK_WARNING] if self.folder.plan.is_quick else []
        run = SingleRun(request, cell.runs[0], block, order, folder, self.display, self.interruption, warnings=warnings)
        return run.carry_out()

    def _done(self, cell: Cell) -> str:
        called, view = self.folder.plan.called(cell), self.display.last
        if view is None or len(cell.runs) == 2:
            return called
        rate, time = ("pods/s", "created to bound") if view.pods else ("requests/s", "response time")
        said = f"{called}: {view.rate_ops_s:,.0f} {rate}"
        return said if view.p99_ns is None else f"{said}, {time} p99 {milliseconds(view.p99_ns)}"


def time_left(seconds: float) -> str:
    """ "about 40 s", "about 12 min", "about 3.5 h"."""
    if seconds < 100:
        return f"about {max(5, 5 * round(seconds / 5))} s"
    return f"about {seconds / 60:.0f} min" if seconds < 5400 else f"about {seconds / 3600:.1f} h"
