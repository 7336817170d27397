"""One etcd's log, backups and metrics after a known sequence of requests."""

import shutil
from pathlib import Path

import pytest

from kvbench.admin.etcd_maintenance import EtcdMaintenance
from kvbench.targets import launch
from kvbench.targets.spec import parse_target
from kvbench.wire.proto import messages, methods
from tests.record.sources import client_of, lease_value, save_backup, save_metrics

START_S = 1_700_000_000
SECRET = b"hunter2-" * 10
LEASE, POD = b"/registry/leases/kube-node-lease/payroll-node", b"/registry/pods/payroll/payroll-web"
ODD_KEYS = (
    b"/registry/secrets/payroll/payroll-login", b"/registry/payroll.example/payrolls/payroll", b"payroll",
    b"payroll/\xff\0//..", b"/payroll/",
)  # fmt: skip


def write_if(etcd: EtcdMaintenance, key: bytes, revision: int, value: bytes | None) -> int:
    """A put or delete as kube-apiserver sends it. Returns the store's revision."""
    write = {"request_put": {"key": key, "value": value}} if value else {"request_delete_range": {"key": key}}
    compare = {"key": key, "target": "MOD", "mod_revision": revision}
    request = messages.TxnRequest(compare=[compare], success=[write], failure=[{"request_range": {"key": key}}])
    return etcd._call(methods.TXN, request, "writing").header.revision


def make_sources(target: str, folder: Path) -> Path:
    """By the lease's clock, ten seconds pass between first.db and second.db."""
    server = launch.start(parse_target(target), folder / "servers")
    try:
        with client_of(server) as etcd:
            for key in ODD_KEYS:
                write_if(etcd, key, 0, SECRET)
            save_backup(etcd, folder / "first.db")
            save_metrics(server, folder / "first.txt")
            renewed = write_if(etcd, LEASE, 0, lease_value(START_S))
            revision = created = write_if(etcd, POD, 0, SECRET)
            for second in range(1, 10):
                revision = write_if(etcd, POD, revision, SECRET * 300)
                renewed = write_if(etcd, LEASE, renewed, lease_value(START_S + second))
                etcd.catch_up()
            write_if(etcd, POD, created, SECRET)
            write_if(etcd, POD, revision, None)
            etcd._call(methods.LEASE_GRANT, messages.LeaseGrantRequest(ID=7, TTL=3600), "granting")
            etcd._call(methods.PUT, messages.PutRequest(key=b"/registry/events/payroll/x", lease=7), "writing")
            etcd._call(methods.LEASE_REVOKE, messages.LeaseRevokeRequest(ID=7), "revoking")
            etcd.compact(2)
            renewed = write_if(etcd, LEASE, renewed, lease_value(START_S + 10))
            save_backup(etcd, folder / "second.db")
            save_metrics(server, folder / "second.txt")
            etcd.compact(renewed)
            save_backup(etcd, folder / "compacted.db")
        server.keep_data = True
    finally:
        server.stop()
    shutil.move(server.members[0].data_folder / "data", folder / "data")
    for segment in folder.rglob("*.wal"):
        with segment.open("r+b") as file:
            file.truncate(1 << 20)  # The rest is preallocated zeros.
    return folder


@pytest.fixture(scope="session")
def sources(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return make_sources("etcd", tmp_path_factory.mktemp("sources"))
