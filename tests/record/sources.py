"""Makes the recorder's inputs with a real etcd, and runs the command."""

import json
from collections import Counter
from contextlib import closing
from pathlib import Path
from typing import Any

import pyarrow.parquet as pq
from click.testing import CliRunner

from kvbench.admin.credentials import NOBODY
from kvbench.admin.etcd_maintenance import EtcdMaintenance
from kvbench.cli.commands import kvbench
from kvbench.record.messages import Envelope, Lease, LeaseSpec, Timestamp
from kvbench.targets.asking import http_get
from kvbench.targets.running import RunningTarget

TIMEOUT_S = 60.0


def client_of(etcd: RunningTarget) -> closing[EtcdMaintenance]:
    return closing(EtcdMaintenance(etcd.addresses_for_load(), NOBODY, TIMEOUT_S))


def save_backup(client: EtcdMaintenance, path: Path) -> None:
    path.write_bytes(b"".join(client.snapshot(TIMEOUT_S)))


def save_metrics(etcd: RunningTarget, path: Path) -> None:
    attempts = (http_get(etcd.members[0].address, "/metrics") for _ in range(10))
    path.write_text(next(filter(None, attempts)))


def record(folder: Path, *arguments: object) -> dict[str, Any]:
    """``kvbench record --json`` into folder/recorded.toml. Raises ConfigError."""
    options = [*map(str, arguments), "--json", "--force", "--out", str(folder / "recorded.toml")]
    result = CliRunner().invoke(kvbench, ["record", *options], catch_exceptions=False)
    assert result.exit_code == 0, result.output
    return json.loads(result.stdout)


def everything_written(folder: Path) -> str:
    """The files' bytes, and the table's content without compression."""
    table = pq.read_table(folder / "recorded.parquet")
    return f"{[path.read_bytes() for path in folder.iterdir()]} {table.to_pydict()} {table.schema.metadata}"


def requests(summary: dict[str, Any]) -> Counter[tuple[str, str]]:
    """The number of requests by resource and verb."""
    return Counter({(row["resource"], row["verb"]): row["requests"] for row in summary["traffic"]})


def lease_value(time_s: int) -> bytes:
    """A Kubernetes lease with nothing but its ``renewTime``."""
    spec = LeaseSpec(renew_time=Timestamp(seconds=time_s).SerializeToString())
    return b"k8s\0" + Envelope(raw=Lease(spec=spec.SerializeToString()).SerializeToString()).SerializeToString()
