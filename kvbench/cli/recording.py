"""``kvbench record``."""

import shlex
from functools import partial
from pathlib import Path
from typing import Any

import click
from rich.table import Column, Table

from kvbench.cli.consoles import print_json, stdout
from kvbench.cli.gate_options import parse_duration
from kvbench.config.source import ConfigError
from kvbench.record import output
from kvbench.record.audit_reads import audit_reads
from kvbench.record.backup_history import read_backups
from kvbench.record.log_history import read_log
from kvbench.record.metric_reads import metric_reads
from kvbench.record.traffic import with_times

ROWS_SHOWN = 20
say = partial(click.echo, err=True)


def record_command(
    *, wal: Path | None, backups: tuple[Path, ...], metrics: tuple[Path, ...], audit_logs: tuple[Path, ...],
    uncached_lists: bool, duration: str | None, last: str | None, out: Path, force: bool, as_json: bool,
) -> None:  # fmt: skip
    """Read the sources, write the workload and print its summary. Raises ConfigError."""
    if len(backups) != (0 if wal else 2):
        raise ConfigError("give either --wal FOLDER, or --backup FIRST --backup SECOND")
    if len(metrics) > (0 if audit_logs else 2):
        raise ConfigError("for reads, give either --metrics (once or twice) or --audit-log")
    if uncached_lists and not audit_logs:
        raise ConfigError("--uncached-lists needs --audit-log")
    duration_s = None if duration is None else parse_duration(duration, "--duration")
    last_s = None if last is None else parse_duration(last, "--last")
    workload = out if out.suffix == ".toml" else Path(f"{out}.toml")
    data = workload.with_suffix(".parquet")
    for path in (workload, data):
        if path.exists() and not force:
            raise ConfigError(f"{path} already exists: choose another name with --out, or add --force")
    try:
        traffic = with_times(read_log(wal, say) if wal else read_backups(backups, say), duration_s, last_s)
        writes = len(traffic.requests)
        if metrics:
            traffic.requests += metric_reads(metrics, traffic)
        elif audit_logs:
            say("reading the audit log")
            traffic.requests += audit_reads(audit_logs, traffic, uncached_lists)
    except OSError as error:
        raise ConfigError(f"cannot read {error.filename}: {error.strerror}; record from a copy that you own") from None
    if len(traffic.requests) == writes:
        sources = ", ".join(path.name for path in (*metrics, *audit_logs))
        hint = f"found none for its keys in {sources}" if sources else "add them with --metrics or --audit-log"
        traffic.notes.append(f"the recording has no reads: {hint}")
    say(f"anonymising {len(traffic.requests):,} requests")
    recording = output.anonymised(traffic)
    try:
        output.write_workload(recording, workload, data)
    except OSError as error:
        raise ConfigError(f"cannot write {workload}: {error.strerror}; choose another place with --out") from None
    summary = output.summary(recording)
    if as_json:
        print_json({"workload": str(workload), "recording": str(data), **summary, "notes": traffic.notes})
    else:
        _print_summary(summary)
    for note in traffic.notes:
        say(f"note: {note}")
    say(f"wrote {workload} and {data}   (kvbench run {shlex.quote(str(workload))} --target etcd)")


def _print_summary(summary: dict[str, Any]) -> None:
    numbers = (Column(title, justify="right") for title in ("requests", "per second", "keys", "mean bytes"))
    table = Table("resource", "verb", *numbers, box=None, pad_edge=False)
    for row in summary["traffic"][:ROWS_SHOWN]:
        size = f"{row['mean_value_bytes']:,.0f}" if row["mean_value_bytes"] else ""
        counts = f"{row['requests']:,}", f"{row['rate_ops_s']:,.2f}", f"{row['keys']:,}"
        table.add_row(row["resource"], row["verb"], *counts, size)
    stdout().print(table)
    if rest := summary["traffic"][ROWS_SHOWN:]:
        print(f"... and {len(rest)} more (see --json)")
    print(
        f"{summary['requests']:,} requests in {summary['duration_s']:,.1f} s; initial keys: {summary['initial_keys']:,}"
        f" ({summary['initial_bytes'] / 1e6:,.1f} MB), watches: {summary['watches']},"
        f" compactions: {summary['compactions']}"
    )
