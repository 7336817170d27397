"""``kvbench schedule``: pods placed in memory, by one engine after the other."""

import sys
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Any

import numpy as np
from rich import box
from rich.markup import escape
from rich.table import Table

from kvbench.cli import consoles
from kvbench.config.pods import PodsWorkload
from kvbench.config.pods_memory import require_memory, scheduling_bytes
from kvbench.config.pods_run import load_any_pods
from kvbench.config.scheduler_perf.workload import BenchmarkWorkload
from kvbench.config.source import ConfigError
from kvbench.jit import ahead
from kvbench.run.request import ExitCode
from kvbench.run.scheduling import percent
from kvbench.sched.columns import ClusterError
from kvbench.sched.reasons import by_reason
from kvbench.sched.scheduler import KERNELS, Scheduler
from kvbench.sched.state import Engine

CHUNK = 1000
"""Pods placed before Ctrl-C is heard."""
REASONS_SHOWN = 10
CHUNK_VISITS = 20_000_000
"""Nodes and pods that a slow engine visits between checks for Ctrl-C."""
DEFAULT_VISITS_MAX = 10**11
"""A slow engine takes many minutes for more, so it runs only on request."""
PROGRESS_S = 5.0


@dataclass(frozen=True)
class Placement:
    """What one engine did, and what that took."""

    engine: str
    scheduler: Scheduler
    wall_s: float
    cpu_s: float

    def as_dict(self) -> dict[str, Any]:
        """For ``--json``."""
        general = self.scheduler.state.general[0]
        decisions = int(general["decisions"])
        return {
            "engine": self.engine,
            "decisions": decisions,
            "decisions_s": decisions / max(self.wall_s, 1e-9),
            "cpu_ns_per_decision": 1e9 * self.cpu_s / max(decisions, 1),
            "placed": int(general["placed"]),
            "unplaced": len(self.scheduler.unplaced),
            "evicted": int(general["evicted"]),
        }


def schedule_command(name: str, engines: Sequence[str], settings: Sequence[str], as_json: bool) -> int:
    """Place the pods of a workload with each engine. Returns the exit code: 4 when engines differ."""
    workload = load_any_pods(name, settings)
    if isinstance(workload, BenchmarkWorkload) and workload.refusal:
        raise ConfigError(f"{workload.refusal}; `kvbench run` with --target kubernetes runs it")
    for note in workload.notes:
        print(f"kvbench: {workload.name}: {note}", file=sys.stderr, flush=True)
    if workload.events:
        left_out = "its [[events]] are ignored and all nodes exist from the start: only `kvbench run` supports events"
        print(f"kvbench: {workload.name}: {left_out}", file=sys.stderr, flush=True)
    ahead.compile_ahead([KERNELS], say)
    chosen = list(dict.fromkeys(engines)) or [engine.name.lower() for engine in default_engines(workload)]
    nodes, pods = len(workload.nodes), len(workload.spec_of)
    needed = scheduling_bytes(nodes, pods, len(workload.specs), len(chosen))
    if estimate := require_memory(workload.name, nodes, pods, needed):
        print(f"kvbench: {estimate}", file=sys.stderr, flush=True)
    done = []
    for engine in chosen:
        say(f"{workload.name}: {len(workload.spec_of):,} pods, engine {engine}")
        done.append(place(workload, engine))
    alike = all(np.array_equal(done[0].scheduler.node_of, each.scheduler.node_of) for each in done)
    if as_json:
        consoles.print_json(summary(workload, done, alike))
    else:
        show(workload, done, alike)
    return ExitCode.OK if alike else ExitCode.INVALID_RUN


def default_engines(workload: PodsWorkload) -> list[Engine]:
    """The engines to run without ``--engine``."""
    if workload.names_engine:
        return [workload.options.engine]
    if len(workload.spec_of) * visits(workload) <= DEFAULT_VISITS_MAX:
        return list(Engine)
    note = "skipping the engines rescan and incremental, which are too slow at this size; --engine runs them anyway"
    print(f"kvbench: {workload.name}: {note}", file=sys.stderr, flush=True)
    return [Engine.KVBENCH]


def visits(workload: PodsWorkload) -> int:
    """The most nodes and pods that a slow engine visits for one decision."""
    return len(workload.nodes) + len(workload.spec_of)


def say(line: str) -> None:
    """Progress, where somebody watches."""
    if sys.stderr.isatty():
        print(f"kvbench: {line}", file=sys.stderr, flush=True)


def place(workload: PodsWorkload, engine: str) -> Placement:
    """Place all pods with one engine. Raises ConfigError for a cluster that is too large."""
    options = replace(workload.options, engine=Engine[engine.upper()])
    try:
        replay = replace(workload, options=options).replay()
        # A vectorized scan is about ten times faster per node.
        visited = len(workload.nodes) // 10 if options.engine == Engine.KVBENCH else visits(workload)
        replay.chunk = min(CHUNK, CHUNK_VISITS // (visited + 1) + 1)
        wall, cpu = time.perf_counter(), time.thread_time()
        reported = wall
        for _ in replay.run():
            if time.perf_counter() - reported > PROGRESS_S:
                reported = time.perf_counter()
                say(f"{engine}: {replay.arrived:,} of {len(workload.spec_of):,} pods")
    except ClusterError as problem:
        raise ConfigError(f"{workload.name}: {problem}") from None
    return Placement(engine, replay.scheduler, time.perf_counter() - wall, time.thread_time() - cpu)


def summary(workload: PodsWorkload, done: Sequence[Placement], alike: bool) -> dict[str, Any]:
    """What ``--json`` prints."""
    return {
        "workload": workload.name,
        "nodes": len(workload.nodes),
        "pods": len(workload.spec_of),
        "alike": alike,
        "engines": [each.as_dict() for each in done],
        "use": done[-1].scheduler.use(),
        "unplaced": by_reason(done[-1].scheduler.unplaced, workload.pod_name),
    }


def show(workload: PodsWorkload, done: Sequence[Placement], alike: bool) -> None:
    """Tables for people."""
    title = f"{workload.name}: {len(workload.spec_of):,} pods on {len(workload.nodes):,} nodes, decisions in memory"
    table = Table(title=escape(title), box=box.SIMPLE_HEAD, title_justify="left")
    table.add_column("engine")
    for column in ("decisions/s", "CPU/decision", "placed", "fit nowhere", "evicted"):
        table.add_column(column, justify="right")
    for each in (placement.as_dict() for placement in done):
        table.add_row(
            each["engine"], f"{each['decisions_s']:,.0f}", f"{each['cpu_ns_per_decision'] / 1e3:,.2f} µs",
            f"{each['placed']:,}", f"{each['unplaced']:,}", f"{each['evicted']:,}",
        )  # fmt: skip
    console = consoles.stdout()
    console.print(table)
    if len(done) > 1:
        same = "All engines placed every pod on the same node."
        console.print(same if alike else "The engines placed pods differently: this is a bug in kvbench.")
    found = done[-1].scheduler.use()
    cpu, memory, pods = found["cpu"], found["memory"], found["pods"]
    console.print(
        f"Requested per node: CPU {percent(cpu)}, memory {percent(memory)}; pods {pods['mean']:.1f}"
        f" ({pods['least']:.0f} to {pods['most']:.0f})."
    )
    for line in reason_lines(by_reason(done[-1].scheduler.unplaced, workload.pod_name)):
        console.print(line, markup=False, soft_wrap=True)


def reason_lines(reasons: Sequence[dict[str, Any]]) -> Iterator[str]:
    """The first few of ``by_reason``."""
    for each in reasons[:REASONS_SHOWN]:
        more = f" and {each['pods'] - 1:,} more" if each["pods"] > 1 else ""
        yield f"{each['first']}{more}: {each['reason']}"
    if len(reasons) > REASONS_SHOWN:
        yield f"... and {len(reasons) - REASONS_SHOWN:,} more reasons: --json has all of them."
