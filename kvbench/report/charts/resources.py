"""What the servers paid: memory, CPU and disk over time, and memory by the number of keys."""

import numpy as np

from kvbench.ops.usage import Usage
from kvbench.report import series
from kvbench.report.axes import LINEAR, TIME, Axis
from kvbench.report.charts.elements import MIB, legend, of_runs, phase_spans, room_from_zero, trace, unnamed
from kvbench.report.drawing import Floats
from kvbench.report.figure import CLIENT, Entry, Figure, Panel, Trace
from kvbench.report.marks import spans_of
from kvbench.report.views import ReportView, RunView

CPU = ("cpu_user_s", "cpu_system_s")
CLIENT_DASH = (2.0, 2.0)


def resources(view: ReportView) -> Figure | None:
    """Memory, CPU, disk writes and data of all members together, and kvbench's own CPU beside the servers'."""
    axis = Axis(TIME, 0.0, view.end_s)
    spans = unnamed((*phase_spans(view), *spans_of(view)))
    reads = {
        "resident memory (MiB)": (MIB, lambda run: series.level(run, series.servers_of(run), "rss_bytes")),
        "CPU (cores)": (1.0, _server_cores),
        "written to disk (MiB/s)": (MIB, lambda run: series.rate(run, series.servers_of(run), ["write_bytes"])),
        "data folder (MiB)": (MIB, lambda run: series.level(run, series.servers_of(run), "data_bytes")),
        "database (MiB)": (MIB, lambda run: series.level(run, series.servers_of(run), Usage.DATABASE_BYTES)),
        "time in fsync (s/s)": (1.0, lambda run: series.rate(run, series.servers_of(run), [Usage.FSYNC_S])),
    }
    panels = []
    for title, (scale, read) in reads.items():
        known = [(target, series.over_time(target.runs, read).scaled(scale)) for target in view.targets]
        traces = [trace(target, each) for target, each in known if len(each.xs)]
        if title.startswith("CPU"):
            traces += _client(view)
        if traces:
            panels.append(Panel(title, axis, room_from_zero(traces), tuple(traces), spans=spans, height=130))
    if not panels:
        return None
    return Figure(
        "memory-and-cpu",
        "Memory, CPU and disk",
        "Totals over all members. The dashed line is kvbench's own CPU use." + of_runs(view, over_time=True),
        tuple(panels),
        (*legend(view), Entry(CLIENT, "kvbench, the client", CLIENT_DASH)),
        columns=2,
    )


def _server_cores(run: RunView) -> tuple[Floats, Floats]:
    is_local = run.artifact.context.target.get("local", True)
    return series.rate(run, series.servers_of(run), CPU if is_local else [Usage.CPU_S])


def _client(view: ReportView) -> list[Trace]:
    """kvbench's CPU in all runs: whose they were matters less than that it was little."""
    runs = [run for target in view.targets for run in target.runs]
    own = series.over_time(runs, _client_cores)
    if len(own.xs) == 0:
        return []
    return [Trace(own.xs, own.ys, CLIENT, "kvbench", own.low, own.high, CLIENT_DASH, has_letter=False)]


def _client_cores(run: RunView) -> tuple[Floats, Floats]:
    """(seconds, cores). Under alternating load the samples include the other side's turns, for which this run's clock
    stands still; there it is the mean over the run's own turns.
    """
    if not run.artifact.context.takes_turns:
        return series.rate(run, series.client_of(run), CPU)
    phase = run.phases[-1]
    cores = phase.result.cpu_ns / max(1, phase.result.duration_ns)
    return phase.start_s + np.arange(phase.seconds) + 0.5, np.full(phase.seconds, cores)


def memory_by_keys(view: ReportView) -> Figure | None:
    """Resident memory over the number of keys, for workloads that write new ones."""
    known = [(target, series.by_keys(target.runs).scaled(MIB)) for target in view.targets]
    traces = tuple(trace(target, each) for target, each in known if len(each.xs))
    if not traces:
        return None
    most = max(float(each.xs.max()) for each in traces)
    across = Axis(LINEAR, 0.0, most)
    room = room_from_zero(traces)
    panel = Panel("resident memory (MiB)", across, room, traces, x_title="keys in the store", height=210)
    return Figure(
        "memory-by-keys",
        "Memory by number of keys",
        "Total memory of all members while keys were written. Compare the lines at equal key counts." + of_runs(view),
        (panel,),
        legend(view),
    )
