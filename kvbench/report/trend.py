"""The page of many results: each target as one line over dates and commits."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

import numpy as np

from kvbench.artifact.errors import ArtifactError
from kvbench.compare import metrics, numbers
from kvbench.compare.answer import Subject, subject_of
from kvbench.compare.comparison import Comparison, Figure
from kvbench.compare.folders import StoredRun, check_success, invalid_notes, of_runs
from kvbench.compare.history import MeasuredTarget, Result, history_of
from kvbench.compare.identity import short_commit
from kvbench.compare.metrics import Metric
from kvbench.compare.sameness import machine_differences, workload_differences
from kvbench.compare.warnings import warnings_of
from kvbench.export.table import csv_of
from kvbench.report import figure as charts
from kvbench.report.axes import INDEX, Axis, from_zero
from kvbench.report.blocks import Cell, Column, Download, Page, Picture, Points, Section, Table
from kvbench.report.drawing import SERIES
from kvbench.report.gates import gate_of
from kvbench.report.tables import column_of

RESULTS_MIN, RESULTS_MAX = 6, 1000
"""Fewer results are shown side by side."""
SCALES = {
    metrics.THROUGHPUT: (1.0, ""), metrics.P50: (1e6, ""), metrics.P99: (1e6, ""), metrics.SERVER_CPU: (1e3, ""),
    metrics.MEMORY: (float(1 << 20), " (MiB)"), metrics.ERRORS: (0.01, " (%)"),
}  # fmt: skip
"""The figures shown -> their divisor in a chart, and the unit if their title lacks one."""
NOT_PAIRED = (
    "Separate results are not pairs: a change between them may be due to the machine. kvbench gate can confirm one."
)


@dataclass(frozen=True)
class _Point:
    """One target in one result."""

    number: int
    """The result's position in the history, from 1."""
    result: Result
    target: MeasuredTarget
    subject: Subject

    def figure(self, metric: Metric) -> Figure | None:
        side = self.target.side
        return Comparison((side,)).figure(side, self.subject.phase, self.subject.operation, metric)

    def reliable(self, metric: Metric) -> Figure | None:
        """The figure, unless no run counts or too few values lie beyond it."""
        figure = self.figure(metric)
        return figure if figure and self.target.side.valid.runs and not figure.is_doubtful else None


Series = dict[str, list[_Point]]


def page_of_trend(runs: Sequence[StoredRun]) -> Page:
    """The trend of the results that the runs belong to. Raises ArtifactError if their workloads differ."""
    check_success(runs)
    history, everything = history_of(runs), of_runs(runs)
    first, last = history[0], history[-1]
    for result in history:
        if differences := workload_differences(first.manifest, result.manifest):
            raise ArtifactError(
                f"{first.name} and {result.name} cannot be compared: {'; '.join(differences)}",
                "give results of one workload",
            )
    subject = subject_of(everything)
    assert subject is not None  # A request succeeded.
    series = _series(history, subject)
    about = f"workload {first.workload} · {len(history)} results · {first.started[:10]} to {last.started[:10]}"
    content = csv_of(history_of(runs, valid_only=True))
    data = Download("kvbench-runs.csv", "These figures as CSV, one row per valid run", content, "text/csv")
    sections = [
        Section("Trend", (Picture(_chart(history, series, subject), about),), "Trend"),
        Section("Each result", (_table(series, subject, runs), data), "Results"),
    ]
    if warnings := tuple(_warnings(history, everything)):
        sections.append(Section("Caveats", (Points(warnings),), "Warnings"))
    question = f"How has {first.workload} changed over {len(history)} results?"
    notes = (*invalid_notes(runs), *_machine_notes(history))
    return Page(question, question, _answer(series, subject), NOT_PAIRED, about, tuple(sections), notes)


def _series(history: Sequence[Result], subject: Subject) -> Series:
    """Points by target name; by position where names keep changing, as those of branches or versions do."""
    names = {target.series for result in history for target in result.targets}
    by_name = len(names) <= max(min(SERIES, len(history) - 1), *(len(result.targets) for result in history))
    series: Series = {}
    for number, result in enumerate(history, 1):
        for position, target in enumerate(result.targets, 1):
            name = target.series if by_name else f"target {position}"
            series.setdefault(name, []).append(_Point(number, result, target, subject))
    return series


def _answer(series: Series, subject: Subject) -> str:
    metric, changes = subject.metric, []
    for name, points in series.items():
        known = [figure.median for point in points if (figure := point.reliable(metric)) and figure.median]
        if len(known) > 1:
            values = f"{metric.shown(known[0])} → {metric.shown(known[-1])}{metric.unit(subject.operation)}"
            changes.append(f"{name} {values} ({numbers.change(known[-1] / known[0] - 1)})")
    if not changes:
        return f"No target has a reliable {metric.name} in two results."
    return f"From the first to the last valid {metric.name}: {'; '.join(changes)}."


def _chart(history: Sequence[Result], series: Series, subject: Subject) -> charts.Figure:
    labels = tuple(f"{result.started[:10]}\n{short_commit(result.targets[-1].commit)}".strip() for result in history)
    axis = Axis(INDEX, 0.5, len(history) + 0.5, labels)
    positions = np.arange(1.0, len(history) + 1)
    marked = {point.number for points in series.values() for point in points if point.target.side.mark}
    spans = tuple(charts.Span(number - 0.5, number + 0.5, "") for number in sorted(marked))
    panels = []
    for metric, (scale, unit) in SCALES.items():
        traces = []
        for place, (name, points) in enumerate(series.items()):
            values = np.full((3, len(history)), np.nan)
            for point in points:
                if figure := point.reliable(metric):
                    values[:, point.number - 1] = figure.median, figure.least, figure.most
            median, least, most = values / scale
            traces.append(charts.Trace(positions, median, place, name, least, most, dots=True))
        drawn = [trace.drawn for trace in traces]
        if np.nansum(drawn) > 0:
            title = metric.titled(subject.operation) + unit
            panels.append(charts.Panel(title, axis, from_zero(drawn), tuple(traces), spans=spans, height=130))
    description = (
        f"Medians and ranges of {subject.operation} in phase {subject.phase}, one point per result. The axis gives the"
        f" date and the last target's commit.{' Shaded: a result with runs that do not count.' if spans else ''}"
    )
    legend = tuple(charts.Entry(place, name) for place, name in enumerate(series))
    return charts.Figure("trend", "Trend", description, tuple(panels), legend)


def _table(series: Series, subject: Subject, runs: Sequence[StoredRun]) -> Table:
    placed = [(point, place) for place, points in enumerate(series.values()) for point in points]
    rows = []
    for point, place in sorted(placed, key=lambda each: -each[0].number):
        result, target = point.result, point.target
        is_last = target is result.targets[-1]
        gate = gate_of([run for run in runs if run.result == target.runs[0].result]) if is_last else None
        rows.append((
            Cell((result.started[:16].replace("T", " "), f"No. {point.number}: {result.name}"), key=point.number),
            Cell((target.side.name, f"gate: {gate.verdict}") if gate else (target.side.name,), place),
            Cell((short_commit(target.commit) or numbers.MISSING,)),
            *(_cell(point, metric) for metric in SCALES),
        ))  # fmt: skip
    texts = Column("started", "UTC", is_text=True), Column("target", is_text=True), Column("commit", is_text=True)
    columns = (*texts, *(column_of(metric, subject.operation) for metric in SCALES))
    return Table(columns, tuple(rows), "Medians of each result's runs, newest first.")


def _cell(point: _Point, metric: Metric) -> Cell:
    figure = point.figure(metric)
    if figure is None:
        return Cell((numbers.MISSING,))
    value = metric.shown(figure.median) + (numbers.DOUBT if figure.is_doubtful else "")
    return Cell(tuple(filter(None, (value, point.target.side.mark))), key=figure.median)


def _warnings(history: Sequence[Result], everything: Comparison) -> Iterator[tuple[str, str]]:
    total = sum(len(run.phases) for result in history for run in result.runs)
    for warning in warnings_of(everything):
        names = list(dict.fromkeys(side.name for side, _ in warning.runs))
        yield warning.text, "; ".join(names) if len(names) < RESULTS_MIN else f"{len(warning.runs)} of {total} phases"


def _machine_notes(history: Sequence[Result]) -> list[str]:
    """CI jobs land on whatever machine is free, so a trend names other machines instead of refusing them."""
    by_difference: dict[str, list[str]] = {}
    for result in history:
        if differences := machine_differences(history[0].manifest, result.manifest):
            by_difference.setdefault("; ".join(differences), []).append(result.name)
    return [
        f"Measured on a different machine from the first result ({difference}): {', '.join(names)}."
        for difference, names in by_difference.items()
    ]
