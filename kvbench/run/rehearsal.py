"""``--data``: start the cluster from a copy of the user's own snapshot."""

from pathlib import Path
from textwrap import shorten

from kvbench.admin.contract import AdminError
from kvbench.config.source import ConfigError
from kvbench.faults.actions.upgrade import Upgrade, server_after
from kvbench.maintenance.snapshots import is_etcd_snapshot, missing_tool, snapshot_status
from kvbench.run.request import RunRequest, Target
from kvbench.store_kinds import ETCD, store_kind
from kvbench.targets.cache import Progress
from kvbench.targets.cluster import LocalCluster
from kvbench.targets.found import find_all
from kvbench.targets.running import RunningTarget, TargetError
from kvbench.targets.versions import minor_version


def check_snapshot(request: RunRequest) -> None:
    """Refuse a snapshot that one of the targets cannot start from. Raises ConfigError."""
    if request.data is None:
        return
    changes_version = any(isinstance(fault.action, Upgrade) for fault in request.workload.faults)
    for target in request.targets:
        try:
            problem = _why_not(request.data, target, changes_version)
        except OSError as error:
            problem = f"cannot read it: {error.strerror}"
        if problem:
            raise ConfigError(f"--data {request.data}: {problem}")


def _why_not(path: Path, target: Target, changes_version: bool) -> str:
    spec, kind = target.spec, store_kind(target.spec.kind)
    if not spec.is_local:
        return f"kvbench never restores into a cluster that it did not start ({target.text}): use --target etcd"
    if kind.protocol != ETCD.protocol or spec.command:
        return f"{target.text} cannot start from a snapshot: etcd and raft can"
    is_etcd = is_etcd_snapshot(path)
    if is_etcd and kind is not ETCD:
        return "this is a snapshot of etcd: use --target etcd"
    if kind is ETCD and not is_etcd:
        return "this is not an etcd snapshot: save one with `etcdctl snapshot save`, or unpack it if it is compressed"
    if is_etcd and changes_version and not (spec.version or spec.binary):
        return "say which version your cluster runs now, as in --target 'etcd?members=3,version=3.5.35'"
    server = server_after((), spec)
    if problem := missing_tool(server, bump=False):
        return problem
    try:
        # Only newer tools report the version of a snapshot.
        version = snapshot_status(next(iter(find_all("etcdutl")), server) if is_etcd else server, path).version
    except TargetError as error:
        return f"{error.remedy} ({shorten((error.log_tail or error.what).splitlines()[-1], 120)})"
    if minor_version(version) > minor_version(server.version):
        return f"etcd {server.version} cannot read this snapshot of etcd {version}: set version= to that minor version"
    return ""


def load_snapshot(path: Path, cluster: RunningTarget, prefix: str, progress: Progress) -> None:
    """Replace a new cluster's data by the snapshot, which is only read. Raises TargetError or AdminError."""
    from kvbench.maintenance.etcd_api import EtcdApiOperator
    from kvbench.maintenance.stores import operator_of

    assert isinstance(cluster, LocalCluster)
    operator = operator_of(cluster)
    assert isinstance(operator, EtcdApiOperator)
    progress(f"restoring {path} ({path.stat().st_size / 1e6:,.1f} MB) into every member")
    operator.restore(path)
    with operator.client(*operator.addresses) as client:

        def serves() -> bool:
            # With authentication or an alarm, the cluster would never count as healthy.
            try:
                client.catch_up()
                alarms = client.alarms()
            except AdminError as error:
                if "user name is empty" not in str(error.__cause__):
                    return False
                raise TargetError(
                    f"{path} has authentication enabled",
                    "restore it into a scratch etcd, run `etcdctl auth disable` there, and save a snapshot of that",
                ) from error
            if alarms:
                raise TargetError(f"{path} has the alarm {alarms[0]}", "save a snapshot after `etcdctl alarm disarm`")
            return True

        operator.wait_until("the restored cluster to serve", serves)
        operator.wait_until_healthy()
        if taken := client.count_keys(prefix):
            raise TargetError(
                f'{path} already has {taken:,} keys under the workload\'s prefix "{prefix}"',
                "choose another prefix: --set keys.prefix=rehearsal/",
            )
        progress(f"restored {client.count_keys(''):,} keys at revision {client.revision():,}")
