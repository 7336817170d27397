"""What each member of a run used during one phase, from its samples."""

from collections.abc import Mapping
from typing import Any

import numpy as np
import numpy.typing as npt

from kvbench.artifact.samples import NO_PID, Samples
from kvbench.artifact.schema import KVBENCH_MEMBER, MACHINE_MEMBER
from kvbench.ops.usage import Usage

COUNTERS = {
    "cpu_user_s": "cpu_user_s",
    "cpu_system_s": "cpu_system_s",
    "read_bytes": "disk_read_bytes",
    "write_bytes": "disk_write_bytes",
    "ctx_switches_voluntary": "ctx_switches_voluntary",
    "ctx_switches_involuntary": "ctx_switches_involuntary",
}
"""Column that only grows -> its name in a summary, where it is what the phase added."""
MAXIMA = {
    "rss_bytes": "rss_bytes_max",
    "uss_bytes": "uss_bytes_max",
    "threads": "threads_max",
    "open_files": "open_files_max",
}
IDLE = ("cpu_idle_s", "cpu_iowait_s")
BUSY = ("cpu_user_s", "cpu_system_s")
STEAL = "cpu_steal_s"
RATES = {
    "cpu_cores": Usage.CPU_S, "fsync_share": Usage.FSYNC_S, "gc_share": Usage.GC_S,
    "host_cpu_share": Usage.HOST_CPU_BUSY_S, "host_disk_share": Usage.HOST_DISK_BUSY_S,
    "host_memory_wait_share": Usage.HOST_MEMORY_WAIT_S, "host_written_bytes_s": Usage.HOST_WRITTEN_BYTES,
}  # fmt: skip
"""Key in a remote member's "usage" -> the counter whose growth per second it is."""
COVERAGE_MIN = 0.9
"""Readings must span this share of a phase: an endpoint that stops answering must not look idle."""


def added_between(samples: Samples, column: str, start_ns: int, end_ns: int) -> float | None:
    """How much a counter grew from ``start_ns`` to ``end_ns``; None when it was never read.

    Between two samples the growth counts evenly. Before the first and after the last, nothing is assumed. A process
    that was started anew counts from 0 again.
    """
    places, values = samples.known(column)
    if len(places) == 0:
        return None
    is_new = np.diff(samples.pids[places]) != 0
    grown = np.where(is_new, values[1:], np.maximum(np.diff(values), 0.0))
    total = np.concatenate(([0.0], np.cumsum(grown)))
    at_start, at_end = np.interp((start_ns, end_ns), samples.t_ns[places].astype(np.float64), total)
    return float(at_end - at_start)


def readings(samples: Samples, column: str, start_ns: int, end_ns: int) -> npt.NDArray[np.float64]:
    """A column's values during a phase, in order of time. Costly ones are not in every sample: of a phase without any,
    the last before it and the first after it.
    """
    places, values = samples.known(column)
    first, end = np.searchsorted(samples.t_ns[places], (start_ns, end_ns + 1))
    return values[first:end] if first < end else values[max(0, first - 1) : end + 1]


def largest(samples: Samples, column: str, start_ns: int, end_ns: int) -> int | None:
    """The largest of the ``readings``; None without any."""
    known = readings(samples, column, start_ns, end_ns)
    return int(known.max()) if len(known) else None


def use_of(name: str, samples: Samples, start_ns: int, end_ns: int) -> dict[str, Any]:
    """One entry of a summary's "members". None stands for what no sample knew (a remote member's memory)."""
    entry: dict[str, Any] = {"name": name}
    for column, called in MAXIMA.items():
        entry[called] = largest(samples, column, start_ns, end_ns)
    for column, called in COUNTERS.items():
        grown = added_between(samples, column, start_ns, end_ns)
        entry[called] = grown if grown is None or column.endswith("_s") else round(grown)
    parts = [entry["cpu_user_s"], entry["cpu_system_s"]]
    entry["cpu_s"] = None if None in parts else sum(parts)
    for column in ("data_bytes", "data_apparent_bytes"):
        sizes = readings(samples, column, start_ns, end_ns)
        entry[column] = int(sizes[-1]) if len(sizes) else None
    entry["samples"] = int(((samples.t_ns >= start_ns) & (samples.t_ns <= end_ns)).sum())
    if any(len(samples.known(name)[0]) for name in Usage):
        usage = entry["usage"] = _usage(samples, start_ns, end_ns)
        entry["rss_bytes_max"] = largest(samples, "rss_bytes", start_ns, _closing_ns(samples, end_ns))
        entry["cpu_s"] = None if usage["cpu_cores"] is None else usage["cpu_cores"] * (end_ns - start_ns) / 1e9
    return entry


def _usage(samples: Samples, start_ns: int, end_ns: int) -> dict[str, float | None]:
    """What a remote member's metrics showed during a phase."""
    rates = {key: _rate(samples, counter, start_ns, end_ns) for key, counter in RATES.items()}
    used, cores = rates["cpu_cores"], largest(samples, Usage.CORES, start_ns, end_ns)
    available = readings(samples, Usage.HOST_AVAILABLE_BYTES, start_ns, _closing_ns(samples, end_ns))
    rates["cpu_share"] = used / cores if used is not None and cores else None
    return {
        # A reading is a little older than its time stamp, which can push a share above 1.
        **{key: min(rate, 1.0) if rate and key.endswith("_share") else rate for key, rate in rates.items()},
        "database_bytes_max": largest(samples, Usage.DATABASE_BYTES, start_ns, _closing_ns(samples, end_ns)),
        "host_available_bytes_min": int(available.min()) if len(available) else None,
    }


def _closing_ns(samples: Samples, end_ns: int) -> int:
    """When the reading arrived that was requested at a phase's end."""
    later = samples.t_ns[samples.t_ns >= end_ns]
    return int(later[0]) if len(later) else end_ns


def _rate(samples: Samples, counter: str, start_ns: int, end_ns: int) -> float | None:
    grown = added_between(samples, counter, start_ns, end_ns)
    if grown is None:
        return None
    times = samples.t_ns[samples.known(counter)[0]]
    covered_ns = int(min(end_ns, times[-1]) - max(start_ns, times[0]))
    return grown * 1e9 / covered_ns if covered_ns > COVERAGE_MIN * (end_ns - start_ns) else None


def servers(samples: Mapping[str, Samples], start_ns: int, end_ns: int) -> list[dict[str, Any]]:
    """The servers' entries, without the client's and the machine's."""
    names = [name for name in samples if name not in (KVBENCH_MEMBER, MACHINE_MEMBER)]
    if all((samples[name].pids == NO_PID).all() for name in names):
        # Remote members' first rows are in the order in which they happened to answer.
        names.sort(key=lambda name: (len(name), name))
    return [use_of(name, samples[name], start_ns, end_ns) for name in names]


def machine(
    samples: Mapping[str, Samples], start_ns: int, end_ns: int, client_cpu_ns: int, servers_cpu_s: float, cpus: int
) -> dict[str, Any]:
    """How busy the machine was, and who kept it busy, as shares (0 to 1) of its CPU time; None where not known."""
    whole = samples.get(MACHINE_MEMBER)
    names = (*BUSY, *IDLE, STEAL)
    grown = {name: added_between(whole, name, start_ns, end_ns) or 0.0 if whole else 0.0 for name in names}
    total_s = sum(grown.values())
    capacity_s = total_s or cpus * (end_ns - start_ns) / 1e9
    busy_s = total_s - sum(grown[name] for name in (*IDLE, STEAL))
    other_s = max(0.0, busy_s - client_cpu_ns / 1e9 - servers_cpu_s)
    return {
        "cpus": cpus or None,
        "cpu_share": busy_s / total_s if total_s > 0 else None,
        "other_cpu_share": other_s / total_s if total_s > 0 else None,
        "steal_share": grown[STEAL] / total_s if total_s > 0 else None,
        "client_cpu_share": client_cpu_ns / 1e9 / capacity_s if capacity_s > 0 else None,
    }
