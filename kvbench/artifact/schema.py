"""Names, types, units and meanings of what an artifact holds. Version 1.

A later version may add files, columns and keys; it never gives one of these another meaning.

manifest.json         what was run: MANIFEST_KEYS and whatever else the run knows (machine, flags, seeds)
intervals.parquet     one row per phase, second and operation: INTERVAL_COLUMNS, and per time TIME_COLUMNS
histograms.hlog       HdrHistogram V2 interval log; Tag = phase/operation/time; values in ns
sums.hlog             of long runs: the same added up over STRETCHES parts of each phase. Made of histograms.hlog, to
                      read them sooner; it can be deleted
resources.parquet     one row per sample and member: RESOURCE_COLUMNS
events.jsonl          one JSON object per line: EVENT_KEYS and the event's own fields
timeline.jsonl        what clients saw around faults and marks, in steps of 10 ms; only where there were some
pods.jsonl            of runs that place pods, the queue and the nodes about once a second: POD_COLUMNS
summary.json          what tables and reports read (artifact.summary)

While a run goes on, and after one that was cut off, INTERVALS_STREAM and RESOURCES_STREAM stand in for the Parquet
files.
"""

from kvbench.ops.errors import ERROR_NAMES

VERSION = 1

SECOND_NS = 1_000_000_000

MANIFEST = "manifest.json"
INTERVALS = "intervals.parquet"
HISTOGRAMS = "histograms.hlog"
SUMS = "sums.hlog"
STRETCHES = 160
"""Into how many parts the time of a long phase is divided: as many as a chart shows side by side."""
RESOURCES = "resources.parquet"
EVENTS = "events.jsonl"
PODS = "pods.jsonl"
STUDY = "study.json"
"""In a study's folder, not in a run's: what was asked for."""
GATE = "gate.json"
"""In a gate's folder, not in a run's: its verdict, as `kvbench gate --json` prints it."""
SUMMARY = "summary.json"
INTERVALS_STREAM = "intervals.partial.jsonl"
RESOURCES_STREAM = "resources.partial.jsonl"

MANIFEST_KEYS: dict[str, str] = {
    "schema": "int, this VERSION; written by the writer",
    "kvbench": "str, kvbench's version",
    "workload": "str, the workload's name, or a table with 'name' and the effective configuration",
    "target": "table: kind, version, members, snapshots, fsync, exact flags; position (from 0) among the command's"
    " targets: results stand in this order, and ratios refer to the first",
    "repeat": "int from 1",
    "plan": "load.plan.Plan as a table; of it are read: clients, connections, think_time_s, phases",
    "machine": "table; of it are read: cpus (that the run may use), else cores",
    "takes_turns_with": "str, in runs of a gate: label of the target that was loaded in turns with this one; this run's"
    " t_ns stands still meanwhile",
    "warnings": "list of sentences known before the load began",
}

INTERVAL_COLUMNS: dict[str, tuple[str, str, str]] = {
    "phase": ("string", "", "name of the phase"),
    "second": ("int32", "s", "start of the row's second, counted from the start of the phase"),
    "operation": ("string", "", "name of the operation"),
    "offered": ("int64", "requests", "scheduled in this second"),
    "sent": ("int64", "requests", "first sent in this second"),
    "completed": ("int64", "requests", "succeeded in this second"),
    "errors": ("int64", "requests", "failed in this second; each code that occurred also has a column errors_<CODE>"),
    "unknown_outcomes": ("int64", "requests", "failed requests that may still have been applied"),
}
ERROR_COLUMN_PREFIX = "errors_"

TIMES: tuple[str, ...] = ("wait", "service", "response", "error")
"""Position = ops.results.WAIT, SERVICE, RESPONSE, ERROR. "error" is the response time of requests that failed."""

TIME_COLUMNS: dict[str, tuple[str, str, str]] = {
    "p50": ("int64", "ns", "median"),
    "p90": ("int64", "ns", "90th percentile"),
    "p99": ("int64", "ns", "99th percentile"),
    "p999": ("int64", "ns", "99.9th percentile"),
    "max": ("int64", "ns", "the largest value, to 3 significant digits"),
}
"""Per time t of TIMES a column t_time_ns_<name>, null where the second has no value."""

RESOURCE_COLUMNS: dict[str, tuple[str, str, str]] = {
    "t_ns": ("int64", "ns", "CLOCK_MONOTONIC when the sample started"),
    "phase": ("string", "", "the current phase; empty between phases"),
    "member": ("string", "", "the server's name; kvbench: the client itself; machine: the whole machine"),
    "pid": ("int64", "", "process id; null: a remote member, or the machine"),
    "rss_bytes": ("int64", "bytes", "resident memory"),
    "uss_bytes": ("int64", "bytes", "memory that only this process maps"),
    "cpu_user_s": ("float64", "s", "CPU time since the process started"),
    "cpu_system_s": ("float64", "s", "CPU time since the process started"),
    "read_bytes": ("int64", "bytes", "read from storage since the process started"),
    "write_bytes": ("int64", "bytes", "made dirty in the page cache or written directly since the process started"),
    "ctx_switches_voluntary": ("int64", "", "context switches since the process started"),
    "ctx_switches_involuntary": ("int64", "", "context switches since the process started"),
    "threads": ("int64", "", "number of threads"),
    "open_files": ("int64", "", "open file descriptors"),
    "data_bytes": ("int64", "bytes", "blocks allocated to the data folder"),
    "data_apparent_bytes": ("int64", "bytes", "apparent size of the data folder's files, including holes"),
    "counters": ("map<string, float64>", "", "the server's own counters, as it names them"),
}

POD_COLUMNS: dict[str, tuple[str, str, str]] = {
    "t_ns": ("int64", "ns", "CLOCK_MONOTONIC when it was read"),
    "phase": ("string", "", "name of the phase"),
    "created": ("int64", "pods", "pods created since the phase's start, excluding replacements"),
    "bound": ("int64", "pods", "accepted by their nodes since the phase's start"),
    "pending": ("int64", "pods", "pods that have no node"),
    "unfit": ("int64", "pods", "pending pods that currently fit no node"),
    "conflicts": ("int64", "requests", "binding conflicts since the phase's start"),
    "requests": ("int64", "requests", "answered by the store since the phase's start, leases included"),
    **{
        f"{what}_{place}": ("float64", unit, f"{meaning}, {of} over the nodes present")
        for what, unit, meaning in (
            ("cpu_requested", "of 1", "requested share of a node's CPU"),
            ("memory_requested", "of 1", "requested share of a node's memory"),
            ("node_pods", "pods", "pods per node"),
        )
        for place, of in (
            ("min", "the minimum"),
            ("p25", "the lower quartile"),
            ("p50", "the median"),
            ("p75", "the upper quartile"),
            ("max", "the maximum"),
        )
    },
}
"""A key is null where the engine cannot tell."""

EVENT_KEYS: dict[str, str] = {
    "t_ns": "int, CLOCK_MONOTONIC",
    "wall_s": "float, seconds since the epoch",
    "kind": "str; PHASE_STARTED, PHASE_FINISHED, FAULT_STARTED, FAULT_FINISHED, MARK, or what else happened",
}
FAULT_STARTED = "fault_started"
FAULT_FINISHED = "fault_finished"
"""Members are broken, and mended again: both with the same ``fault`` number and ``what`` in words."""
MARK = "mark"
"""Somebody says with ``what`` that something happened (`kvbench mark`)."""
HEALTH_CHANGED = "health_changed"
"""In the live view, a ``service`` became ``healthy`` or stopped being so."""
CHECKED = "checked"
"""Whether anything was lost or wrong: what the summary has under ``check``."""
PHASE_STARTED = "phase_started"
PHASE_FINISHED = "phase_finished"
"""Carries all of a PhaseResult that is not counted by the second."""
PHASE_SCHEDULING = "phase_scheduling"
"""Of a phase that placed pods: the summary's "scheduling"."""

KVBENCH_MEMBER = "kvbench"
MACHINE_MEMBER = "machine"


def time_column(time: str, name: str) -> str:
    """The column of one percentile of one time: response_time_ns_p99."""
    return f"{time}_time_ns_{name}"


def error_name(code: int) -> str:
    """The code's name in artifacts; codes that this version does not know keep their number."""
    return ERROR_NAMES.get(code, f"CODE_{code}")
