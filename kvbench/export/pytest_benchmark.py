"""pytest-benchmark's JSON: a run is a round, and its time that of one request."""

import statistics
from collections.abc import Sequence
from typing import Any

import numpy as np

from kvbench.compare.history import Result
from kvbench.export.runs import Figure, figures_of, join_name

VERSION = "5.0.0"
"""Of pytest-benchmark, whose files look like this."""


def pytest_benchmark_of(result: Result) -> dict[str, Any]:
    """A benchmark for the time per request (its "ops" are the throughput) and one for each percentile."""
    manifest = result.manifest
    machine = manifest.get("machine") or {}
    # The format has room for one commit: the last target's, which is a gate's candidate.
    commit, _, changes = (result.targets[-1].commit or "unversioned").partition("+")
    started = str(manifest.get("started", ""))
    return {
        "machine_info": {
            "node": "", "processor": "", "machine": machine.get("architecture", ""), "system": "Linux",
            "release": str(machine.get("kernel", "")).removeprefix("Linux "),
            "python_version": machine.get("python", ""), "python_implementation": "CPython",
            "python_implementation_version": machine.get("python", ""), "python_compiler": "",
            "python_build": ["", ""],
            "cpu": {"brand_raw": machine.get("cpu_model", ""), "count": machine.get("cpus", 0)},
        },
        "commit_info": {
            "id": commit, "time": started, "author_time": started, "dirty": bool(changes), "project": "kvbench",
            "branch": "", "kvbench_commit": manifest.get("commit", ""),
        },
        "benchmarks": [_benchmark(result.workload, each) for each in figures_of(result) if _is_time(each)],
        "datetime": started,
        "version": VERSION,
    }  # fmt: skip


def _is_time(each: Figure) -> bool:
    return each.name.endswith(("_ns", "_ops_s")) and all(value > 0 for value in each.values)


def _benchmark(workload: str, each: Figure) -> dict[str, Any]:
    is_rate = each.name.endswith("_ops_s")
    seconds = [1 / value if is_rate else value / 1e9 for value in each.values]
    what = join_name([each.phase, each.operation, "time per request" if is_rate else each.metric.name])
    return {
        "group": what,
        "name": f"{what}[{each.target.side.name}]",
        "fullname": f"{workload}::{what}[{each.target.side.name}]",
        "params": {"target": each.target.side.name},
        "param": each.target.side.name,
        "extra_info": {"figure": each.name, "values": list(each.values), "commit": each.target.commit},
        "options": {
            "disable_gc": False, "timer": "clock_gettime", "min_rounds": len(seconds), "max_time": 1.0,
            "min_time": 0.000005, "warmup": False,
        },
        "stats": _stats(seconds),
    }  # fmt: skip


def _stats(seconds: Sequence[float]) -> dict[str, Any]:
    """What pytest-benchmark computes of its rounds."""
    ordered = sorted(seconds)
    q1, q3 = (float(np.percentile(ordered, share)) for share in (25, 75))
    iqr = q3 - q1
    mean, deviation = statistics.fmean(ordered), statistics.stdev(ordered) if len(ordered) > 1 else 0.0
    far = sum(value < q1 - 1.5 * iqr or value > q3 + 1.5 * iqr for value in ordered)
    away = sum(abs(value - mean) > deviation for value in ordered)
    return {
        "min": ordered[0], "max": ordered[-1], "mean": mean, "stddev": deviation, "rounds": len(ordered),
        "median": statistics.median(ordered), "iqr": iqr, "q1": q1, "q3": q3, "iqr_outliers": far,
        "stddev_outliers": away, "outliers": f"{away};{far}", "ld15iqr": ordered[0], "hd15iqr": ordered[-1],
        "ops": 1 / mean, "total": sum(ordered), "data": list(seconds), "iterations": 1,
    }  # fmt: skip
