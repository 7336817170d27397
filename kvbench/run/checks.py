"""What is checked before anything is started: better a refusal now than a failure after the first hour."""

import os
import re
import resource
import shutil
import tempfile
from collections.abc import Sequence
from pathlib import Path

from kvbench.config.workload import ConfigError
from kvbench.control import following, memory
from kvbench.faults.checks import why_not
from kvbench.kubernetes import settings
from kvbench.load.plan import Plan
from kvbench.load.shares import watch_connections
from kvbench.measure import machine
from kvbench.ops.kinds import Kind
from kvbench.run import pods_memory
from kvbench.run.rehearsal import check_snapshot
from kvbench.run.request import ExitCode, RunFailure, RunRequest, Target
from kvbench.store_kinds import STORE_KINDS
from kvbench.targets.cache import Progress, silent
from kvbench.targets.existing import ExistingCluster
from kvbench.targets.launch import check_startable
from kvbench.targets.spec import TargetSpec, TargetSpecError, parse_target
from kvbench.targets.spec_text import PASSWORD
from kvbench.targets.zookeeper import default_heap_bytes

FREE_BYTES_MIN = 512 << 20
FILES_BESIDE_CONNECTIONS = 128
"""Libraries, logs, results and pipes of kvbench, or the data files of a server."""
DATA_FACTOR = 3
"""A store keeps a written value in its log, its data file and often a snapshot."""
BYTES_BESIDE_A_KEY = 300
"""In a store's memory, with each key and its value: at least so much in all three."""
LEASES = (Kind.LEASE_GRANT, Kind.LEASE_KEEP_ALIVE, Kind.LEASE_REVOKE)


def parse_targets(texts: Sequence[str], options: Sequence[str] = ()) -> tuple[Target, ...]:
    """The targets with labels that tell them apart. ``options``: what each was given by, if that was not --target.

    Raises ConfigError.
    """
    targets: list[Target] = []
    for text, option in zip(texts, options or ["--target"] * len(texts), strict=True):
        try:
            spec = parse_target(text)
        except TargetSpecError as error:
            remedy = f": {error.remedy}" if error.remedy else ""
            raise ConfigError(f"{option} {hide_password(text)}: {error.what}{remedy}") from None
        shown = spec.name or hide_password(text)
        label = re.sub(r"[^A-Za-z0-9.]+", "-", shown).strip("-")[:60] or spec.kind
        taken = {target.label for target in targets}
        number = 2
        unique = label
        while unique in taken:
            unique = f"{label}-{number}"
            number += 1
        targets.append(Target(shown, spec, unique))
    return tuple(targets)


def hide_password(text: str) -> str:
    """A target's text without the password it may hold."""
    text = re.sub(r"(://[^\s:/?]+:)[^\s/?]*@", r"\1(hidden)@", text)
    return PASSWORD.sub(r"\1(hidden)", text)


def check_all(request: RunRequest, progress: Progress = silent) -> list[str]:
    """Refuse what cannot work: ConfigError, TargetError or RunFailure. Returns warnings. Builds servers, if asked."""
    check_runnable(request, progress)
    check_snapshot(request)
    if request.workload.placing is not None:
        for line in pods_memory.estimates(request.workload.placing, request.targets):
            progress(line)
    check_folder(request.out)
    return check_disk(request) + check_memory(request)


def check_runnable(request: RunRequest, progress: Progress = silent) -> None:
    """Refuse targets that cannot be started or reached, and plans that they cannot carry out."""
    for target in request.targets:
        check_cpus(f"--target {target.text}: cpus=", target.spec.cpus)
        check_engine(request.engine, request.processes, target)
        placing = request.workload.placing
        if request.workload.plan.check and placing is None and request.engine != "fast":
            raise ConfigError("check = true needs the fast engine, which keeps the history: leave --engine out")
        if request.workload.plan.replay and (request.engine != "fast" or request.workload.plan.threads > 1):
            raise ConfigError("a recording is replayed by one thread: leave out --engine and --load-threads")
        if request.workload.plan.replay and request.workload.plan.check:
            raise ConfigError("a recording cannot be checked for consistency")
        check_plan(request.workload.plan, target)
        problem = (
            memory.why_not(target.spec, request.workload.placing)
            or why_not(request.workload.faults, target.spec)
            or settings.why_not(target.spec, request.workload.placing)
            or (following.why_not(target.spec, placing) if request.workload.plan.check and placing is not None else "")
        )
        if problem:
            raise ConfigError(f"--target {target.text}: {problem}")
    plan = request.workload.plan
    connections = plan.connections + watch_connections(plan, 0, 1)
    allow_connections(connections)
    from_one_host = connections if request.pool is None else request.pool.connections_from_one_host(connections)
    for target in request.targets:
        if check_startable(target.spec, progress) is None:
            # Asks every member for its version: one that does not answer, or a certificate that cannot be read.
            cluster = ExistingCluster(target.spec)
            try:
                cluster.require_connections(from_one_host)
            finally:
                cluster.stop()


def check_engine(engine: str, processes: int, target: Target) -> None:
    """Refuse a target that the engine cannot reach. Raises ConfigError."""
    spec = target.spec
    if engine == "grpcio":
        if spec.store_kind.protocol != "etcd":
            raise ConfigError(f"--target {target.text}: the grpcio engine supports etcd only; leave --engine out")
        return
    if processes != 1:
        raise ConfigError("--processes is for --engine grpcio; the fast engine has --load-threads")


def check_plan(plan: Plan, target: Target) -> None:
    """Refuse a plan that this kind of target cannot carry out. Raises ConfigError."""
    mixes = [plan.operations, *(phase.operations for phase in plan.phases)]
    leases = any(operation.kind in LEASES for mix in mixes for operation in mix)
    if target.spec.store_kind.leases_are_sessions and leases and plan.clients != plan.connections:
        raise ConfigError(
            f"--target {target.text}: on ZooKeeper a lease is a session and a session is a connection: set"
            f" load.connections ({plan.connections:,}) equal to load.clients ({plan.clients:,})"
        )
    if target.spec.store_kind.hierarchical:
        check_path(plan.keys.prefix, target)
    if plan.max_rate_ops_s and target.spec.kind not in STORE_KINDS:
        raise ConfigError(f"--target {target.text}: --max-rate caps requests to a store; use --set store.pods_s=...")
    if not target.spec.is_local and not plan.keys.prefix.endswith("/"):
        raise ConfigError(
            f'--target {target.text}: on a cluster that kvbench did not start, keys.prefix ("{plan.keys.prefix}") has'
            " to end in /, so that it holds nobody else's keys: --set keys.prefix=kvbench/ (and keys.size_bytes to fit)"
        )


def check_path(prefix: str, target: Target) -> None:
    """Refuse a prefix that no znode can have. Raises ConfigError."""
    names = prefix.removeprefix("/").split("/")
    if prefix == "/" or "" in names[:-1] or "." in names or ".." in names:
        raise ConfigError(
            f'--target {target.text}: keys.prefix "{prefix}" is not a valid ZooKeeper path (no part may be empty, . or'
            " ..): --set keys.prefix=kvbench/"
        )


def allow_connections(connections: int) -> None:
    """Have this process, and the servers that it starts, open so many connections. Raises ConfigError."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    needed = connections + FILES_BESIDE_CONNECTIONS
    if soft == resource.RLIM_INFINITY or needed <= soft:
        return
    if hard != resource.RLIM_INFINITY and needed > hard:
        raise ConfigError(
            f"{connections:,} connections need {needed:,} open files, but this process is limited to {hard:,} (ulimit"
            " -Hn): raise that limit, or use fewer: --set load.connections=..."
        )
    resource.setrlimit(resource.RLIMIT_NOFILE, (needed, hard))


def check_folder(out: Path) -> None:
    """The results' folder can be made and written to, and is empty. Raises RunFailure.

    What servers that did not start have left, their logs, is removed: after a failed start the same folder does again.
    """
    try:
        out.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryFile(dir=out):
            pass
        entries = list(out.iterdir())
        taken = not all(is_failed_start(entry) for entry in entries)
        if not taken:
            for entry in entries:
                shutil.rmtree(entry)
    except OSError as error:
        raise RunFailure(
            ExitCode.BAD_CONFIGURATION,
            f"cannot write results to {out}: {error.strerror}",
            "give another folder with --out",
        ) from None
    if taken:
        raise RunFailure(
            ExitCode.BAD_CONFIGURATION,
            f"{out} is not empty, and results are never overwritten",
            "give another folder with --out",
        )


def is_failed_start(folder: Path) -> bool:
    """Whether a run's folder holds nothing but logs of servers."""
    inside = [path.relative_to(folder) for path in folder.rglob("*")]
    return (
        bool(re.match(r"r\d{2,}-", folder.name))
        and folder.is_dir()
        and Path("servers") in inside
        and all(
            path == Path("servers") or (path.parent == Path("servers") and path.suffix == ".log") for path in inside
        )
    )


def bytes_bounded(plan: Plan) -> int:
    """Bytes of keys and values that the plan's counts allow; phases ended by time alone are not in it."""
    each = plan.keys.size_bytes + plan.values.bytes_max
    return each * (plan.preload + sum(phase.count for phase in plan.phases))


def check_disk(request: RunRequest) -> list[str]:
    """Refuse a disk that is too full to begin; warn of one that counts might fill. Raises RunFailure."""
    free = shutil.disk_usage(request.out).free
    local = [target for target in request.targets if target.spec.is_local]
    shown = f"{free / (1 << 30):.1f} GiB free in {request.out}"
    if free < FREE_BYTES_MIN:
        raise RunFailure(
            ExitCode.BAD_CONFIGURATION,
            f"only {shown}, too little for servers' data and results",
            "free space there, or give a folder on another disk with --out",
        )
    members = max((target.spec.members for target in local), default=0)
    needed = DATA_FACTOR * members * bytes_bounded(request.workload.plan)
    if needed > free:
        return [f"{shown}, while the workload's counts may need {needed / (1 << 30):.1f} GiB on this machine"]
    return []


def keys_bounded(plan: Plan) -> int:
    """Different keys that the plan's counts allow; phases ended by time alone are not in it."""
    return min(plan.keys.count, plan.preload + sum(phase.count for phase in plan.phases))


def check_memory(request: RunRequest) -> list[str]:
    """Warn where the servers started here may need more memory than there is, or a JVM more than its heap."""
    plan = request.workload.plan
    each = plan.keys.size_bytes + plan.values.bytes_max + BYTES_BESIDE_A_KEY
    needed = keys_bounded(plan) * each
    free = machine.memory()
    found = []
    for target in request.targets:
        if not target.spec.is_local:
            continue
        heap = (target.spec.heap_bytes or default_heap_bytes()) if _has_heap(target.spec) else 0
        if needed * target.spec.members > free.available_bytes:
            limit = " (a control group's limit)" if free.limit_bytes else ""
            found.append(
                f"{target.text} may need {needed * target.spec.members / (1 << 30):.1f} GiB of memory for its keys,"
                f" but only {free.available_bytes / (1 << 30):.1f} GiB are free{limit}"
            )
        elif heap and needed > heap:
            found.append(
                f"{target.text} may need {needed / (1 << 30):.1f} GiB for its keys, but its heap has"
                f" {heap / (1 << 30):.1f} GiB: give it more with heap="
            )
    return found


def _has_heap(spec: TargetSpec) -> bool:
    """Whether it gets a heap from kvbench."""
    return spec.store_kind.runs_on_jvm and not spec.command


def check_cpus(option: str, cpus: Sequence[int]) -> None:
    """Refuse cores that this process may not use. Raises ConfigError, which names ``option``."""
    allowed = os.sched_getaffinity(0)
    missing = [cpu for cpu in cpus if cpu not in allowed]
    if missing:
        named, usable = ", ".join(map(str, missing)), ", ".join(map(str, sorted(allowed)))
        raise ConfigError(f"{option}: no core {named}; this process may use {usable}")
