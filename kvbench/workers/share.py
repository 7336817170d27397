"""The coordinator's account of one worker's share of a run."""

from dataclasses import dataclass, field, replace

from kvbench.load.interface import Progress
from kvbench.ops.results import PhaseResult
from kvbench.stats.phase_total import PhaseTotal
from kvbench.workers.agent import Report
from kvbench.workers.clocks import Offset


@dataclass
class PhaseShare:
    """What one worker has reported of one phase, on the coordinator's clock."""

    start_ns: int
    total: PhaseTotal
    offset: Offset | None
    """None if the worker was lost before the phase."""
    progress: Progress = field(default_factory=Progress)
    final: PhaseResult | None = None

    def take(self, report: Report) -> list[PhaseResult]:
        """Add a report. Returns its parts."""
        self.progress = report.progress
        parts = [replace(part, start_ns=self.start_ns) for part in report.parts]
        for part in parts:
            self.total.add(part)
        if report.result is not None:
            self.final = replace(report.result, start_ns=self.start_ns)
        return parts

    def result(self) -> PhaseResult:
        """The worker's own result. Of a lost worker, the seconds that it delivered and nothing more."""
        return self.final or replace(self.total.result(), end_reason="failed")
