"""``kvbench schedule WORKLOAD --trace FOLDER``: a trace's pods placed by one scoring policy after the other."""

from collections.abc import Sequence
from typing import Any

import numpy as np
from rich import box
from rich.markup import escape
from rich.table import Table

from kvbench.cli import consoles
from kvbench.cli.scheduling import CHUNK, say
from kvbench.config.source import ConfigError
from kvbench.config.trace import POLICIES, Trace, TraceWorkload, load_trace_workload, read_trace
from kvbench.jit import ahead
from kvbench.run.request import ExitCode
from kvbench.sched.columns import ClusterError
from kvbench.sched.gpus import WHOLE, Policy
from kvbench.sched.offline import KERNELS, bound, pack_offline
from kvbench.sched.sharing import Sharing

SKIPPED_SHOWN = 5


def trace_command(name: str, engines: Sequence[str], settings: Sequence[str], folder: str, as_json: bool) -> int:
    """Place the pods of a trace by each policy. Returns the exit code."""
    if engines:
        raise ConfigError(f"--engine {engines[0]}: a trace is placed by policies: --set trace.policies={POLICIES[0]}")
    workload = load_trace_workload(name, settings, folder)
    trace = read_trace(workload)
    ahead.compile_ahead([KERNELS], say)
    rows = []
    for policy in workload.policies:
        say(f"{workload.name}: {len(trace.spec_of):,} pods, {policy}")
        rows.append({"policy": policy, **outcome(place(workload, trace, Policy(POLICIES.index(policy))))})
    result = summary(workload, trace, rows) | (offline(workload, trace) if workload.offline_rounds else {})
    if as_json:
        consoles.print_json(result)
    else:
        show(result)
    return ExitCode.OK


def place(workload: TraceWorkload, trace: Trace, policy: Policy) -> Sharing:
    """All pods in the order of their creation. Raises ConfigError for a trace that is too large."""
    try:
        sharing = Sharing(trace.nodes, trace.specs, trace.spec_of, policy)
    except ClusterError as problem:
        raise ConfigError(f"{workload.folder}: {problem}") from None
    for first in range(0, len(trace.spec_of), CHUNK):
        sharing.place(np.arange(first, min(first + CHUNK, len(trace.spec_of))))
    return sharing


def offline(workload: TraceWorkload, trace: Trace) -> dict[str, Any]:
    """The same pods, all known beforehand: the best packing found, and what none can beat."""
    say(f"{workload.name}: offline packing")
    try:
        sharing = Sharing(trace.nodes, trace.specs, trace.spec_of, Policy.LEAST_ALLOCATED)
    except ClusterError as problem:
        raise ConfigError(f"{workload.folder}: {problem}") from None
    least = bound(sharing)
    pack_offline(sharing, least, workload.offline_rounds, workload.seed)
    return {"offline": {**outcome(sharing), "unplaced_least": least.unplaced}}


def outcome(sharing: Sharing) -> dict[str, Any]:
    """What became of the pods, and of the nodes."""
    return {
        "unplaced": len(sharing.unplaced),
        "reasons": {shortage.name.lower(): count for shortage, count in sharing.shortages().most_common()},
        "use": sharing.use(),
        "gpus_free": sharing.free_gpus(),
        "gpus_useless": sharing.useless_gpus(),
    }


def summary(workload: TraceWorkload, trace: Trace, rows: Sequence[dict[str, Any]]) -> dict[str, Any]:
    """What ``--json`` prints."""
    wanted = sum(trace.specs[spec].gpus * trace.specs[spec].share for spec in trace.spec_of)
    return {
        "workload": workload.name,
        "nodes": len(trace.nodes),
        "pods": len(trace.spec_of),
        "gpus": sum(node.gpus for node in trace.nodes),
        "gpus_wanted": wanted / WHOLE,
        "policies": list(rows),
        "skipped_rows": list(trace.skipped),
    }


def show(result: dict[str, Any]) -> None:
    """A table for people."""
    title = (
        f"{result['workload']}: {result['pods']:,} pods requesting {result['gpus_wanted']:,.0f} of {result['gpus']:,}"
        f" GPUs, on {result['nodes']:,} nodes"
    )
    table = Table(title=escape(title), box=box.SIMPLE_HEAD, title_justify="left")
    table.add_column("policy")
    for column in ("unplaced", "short of", "GPUs used", "CPU", "memory", "GPUs free", "useless"):
        table.add_column(column, justify="right")
    packed = result.get("offline")
    for row in [*result["policies"], *([{"policy": "offline packing", **packed}] if packed else [])]:
        use = row["use"]
        reasons = ", ".join(f"{SHORT[why]} {count:,}" for why, count in row["reasons"].items())
        table.add_row(
            row["policy"], f"{row['unplaced']:,}", reasons,
            *(f"{100 * use[name]:.1f} %" for name in ("gpu", "cpu", "memory")),
            f"{row['gpus_free']:,.0f}", f"{row['gpus_useless']:,.0f}",
        )  # fmt: skip
    console = consoles.stdout()
    console.print(table)
    if packed:
        console.print(
            "The offline packing knows all pods in advance. No packing leaves fewer than"
            f" {packed['unplaced_least']:,} unplaced."
        )
    skipped = result["skipped_rows"]
    if skipped:
        console.print(f"{len(skipped):,} rows were left out:", markup=False)
    for line in skipped[:SKIPPED_SHOWN]:
        console.print(f"  {line}", markup=False, soft_wrap=True)
    if len(skipped) > SKIPPED_SHOWN:
        console.print(f"  ... and {len(skipped) - SKIPPED_SHOWN:,} more: --json has all of them.")


SHORT = {"model": "model", "gpu": "GPU", "cpu": "CPU", "memory": "memory", "pods": "pods per node"}
"""Reasons as the table has them."""
