"""OpenMetrics, for Prometheus' node_exporter and GitLab's metrics reports."""

from collections.abc import Sequence
from statistics import median

from kvbench.compare.history import Result
from kvbench.compare.metrics import failures_of
from kvbench.export.runs import FIGURES, figures_of

NAMES = {
    "throughput_ops_s": ("kvbench_throughput", 1.0, "Requests that succeeded per second."),
    "response_time_ns": ("kvbench_response_time_seconds", 1e9, "Percentiles of response time."),
    "server_cpu_ns_per_request": ("kvbench_server_cpu_seconds", 1e9, "CPU time of all members per request."),
    "client_cpu_ns_per_request": ("kvbench_client_cpu_seconds", 1e9, "CPU time of kvbench per request."),
    "memory_bytes": ("kvbench_memory_bytes", 1.0, "Sum of the members' peak resident memory."),
    "decision_ns": ("kvbench_decision_seconds", 1e9, "Scheduler decision time per pod."),
    "cpu_ns_per_pod": ("kvbench_pod_cpu_seconds", 1e9, "CPU time of servers and kvbench per pod that was bound."),
    "failed": ("kvbench_failed_ratio", 1.0, "Share of requests that failed."),
    "build": ("kvbench_build_info", 1.0, "Commits of the server measured and of kvbench."),
}
"""Figure -> its name, what it is divided by, and what it says of itself. Gauges without time stamps alone are valid for
all readers."""


def openmetrics_of(history: Sequence[Result]) -> str:
    """Medians over the runs. The samples of a history are told apart by the label "result"."""
    samples: dict[str, list[str]] = {name: [] for name in NAMES}
    for result in history:
        common = {"workload": result.workload, "result": result.name if len(history) > 1 else ""}
        for each in figures_of(result):
            kind = "response_time_ns" if each.name.startswith("response_time") else each.name
            labels = {**common, "target": each.target.side.name, "phase": each.phase, "operation": each.operation}
            if kind == "response_time_ns":
                labels["percentile"] = FIGURES[each.name].name
            samples[kind].append(_sample(kind, labels, median(each.values)))
        for target in result.targets:
            labels = {**common, "target": target.side.name}
            failed, total = failures_of(target.side.runs)
            samples["failed"].append(_sample("failed", labels, failed / total))
            commits = {"commit": target.commit, "kvbench_commit": str(result.manifest.get("commit", ""))}
            samples["build"].append(_sample("build", labels | commits, 1))
    lines = []
    for kind, (name, _, about) in NAMES.items():
        if samples[kind]:
            lines += [f"# TYPE {name} gauge", f"# HELP {name} {about}", *samples[kind]]
    return "\n".join([*lines, "# EOF"]) + "\n"


def _sample(kind: str, labels: dict[str, str], value: float) -> str:
    name, scale, _ = NAMES[kind]
    listed = ",".join(f'{key}="{_escaped(text)}"' for key, text in labels.items() if text)
    return f"{name}{{{listed}}} {value / scale:.9g}"


def _escaped(value: str) -> str:
    return value.replace("\\", "\\\\").replace("\n", "\\n").replace('"', '\\"')
