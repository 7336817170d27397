"""Series over time of a target's runs: one run as it was; of several the median, with the lowest and the highest."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Any

import numpy as np

from kvbench.artifact import schema
from kvbench.artifact.samples import Samples
from kvbench.report.drawing import Floats
from kvbench.report.views import SECOND_NS, PhaseView, RunView
from kvbench.stats.throughput import whole_seconds
from kvbench.stats.verdict import request_columns

GRID = 600
"""Moments at which samples of several runs are compared."""
TURN_GAP_NS = 0.9e9
"""Just under one turn of alternating load."""
EDGE = 0.3
"""Share of its length that the time between two samples may reach beyond a run."""
RATES_MIN = 20
"""Of a phase that is shorter than as many seconds, rates are of parts of a second."""
KEYS = ("etcd_debugging_mvcc_keys_total", "zk_znode_count")
"""Counters that tell how many keys a server holds."""


@dataclass(frozen=True)
class Series:
    """``ys`` over ``xs``, float64[n] each; NaN is a gap. ``low`` and ``high``: over several runs."""

    xs: Floats
    ys: Floats
    low: Floats | None = None
    high: Floats | None = None

    def scaled(self, scale: float) -> Series:
        """In another unit."""
        low, high = (None if each is None else each / scale for each in (self.low, self.high))
        return Series(self.xs, self.ys / scale, low, high)


NOTHING = Series(np.zeros(0), np.zeros(0))


def joined(xs: Floats, runs: Sequence[Floats]) -> Series:
    """Runs on one axis as one series."""
    if len(runs) == 1:
        return Series(xs, runs[0])
    table = np.stack(runs)
    # A column of NaN stays one, without numpy's warning.
    empty = np.isnan(table).all(axis=0)
    filled = np.where(empty, 0.0, table)
    middle, low, high = np.nanmedian(filled, axis=0), np.nanmin(filled, axis=0), np.nanmax(filled, axis=0)
    for each in (middle, low, high):
        each[empty] = np.nan
    return Series(xs, middle, low, high)


def by_second(runs: Sequence[RunView], values: Callable[[RunView, PhaseView], Floats]) -> Series:
    """What ``values`` gives for each second of each phase; phases have a gap between them."""
    parts = []
    for name in dict.fromkeys(phase.name for run in runs for phase in run.phases):
        each = [(phase, values(run, phase)) for run in runs for phase in run.phases if phase.name == name]
        seconds = max(len(series) for _, series in each)
        rows = [np.concatenate([series, np.full(seconds - len(series) + 1, np.nan)]) for _, series in each]
        xs = each[0][0].start_s + np.arange(seconds + 1, dtype=np.float64)
        xs[:-1] += 0.5
        parts.append(joined(xs, rows))
    if not parts:
        return NOTHING
    several = parts[0].low is not None
    low, high = (
        np.concatenate([getattr(part, edge) for part in parts]) if several else None for edge in ("low", "high")
    )
    return Series(np.concatenate([part.xs for part in parts]), np.concatenate([part.ys for part in parts]), low, high)


def successes(run: RunView, phase: PhaseView) -> Floats:
    """Requests that succeeded in each second, of all operations; a second without any counts 0."""
    counts = phase.result.completed[:, request_columns(phase.result.operations)].sum(axis=1)
    return _rates(run, phase, counts, phase.seconds)


def completed(operation: str) -> Callable[[RunView, PhaseView], Floats]:
    """What succeeded of one operation in each second."""

    def read(run: RunView, phase: PhaseView) -> Floats:
        places = [place for place, name in enumerate(phase.result.operations) if name == operation]
        return _rates(run, phase, phase.result.completed[:, places].sum(axis=1), phase.seconds)

    return read


def offered(_run: RunView, phase: PhaseView) -> Floats:
    """Requests that were due in each second, as long as any were."""
    due = phase.result.offered[:, request_columns(phase.result.operations)].sum(axis=1)
    return _counts(due, whole_seconds(phase.result.load_ns or phase.result.duration_ns))


def failures(run: RunView, phase: PhaseView) -> Floats:
    """Failures of each second, the last, partial one too: it is at a phase's end that time-outs are counted."""
    known = phase.result.errors.sum(axis=(1, 2))
    return _rates(run, phase, known, max(phase.seconds, len(known)))


def _rates(run: RunView, phase: PhaseView, counts: Any, seconds: int) -> Floats:
    """Under alternating load a row is a turn, which lasts a second plus the wait for its last answers."""
    if not run.artifact.context.takes_turns:
        return _counts(counts, seconds)
    turns = len(counts)
    return _counts(counts, turns) * turns * 1e9 / max(1, phase.result.duration_ns)


def _counts(known: Any, seconds: int) -> Floats:
    found = np.zeros(seconds)
    count = min(seconds, len(known))
    found[:count] = known[:count]
    return found


def response_times(operation: str, name: str) -> Callable[[RunView, PhaseView], Floats]:
    """A percentile of response time of each second in ns; NaN where nothing was answered."""
    column = schema.time_column("response", name)

    def read(run: RunView, phase: PhaseView) -> Floats:
        from kvbench.artifact.tables import numbers_of, places_of

        table = run.artifact.interval_table
        seconds = numbers_of(table["second"])
        chosen = (places_of(table["phase"], [phase.name]) == 0) & (places_of(table["operation"], [operation]) == 0)
        chosen &= seconds < phase.seconds
        found = np.full(phase.seconds, np.nan)
        found[seconds[chosen]] = numbers_of(table[column])[chosen]
        return found

    return read


def servers_of(run: RunView) -> list[Samples]:
    """The samples of each member."""
    names = (schema.KVBENCH_MEMBER, schema.MACHINE_MEMBER)
    return [samples for name, samples in run.artifact.samples.items() if name not in names]


def client_of(run: RunView) -> list[Samples]:
    """kvbench's own."""
    found = run.artifact.samples.get(schema.KVBENCH_MEMBER)
    return [] if found is None else [found]


def level(run: RunView, members: Iterable[Samples], column: str) -> tuple[Floats, Floats]:
    """(seconds, sum over the members) of what a column reads."""
    return _on_axis(run, _sum([_readings(samples, column) for samples in members]))


def rate(run: RunView, members: Iterable[Samples], columns: Sequence[str]) -> tuple[Floats, Floats]:
    """(seconds, growth per second) of the columns' sum over the members; a restart's fall counts as nothing.

    Growth between two samples of which one is outside the run has something else in it, and is left out.
    """
    grown = []
    for samples in members:
        t_ns, total = _sum([_readings(samples, column) for column in columns])
        if len(t_ns) > 1:
            # Beside those of the clock there are samples at the phases' ends, a moment before or after them.
            gap_ns = float(np.median(np.diff(t_ns))) / 2
            # Under alternating load, all samples from the other side's turn fall on one moment.
            kept = _apart(t_ns, max(gap_ns, TURN_GAP_NS) if run.artifact.context.takes_turns else gap_ns)
            t_ns, total = t_ns[kept], total[kept]
        if len(t_ns) > 1:
            lasted = np.maximum(np.diff(t_ns), 1.0)
            first, last = run.phases[0].result, run.phases[-1].result
            inside = t_ns[:-1] >= first.start_ns - EDGE * lasted
            inside &= t_ns[1:] <= last.start_ns + last.duration_ns + EDGE * lasted
            chosen = inside if inside.any() else np.ones(len(lasted), dtype=bool)
            steps = np.maximum(np.diff(total), 0.0) / lasted * 1e9
            grown.append((((t_ns[1:] + t_ns[:-1]) / 2)[chosen], steps[chosen]))
    return _on_axis(run, _sum(grown))


def _on_axis(run: RunView, known: tuple[Floats, Floats]) -> tuple[Floats, Floats]:
    return run.at_s(known[0]), known[1]


def _readings(samples: Samples, column: str) -> tuple[Floats, Floats]:
    """(t_ns, values) of the samples that read a column."""
    places, values = samples.known(column)
    return samples.t_ns[places].astype(np.float64), values


def _sum(parts: Sequence[tuple[Floats, Floats]]) -> tuple[Floats, Floats]:
    """The sum of several series at the moments of the first; nothing when one of them was never read."""
    if not parts or any(len(times) == 0 for times, _ in parts):
        return np.zeros(0), np.zeros(0)
    times = parts[0][0]
    return times, np.sum([np.interp(times, *part) for part in parts], axis=0)


def over_time(runs: Sequence[RunView], read: Callable[[RunView], tuple[Floats, Floats]]) -> Series:
    """Samples of the runs during their measured phases."""
    known = []
    for run in runs:
        times, values = read(run)
        if len(times) and times[-1] >= 0 and times[0] <= run.end_s:
            first, last = max(0.0, times[0]), min(run.end_s, times[-1])
            inside = (times > first) & (times < last)
            moments = np.concatenate([[first], times[inside], [last]]) if last > first else np.array([first])
            known.append((moments, np.interp(moments, times, values)))
    if len(known) < 2:
        return Series(*known[0]) if known else NOTHING
    grid = np.linspace(0, max(times[-1] for times, _ in known), min(GRID, max(len(times) for times, _ in known)))
    return joined(grid, [_on(grid, times, values) for times, values in known])


def _on(grid: Floats, times: Floats, values: Floats) -> Floats:
    """Values at the moments of ``grid``, NaN where that is more than its own step outside of them."""
    found = np.interp(grid, times, values)
    step = grid[1] - grid[0] if len(grid) > 1 else 0.0
    found[(grid < times[0] - step) | (grid > times[-1] + step)] = np.nan
    return found


def pods_level(column: str) -> Callable[[RunView], tuple[Floats, Floats]]:
    """(seconds, values) of a column of schema.POD_COLUMNS."""

    def read(run: RunView) -> tuple[Floats, Floats]:
        noted = run.artifact.pod_columns
        known = np.isfinite(noted[column])
        return run.at_s(noted["t_ns"][known]), noted[column][known]

    return read


def pods_rate(column: str) -> Callable[[RunView], tuple[Floats, Floats]]:
    """(seconds, growth per second) of such a column that counts from each phase's start."""

    def read(run: RunView) -> tuple[Floats, Floats]:
        noted = run.artifact.pod_columns
        times, values = [np.zeros(0)], [np.zeros(0)]
        for phase in run.phases:
            own = (noted["phase"] == phase.name) & np.isfinite(noted[column])
            t_s, counted = noted["t_ns"][own] / SECOND_NS, noted[column][own]
            kept = _apart(t_s, min(1.0, phase.result.duration_ns / SECOND_NS / RATES_MIN))
            t_s, counted = t_s[kept], counted[kept]
            times.append(run.at_s((t_s[1:] + t_s[:-1]) / 2 * SECOND_NS))
            values.append(np.diff(counted) / np.diff(t_s))
        return np.concatenate(times), np.concatenate(values)

    return read


def _apart(times: Floats, step: float) -> list[int]:
    """Positions of moments that are ``step`` apart at least; the last one is among them."""
    found: list[int] = []
    for place, moment in enumerate(times.tolist()):
        if not found or moment - times[found[-1]] >= step:
            found.append(place)
    if found and found[-1] != len(times) - 1:
        found[-1] = len(times) - 1
    return found


def by_keys(runs: Sequence[RunView]) -> Series:
    """Resident memory of all members over the number of keys that they hold; nothing where that hardly changed."""
    known = []
    for run in runs:
        members = servers_of(run)
        times, memory = level(run, members, "rss_bytes")
        counted = [_on_axis(run, _readings(samples, name)) for samples in members for name in KEYS]
        moments, keys = max(counted, key=lambda each: len(each[0]), default=(np.zeros(0), np.zeros(0)))
        inside = (moments >= 0) & (moments <= run.end_s)
        if len(times) and inside.sum() > 2 and keys[inside].max() > KEYS_GROWTH_MIN * max(1.0, keys[inside].min()):
            order = np.argsort(keys[inside], kind="stable")
            known.append((keys[inside][order], np.interp(moments[inside], times, memory)[order]))
    if len(known) < 2:
        return Series(*known[0]) if known else NOTHING
    grid = np.linspace(min(keys[0] for keys, _ in known), max(keys[-1] for keys, _ in known), 60)
    return joined(grid, [np.interp(grid, keys, memory, left=np.nan, right=np.nan) for keys, memory in known])


KEYS_GROWTH_MIN = 1.5
"""A smaller growth says nothing about what a key takes."""
