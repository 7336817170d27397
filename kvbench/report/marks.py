"""What happened during the runs: faults, marks and events of their own, and what the servers' counters tell."""

from collections.abc import Iterator, Mapping, Sequence
from itertools import pairwise
from typing import Any

import numpy as np

from kvbench.artifact import schema
from kvbench.artifact.samples import Samples
from kvbench.report.drawing import Floats, series_ink
from kvbench.report.figure import Span, Ticks
from kvbench.report.series import servers_of
from kvbench.report.views import ReportView, RunView, TargetView
from kvbench.stats.throughput import whole_seconds

COUNTED = {
    "snapshots": (
        "etcd_debugging_snap_save_total_duration_seconds_count", "kvbench_snapshots_total", "zk_cnt_snapshottime",
        "zk_snapshot_files",
    ),
    "compactions": ("etcd_debugging_mvcc_compact_revision",),
    "new leaders": ("etcd_server_leader_changes_seen_total", "zk_zxid"),
}  # fmt: skip
"""What grew in a counter -> names of such counters. Of a zxid only the epoch counts, its upper 32 bits."""
EPOCH = float(1 << 32)
STALLS = "seconds without a success"
SAME_S = 3.0
"""Several members tell of the same election."""
NAMED_MAX = 12
"""Events of one kind that have a line and a name each; more become ticks."""


def spans_of(view: ReportView, targets: Sequence[TargetView] = ()) -> tuple[Span, ...]:
    """Faults, marks and events of ``targets`` (all, unless some are given), named once for all repeats."""
    found: dict[tuple[int, str, int], Span] = {}
    for target in targets or view.targets:
        before = f"{target.letter}: " if len(view.targets) > 1 else ""
        for run in target.runs:
            counts: dict[str, int] = {}
            for start, end, what, ink in _events(run):
                number = counts[what] = counts.get(what, 0) + 1
                # The same fault of another repeat is drawn, but not named again.
                named = (target.place, what, number) not in found and number <= NAMED_MAX
                key = (target.place, what, number) if named else (target.place, what, len(found) + 1_000)
                found[key] = Span(start, end, f"{before}{what}" if named else "", ink or series_ink(target.place))
    return tuple(found.values())


def _events(run: RunView) -> Iterator[tuple[float, float, str, str]]:
    """(from, to, what, ink; empty: the target's) of what an artifact's events tell beside phases."""
    ends = {
        _fault(event): float(run.at_s(event["t_ns"]))
        for event in run.artifact.events
        if event["kind"] == schema.FAULT_FINISHED
    }
    for event in run.artifact.events:
        kind, start = str(event["kind"]), float(run.at_s(event["t_ns"]))
        if kind.startswith("phase_") or kind in (schema.FAULT_FINISHED, schema.HEALTH_CHANGED):
            continue
        # A fault that nobody ended lasts as long as the run.
        end = ends.get(_fault(event), run.end_s) if kind == schema.FAULT_STARTED else start
        if end < 0 or start > run.end_s:
            continue
        ink = {schema.FAULT_STARTED: "alarm", schema.MARK: "text"}.get(kind, "")
        yield max(0.0, start), min(end, run.end_s), _label(event), ink


def _fault(event: Mapping[str, Any]) -> str:
    return str(event.get("fault", ""))


def _label(event: Mapping[str, Any]) -> str:
    """What an event says of itself, else its kind."""
    members = event.get("members")
    named = f"{', '.join(map(str, members))}: " if isinstance(members, list) else ""
    return str(event.get("what") or f"{named}{str(event['kind']).replace('_', ' ')}")


def ticks_of(view: ReportView) -> tuple[Ticks, ...]:
    """What happens often: stalls as the seconds tell them, the rest as counters do, between two samples."""
    found = []
    for target in view.targets:
        stalls = tuple(stall for run in target.runs for stall in _stalls(run))
        found += [Ticks(STALLS, target.place, stalls)] if stalls else []
    for service in ("store", "application"):
        for target in view.targets:
            periods = tuple(period for run in target.runs for period in _unhealthy(run, service))
            found += [Ticks(f"{service} not healthy", target.place, periods)] if periods else []
    for what, counters in COUNTED.items():
        for target in view.targets:
            moments = [moment for run in target.runs for moment in _grown(run, counters)]
            if moments:
                found.append(Ticks(what, target.place, tuple((moment, moment) for moment in moments)))
    return tuple(found)


def _unhealthy(run: RunView, service: str) -> Iterator[tuple[float, float]]:
    """The periods in which the live view showed a service as not healthy."""
    changes = [
        (float(run.at_s(event["t_ns"])), event.get("healthy"))
        for event in run.artifact.events
        if event["kind"] == schema.HEALTH_CHANGED and event.get("service") == service
    ]
    for (start, is_healthy), (end, _) in pairwise([*changes, (run.end_s, None)]):
        if is_healthy is False and end > 0 and start < run.end_s:
            yield max(0.0, start), min(end, run.end_s)


def _stalls(run: RunView) -> Iterator[tuple[float, float]]:
    """Rows of whole seconds without any success while there was load, as the summary counts them."""
    for phase in run.phases:
        completed = phase.result.completed.sum(axis=1)
        seconds = whole_seconds(phase.result.load_ns or phase.result.duration_ns)
        silent = np.ones(seconds, dtype=bool)
        known = min(seconds, len(completed))
        silent[:known] = completed[:known] == 0
        edges = np.flatnonzero(np.diff(np.concatenate(([False], silent, [False])).astype(np.int8)))
        for first, end in edges.reshape(-1, 2).tolist():
            yield phase.start_s + first, phase.start_s + end


def _grown(run: RunView, counters: Sequence[str]) -> list[float]:
    """Moments between two samples where a counter of any member grew."""
    moments: list[float] = []
    for samples in servers_of(run):
        for name in counters:
            moments += run.at_s(_steps(samples, name)).tolist()
    found: list[float] = []
    for moment in sorted(moments):
        if 0 <= moment <= run.end_s and (
            not found or counters is not COUNTED["new leaders"] or moment > found[-1] + SAME_S
        ):
            found.append(moment)
    return found


def _steps(samples: Samples, name: str) -> Floats:
    """Moments in ns, each halfway between the samples before and after."""
    places, values = samples.known(name)
    if name == "zk_zxid":
        values = values // EPOCH
    grown = np.flatnonzero(np.diff(values) > 0)
    moments = samples.t_ns[places].astype(np.float64)
    return np.asarray((moments[grown] + moments[grown + 1]) / 2)
