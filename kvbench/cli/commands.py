"""The commands and their options. Bodies are in the modules beside this one, so that --help imports next to nothing."""

from pathlib import Path

import click

from kvbench.cli.overview import SectionedGroup, show_version
from kvbench.cli.paths import UserPath
from kvbench.cli.serve_security import security_options

CONTEXT = {"help_option_names": ["-h", "--help"], "max_content_width": 120}


class SchedulerName(click.Choice):  # type: ignore[type-arg]  # Before click 8.2 it takes none.
    """One of the engines, or a Kubernetes target with options."""

    def convert(self, value: str, param: click.Parameter | None, ctx: click.Context | None) -> str:
        """The text as it is."""
        return value if value.startswith("kubernetes?") else str(super().convert(value, param, ctx))


@click.group(cls=SectionedGroup, context_settings=CONTEXT)
@click.option(
    "--version", is_flag=True, is_eager=True, expose_value=False, callback=show_version, help="Show the version."
)
def kvbench() -> None:
    """Benchmark etcd, ZooKeeper, a built-in Raft store and pod schedulers."""


@kvbench.command(short_help="Run a workload against targets.")
@click.argument("workload")
@click.option("--target", "targets", multiple=True, default=("raft?members=3",), show_default=True, metavar="T",
              help="raft (the built-in store), etcd, zookeeper, with options as in etcd?members=3,snapshots=off; or an"
                   " existing cluster: etcd://host:2379,host:2379. For workloads that place pods also kubernetes, and"
                   " memory (no store). Several: one --target each.")  # fmt: skip
@click.option("--repeat", type=click.IntRange(1, 1000), default=1, show_default=True,
              help="How often to run each target: in random order, with fresh servers each time.")  # fmt: skip
@click.option("--set", "settings", multiple=True, metavar="KEY=VALUE",
              help="Change a value of the workload: load.clients=100, phases.measure.duration_s=5.")  # fmt: skip
@click.option("--out", type=UserPath(), default=None,
              help="Folder for the results; has to be empty.  [default: results/WORKLOAD/DATE-TIME]")  # fmt: skip
@click.option("--json", "as_json", is_flag=True, help="Print summary.json to standard output and nothing else.")
@click.option("--engine", type=click.Choice(["fast", "grpcio"]), default="fast", show_default=True,
              help="grpcio: etcd only, far more CPU; for TLS where there is no OpenSSL library.")  # fmt: skip
@click.option("--processes", type=click.IntRange(1, 256), default=1, show_default=True,
              help="Worker processes of the grpcio engine.")  # fmt: skip
@click.option("--load-threads", type=int, default=None,
              help="Load threads of the fast engine.  [default: load.threads, 1]")  # fmt: skip
@click.option("--load-cpus", default=None, metavar="0,1", help="Cores to pin the load threads to.")
@click.option("--workers", default=None, metavar="N|ADDRESS",
              help="Send the load from Dask workers: N local ones, or those of a scheduler such as"
                   " tcp://scheduler:8786.  [default: from this process]")  # fmt: skip
@click.option("--max-rate", type=click.FloatRange(1, 100_000_000), default=None, metavar="N",
              help="Cap every phase at N requests per second.  [default: no cap]")  # fmt: skip
@click.option("--stop-if", multiple=True, metavar="FIGURE:LIMIT",
              help="End early with exit code 4 when the last 3 seconds exceed a limit, such as p99:200ms or errors:1%."
                   " Repeat it for several limits.")  # fmt: skip
@click.option("--sample-period", type=click.FloatRange(0.05, 3600), default=1.0, show_default=True, metavar="S",
              help="Seconds between two looks at the servers' memory, CPU and disk.")  # fmt: skip
@click.option("--seed", type=click.IntRange(0, 2**31 - 1), default=None,
              help="Of the random order and the load; a run with the same seed sends the same requests."
                   "  [default: drawn anew]")  # fmt: skip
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
              help="What is kept between decisions: nothing, sums per node, or scores as well; or the real"
                   " kube-scheduler, whose choices are set beside another engine's (also of your own:"
                   " 'kubernetes?binary=PROGRAM,config=FILE'). Several: one --engine each."
                   "  [default: the first three]")  # fmt: skip
@click.option("--set", "settings", multiple=True, metavar="KEY=VALUE",
              help="Change a value of the workload: pods.pod.count=5000, nodes.node.count=500.")  # fmt: skip
@click.option("--trace", "trace", metavar="FOLDER", default="",
              help="Where the files of a real cluster's nodes and pods are, for pods-openb: which scoring policy leaves"
                   " the fewest pods over.")  # fmt: skip
@click.option("--fit", metavar="POD", default="",
              help="With kubectl's output: count how many more of this pod fit. NAMESPACE/NAME, or a file with a Pod"
                   " or a Deployment.")  # fmt: skip
@click.option("--fail-nodes", metavar="NODES", multiple=True,
              help="With kubectl's output: reschedule the pods of these nodes. NAME,... or LABEL=VALUE,...; may be"
                   " repeated.")  # fmt: skip
@click.option("--repack", is_flag=True,
              help="With kubectl's output: place all pods anew, for example with --set"
                   " scheduler.scoring=most-allocated.")  # fmt: skip
@click.option("--json", "as_json", is_flag=True, help="As JSON.")
def schedule(
    workload: str, engines: tuple[str, ...], settings: tuple[str, ...], trace: str, fit: str,
    fail_nodes: tuple[str, ...], repack: bool, as_json: bool,
) -> int:  # fmt: skip
    """Place the pods of WORKLOAD (pods-30k-nodes-1k, or a file) by kube-scheduler's rules, and say how fast that was.

    The decisions alone, on one thread and without a store. Pods that fit nowhere are listed with the reason.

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


@kvbench.command("list", short_help="Workloads and operations.")
@click.option("--operations", is_flag=True, help="What each operation is on the wire, per target.")
@click.option("--show", metavar="WORKLOAD", default=None,
              help="Print one as a file to start your own from, with every key explained:"
                   " kvbench list --show put > my.toml")  # fmt: skip
@click.option("--json", "as_json", is_flag=True, help="As JSON.")
def list_command(operations: bool, show: str | None, as_json: bool) -> None:
    """The workloads that come along, with their questions; or the operations they are made of."""
    from kvbench.cli.listing import list_operations, list_workloads, show_workload

    if show is not None:
        if operations or as_json:
            raise click.UsageError("--show prints a file; leave out --operations and --json")
        show_workload(show)
        return
    (list_operations if operations else list_workloads)(as_json)


@kvbench.command(short_help="A page with charts from results.")
@click.argument("folders", nargs=-1, required=True, metavar="FOLDER...",
                type=UserPath(exists=True, file_okay=False))  # fmt: skip
@click.option("--out", type=UserPath(), default=None,
              help="Folder for the page and its charts.  [default: report, in the first FOLDER]")  # fmt: skip
def report(folders: tuple[Path, ...], out: Path | None) -> None:
    """Make a page with charts from the results in FOLDER; of several, one page that compares them.

    Six or more results become a trend by date and commit.
    The page is one file that needs nothing else. Beside it are its charts as PNG and SVG.
    """
    from kvbench.cli.reporting import make_report

    make_report(folders, out)


@kvbench.command(short_help="Results for other tools.")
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


@kvbench.command(short_help="Stored results side by side.")
@click.argument("folders", nargs=-1, required=True, metavar="FOLDER...",
                type=UserPath(exists=True))  # fmt: skip
@click.option("--json", "as_json", is_flag=True, help="As JSON; times in ns, sizes in bytes.")
def compare(folders: tuple[Path, ...], as_json: bool) -> None:
    """Compare the targets in results of `kvbench run`: all figures, and their ratios to the first target.

    Runs of one command were made in turn, so their ratios have intervals (of 5 pairs or more); those of two commands
    were not. Results of another workload or an unlike machine are refused. Files that pytest-benchmark wrote
    (--benchmark-json) are compared, too.
    """
    from kvbench.cli.comparing import compare_command

    compare_command(folders, as_json)


@kvbench.command(short_help="Is the candidate worse than the baseline?")
@click.argument("workload", required=False)
@click.option("--baseline", metavar="T",
              help="A target as in `kvbench run`, a folder of its runs, or a file of pytest-benchmark.")  # fmt: skip
@click.option("--candidate", metavar="T", help="What may be worse: the same kind of thing.")
@click.option("--fail", multiple=True, metavar="FIGURE:LIMIT",
              help="throughput:5%, p99:10%, server-cpu:3%, get.p50:10% (of one operation); errors:0.1%; with whole runs"
                   " also memory:5%, stall:500ms. Several: one --fail each.")  # fmt: skip
@click.option("--max-pairs", type=int, default=None, help="Most pairs of runs: 6, 8, 10, 12, 16 or 20.  [default: 20]")
@click.option("--budget", default=None, metavar="TIME", help="No pair begins that would exceed it.  [default: 10m]")
@click.option("--seconds", type=click.IntRange(2, 3600), default=None,
              help="Load on each side of a pair.  [default: 8]")  # fmt: skip
@click.option("--whole-runs", is_flag=True, default=None,
              help="One side after the other, each with the whole workload: for unlike stores, snapshots, stalls and"
                   " memory.  [default: both up, the load alternates]")  # fmt: skip
@click.option("--set", "settings", multiple=True, metavar="KEY=VALUE", help="Change a value of the workload.")
@click.option("--out", type=UserPath(), default=None,
              help="Folder for the runs; has to be empty.  [default: results/gate-WORKLOAD/DATE-TIME]")  # fmt: skip
@click.option("--json", "as_json", is_flag=True, help="Print the verdict as JSON and nothing else.")
@click.option("--junit", type=UserPath(dir_okay=False), default=None, help="Write it as JUnit XML.")
@click.option("--markdown", type=UserPath(dir_okay=False), default=None,
              help="Write it as Markdown; into $GITHUB_STEP_SUMMARY it goes anyway.")  # fmt: skip
@click.option("--inconclusive", type=click.Choice(["fail", "pass"]), default=None,
              help="pass: exit code 0 instead of 5, for a CI of red and green alone.  [default: fail]")  # fmt: skip
@click.option("--bisect", is_flag=True, help="Exit codes for `git bisect run`: 125 not clear, above 127 errors.")
@click.option("--self-test", is_flag=True,
              help="Can this gate fail? The candidate's server gets a fifth more clients, uncounted; exit code 0 if"
                   " that is found.")  # fmt: skip
@click.option("--seed", type=click.IntRange(0, 2**31 - 1), default=None,
              help="Of the order within pairs and the load.  [default: drawn anew]")  # fmt: skip
@click.option("--yes", is_flag=True, help="Do not ask before loading an existing cluster.")
def gate(**options: object) -> int:
    """Load a baseline and a candidate in pairs until it is clear whether the candidate is worse.

    WORKLOAD is a name from `kvbench list` or a file, whose table [gate] may say all this too; options count more.

    \b
    kvbench gate put --baseline 'etcd?version=3.6.16' --candidate 'etcd?version=3.7.3' --fail throughput:5%
    Exit codes: 0 passed, 1 regressed, 5 not clear; 2 bad configuration, 3 a side failed, 4 invalid run, 70 a fault of
    kvbench's own, 130 interrupted.
    """
    from kvbench.cli.gate_options import GateOptions
    from kvbench.cli.gating import gate_command

    return gate_command(GateOptions(**options))  # type: ignore[arg-type]


@kvbench.command(short_help="Many runs that answer a question.")
@click.argument("study", required=False)
@click.option("--quick", is_flag=True, help="Two blocks of short runs, for a try: no answer, and marked as such.")
@click.option("--dry-run", is_flag=True, help="Print the runs, how long they take and how much disk; run nothing.")
@click.option("--new", is_flag=True, help="Begin anew, even where an earlier one was interrupted.")
@click.option("--out", type=UserPath(), default=None,
              help="Folder for the runs: an empty one, or that of the same study, which goes on there."
                   "  [default: results/STUDY/DATE-TIME]")  # fmt: skip
@click.option("--readme", is_flag=True,
              help="Put answer, picture and tables into the README.md beside the study's file.")  # fmt: skip
@click.option("--json", "as_json", is_flag=True, help="Print the answer and all figures as JSON and nothing else.")
@click.option("--seed", type=click.IntRange(0, 2**31 - 1), default=None,
              help="Of the order within blocks and the load.  [default: drawn anew]")  # fmt: skip
@click.option("--yes", is_flag=True, help="Do not ask before loading an existing cluster.")
def study(**options: object) -> int:
    """Make all runs of STUDY (a name, or a study.toml), and say what they answer. Without STUDY: list those there are.

    \b
    kvbench study snapshot-cost
    kvbench study analysis/snapshot-cost/study.toml --dry-run
    After an interruption, or a kill, the same command goes on: finished runs are kept.
    """
    from kvbench.cli.studying import StudyOptions, study_command

    return study_command(StudyOptions(**options))  # type: ignore[arg-type]


@kvbench.command(short_help="Does any store lose anything, under any workload?")
@click.argument("workloads", nargs=-1)
@click.option("--target", "targets", multiple=True, metavar="T", show_default=True,
              default=("etcd?members=3", "zookeeper?members=3", "raft?members=3"),
              help="As for `kvbench run`.")  # fmt: skip
@click.option("--repeat", type=click.IntRange(1, 1000), default=1, show_default=True, help="Rounds of all runs.")
@click.option("--out", type=UserPath(), default=None,
              help="Folder for the runs that were not well; the others leave nothing."
                   "  [default: results/check/DATE-TIME]")  # fmt: skip
@click.option("--json", "as_json", is_flag=True, help="Print each run's verdict as JSON and nothing else.")
@click.option("--seed", type=click.IntRange(0, 2**31 - 1), default=1, show_default=True, help="Of order and load.")
@click.option("--yes", is_flag=True, help="Do not ask before loading an existing cluster.")
def check(**options: object) -> int:
    """Run WORKLOADS (all that come along) against every target, cut short to seconds, each with a history that is
    checked. What is lost or wrong is shown with the smallest history that proves it.

    \b
    kvbench check --repeat 10
    Exit codes: 0 nothing lost, 4 something lost or wrong, 3 a run failed, 5 it could not be decided, 2 bad
    configuration, 130 interrupted.
    """
    from kvbench.cli.checking import CheckOptions, check_command

    return check_command(CheckOptions(**options))  # type: ignore[arg-type]


@kvbench.command(short_help="Say what happened to a cluster that is being measured.")
@click.argument("what", nargs=-1, required=True)
@click.option("--run", type=UserPath(exists=True, file_okay=False), default=None, metavar="FOLDER",
              help="The results' folder of the run that is meant.  [default: the one under way]")  # fmt: skip
@click.option("--json", "as_json", is_flag=True, help="Print the event that the run made of it.")
def mark(what: tuple[str, ...], run: Path | None, as_json: bool) -> None:
    """Mark the measurement that goes on, from another terminal or a tool of yours: kvbench mark "rack 2 off"

    Its result then says what clients saw of it, as for the faults of a workload.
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


@kvbench.group(short_help="Servers on this machine, and how to get more.")
def servers() -> None:
    """The servers this machine has, and how to get more."""


@servers.command("list")
@click.option("--json", "as_json", is_flag=True, help="As JSON.")
def servers_list(as_json: bool) -> None:
    """Which servers and versions this machine has, and where from."""
    from kvbench.cli.servers import list_found

    list_found(as_json)


@servers.command("install", short_help="Get servers into kvbench's cache folder.")
@click.argument("what", nargs=-1, metavar="[KIND[@VERSION]]...")
@click.option("--available", is_flag=True,
              help="The best versions of etcd, ZooKeeper and etcdctl that this machine can get.")  # fmt: skip
def servers_install(what: tuple[str, ...], available: bool) -> None:
    """Get servers, such as etcd@3.7.3 or zookeeper@3.9.5, into kvbench's cache folder."""
    from kvbench.cli.servers import install_named

    install_named(what, available)


@kvbench.command(short_help="How fast kvbench itself can go here.")
@click.option("--protocol", "protocols", multiple=True, type=click.Choice(["etcd", "zookeeper"]),
              help="One protocol only.  [default: all]")  # fmt: skip
@click.option("--engine", type=click.Choice(["fast", "grpcio", "all"]), default="all", show_default=True)
@click.option("--seconds", type=click.FloatRange(0.5, 3600), default=10.0, show_default=True, help="Per measurement.")
@click.option("--rate", type=click.FloatRange(0), default=0.0,
              help="Requests per second at a constant rate.  [default: as many as go]")  # fmt: skip
@click.option("--rounds", type=click.IntRange(1, 1000), default=1, show_default=True,
              help="Interleaved rounds; medians are printed behind them.")  # fmt: skip
@click.option("--yardstick", is_flag=True,
              help="Instead: the workload put on real etcd servers, beside etcd's own benchmark tool.")  # fmt: skip
@click.option("--etcd", "version", default="", help="Yardstick: etcd's version.  [default: the newest found]")
@click.option("--total", type=click.IntRange(1000), default=600_000, show_default=True,
              help="Yardstick: puts by etcd's tool.")  # fmt: skip
@click.option("--set", "settings", multiple=True, metavar="KEY=VALUE",
              help="Yardstick: change the workload put.")  # fmt: skip
@click.option("--json", "as_json", is_flag=True, help="As JSON.")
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
    """How fast kvbench itself can go on this machine, against servers that parse and answer but store nothing."""
    from kvbench.cli.calibrating import calibrate_command, yardstick_command

    if yardstick:
        yardstick_command(rounds, total, version, list(settings), as_json)
    else:
        calibrate_command(protocols, engine, seconds, rate, rounds, as_json)


@kvbench.command(short_help="The built-in store: a server that speaks etcd's API.")
@click.option("--data-dir", type=UserPath(), required=True, help="Folder of its data; made if need be.")
@click.option("--listen", default="127.0.0.1:2379", show_default=True, metavar="HOST:PORT",
              help="For clients, for the other members and for HTTP (/metrics, /health, /version).")  # fmt: skip
@click.option("--members", type=click.Choice(["1", "3", "5"]), default="1", show_default=True,
              help="A whole cluster here: one process each, on this port and the following ones.")  # fmt: skip
@click.option("--member", type=click.IntRange(1, 5), default=None, metavar="N",
              help="One member of a cluster: which of the --peers it is.")  # fmt: skip
@click.option("--peers", default="", metavar="HOST:PORT,...", help="All members of the cluster, this one included.")
@click.option("--dial-peers", default="", metavar="HOST:PORT,...",
              help="Where this member connects to each of the --peers, such as a proxy in front of it."
                   "  [default: --peers]")  # fmt: skip
@click.option("--snapshots", default="on", show_default=True, metavar="on|off|N",
              help="on: when the log behind the last one is as large as it, and 256 MiB at least; off: not before the"
                   " log has 32 GiB; N: after every N writes.")  # fmt: skip
@click.option("--fsync", type=click.Choice(["on", "off"]), default="on", show_default=True,
              help="off: nothing is synced; a crash of the machine loses data.")  # fmt: skip
@click.option("--quota", default="2GiB", show_default=True, metavar="SIZE", help="Beyond it only deletes are taken.")
@click.option("--cluster-token", "token", default="kvbench", show_default=True,
              help="Members of one cluster have the same; another one makes another cluster. Whoever knows it can act"
                   " as a member: where other machines reach --listen, give --peers a long random one.")  # fmt: skip
@security_options
@click.option("--connections", type=click.IntRange(16, 1_000_000), default=16_384, show_default=True,
              help="Most connections at a time.")  # fmt: skip
@click.option("--request-bytes", default="1536KiB", show_default=True, metavar="SIZE", help="Largest request.")
@click.option("--message-bytes", default="1MiB", show_default=True, metavar="SIZE",
              help="Most bytes of writes in one message to another member.")  # fmt: skip
@click.option("--heartbeat-interval", type=click.IntRange(10, 10_000), default=100, show_default=True, metavar="MS",
              help="How often a leader is heard of.")  # fmt: skip
@click.option("--election-timeout", type=click.IntRange(50, 50_000), default=1000, show_default=True, metavar="MS",
              help="How long without a leader until another one is elected. The same on all members; one whose process"
                   " ends is replaced at once.")  # fmt: skip
def serve(members: str, member: int | None, **options: object) -> int:
    """The built-in store: a replicated server that speaks etcd's v3 API. Says "ready HOST:PORT" when it serves.

    \b
    Ends on SIGTERM (leadership is handed over) and Ctrl-C. Exit codes: 0 ended when told, 130 interrupted,
    2 bad configuration, 3 it cannot go on (a disk failed, a member was killed), 10 the address is in use or no
    address of this machine; of the data folder: 11 another process has it, 12 it is another cluster's, 13 it was
    written by a later version, 14 it is damaged, 15 it cannot be read or written.
    Snapshots that `etcdctl snapshot save` takes from it are in its own form: etcdutl cannot restore them, but
    `kvbench snapshot restore` does.
    """
    from kvbench.cli.serving import ServeOptions, serve_command

    return serve_command(ServeOptions(members=int(members), member=member or 0, **options))  # type: ignore[arg-type]


@kvbench.group(short_help="Save, look at and restore the built-in store's data.")
def snapshot() -> None:
    """Save all data of the built-in store from a running member, look at such a file, make a new cluster of it.

    \b
    The form is this store's own: etcdutl cannot read it, and etcd's snapshots cannot be restored here. Files that
    `etcdctl snapshot save` has taken from this store are the same as `kvbench snapshot save` makes.
    Exit codes: 0 done, 2 bad configuration (no such file, a folder that exists, another store's or a later version's
    snapshot), 3 the member cannot be reached or the file is damaged (file and offset are said), 130 interrupted.
    """


@snapshot.command("save", short_help="Save all data of a running member to FILE.")
@click.argument("file", type=UserPath(dir_okay=False))
@click.option("--endpoint", default="127.0.0.1:2379", show_default=True, metavar="HOST:PORT",
              help="A member of the store; a follower may lag a little behind. For TLS or a user, append a target's"
                   " options: HOST:PORT?ca=FILE,cert=FILE,key=FILE,user=NAME.")  # fmt: skip
def snapshot_save(file: Path, endpoint: str) -> None:
    """Save all data of a running member to FILE: written beside it, checked, and renamed when all is on disk."""
    from kvbench.cli.snapshots import save_command

    save_command(file, endpoint)


@snapshot.command("status")
@click.argument("file", type=UserPath(dir_okay=False))
@click.option("--json", "as_json", is_flag=True, help="As JSON, with the names that etcdutl has.")
def snapshot_status(file: Path, as_json: bool) -> None:
    """Check all of FILE, and say what is in it. The hash is the one that HashKV gives for that data."""
    from kvbench.cli.snapshots import status_command

    status_command(file, as_json)


@snapshot.command("restore")
@click.argument("file", type=UserPath(dir_okay=False))
@click.option("--data-dir", type=UserPath(), required=True, help="The new folder; must not exist.")
@click.option("--listen", default="127.0.0.1:2379", show_default=True, metavar="HOST:PORT",
              help="As `kvbench serve` will be given it.")  # fmt: skip
@click.option("--members", type=click.Choice(["1", "3", "5"]), default="1", show_default=True,
              help="A whole cluster here, on this port and the following ones.")  # fmt: skip
@click.option("--member", type=click.IntRange(1, 5), default=None, metavar="N",
              help="One member of a cluster: which of the --peers it is. Restore each from the same file.")  # fmt: skip
@click.option("--peers", default="", metavar="HOST:PORT,...", help="All members of the cluster, this one included.")
@click.option("--cluster-token", "token", default="",
              help="Of the new cluster.  [default: made of the snapshot's SHA-256, so that members of old clusters"
                   " cannot join; no secret to whoever has the file]")  # fmt: skip
@click.option("--bump-revision", type=click.IntRange(0, 1 << 46), default=0, show_default=True, metavar="N",
              help="Let revisions go on N later, more than were written since the snapshot, so that no watcher sees"
                   " them go back; all before counts as compacted.")  # fmt: skip
@click.option("--mark-compacted", is_flag=True, help="What --bump-revision does anyway; etcdutl wants to be told.")
def snapshot_restore(file: Path, members: str, member: int | None, **options: object) -> None:
    """Make a new cluster of FILE, in a new folder. Its keys, revisions and leases are kept, alarms are not.

    Says how to start it: `kvbench serve` has to be given the same addresses and token.
    """
    from kvbench.cli.snapshots import restore_command

    restore_command(file, members=int(members), member=member or 0, **options)  # type: ignore[arg-type]


@kvbench.command(short_help="Is this machine fit to measure on?")
@click.option("--json", "as_json", is_flag=True, help="As JSON.")
@click.option("--results", type=UserPath(), default=Path("results"), show_default=True,
              help="A folder on the disk to test: where results or etcd's data will go.")  # fmt: skip
def doctor(as_json: bool, results: Path) -> None:
    """Is this machine fit to measure on? Each line says ok, warn or bad, and the remedy. The exit code is 0.

    The last line says whether the machine is good enough for etcd, and for what size of cluster.
    """
    from kvbench.cli.examining import doctor_command

    doctor_command(as_json, results)
