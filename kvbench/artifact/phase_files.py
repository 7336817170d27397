"""The phases of a run from its folder's files: whole, or piece by piece where a long phase would fill the memory."""

from __future__ import annotations

import os
from array import array
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from itertools import pairwise
from pathlib import Path
from typing import Any

import numpy as np

from kvbench.artifact import hlog, schema
from kvbench.artifact.counts import Counts, Int64s
from kvbench.artifact.errors import ArtifactError
from kvbench.artifact.files import json_lines, write_text
from kvbench.artifact.schema import SECOND_NS
from kvbench.ops.results import COUNTS, HISTOGRAM_COUNT, SUMMED, TIME_NAMES, PhaseResult, ThreadUse
from kvbench.stats import histograms
from kvbench.stats.buckets import BUCKETS

PIECE_S = 600
"""Seconds of a phase whose histograms are in memory at once when they are read piece by piece."""
SUMS_FROM_S = 1_000
"""Histograms of fewer seconds are read in a moment."""
ALL_S = 1 << 31
"""More seconds than any phase has."""
REMEDY = "restore the file, or run again"

Known = Mapping[str, Any]
"""What is known of a phase: its phase_finished event, or the line of the stream that says that it began."""


def read_phases(folder: Path, finished: Mapping[str, Known], stretches: int | None) -> dict[str, PhaseResult]:
    """The phases by name, in the order they began. ``finished``: the phase_finished events by phase.

    ``stretches``: into how many equal parts a phase's time is divided; the histograms of each part are added up and
    stand in its first second, so that they take the same memory however long the phase was. None: every second has its
    own. Raises ArtifactError.
    """
    counts, started = _read_counts(folder, finished)
    known = {**started, **finished}
    lengths_s = {name: _length_s(counts.get(name), stretches) for name in known}
    has_sums = stretches in (1, schema.STRETCHES) and _has_sums(folder)
    logged = _read_histograms(folder / (schema.SUMS if has_sums else schema.HISTOGRAMS), known, lengths_s)
    phases = {name: _phase_result(each, counts.get(name, Counts()), logged[name]) for name, each in known.items()}
    return dict(sorted(phases.items(), key=lambda item: item[1].start_ns))


def _has_sums(folder: Path) -> bool:
    """Whether sums.hlog is whole and belongs to the folder's histograms as they are."""
    with suppress(OSError, UnicodeDecodeError), (folder / schema.SUMS).open(encoding="ascii") as file:
        first = file.readline()
        return first == _sums_line(folder, os.fstat(file.fileno()).st_size - len(first))
    return False


def _sums_line(folder: Path, own_bytes: int) -> str:
    """The first line of sums.hlog, with the sizes of the histograms that it was made of and of what follows."""
    size = (folder / schema.HISTOGRAMS).stat().st_size
    return f"#[Sums of {schema.HISTOGRAMS}, {size} bytes, in {own_bytes} bytes]\n"


def write_sums(folder: Path, phases: Mapping[str, PhaseResult]) -> None:
    """Write sums.hlog for a long run. ``phases``: as ``read_phases`` gives them for STRETCHES parts.

    Raises ArtifactError.
    """
    if sum(len(phase.offered) for phase in phases.values()) < SUMS_FROM_S:
        return
    lines = [hlog.LEGEND]
    for name, phase in phases.items():
        lines.append(hlog.phase_line(name, 0.0))
        rows = phase.histograms
        starts = histograms.starts_of_runs(rows, ("second", "operation", "time"))
        for first, end in pairwise(np.append(starts, len(rows))):
            second, operation, time = (int(rows[key][first]) for key in ("second", "operation", "time"))
            tag = hlog.tag_of(name, phase.operations[operation], TIME_NAMES[time])
            buckets = rows["bucket"][first:end].astype(np.int64)
            lines.append(hlog.line(hlog.Interval(tag, second, 1.0, buckets, rows["count"][first:end])))
    text = "".join(lines)
    write_text(folder / schema.SUMS, _sums_line(folder, len(text)) + text)


def _length_s(counts: Counts | None, stretches: int | None) -> int:
    """Seconds whose histograms are added up."""
    if stretches is None:
        return 1
    return ALL_S if stretches == 1 or counts is None else max(1, -(-counts.seconds // stretches))


def _phase_result(known: Known, counts: Counts, logged: histograms.Histograms) -> PhaseResult:
    operations = tuple(known["operations"])
    arrays: dict[str, Any] = counts.arrays(len(operations))
    scalars: dict[str, Any] = {name: int(known.get(name, 0)) for name in SUMMED}
    return PhaseResult(
        phase=known["phase"],
        operations=operations,
        start_ns=int(known["start_ns"]),
        duration_ns=int(known.get("duration_ns", len(arrays["offered"]) * SECOND_NS)),
        load_ns=int(known.get("load_ns", 0)),
        histograms=logged,
        threads=[ThreadUse(**thread) for thread in known.get("threads", ())],
        missing_by_operation=tuple(known.get("missing_by_operation", ())),
        end_reason=str(known.get("end_reason", "interrupted")),
        error_text=str(known.get("error_text", "")),
        **arrays,
        **scalars,
    )


def _read_counts(folder: Path, finished: Mapping[str, Known]) -> tuple[dict[str, Counts], dict[str, Known]]:
    """(counts by phase, phases that the stream knows to have begun)."""
    path = folder / schema.INTERVALS
    if path.exists():
        from kvbench.artifact import tables

        return {name: tables.read_counts(path, name, known["operations"]) for name, known in finished.items()}, {}
    counts: dict[str, Counts] = {}
    started: dict[str, Known] = {}
    for line in json_lines(folder / schema.INTERVALS_STREAM):
        if "start_ns" in line:
            started[line["phase"]] = line
        elif "second" in line:
            operations = started[line["phase"]]["operations"]
            known = counts.setdefault(line["phase"], Counts())
            known.add(line["second"], operations.index(line["operation"]), line)
    return counts, started


def _log_lines(path: Path) -> Iterator[tuple[int, str]]:
    """(number from 1, text) of a histogram log's lines. A torn last line, left by a crash, may be among them."""
    try:
        with path.open(encoding="ascii") as file:
            yield from enumerate(file, 1)
    except (OSError, UnicodeDecodeError) as error:
        raise ArtifactError(f"cannot read {path}: {error}", REMEDY) from error


def _read_histograms(
    path: Path, phases: Mapping[str, Known], lengths_s: Mapping[str, int]
) -> dict[str, histograms.Histograms]:
    """The histograms by phase, those of ``lengths_s`` seconds at a time added up."""
    sums = {name: Sums(len(known["operations"]), lengths_s[name]) for name, known in phases.items()}
    places = Places(phases)
    for number, text in _log_lines(path):
        try:
            _add(sums, places, text)
        except hlog.HlogError as error:
            # Only the last line has no end, if a crash tore it.
            if text.endswith("\n"):
                raise ArtifactError(f"{path}, line {number}: {error}", REMEDY) from error
    return {name: each.histograms() for name, each in sums.items()}


def _add(sums: Mapping[str, Sums], places: Places, text: str) -> None:
    """Add the histogram of a line, if it has one. Raises HlogError."""
    start = hlog.parse_phase_line(text)
    if start is not None:
        places.offsets_s[start[0]] = start[1]
        return
    head = hlog.parse_head(text)
    if head is not None:
        phase, second, operation, time = places.of(*head[:2])
        sums[phase].add(second, operation, time, *hlog.decode(head[2]))


class Places:
    """Where the histograms of a log belong."""

    def __init__(self, phases: Mapping[str, Known]) -> None:
        self._phases = phases
        self.offsets_s: dict[str, float] = {}
        """When each phase began, in s since the log's start."""
        self._known: dict[str, tuple[str, int, int]] = {}

    def of(self, tag: str, start_s: float) -> tuple[str, int, int, int]:
        """(phase, second, operation, time). Raises HlogError when that is no known phase."""
        if tag not in self._known:
            phase, operation, time = hlog.parts_of(tag)
            operations = list(self._phases.get(phase, {}).get("operations", ()))
            if phase not in self.offsets_s or operation not in operations or time not in TIME_NAMES:
                raise hlog.HlogError(f"tag {tag!r} belongs to no phase of this run")
            self._known[tag] = phase, operations.index(operation), TIME_NAMES.index(time)
        phase, place, time_number = self._known[tag]
        return phase, round(start_s - self.offsets_s[phase]), place, time_number


class Sums:
    """Adds up the histograms of one phase, over ``length_s`` seconds at a time.

    What is under way stands in a plain table, 1 MB for each operation, since sorting every second's buckets would take
    far longer than reading them.
    """

    def __init__(self, operations: int, length_s: int) -> None:
        self._length_s = length_s
        self._second = 0
        self._table = np.zeros((operations, len(TIME_NAMES), BUCKETS), np.int64)
        self._parts: list[histograms.Histograms] = []

    def add(self, second: int, operation: int, time: int, buckets: Int64s, counts: Int64s) -> None:
        """Add one histogram; ``buckets`` are distinct."""
        first = second - second % self._length_s
        if first != self._second:
            self._store()
            self._second = first
        self._table[operation, time, buckets] += counts

    def _store(self) -> None:
        places = np.nonzero(self._table)
        if len(places[0]):
            rows = np.zeros(len(places[0]), HISTOGRAM_COUNT)
            rows["second"] = self._second
            rows["operation"], rows["time"], rows["bucket"] = places
            rows["count"] = self._table[places]
            self._table[places] = 0
            self._parts.append(rows)

    def histograms(self) -> histograms.Histograms:
        """All that was added, sorted."""
        self._store()
        seconds = [int(part["second"][0]) for part in self._parts]
        if seconds and all(earlier < later for earlier, later in pairwise(seconds)):
            return np.concatenate(self._parts)
        return histograms.added(self._parts)


def pieces(folder: Path, phases: Mapping[str, PhaseResult]) -> Iterator[PhaseResult]:
    """The phases, which ``read_phases`` gave, in pieces of up to PIECE_S seconds with the histograms of each second.

    The histogram log is read twice, since what belongs to a second need not stand together in it.
    """
    path = folder / schema.HISTOGRAMS
    offsets_s, found = _places(path)
    places = Places({name: {"operations": each.operations} for name, each in phases.items()})
    places.offsets_s = offsets_s
    with path.open("rb") as file:
        for name, phase in phases.items():
            index = np.frombuffer(found.get(name, array("q")), np.int64).reshape(-1, 2)
            for first in range(0, max(1, len(phase.offered)), PIECE_S):
                end = first + PIECE_S
                sums = {name: Sums(len(phase.operations), 1)}
                for position in index[(index[:, 0] >= first) & (index[:, 0] < end), 1].tolist():
                    file.seek(position)
                    _add(sums, places, file.readline().decode("ascii"))
                counts: dict[str, Any] = {each: getattr(phase, each)[first:end] for each in COUNTS}
                yield replace(phase, first_second=first, histograms=sums[name].histograms(), **counts)


def _places(path: Path) -> tuple[dict[str, float], dict[str, array[int]]]:
    """(where each phase begins in s, second and position in the file of each phase's lines in turn)."""
    offsets_s: dict[str, float] = {}
    places: dict[str, array[int]] = {}
    position = 0
    for _, text in _log_lines(path):
        start = hlog.parse_phase_line(text)
        if start is not None:
            offsets_s[start[0]] = start[1]
        head = hlog.parse_head(text) if text.endswith("\n") else None
        if head is not None:
            phase = hlog.parts_of(head[0])[0]
            places.setdefault(phase, array("q")).extend((round(head[1] - offsets_s[phase]), position))
        position += len(text)
    return offsets_s, places
