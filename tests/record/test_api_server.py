"""Traffic of the real kube-apiserver on etcd: recorded from every source, and compared with ``k8s-control-plane``."""

import json
import re
import shutil
import subprocess
import sys
import time
from collections import defaultdict
from contextlib import closing
from pathlib import Path
from statistics import mean

import pytest

from kvbench.config.pods_run import load_any_pods
from kvbench.load.recording import read_recording
from kvbench.record.log_history import read_log
from kvbench.targets import launch
from kvbench.targets.found import find_all
from kvbench.targets.kubernetes import LocalKubernetes
from kvbench.targets.kubernetes_api import Caller
from kvbench.targets.spec import parse_target
from tests.record.hollow import PODS, HollowCluster, call
from tests.record.sources import client_of, everything_written, record, requests, save_backup, save_metrics

pytestmark = [pytest.mark.slow, pytest.mark.long]

NODES, DURATION_S, PODS_S = 50, 30, 1
LEASE_S = 10
STATUS_S = 30
"""A tenth of a kubelet's period, on both sides, so that every node reports once."""
POLICY = {"apiVersion": "audit.k8s.io/v1", "kind": "Policy", "rules": [{"level": "Metadata"}]}


@pytest.fixture(scope="module")
def real(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder with etcd's data, the audit log, and backups and metrics from before and after the load."""
    if not find_all("kubernetes"):
        pytest.skip("kube-apiserver is not installed: kvbench servers install kubernetes")
    folder = tmp_path_factory.mktemp("real")
    (folder / "policy.json").write_text(json.dumps(POLICY))
    audit = [f"--audit-policy-file={folder}/policy.json", f"--audit-log-path={folder}/audit.log"]
    command = LocalKubernetes._api_server_command
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(LocalKubernetes, "_api_server_command", lambda *arguments: command(*arguments) + audit)
        cluster = launch.start(parse_target("kubernetes?store=etcd"), folder / "servers")
    try:
        with closing(Caller(cluster.access)) as caller, client_of(cluster.store) as etcd:

            def save(name: str) -> None:
                save_backup(etcd, folder / f"{name}.db")
                save_metrics(cluster.store, folder / f"{name}.etcd")
                (folder / f"{name}.api").write_bytes(caller.call("GET", "/metrics")[1])

            secret = {"metadata": {"name": "payroll-login"}, "stringData": {"password": "hunter2"}}
            call(caller, "POST", "/api/v1/namespaces/default/secrets", secret)
            hollow = HollowCluster(cluster.access, NODES)
            save("before")
            caller.get(f"{PODS}?limit=77")
            time.sleep(1)  # Heartbeats have whole seconds, and the API server does not write an unchanged status.
            hollow.run(DURATION_S, LEASE_S, STATUS_S, PODS_S)
            time.sleep(1)  # The scheduler writes its events in the background.
            save("after")
        shutil.copytree(
            cluster.store.members[0].data_folder / "data", folder / "data", ignore=shutil.ignore_patterns("*.tmp")
        )
    finally:
        cluster.stop()
    return folder


def test_the_log_and_the_audit_log_give_every_request_and_no_name(real: Path, tmp_path: Path) -> None:
    arguments = "--wal", real / "data", "--audit-log", real / "audit.log"
    summary = record(tmp_path, *arguments, "--uncached-lists")
    assert requests(summary)["nodes", "create"] == NODES
    assert 77 in set(read_recording(tmp_path / "recorded.parquet").select("list")["limit"])
    assert not re.search("hunter2|payroll|hollow|default|kube-", everything_written(tmp_path) + str(summary))
    whole = requests(record(tmp_path, *arguments, "--duration", "1h"))
    assert whole["secrets", "create"] == 1
    assert whole["pods", "get"] >= 3 * PODS_S * DURATION_S and whole["pods", "list"] == 0


@pytest.mark.parametrize("server", ["api", "etcd"])
def test_backups_and_metrics_give_the_requests_between_them(real: Path, tmp_path: Path, server: str) -> None:
    backups = "--backup", real / "before.db", "--backup", real / "after.db"
    metrics = "--metrics", real / f"before.{server}", "--metrics", real / f"after.{server}"
    found = requests(record(tmp_path, *backups, *metrics, "--duration", "30s"))
    assert (found["nodes", "update"], found["pods", "create"]) == (NODES, PODS_S * DURATION_S)
    assert sum(count for (_, verb), count in found.items() if verb == "get") >= 3 * PODS_S * DURATION_S


def sizes_by_request(data: Path) -> dict[tuple[str, str], list[int]]:
    """The value sizes of all writes about nodes and pods, by resource and verb."""
    sizes = defaultdict(list)
    for write in read_log(data, print).writes:
        if found := re.match(rb"/registry/(leases(?=/kube-node-lease)|minions|pods|events)/", write.key):
            sizes[found[1].decode(), write.verb].append(write.value_bytes)
    return sizes


def test_the_control_plane_workload_writes_what_the_api_server_writes(real: Path, tmp_path: Path) -> None:
    """``pytest -s`` prints the comparison."""
    assert load_any_pods("k8s-control-plane").store.lease_s == LEASE_S
    settings = {
        "nodes.node.count": NODES, "pods.pod.count": NODES, "store.pods_s": PODS_S, "store.duration_s": DURATION_S,
        "store.node_status_s": STATUS_S, "store.restart_s": 0,
    }  # fmt: skip
    ended = subprocess.run(
        [sys.executable, "-m", "kvbench", "run", "k8s-control-plane", "--target=etcd", "--keep-data", "--json",
         f"--out={tmp_path}", *(f"--set={key}={value}" for key, value in settings.items())],
        check=True, capture_output=True,
    )  # fmt: skip
    theirs, ours = sizes_by_request(real / "data"), sizes_by_request(next(tmp_path.rglob("wal")))
    del ours["pods", "create"][:NODES]  # the fill
    compared = sorted({*theirs, *ours})
    for request in compared:
        figures = (f"{len(side[request]):4} of {mean(side[request] or [0]):6.0f} bytes" for side in (theirs, ours))
        print("{:8}{:9} kube-apiserver {}   kvbench {}".format(*request, *figures))
    for request in compared:
        if request[1] != "conflict":  # Those depend on how far the API server's cache lags.
            assert len(ours[request]) == pytest.approx(len(theirs[request]), rel=0.1), request
    for resource in ("leases", "minions", "pods", "events"):
        real_size, size = (mean(side[resource, "create"] + side[resource, "update"]) for side in (theirs, ours))
        assert size == pytest.approx(real_size, rel=0.2), resource
    audited = requests(record(tmp_path, "--wal", real / "data", "--audit-log", real / "audit.log", "--duration=1h"))
    gets = json.loads(ended.stdout)["runs"][-1]["operations"]["get"]["completed"]
    print(f"pods    get       kube-apiserver {audited['pods', 'get']}   kvbench {gets}")
    assert gets == pytest.approx(audited["pods", "get"], rel=0.1)
