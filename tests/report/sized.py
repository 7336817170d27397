"""Results of a chosen length without the load: what `kvbench report` is timed on.

python -m tests.report.sized FOLDER            # FOLDER/twelve: 12 runs of 60 s; FOLDER/long: one of 6 hours
"""

import sys
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np

from kvbench.artifact import hlog, summary
from kvbench.artifact.schema import SECOND_NS
from kvbench.artifact.writer import Writer
from kvbench.ops.errors import ERROR_CODES
from kvbench.ops.results import RESPONSE, SERVICE, WAIT, PhaseResult, ThreadUse
from kvbench.stats import histograms
from tests.report import results
from tests.stats import phase_results

PATTERNS = 40
"""Seconds drawn anew; the others repeat them."""
COUNTERS = 220
"""As many as etcd tells."""
CHUNK_S = 300


def second_rows(rng: np.random.Generator, rate: int, response_ns: float) -> np.ndarray:
    """The histograms of one second."""
    service = rng.lognormal(np.log(response_ns), 0.5, rate)
    wait = rng.exponential(2e4, rate)
    return histograms.added(
        phase_results.rows_of(0, 0, time, values.astype(np.int64))
        for time, values in ((WAIT, wait), (SERVICE, service), (RESPONSE, service + wait))
    )


def write_run(folder: Path, kind: str, repeat: int, seconds: int, rate: int, response_ns: float) -> None:
    """One run, a stall of a second in every 1,000 and a slower second after it."""
    rng = np.random.default_rng(repeat)
    patterns = [second_rows(rng, rate, response_ns) for _ in range(PATTERNS)]
    slow = second_rows(rng, rate, 40 * response_ns)
    start_ns = phase_results.START_NS
    with Writer(folder, kvbench="0.1.0") as writer:
        writer.manifest(results.manifest(kind, repeat, ("measure",), "closed"))
        writer.phase_started("measure")
        writer.resource(samples(kind, start_ns, seconds, rate))
        totals = np.zeros((seconds, 1), dtype=np.int64)
        for first in range(0, seconds, CHUNK_S):
            part, counts = [], totals[first : first + CHUNK_S]
            for place in range(len(counts)):
                number = first + place
                if number % 1000 == 40:
                    continue
                rows = (slow if number % 1000 == 41 else patterns[int(rng.integers(PATTERNS))]).copy()
                rows["second"] = number
                counts[place] = rate
                part.append(rows)
            writer.interval(result_of(start_ns, counts, np.concatenate(part), first))
        writer.phase_finished(result_of(start_ns, totals, histograms.empty(), 0))
        writer.finish()


def result_of(start_ns: int, counts: np.ndarray, rows: np.ndarray, first: int) -> PhaseResult:
    """A phase, or the part of it that begins with second ``first``."""
    seconds = first + len(counts)
    whole = PhaseResult(
        phase="measure", operations=("put",), start_ns=start_ns, duration_ns=seconds * SECOND_NS + 3_000_000,
        offered=counts, sent=counts, completed=counts, errors=np.zeros((len(counts), 1, ERROR_CODES), dtype=np.int64),
        histograms=rows, threads=[ThreadUse(seconds * SECOND_NS, seconds * SECOND_NS // 20, 10**7)],
        in_flight_cap=1000, in_flight_max=1000, cpu_ns=int(5000 * counts.sum()), end_reason="duration",
    )  # fmt: skip
    return replace(whole, first_second=first, threads=[] if first else whole.threads)


def samples(kind: str, start_ns: int, seconds: int, rate: int) -> list[dict[str, Any]]:
    """Samples with as many counters as a server has, in every other one."""
    rows = results.samples(kind, start_ns, seconds, rate)
    for place, row in enumerate(rows):
        if row["member"].startswith("m") and row["member"] != "machine" and place % 2 == 0:
            age = place // 3
            row["counters"] = {
                **{f'etcd_some_counter_{number}{{op="put"}}': float(age * number) for number in range(COUNTERS)},
                "etcd_debugging_mvcc_keys_total": float(min(age * 400, 1_000_000)),
                "etcd_debugging_snap_save_total_duration_seconds_count": float(age // 30),
                "etcd_server_leader_changes_seen_total": 1.0,
            }
    return rows


def twelve(folder: Path) -> Path:
    """12 runs of 60 s: 3 repeats of 4 targets would need 4 kinds, so 6 of 2."""
    for repeat in range(1, 7):
        for kind, rate, response_ns in (("etcd", 15_000, 6e6), ("zookeeper", 25_000, 4e6)):
            write_run(folder / f"r{repeat:02}-{kind}", kind, repeat, 60, rate, response_ns)
    summary.write_result(folder)
    return folder


def long(folder: Path, seconds: int = 6 * 3600) -> Path:
    """One run of 6 hours."""
    write_run(folder / "r01-etcd", "etcd", 1, seconds, 15_000, 6e6)
    summary.write_result(folder)
    return folder


def remembered(encode: Callable[..., str]) -> Callable[..., str]:
    """``encode`` for histograms that come again and again."""
    known: dict[bytes, str] = {}

    def look_up(numbers: np.ndarray, counts: np.ndarray) -> str:
        key = numbers.tobytes() + counts.tobytes()
        return known.get(key) or known.setdefault(key, encode(numbers, counts))

    return look_up


if __name__ == "__main__":
    hlog.encode = remembered(hlog.encode)
    for make in (twelve, long):
        print(make(Path(sys.argv[1]) / make.__name__))
