"""From a target's spec to servers that answer."""

from dataclasses import replace
from pathlib import Path

from kvbench.targets import builds, own
from kvbench.targets.cache import Progress, silent
from kvbench.targets.cluster import START_TIMEOUT_S, LocalCluster
from kvbench.targets.commands import require_runnable
from kvbench.targets.etcd import LocalEtcd
from kvbench.targets.existing import ExistingCluster
from kvbench.targets.found import GIVEN, KUBE_APISERVER, FoundServer, found_at, kube_version
from kvbench.targets.kubernetes import LocalKubernetes, store_of
from kvbench.targets.kubernetes_files import read_configuration
from kvbench.targets.memory import InMemory
from kvbench.targets.raft import EARLIER_RELEASES, LocalRaft, built_in
from kvbench.targets.running import RunningTarget, TargetError
from kvbench.targets.servers import find_server, versions_with_fsync_off
from kvbench.targets.settings import settings_of
from kvbench.targets.spec import KUBERNETES, MEMORY, TargetSpec
from kvbench.targets.versions import has_unsafe_no_fsync
from kvbench.targets.zookeeper import LocalZookeeper

FIRST_START_TIMEOUT_S = 600.0
CLUSTERS: dict[str, type[LocalCluster]] = {"etcd": LocalEtcd, "zookeeper": LocalZookeeper, "raft": LocalRaft}
"""By kind of store."""


def check_startable(spec: TargetSpec, progress: Progress = silent) -> FoundServer | None:
    """The server that ``start`` would start, without starting it; None for an existing cluster.

    Builds the server if ``spec`` says how. Raises TargetError when it is not on this machine, or its version cannot do
    what ``spec`` asks for. Call it for all targets of a run before the first one starts.
    """
    if not spec.is_local:
        return None
    if spec.command:
        return own.find_program(spec, builds.build(spec, progress))
    if spec.kind == KUBERNETES:
        return _control_plane(spec, progress)
    if spec.binary:
        server = _given(spec, progress)
    elif spec.store_kind.built_in or spec.kind == MEMORY:
        server = built_in("" if spec.version in EARLIER_RELEASES else spec.version)
    else:
        server = find_server(spec.kind, spec.version)
    if spec.kind == "etcd" and not spec.fsync and not has_unsafe_no_fsync(server.version):
        raise TargetError(
            f"etcd {server.version} does not support fsync=off: --unsafe-no-fsync was added in 3.4.10",
            versions_with_fsync_off(),
        )
    if spec.kind != MEMORY:
        settings_of(spec, server.version)
    return server


def _control_plane(spec: TargetSpec, progress: Progress) -> FoundServer:
    """kube-scheduler, which may be the user's own, and kube-apiserver. Their store is looked for, too."""
    check_startable(store_of(spec), progress)
    if spec.config:
        read_configuration(spec.config)
    if not spec.binary:
        return find_server(KUBERNETES, spec.version)
    built = builds.build(spec, progress)
    path = built.folder / spec.binary
    require_runnable(path)
    version = kube_version(path)
    if not version:
        raise TargetError(
            f"{path} {'is not a kube-scheduler that reports its version' if path.exists() else 'does not exist'}",
            "give the path of the kube-scheduler binary",
        )
    builds.claim(path, spec)
    said = f"{version}-{built.commit[:10]}" if built.commit else version
    return FoundServer(KUBERNETES, said, GIVEN, (path, _api_server_for(path, spec.version)))


def _api_server_for(scheduler: Path, version: str) -> Path:
    """The kube-apiserver beside a user's scheduler, unless there is none or ``version`` asks for another."""
    for beside in (scheduler.with_name(KUBE_APISERVER), scheduler.resolve().with_name(KUBE_APISERVER)):
        if (found := kube_version(beside)) and version in ("", found):
            return beside
    try:
        return find_server(KUBERNETES, version).paths[1]
    except TargetError as error:
        raise TargetError(
            f"there is no matching {KUBE_APISERVER} beside {scheduler}, and {error.what}",
            f"put one there, or: {error.remedy}",
        ) from None


def _given(spec: TargetSpec, progress: Progress) -> FoundServer:
    """The server at the path that the user gave."""
    built = builds.build(spec, progress)
    path = built.folder / spec.binary
    require_runnable(path)
    server = found_at(spec.kind, path)
    if server is None:
        what = (
            f"{'does not contain' if spec.store_kind.runs_on_jvm else 'is not'} a build of {spec.store_kind.title}"
            " that reports its version"
        )
        raise TargetError(
            f"{path} {what if path.exists() else 'does not exist'}",
            "for another program that speaks the protocol, use command=... with {port} and {data}"
            if path.is_file()
            else "give the path of the etcd binary, or of the folder with ZooKeeper's jars",
        )
    builds.claim(path, spec)
    return replace(server, version=f"{server.version}-{built.commit[:10]}") if built.commit else server


def start(
    spec: TargetSpec, folder: Path, progress: Progress | None = None, timeout_s: float = START_TIMEOUT_S
) -> RunningTarget:
    """Start the target's servers with fresh data below ``folder``, or reach the existing cluster.

    Returns when it answers and has a leader. Whatever goes wrong, Ctrl-C included, no process and no data is left;
    logs stay in ``folder``. Raises TargetError, with the servers' last log lines.
    """
    server = check_startable(spec)
    if server is None:
        return ExistingCluster(spec)
    if spec.kind == MEMORY:
        return InMemory(spec, server.version)
    if spec.command:
        cluster: LocalCluster = own.OwnProgram(spec, server, folder, builds.build(spec))
        cluster.start(progress or silent, max(timeout_s, own.START_TIMEOUT_S))
        return cluster
    if spec.kind == KUBERNETES:
        store = start(store_of(spec), folder, progress, timeout_s)
        assert isinstance(store, LocalCluster)  # Never an existing one.
        plane = LocalKubernetes(spec, server, store, folder)
        plane.start(progress or silent)
        return plane
    cluster = CLUSTERS[spec.kind](spec, server, folder)
    if spec.store_kind.built_in:
        # The first start compiles its machine code, which takes a minute or more.
        timeout_s = max(timeout_s, FIRST_START_TIMEOUT_S)
    cluster.start(progress or silent, timeout_s)
    return cluster
