"""Makes pairs until the verdict is clear, or as many as there is time for."""

import time
from contextlib import suppress
from dataclasses import dataclass, field

from kvbench.artifact.errors import ArtifactError
from kvbench.artifact.summary import write_result
from kvbench.compare.comparison import Side, name_of
from kvbench.compare.folders import StoredRun, read_runs, side_of
from kvbench.compare.identity import server_commit
from kvbench.compare.metrics import THROUGHPUT
from kvbench.gate import verdict, verdict_text
from kvbench.gate.pairs import PairMaker, Quiet
from kvbench.gate.result import ALTERNATING, FIXED_RATE, WHOLE_RUNS, GateResult, warnings_of
from kvbench.gate.stored import check_valid
from kvbench.gate.thresholds import Threshold
from kvbench.gate.verdict import LOOKS, Finding, Verdict
from kvbench.load.plan import Phase
from kvbench.run.checks import check_all
from kvbench.run.engines import compile_kernels
from kvbench.run.interrupt import Interruption
from kvbench.run.request import Display, ExitCode, RunFailure, RunRequest


@dataclass(frozen=True)
class GateRequest:
    """One ``kvbench gate`` that makes its pairs itself."""

    run: RunRequest
    """Its targets are the baseline and the candidate."""
    thresholds: tuple[Threshold, ...]
    pairs_max: int
    budget_s: float
    alternates: bool
    self_test: bool = False

    @property
    def phase(self) -> Phase:
        """The phase that relative limits apply to: the last measured one."""
        return [phase for phase in self.run.workload.plan.phases if phase.measured][-1]


def carry_out(request: GateRequest, display: Display) -> GateResult:
    """Make pairs and judge them.

    Raises ConfigError, TargetError or RunFailure when a side cannot be measured: that is an error, never a regression.
    """
    for warning in check_all(request.run, display.say):
        display.say(f"warning: {warning}")
    if request.phase.rates_ops_s and any(threshold.metric is THROUGHPUT for threshold in request.thresholds):
        display.say(f"warning: {FIXED_RATE}")
    for note in request.run.workload.notes:
        display.say(note)
    with Interruption() as interruption:
        try:
            compile_kernels(request.run.engine, [target.spec for target in request.run.targets], display)
            maker = PairMaker(request.run, Quiet(display), interruption, request.alternates, request.self_test)
            return _Gate(request, maker, display).until_clear()
        except KeyboardInterrupt:
            raise RunFailure(ExitCode.INTERRUPTED, "interrupted") from None
        finally:
            with interruption.shielded(), suppress(ArtifactError):
                write_result(request.run.out)


@dataclass
class _Gate:
    """The pairs so far, and what they say."""

    request: GateRequest
    maker: PairMaker
    display: Display
    pairs: int = 0
    runs: tuple[list[StoredRun], list[StoredRun]] = field(default_factory=lambda: ([], []))
    findings: list[Finding] = field(default_factory=list)
    begun_s: float = field(default_factory=time.monotonic)

    @property
    def phase(self) -> str:
        return self.request.phase.name

    @property
    def elapsed_s(self) -> float:
        return time.monotonic() - self.begun_s

    def until_clear(self) -> GateResult:
        """Make pairs until a verdict, a limit or an obstacle."""
        ended_by = self._what_ends_it()
        while not ended_by:
            self._make_pair()
            if verdict.overall(self.findings) != Verdict.INCONCLUSIVE:
                break
            ended_by = self._what_ends_it()
        return self._result(ended_by)

    def _what_ends_it(self) -> str:
        """Why no further pair is made; empty when one is. The first one is made whatever the budget."""
        if any(finding.why for finding in self.findings):
            return "more pairs would not help"
        if self.pairs >= self.request.pairs_max:
            return f"{self.pairs} pairs were run (--max-pairs)"
        if self.pairs and self.elapsed_s * (self.pairs + 1) / self.pairs > self.request.budget_s:
            return f"another pair would exceed {verdict_text.time_of(self.request.budget_s)} (--budget)"
        return ""

    def _make_pair(self) -> None:
        failure = self.maker.make(self.pairs + 1)
        if failure is not None:
            raise failure
        self.pairs += 1
        for own, target in zip(self.runs, self.request.run.targets, strict=True):
            own.extend(read_runs(self.request.run.out / f"r{self.pairs:02d}-{target.label}"))
            check_valid(own)
        baseline, candidate = self._sides()
        self.findings = verdict.replay(self.request.thresholds, baseline, candidate, self.phase, in_looks=True)
        # The findings are those of the last look; the progress line includes the pairs made since.
        so_far = verdict.judge(self.request.thresholds, baseline, candidate, self.phase, self.pairs, in_looks=True)
        shown = "; ".join(f"{each.threshold.metric.name} {verdict_text.measured(each)}" for each in so_far)
        self.display.say(f"pair {self.pairs}, {verdict_text.time_of(self.elapsed_s)}; over the pairs so far: {shown}")
        if self.pairs == LOOKS[0] and verdict.overall(self.findings) == Verdict.INCONCLUSIVE:
            for line in verdict_text.outlook(self.findings, self.elapsed_s / self.pairs):
                self.display.say(line)

    def _sides(self) -> tuple[Side, Side]:
        first, second = (
            side_of(own, target.label, name_of(own[0].phases[0]["target"]))
            for own, target in zip(self.runs, self.request.run.targets, strict=True)
        )
        return first, second

    def _result(self, ended_by: str) -> GateResult:
        baseline, candidate = self._sides()
        method = ALTERNATING if self.request.alternates else WHOLE_RUNS
        return GateResult(
            verdict=verdict.overall(self.findings),
            findings=tuple(self.findings),
            baseline=baseline.name,
            candidate=candidate.name,
            workload=self.request.run.workload.name,
            phase=self.phase,
            method=method,
            pairs=self.pairs,
            disturbed=tuple(verdict.disturbed(baseline, candidate, self.phase)),
            ended_by=ended_by,
            remedy=verdict_text.remedy(self.findings, method) if ended_by else "",
            elapsed_s=self.elapsed_s,
            warnings=warnings_of(baseline, candidate, self.phase, self.findings),
            baseline_commit=server_commit(self.runs[0][0].manifest),
            candidate_commit=server_commit(self.runs[1][0].manifest),
        )
