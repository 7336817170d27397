"""``kvbench schedule --engine kubernetes``: whether an engine of kvbench's places pods as kube-scheduler does."""

import tempfile
import time
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from kvbench.cli import consoles
from kvbench.cli.scheduling import say
from kvbench.config.pods_run import load_any_pods
from kvbench.config.scheduler_perf.workload import BenchmarkWorkload
from kvbench.config.source import ConfigError
from kvbench.jit import ahead
from kvbench.kubernetes import conformance
from kvbench.kubernetes.versions import rules_of
from kvbench.run.interrupt import Interruption
from kvbench.run.request import ExitCode
from kvbench.sched.scheduler import KERNELS
from kvbench.sched.state import Engine
from kvbench.targets import launch
from kvbench.targets.guard import guard
from kvbench.targets.kubernetes import LocalKubernetes
from kvbench.targets.servers import default_version
from kvbench.targets.spec import parse_target

SAY_EVERY_S = 5.0
SHOWN = 10


def judge_command(
    name: str, schedulers: Sequence[str], engines: Sequence[str], settings: Sequence[str], as_json: bool
) -> int:
    """Have kube-scheduler and one engine place the same pods. Returns the exit code: 4 when they differ, or, where a
    part of the nodes is looked at, when a choice is not right. ``schedulers``: texts of Kubernetes targets, one goes.
    """
    if len(set(schedulers)) > 1:
        raise ConfigError(
            f"--engine {schedulers[0]} and --engine {schedulers[1]}: only one kube-scheduler can be checked at a time"
        )
    if len(set(engines)) > 1:
        raise ConfigError("--engine kubernetes is compared with one other engine: leave the others out")
    workload = load_any_pods(name, settings)
    if isinstance(workload, BenchmarkWorkload) and (workload.refusal or workload.store_refusal):
        raise ConfigError(
            f"{name}: does more than create nodes and plain pods, so its choices cannot be compared pod by pod;"
            " `kvbench run` with --target kubernetes measures it"
        )
    engine = engines[0] if engines else workload.options.engine.name.lower()
    workload = replace(workload, options=replace(workload.options, engine=Engine[engine.upper()]))
    spec = parse_target(schedulers[0])
    if "store=" not in schedulers[0] and not default_version("etcd"):
        spec = replace(spec, store="raft")
    spec, workload = conformance.with_configuration(spec, workload)
    spec = conformance.for_judging(spec, workload)
    if server := launch.check_startable(spec):
        rules_of(server.version)  # Refuses an old one before anything starts.
    ahead.compile_ahead([KERNELS, conformance.KERNELS], say)
    said_at = time.monotonic()

    def progress(pods: int) -> None:
        nonlocal said_at
        if time.monotonic() - said_at > SAY_EVERY_S:
            said_at = time.monotonic()
            say(f"{pods:,} of {len(workload.spec_of):,} pods")

    guard().start()
    with Interruption() as interruption, tempfile.TemporaryDirectory(prefix="kvbench-") as folder:
        guard().watch_folder(Path(folder))
        target = launch.start(spec, Path(folder), say)
        try:
            assert isinstance(target, LocalKubernetes)
            found = conformance.judge(workload, target, progress)
        finally:
            with interruption.shielded():
                target.stop()
    guard().forget_folder(Path(folder))
    if as_json:
        consoles.print_json({"workload": workload.name, "engine": engine, "version": target.version}
                            | conformance.as_dict(found))  # fmt: skip
    else:
        show(found, engine, target.version, len(workload.nodes))
    return ExitCode.OK if found.is_good else ExitCode.INVALID_RUN


def show(found: conformance.Judgement, engine: str, version: str, nodes: int) -> None:
    """Sentences for people."""
    if found.by_score:
        show_scores(found, version, nodes)
    if found.made_room:
        write(f"{found.victims:,} pods of lower priority were evicted for {found.made_room:,} others.")
    write_first([str(each) for each in found.wrong])
    alike = found.pods - len(found.differences)
    write(
        f"kube-scheduler {version} and the engine {engine} placed {alike:,} of {found.pods:,} pods identically;"
        f" {found.pods - found.placed:,} were unschedulable."
    )
    for differences, what in ((found.differences, ""), (found.reasons, " (the reasons differ)")):
        if found.by_score and differences is found.differences:
            continue  # Another node is no fault: --json has them.
        write_first([f"{each.pod}{what}: kube-scheduler {each.theirs}, {engine} {each.ours}" for each in differences])


def show_scores(found: conformance.Judgement, version: str, nodes: int) -> None:
    """Whether the choices that were judged by score were right."""
    right = found.pods - len(found.wrong)
    share = f"All {right:,}" if found.is_good else f"{right:,} of {found.pods:,}"
    scope = (
        f" that it could have examined. It stops after {found.enough:,} feasible nodes out of {nodes:,}."
        if found.enough
        else " by that version's scores. The engines follow 1.36 and 1.37, so they may choose other nodes."
    )
    write(f"{share} choices of kube-scheduler {version} were right: allowed, and among the best{scope}")
    if found.wrong:
        write(
            f"Not allowed: {found.not_allowed:,}. Allowed, but not among the best:"
            f" {len(found.wrong) - found.not_allowed:,}."
        )


def write(line: str) -> None:
    """A line as it is, whatever names are in it."""
    consoles.stdout().print(line, markup=False, soft_wrap=True)


def write_first(lines: Sequence[str]) -> None:
    """The first of them."""
    for line in lines[:SHOWN]:
        write(line)
    if len(lines) > SHOWN:
        write(f"... and {len(lines) - SHOWN:,} more: --json has all of them.")
