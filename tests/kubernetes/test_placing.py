"""Pods placed by the real kube-scheduler, as `kvbench run` has it."""

import json
import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from kvbench.artifact.raw import read_all
from tests.targets.waiting import eventually, is_gone

pytestmark = pytest.mark.slow
ROOT = Path(__file__).parents[2]
WORKLOAD = """
question = "Where do pods go?"

[store]
object_bytes = 2000
pods_at_once = 50

[[nodes]]
name = "node"
count = 20
allocatable = {cpu = "2", memory = "8Gi"}
labels = {"topology.kubernetes.io/zone" = ["a", "b"]}

[[pods]]
name = "web"
count = 150
labels = {app = "web"}
requests = {cpu = "100m", memory = "100Mi"}

[[pods.topologySpreadConstraints]]
topologyKey = "topology.kubernetes.io/zone"
labelSelector.matchLabels.app = "web"

[[pods]]
name = "big"
count = 3
namespace = "other"
requests = {cpu = "5"}
"""


def run(folder: Path, *arguments: str) -> "subprocess.CompletedProcess[str]":
    (folder / "my.toml").write_text(WORKLOAD)
    command = [sys.executable, "-m", "kvbench", "run", *arguments, "--out", str(folder / "out"), "--json"]
    environment = {**os.environ, "PYTHONPATH": str(ROOT)}
    return subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False)


@pytest.mark.parametrize("store", ["etcd", "raft"])
def test_kube_scheduler_places_pods_and_says_what_that_took(kubernetes: str, tmp_path: Path, store: str) -> None:
    done = run(tmp_path, "my.toml", "--target", f"kubernetes?store={store}")
    assert done.returncode == 0, done.stderr
    found = json.loads(done.stdout)["runs"][0]
    scheduling = found["scheduling"]
    assert found["target"]["kind"] == "kubernetes" and found["target"]["store"].startswith(store)
    assert found["operations"]["create"]["completed"] == 153 and found["operations"]["pod"]["completed"] == 150
    assert (scheduling["bound"], scheduling["checked"], scheduling["broken"]) == (150, 150, [])
    assert scheduling["use"]["pods"]["mean"] == 7.5 and scheduling["nodes"] == 20
    (unplaced,) = scheduling["unplaced"]
    assert unplaced["pods"] == 3 and "20 Insufficient cpu" in unplaced["reason"]
    assert scheduling["decisions_by_plugin"]["decision_us"] > 0 and scheduling["limit"]
    assert scheduling["requests_per_pod"] > 2
    members = {member["name"]: member for member in found["members"]}
    assert set(members) == {"m1", "kube-apiserver", "kube-scheduler"}
    assert all(member["rss_bytes_max"] > 0 and member["cpu_s"] > 0 for member in members.values())
    (artifact,) = read_all(tmp_path / "out").values()
    assert artifact.phases["measure"].completed.sum() == 303
    nodes = artifact.pod_columns
    assert nodes["cpu_requested_p50"][-1] == pytest.approx(scheduling["use"]["cpu"]["mean"], abs=0.05)
    assert nodes["node_pods_max"][0] <= nodes["node_pods_max"][-1] == scheduling["use"]["pods"]["most"]


def test_nothing_is_left_when_kvbench_is_killed(kubernetes: str, tmp_path: Path) -> None:
    (tmp_path / "my.toml").write_text(WORKLOAD)
    command = [sys.executable, "-m", "kvbench", "run", "my.toml", "--target", "kubernetes", "--out", "out"]
    log = tmp_path / "log"
    with log.open("w") as errors:
        process = subprocess.Popen(
            [*command, "--set", "store.pods_s=5"], cwd=tmp_path, env={**os.environ, "PYTHONPATH": str(ROOT)},
            stdout=subprocess.DEVNULL, stderr=errors,
        )  # fmt: skip
    try:
        assert eventually(lambda: "measure:" in log.read_text(), 240.0), log.read_text()
        names = ("etcd", "kube-apiserver", "kube-scheduler")
        marked = [pid for pid in children_of(process.pid) if any(name in command_of(pid) for name in names)]
        assert len(marked) == 3
    finally:
        process.send_signal(signal.SIGKILL)
        process.wait()
    assert eventually(lambda: all(map(is_gone, marked)))
    assert eventually(lambda: not [path for path in (tmp_path / "out").rglob("*") if path.name in ("m1", *names)])


def children_of(pid: int) -> list[int]:
    tasks = Path(f"/proc/{pid}/task").iterdir()
    return [int(child) for task in tasks for child in (task / "children").read_text().split()]


def command_of(pid: int) -> str:
    return Path(f"/proc/{pid}/cmdline").read_text()


def test_a_benchmark_of_kubernetes_own(kubernetes: str, tmp_path: Path) -> None:
    pytest.importorskip("yaml")
    pod = {"kind": "Pod", "apiVersion": "v1", "spec": {"containers": [{"name": "a", "image": "b"}]}}
    (tmp_path / "pod.yaml").write_text(json.dumps({**pod, "metadata": {"generateName": "churn-"}}))
    operations = [
        {"opcode": "createNodes", "count": 5},
        {"opcode": "createNamespaces", "prefix": "sched", "count": 2},
        {"opcode": "createPods", "count": 10, "namespace": "sched-0", "skipWaitToCompletion": True},
        {"opcode": "barrier"},
        {"opcode": "churn", "mode": "recreate", "number": 1, "intervalMilliseconds": 50, "templatePaths": ["pod.yaml"]},
        {"opcode": "createPods", "count": 40, "collectMetrics": True},
    ]
    case = {"name": "Basic", "workloadTemplate": operations, "workloads": [{"name": "small", "threshold": 10}]}
    (tmp_path / "performance-config.yaml").write_text(json.dumps([case]))
    done = run(tmp_path, "./performance-config.yaml#Basic/small", "--target", "kubernetes")
    assert done.returncode == 0, done.stderr
    found = json.loads(done.stdout)["runs"][0]
    assert found["operations"]["pod"]["completed"] == 40 and found["scheduling"]["nodes"] == 5
    assert found["scheduling"]["threshold"] == 10


def test_a_scheduler_of_ones_own_that_is_none(kubernetes: str, tmp_path: Path) -> None:
    done = run(tmp_path, "my.toml", "--target", f"kubernetes?binary={sys.executable}")
    assert done.returncode == 3 and "is not a kube-scheduler that reports its version" in done.stderr


def test_what_the_api_server_refuses_is_told(kubernetes: str, tmp_path: Path) -> None:
    done = run(tmp_path, "my.toml", "--target", "kubernetes", "--set", "pods.web.name=Not_A_Name")
    assert done.returncode == 3 and "the API server refuses" in done.stderr and "Not_A_Name" in done.stderr
