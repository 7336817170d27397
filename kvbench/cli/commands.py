"""The commands and their options. Bodies are in the modules beside this one, so that --help imports next to nothing."""

from pathlib import Path

import click

from kvbench.cli.capacity_options import capacity
from kvbench.cli.overview import SectionedGroup, show_version
from kvbench.cli.paths import UserPath
from kvbench.cli.record_options import record
from kvbench.cli.serve_security import security_options

CONTEXT = {"help_option_names": ["-h", "--help"], "max_content_width": 120}


class SchedulerName(click.Choice):  # type: ignore[type-arg]  # Before click 8.2 it takes none.
    """One of the engines, or a Kubernetes target with options."""

    def convert(self, value: str, param: click.Parameter | None, ctx: click.Context | None) -> str:
        """The text as it is."""
        return value if value.startswith("kubernetes?") else str(super().convert(value, param, ctx))


@click.group(cls=SectionedGroup, context_settings=CONTEXT, options_metavar="[--help] [--version]")
@click.option(
    "--version", is_flag=True, is_eager=True, expose_value=False, callback=show_version, help="Show the version."
)
def kvbench() -> None:
    """Benchmark etcd, ZooKeeper, a built-in Raft store and pod schedulers."""


kvbench.add_command(capacity)
kvbench.add_command(record)


@kvbench.command(short_help="Run a workload against targets.")
@click.argument("workload")
@click.option("--target", "targets", multiple=True, default=("raft?members=3",), show_default=True, metavar="T",
              help="Store to measure: raft (the built-in store), etcd or zookeeper, with options as in"
                   " etcd?members=3,snapshots=off; or an existing cluster, as in etcd://host:2379,host:2379. Pod"
                   " workloads also accept kubernetes and memory (no store). May be repeated.")  # fmt: skip
@click.option("--repeat", type=click.IntRange(1, 1000), default=1, show_default=True,
              help="Number of runs per target, in random order and each with fresh servers.")  # fmt: skip
@click.option("--set", "settings", multiple=True, metavar="KEY=VALUE",
              help="Override a workload key, such as load.clients=100 or phases.measure.duration_s=5. May be"
                   " repeated.")  # fmt: skip
@click.option("--out", type=UserPath(), default=None,
              help="Folder for the results; must be empty.  [default: results/WORKLOAD/DATE-TIME]")  # fmt: skip
@click.option("--json", "as_json", is_flag=True, help="Print summary.json to standard output and nothing else.")
@click.option("--engine", type=click.Choice(["fast", "grpcio"]), default="fast", show_default=True,
              help="Load engine. grpcio supports only etcd's protocol and uses far more CPU; use it for TLS without an"
                   " OpenSSL library.")  # fmt: skip
@click.option("--processes", type=click.IntRange(1, 256), default=1, show_default=True,
              help="Worker processes of the grpcio engine.")  # fmt: skip
@click.option("--load-threads", type=int, default=None,
              help="Load threads of the fast engine.  [default: load.threads, 1]")  # fmt: skip
@click.option(
    "--load-cpus", default=None, metavar="0,1", help="Cores to pin the load threads to.  [default: not pinned]"
)
@click.option("--workers", default=None, metavar="N|ADDRESS",
              help="Send the load from Dask workers: N local ones, or those of a scheduler such as"
                   " tcp://scheduler:8786.  [default: from this process]")  # fmt: skip
@click.option("--max-rate", type=click.FloatRange(1, 100_000_000), default=None, metavar="N",
              help="Cap every phase at N requests per second.  [default: no cap]")  # fmt: skip
@click.option("--stop-if", multiple=True, metavar="FIGURE:LIMIT",
              help="End early with exit code 4 when the last 3 seconds exceed a limit, such as p99:200ms or errors:1%."
                   " Repeat it for several limits.")  # fmt: skip
@click.option("--sample-period", type=click.FloatRange(0.05, 3600), default=1.0, show_default=True, metavar="S",
              help="Seconds between samples of the servers' memory, CPU and disk use.")  # fmt: skip
@click.option("--seed", type=click.IntRange(0, 2**31 - 1), default=None,
              help="Seed for the run order and the load. The same seed sends the same requests."
                   "  [default: random]")  # fmt: skip
@click.option("--keep-data", is_flag=True, help="Keep the servers' data (on an existing cluster: the keys written).")
@click.option("--yes", is_flag=True, help="Do not ask before loading an existing cluster.")
@click.option("--data", type=UserPath(), default=None, metavar="SNAPSHOT",
              help="Start each cluster from a copy of this etcd snapshot, to rehearse on your own data.")  # fmt: skip
@click.option("--live/--no-live", default=None,
              help="Show the run on a page on loopback, with buttons that inject faults."
                   "  [default: off, unless the workload has live = true]")  # fmt: skip
@click.option("--live-port", type=click.IntRange(0, 65535), default=0, metavar="PORT",
              help="Port of the live page; implies --live.  [default: any free port]")  # fmt: skip
def run(**options: object) -> int:
    """Run WORKLOAD (a name from `kvbench list`, or a file) against one or more targets."""
    from kvbench.cli.running import run_command

    return run_command(**options)  # type: ignore[arg-type]


@kvbench.command(short_help="Place pods on nodes, in memory.")
@click.argument("workload")
@click.option("--engine", "engines", multiple=True,
              type=SchedulerName(["rescan", "incremental", "kvbench", "kubernetes"]),
              help="Scheduling engine. The first three cache nothing, per-node totals, or totals and scores."
                   " kubernetes runs the real kube-scheduler and compares its choices with another engine's; for your"
                   " own build, use 'kubernetes?binary=PROGRAM,config=FILE'. May be repeated."
                   "  [default: the first three]")  # fmt: skip
@click.option("--set", "settings", multiple=True, metavar="KEY=VALUE",
              help="Override a workload key, such as pods.pod.count=5000 or nodes.node.count=500. May be"
                   " repeated.")  # fmt: skip
@click.option("--trace", "trace", metavar="FOLDER", default="",
              help="Folder with a real cluster's node and pod trace, for pods-openb. Shows which scoring policy leaves"
                   " the fewest pods unplaced.")  # fmt: skip
@click.option("--fit", metavar="POD", default="",
              help="With kubectl's output: count how many more of this pod fit. NAMESPACE/NAME, or a file with a Pod"
                   " or a Deployment.")  # fmt: skip
@click.option("--fail-nodes", metavar="NODES", multiple=True,
              help="With kubectl's output: reschedule the pods of these nodes. NAME,... or LABEL=VALUE,...; may be"
                   " repeated.")  # fmt: skip
@click.option("--repack", is_flag=True,
              help="With kubectl's output: place all pods from scratch, for example with --set"
                   " scheduler.scoring=most-allocated.")  # fmt: skip
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
def schedule(
    workload: str, engines: tuple[str, ...], settings: tuple[str, ...], trace: str, fit: str,
    fail_nodes: tuple[str, ...], repack: bool, as_json: bool,
) -> int:  # fmt: skip
    """Place the pods of WORKLOAD (pods-30k-nodes-1k, or a file) by kube-scheduler's rules, and report the speed.

    Only the decisions are timed, on one thread and without a store. Unschedulable pods are listed with the reason.

    WORKLOAD may also be a scheduler_perf file (FILE#CASE/WORKLOAD), or the output of `kubectl get nodes,pods -A -o
    json` in a .json or .yaml file.
    """
    from kvbench.config.file_kinds import is_cluster_dump
    from kvbench.config.trace import is_trace

    if is_cluster_dump(workload) and not (engines or trace):
        from kvbench.cli.what_if import what_if_command

        return what_if_command(workload, settings, fail_nodes, repack, fit, as_json)
    if fit or fail_nodes or repack:
        raise click.UsageError(
            "--fit, --fail-nodes and --repack need kubectl's output in a .json or .yaml file, and no --engine"
        )
    if trace or is_trace(workload):
        from kvbench.cli.trace import trace_command

        return trace_command(workload, engines, settings, trace, as_json)
    real = [name for name in engines if name.partition("?")[0] == "kubernetes"]
    if real:
        from kvbench.cli.conformance_check import judge_command

        return judge_command(workload, real, [name for name in engines if name not in real], settings, as_json)
    from kvbench.cli.scheduling import schedule_command

    return schedule_command(workload, engines, settings, as_json)


@kvbench.command("list", short_help="List workloads and operations.")
@click.option("--operations", is_flag=True, help="Show the requests that each operation sends to each store.")
@click.option("--show", metavar="WORKLOAD", default=None,
              help="Print a workload as a template, with every key explained: kvbench list --show put >"
                   " my.toml")  # fmt: skip
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
def list_command(operations: bool, show: str | None, as_json: bool) -> None:
    """List the bundled workloads with their questions, or the operations that workloads can use."""
    from kvbench.cli.listing import list_operations, list_workloads, show_workload

    if show is not None:
        if operations or as_json:
            raise click.UsageError("--show prints a file; leave out --operations and --json")
        show_workload(show)
        return
    (list_operations if operations else list_workloads)(as_json)


@kvbench.command(short_help="Turn results into a page with charts.")
@click.argument("folders", nargs=-1, required=True, metavar="FOLDER...",
                type=UserPath(exists=True, file_okay=False))  # fmt: skip
@click.option("--out", type=UserPath(), default=None,
              help="Folder for the page and its charts.  [default: report, in the first FOLDER]")  # fmt: skip
def report(folders: tuple[Path, ...], out: Path | None) -> None:
    """Build a page with charts from the results in FOLDER. Several folders are compared on one page.

    Six or more results are shown as a trend by date and commit. The page is a self-contained file; its charts are also
    saved next to it as PNG and SVG.
    """
    from kvbench.cli.reporting import make_report

    make_report(folders, out)


@kvbench.command(short_help="Convert results for other tools.")
@click.argument("folders", nargs=-1, required=True, metavar="FOLDER...", type=UserPath(exists=True, file_okay=False))
@click.option("--format", "name", required=True,
              type=click.Choice(["csv", "pods-csv", "hgrm", "benchfmt", "pytest-benchmark", "github-action-benchmark",
                                 "openmetrics", "otava"]),
              help="csv: a row per run; pods-csv: the queue and the nodes over time; "
                   "hgrm: HdrHistogram's plotter; benchfmt: Go's benchstat; otava: Apache Otava.")  # fmt: skip
@click.option("--out", type=UserPath(), default=None,
              help="Folder for the files; - prints them.  [default: export, in the first FOLDER]")  # fmt: skip
def export(folders: tuple[Path, ...], name: str, out: Path | None) -> None:
    """Write the results in FOLDER in another tool's format. Several folders form a history, oldest first.

    Runs that do not count are left out and named on standard error.
    """
    from kvbench.cli.exporting import export_command

    export_command(folders, name, out)


@kvbench.command(short_help="Compare stored results side by side.")
@click.argument("folders", nargs=-1, required=True, metavar="FOLDER...",
                type=UserPath(exists=True))  # fmt: skip
@click.option("--json", "as_json", is_flag=True, help="Print JSON, with times in nanoseconds and sizes in bytes.")
def compare(folders: tuple[Path, ...], as_json: bool) -> None:
    """Compare the targets in results of `kvbench run`: all figures, and their ratios to the first target.

    Runs from a single command are interleaved, so their ratios get confidence intervals (with 5 pairs or more); runs
    from separate commands do not. Results from different workloads or dissimilar machines are refused. Files from
    pytest-benchmark (--benchmark-json) and results of `kvbench capacity` can be compared too.
    """
    from kvbench.cli.comparing import compare_command

    compare_command(folders, as_json)


@kvbench.command(short_help="Test a candidate for a regression.")
@click.argument("workload", required=False)
@click.option("--baseline", metavar="T",
              help="The reference: a target as for `kvbench run`, a folder of runs, or a pytest-benchmark"
                   " file.")  # fmt: skip
@click.option("--candidate", metavar="T", help="The side under test, of the same kind as --baseline.")
@click.option("--fail", multiple=True, metavar="FIGURE:LIMIT",
              help="A figure and its allowed regression, such as throughput:5%, p99:10%, server-cpu:3%, errors:0.1% or"
                   " get.p50:10% (one operation). With --whole-runs also memory:5% or stall:500ms; for results of"
                   " `kvbench capacity`, nodes:30%. May be repeated.")  # fmt: skip
@click.option(
    "--max-pairs",
    type=int,
    default=None,
    help="Maximum number of pairs of runs: 6, 8, 10, 12, 16 or 20.  [default: 20]",
)
@click.option(
    "--budget",
    default=None,
    metavar="TIME",
    help="Time limit, such as 90s or 1h. A pair that would exceed it is not started.  [default: 10m]",
)
@click.option("--seconds", type=click.IntRange(2, 3600), default=None,
              help="Seconds of load on each side of a pair.  [default: 8]")  # fmt: skip
@click.option("--whole-runs", is_flag=True, default=None,
              help="Run the whole workload on one side after the other. Use it for different stores, snapshots, stalls"
                   " and memory.  [default: both sides stay up and the load alternates]")  # fmt: skip
@click.option("--set", "settings", multiple=True, metavar="KEY=VALUE", help="Override a workload key. May be repeated.")
@click.option("--out", type=UserPath(), default=None,
              help="Folder for the runs; must be empty.  [default: results/gate-WORKLOAD/DATE-TIME]")  # fmt: skip
@click.option("--json", "as_json", is_flag=True, help="Print the verdict as JSON and nothing else.")
@click.option(
    "--junit", type=UserPath(dir_okay=False), default=None, help="Write the verdict to this file as JUnit XML."
)
@click.option("--markdown", type=UserPath(dir_okay=False), default=None,
              help="Write the verdict to this file as Markdown. It is always added to $GITHUB_STEP_SUMMARY, if"
                   " set.")  # fmt: skip
@click.option("--inconclusive", type=click.Choice(["fail", "pass"]), default=None,
              help="With pass, an inconclusive result exits with 0 instead of 5.  [default: fail]")  # fmt: skip
@click.option(
    "--bisect", is_flag=True, help="Use the exit codes of `git bisect run`: 125 if inconclusive, above 127 for errors."
)
@click.option("--self-test", is_flag=True,
              help="Check that the gate can fail: add 20% more clients, uncounted, to the candidate's server, and exit"
                   " with 0 if the gate detects them.")  # fmt: skip
@click.option("--seed", type=click.IntRange(0, 2**31 - 1), default=None,
              help="Seed for the order within pairs and for the load.  [default: random]")  # fmt: skip
@click.option("--yes", is_flag=True, help="Do not ask before loading an existing cluster.")
def gate(**options: object) -> int:
    """Run a baseline and a candidate in pairs until it is clear whether the candidate is worse.

    WORKLOAD is a name from `kvbench list` or a file. Options override the file's [gate] table.

    \b
    kvbench gate put --baseline 'etcd?version=3.6.16' --candidate 'etcd?version=3.7.3' --fail throughput:5%

    Exit codes: 0 passed, 1 regressed, 5 inconclusive; 2 bad configuration, 3 a side failed, 4 invalid run, 70 a bug in
    kvbench, 130 interrupted.
    """
    from kvbench.cli.gate_options import GateOptions
    from kvbench.cli.gating import gate_command

    return gate_command(GateOptions(**options))  # type: ignore[arg-type]


@kvbench.command(short_help="Answer a question with a series of runs.")
@click.argument("study", required=False)
@click.option(
    "--quick",
    is_flag=True,
    help="Try the study with two blocks of short runs. The result is marked as a trial and gives no answer.",
)
@click.option(
    "--dry-run", is_flag=True, help="Print the planned runs with their estimated time and disk space, and exit."
)
@click.option("--new", is_flag=True, help="Start over instead of resuming an interrupted study.")
@click.option("--out", type=UserPath(), default=None,
              help="Folder for the runs: empty, or holding the same study to resume."
                   "  [default: results/STUDY/DATE-TIME]")  # fmt: skip
@click.option("--readme", is_flag=True,
              help="Write the answer, chart and tables into the README.md next to the study file.")  # fmt: skip
@click.option("--json", "as_json", is_flag=True, help="Print the answer and all figures as JSON and nothing else.")
@click.option("--seed", type=click.IntRange(0, 2**31 - 1), default=None,
              help="Seed for the order within blocks and for the load.  [default: random]")  # fmt: skip
@click.option("--yes", is_flag=True, help="Do not ask before loading an existing cluster.")
def study(**options: object) -> int:
    """Run STUDY (a name or a study.toml) and print its answer. Without STUDY, list the bundled studies.

    \b
    kvbench study snapshot-cost
    kvbench study analysis/snapshot-cost/study.toml --dry-run

    Repeat the command to resume an interrupted or killed study. Finished runs are kept.
    """
    from kvbench.cli.studying import StudyOptions, study_command

    return study_command(StudyOptions(**options))  # type: ignore[arg-type]


@kvbench.command(short_help="Check stores for lost or wrong data.")
@click.argument("workloads", nargs=-1)
@click.option("--target", "targets", multiple=True, metavar="T", show_default=True,
              default=("etcd?members=3", "zookeeper?members=3", "raft?members=3"),
              help="Store to check, as for `kvbench run`. May be repeated.")  # fmt: skip
@click.option(
    "--repeat", type=click.IntRange(1, 1000), default=1, show_default=True, help="Number of times to repeat all runs."
)
@click.option("--out", type=UserPath(), default=None,
              help="Folder for the runs that did not pass; the others are deleted."
                   "  [default: results/check/DATE-TIME]")  # fmt: skip
@click.option("--json", "as_json", is_flag=True, help="Print each run's verdict as JSON and nothing else.")
@click.option(
    "--seed",
    type=click.IntRange(0, 2**31 - 1),
    default=1,
    show_default=True,
    help="Seed for the run order and the load.",
)
@click.option("--yes", is_flag=True, help="Do not ask before loading an existing cluster.")
def check(**options: object) -> int:
    """Run WORKLOADS (default: all bundled ones) against every target and check the recorded histories.

    Each run is shortened to a few seconds. A lost write or wrong result is shown with the smallest history that proves
    it.

    \b
    kvbench check --repeat 10

    Exit codes: 0 nothing lost, 4 something lost or wrong, 3 a run failed, 5 undecided, 2 bad
    configuration, 130 interrupted.
    """
    from kvbench.cli.checking import CheckOptions, check_command

    return check_command(CheckOptions(**options))  # type: ignore[arg-type]


@kvbench.command(short_help="Mark an external event in the current run.")
@click.argument("what", nargs=-1, required=True)
@click.option("--run", type=UserPath(exists=True, file_okay=False), default=None, metavar="FOLDER",
              help="Results folder of the run to mark.  [default: the run in progress]")  # fmt: skip
@click.option("--json", "as_json", is_flag=True, help="Print the recorded event as JSON.")
def mark(what: tuple[str, ...], run: Path | None, as_json: bool) -> None:
    """Mark an event in the run in progress, from another terminal or a script: kvbench mark "rack 2 off"

    The results then show how the event affected clients, as they do for a workload's faults.
    """
    from kvbench.cli.marking import mark_command

    mark_command(what, run, as_json)


@kvbench.command(short_help="Remove the keys that a killed run left on a cluster.")
@click.option("--target", required=True, metavar="T", help="An existing cluster, as for `kvbench run`.")
@click.option("--prefix", default="kvbench/", show_default=True,
              help="The run's keys.prefix; /registry/ for workloads that place pods.")  # fmt: skip
@click.option("--dry-run", is_flag=True, help="Count the keys and delete nothing.")
@click.option("--yes", is_flag=True, help="Do not ask before deleting.")
@click.option("--json", "as_json", is_flag=True, help="Print the counts as JSON.")
def clean(target: str, prefix: str, dry_run: bool, yes: bool, as_json: bool) -> None:
    """Remove the keys that a killed run, or one with --keep-data, left on an existing cluster.

    Nothing is deleted if any key under the prefix is not named the way kvbench names its keys.
    """
    from kvbench.cli.cleaning import clean_command

    clean_command(target, prefix, dry_run, yes, as_json)


@kvbench.group(short_help="List and install servers.")
def servers() -> None:
    """List the servers on this machine, or install more."""


@servers.command("list")
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
def servers_list(as_json: bool) -> None:
    """List the installed servers with their versions and origins."""
    from kvbench.cli.servers import list_found

    list_found(as_json)


@servers.command("install", short_help="Install servers into kvbench's cache folder.")
@click.argument("what", nargs=-1, metavar="[KIND[@VERSION]]...")
@click.option("--available", is_flag=True,
              help="Install the best available versions of etcd, ZooKeeper and etcdctl.")  # fmt: skip
def servers_install(what: tuple[str, ...], available: bool) -> None:
    """Install servers, such as etcd@3.7.3 or zookeeper@3.9.5, into kvbench's cache folder."""
    from kvbench.cli.servers import install_named

    install_named(what, available)


@kvbench.command(short_help="Measure kvbench's own speed limit.")
@click.option("--protocol", "protocols", multiple=True, type=click.Choice(["etcd", "zookeeper"]),
              help="Measure only this protocol.  [default: all]")  # fmt: skip
@click.option("--engine", type=click.Choice(["fast", "grpcio", "all"]), default="all", show_default=True,
              help="Load engine to measure.")  # fmt: skip
@click.option(
    "--seconds",
    type=click.FloatRange(0.5, 3600),
    default=10.0,
    show_default=True,
    help="Duration of each measurement in seconds.",
)
@click.option("--rate", type=click.FloatRange(0), default=0.0,
              help="Requests per second at a constant rate.  [default: as fast as possible]")  # fmt: skip
@click.option("--rounds", type=click.IntRange(1, 1000), default=1, show_default=True,
              help="Number of interleaved rounds. Medians are printed at the end.")  # fmt: skip
@click.option("--yardstick", is_flag=True,
              help="Instead, compare kvbench with etcd's benchmark tool, using the put workload on real etcd"
                   " servers.")  # fmt: skip
@click.option("--etcd", "version", default="", help="With --yardstick: the etcd version.  [default: the newest found]")
@click.option("--total", type=click.IntRange(1000), default=600_000, show_default=True,
              help="With --yardstick: number of puts that etcd's tool sends.")  # fmt: skip
@click.option("--set", "settings", multiple=True, metavar="KEY=VALUE",
              help="With --yardstick: override a key of the put workload.")  # fmt: skip
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
def calibrate(
    protocols: tuple[str, ...],
    engine: str,
    seconds: float,
    rate: float,
    rounds: int,
    yardstick: bool,
    version: str,
    total: int,
    settings: tuple[str, ...],
    as_json: bool,
) -> None:
    """Measure how fast kvbench can go on this machine, against servers that parse and answer but store nothing."""
    from kvbench.cli.calibrating import calibrate_command, yardstick_command

    if yardstick:
        yardstick_command(rounds, total, version, list(settings), as_json)
    else:
        calibrate_command(protocols, engine, seconds, rate, rounds, as_json)


@kvbench.command(short_help="Run the built-in, etcd-compatible store.")
@click.option("--data-dir", type=UserPath(), required=True, help="Data folder; created if missing.")
@click.option("--listen", default="127.0.0.1:2379", show_default=True, metavar="HOST:PORT",
              help="Address for clients, other members and HTTP (/metrics, /health, /version).")  # fmt: skip
@click.option("--members", type=click.Choice(["1", "3", "5"]), default="1", show_default=True,
              help="Size of a local cluster: one process per member, on consecutive ports from --listen.")  # fmt: skip
@click.option("--member", type=click.IntRange(1, 5), default=None, metavar="N",
              help="Run one member of a cluster: its position in --peers, starting at 1.")  # fmt: skip
@click.option("--peers", default="", metavar="HOST:PORT,...", help="Addresses of all members, including this one.")
@click.option("--dial-peers", default="", metavar="HOST:PORT,...",
              help="Where this member connects to each of the --peers, such as a proxy in front of it."
                   "  [default: --peers]")  # fmt: skip
@click.option("--snapshots", default="on", show_default=True, metavar="on|off|N",
              help="When to take snapshots. on: once the log has grown by the size of the last snapshot, and by at"
                   " least 256 MiB; off: only once the log reaches 32 GiB; N: every N writes.")  # fmt: skip
@click.option("--fsync", type=click.Choice(["on", "off"]), default="on", show_default=True,
              help="Sync writes to disk. With off, a machine crash loses data.")  # fmt: skip
@click.option(
    "--quota",
    default="2GiB",
    show_default=True,
    metavar="SIZE",
    help="Storage limit. Above it, the only writes accepted are deletes.",
)
@click.option("--cluster-token", "token", default="kvbench", show_default=True,
              help="Identifies the cluster and must be the same on all members. Anyone who knows it can act as a"
                   " member, so use a long random token if other machines can reach --listen.")  # fmt: skip
@security_options
@click.option("--connections", type=click.IntRange(16, 1_000_000), default=16_384, show_default=True,
              help="Maximum number of open connections.")  # fmt: skip
@click.option(
    "--request-bytes", default="1536KiB", show_default=True, metavar="SIZE", help="Maximum size of a request."
)
@click.option("--message-bytes", default="1MiB", show_default=True, metavar="SIZE",
              help="Maximum size of the writes in one message to another member.")  # fmt: skip
@click.option("--heartbeat-interval", type=click.IntRange(10, 10_000), default=100, show_default=True, metavar="MS",
              help="Milliseconds between the leader's heartbeats.")  # fmt: skip
@click.option("--election-timeout", type=click.IntRange(50, 50_000), default=1000, show_default=True, metavar="MS",
              help="Milliseconds without a leader before an election starts. Must be the same on all members. A leader"
                   " whose process exits is replaced immediately.")  # fmt: skip
def serve(members: str, member: int | None, **options: object) -> int:
    """Run the built-in store, a replicated server with etcd's v3 API. Prints "ready HOST:PORT" once it is serving.

    It stops on SIGTERM (after handing over leadership) and on Ctrl-C. `etcdctl snapshot save` works, but the file has
    this store's own format: restore it with `kvbench snapshot restore`, not etcdutl.

    Exit codes: 0 stopped on request, 2 bad configuration, 3 fatal error (a disk failed or a member was killed), 10 the
    address is in use or not local, 130 interrupted. For the data folder: 11 in use by another process, 12 belongs to
    another cluster, 13 written by a later version, 14 damaged, 15 cannot be read or written.
    """
    from kvbench.cli.serving import ServeOptions, serve_command

    return serve_command(ServeOptions(members=int(members), member=member or 0, **options))  # type: ignore[arg-type]


@kvbench.group(short_help="Save, inspect and restore the built-in store's data.")
def snapshot() -> None:
    """Save a snapshot of the built-in store, inspect it, or restore it as a new cluster.

    The format is specific to this store: etcdutl cannot read it, and etcd's snapshots cannot be restored here. `etcdctl
    snapshot save` against this store produces the same file as `kvbench snapshot save`.

    Exit codes: 0 done, 2 bad configuration (missing file, existing folder, or a snapshot from another store or a later
    version), 3 unreachable member or damaged file (the message gives file and offset), 130 interrupted.
    """


@snapshot.command("save", short_help="Save all data of a running member to FILE.")
@click.argument("file", type=UserPath(dir_okay=False))
@click.option("--endpoint", default="127.0.0.1:2379", show_default=True, metavar="HOST:PORT",
              help="A member of the store; a follower may lag a little behind. For TLS or a user, append a target's"
                   " options: HOST:PORT?ca=FILE,cert=FILE,key=FILE,user=NAME.")  # fmt: skip
def snapshot_save(file: Path, endpoint: str) -> None:
    """Save all data of a running member to FILE. The file appears only once it is verified and on disk."""
    from kvbench.cli.snapshots import save_command

    save_command(file, endpoint)


@snapshot.command("status")
@click.argument("file", type=UserPath(dir_okay=False))
@click.option("--json", "as_json", is_flag=True, help="Print JSON with etcdutl's field names.")
def snapshot_status(file: Path, as_json: bool) -> None:
    """Verify FILE and summarize its contents. The hash is the one that HashKV returns for the same data."""
    from kvbench.cli.snapshots import status_command

    status_command(file, as_json)


@snapshot.command("restore")
@click.argument("file", type=UserPath(dir_okay=False))
@click.option("--data-dir", type=UserPath(), required=True, help="The new folder; must not exist.")
@click.option("--listen", default="127.0.0.1:2379", show_default=True, metavar="HOST:PORT",
              help="The --listen address that `kvbench serve` will use.")  # fmt: skip
@click.option("--members", type=click.Choice(["1", "3", "5"]), default="1", show_default=True,
              help="Size of a local cluster, on consecutive ports from --listen.")  # fmt: skip
@click.option("--member", type=click.IntRange(1, 5), default=None, metavar="N",
              help="Restore one member: its position in --peers, starting at 1. Use the same file for every"
                   " member.")  # fmt: skip
@click.option("--peers", default="", metavar="HOST:PORT,...", help="Addresses of all members, including this one.")
@click.option("--cluster-token", "token", default="",
              help="Token of the new cluster.  [default: derived from the snapshot's SHA-256, which keeps old members"
                   " out but is known to anyone with the file]")  # fmt: skip
@click.option("--bump-revision", type=click.IntRange(0, 1 << 46), default=0, show_default=True, metavar="N",
              help="Advance the revision by N and mark all earlier revisions as compacted. Choose more than the writes"
                   " since the snapshot, so that no watcher sees revisions go back.")  # fmt: skip
@click.option(
    "--mark-compacted", is_flag=True, help="Implied by --bump-revision; accepted for compatibility with etcdutl."
)
def snapshot_restore(file: Path, members: str, member: int | None, **options: object) -> None:
    """Restore FILE as a new cluster in a new folder. Keys, revisions and leases are kept; alarms are not.

    Prints the `kvbench serve` command that starts it, with the same addresses and token.
    """
    from kvbench.cli.snapshots import restore_command

    restore_command(file, members=int(members), member=member or 0, **options)  # type: ignore[arg-type]


@kvbench.command(short_help="Check this machine and its disk.")
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
@click.option("--results", type=UserPath(), default=Path("results"), show_default=True,
              help="A folder on the disk to test: where results or etcd's data will go.")  # fmt: skip
def doctor(as_json: bool, results: Path) -> None:
    """Check whether this machine is fit for benchmarking.

    Each line says ok, warn or bad and suggests a fix; the exit code is always 0. The last line says whether the machine
    is good enough for etcd, and for what size of cluster.
    """
    from kvbench.cli.examining import doctor_command

    doctor_command(as_json, results)
