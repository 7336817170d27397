"""HdrHistogram's percentile files (.hgrm), which its plotter and many others draw."""

import numpy as np

from kvbench.artifact.reader import read
from kvbench.compare.history import Result
from kvbench.export.runs import file_name
from kvbench.ops.results import RESPONSE
from kvbench.stats import buckets, histograms

TICKS, HALVES = 5, 21
"""Rows for each half of the distance to 100 %, and how many halves: the same in all files, since the plotter puts files
side by side row by row."""
MS = 1e6


def hgrm_files(result: Result) -> dict[str, str]:
    """A file for each operation of each measured phase of each run; response times in ms."""
    found = {}
    for run in result.runs:
        artifact = read(run.folder, by_second=False)
        for entry in run.phases:
            phase = artifact.phases[str(entry["phase"])]
            for place, operation in enumerate(phase.operations):
                numbers, counts = histograms.of(phase.histograms, RESPONSE, place)
                if len(counts):
                    name = "-".join(map(file_name, (str(entry["artifact"]), phase.phase, operation)))
                    found[f"{name}.hgrm"] = _text(numbers, counts)
    return found


def _text(numbers: np.ndarray, counts: np.ndarray) -> str:
    running = np.cumsum(counts)
    total = int(running[-1])
    values = buckets.highest_of(numbers) / MS
    lines = [f"{'Value':>12} {'Percentile':>14} {'TotalCount':>10} {'1/(1-Percentile)':>14}", ""]
    for half in range(HALVES):
        for tick in range(TICKS):
            left = 2.0**-half * (1 - tick / TICKS / 2)
            rank = min(total, max(1, int(np.ceil(total * (1 - left) - 1e-9))))
            at = int(np.searchsorted(running, rank))
            lines.append(f"{values[at]:12.3f} {1 - left:2.12f} {running[at]:10d} {1 / left:14.2f}")
    lines.append(f"{values[-1]:12.3f} {1:2.12f} {total:10d}")
    middles = buckets.middle_of(numbers) / MS
    mean = float(np.average(middles, weights=counts))
    deviation = float(np.sqrt(np.average((middles - mean) ** 2, weights=counts)))
    doublings = buckets.BUCKETS // buckets.SUB_BUCKET_HALF - 1
    lines += [
        f"#[Mean    = {mean:12.3f}, StdDeviation   = {deviation:12.3f}]",
        f"#[Max     = {values[-1]:12.3f}, Total count    = {total:12d}]",
        f"#[Buckets = {doublings:12d}, SubBuckets     = {2 * buckets.SUB_BUCKET_HALF:12d}]",
    ]
    return "\n".join(lines) + "\n"
