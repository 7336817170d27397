"""Faults and node events beneath the real kube-apiserver and kube-scheduler."""

import json
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

import psutil
import pytest

from kvbench.admin.credentials import NOBODY
from kvbench.admin.etcd_maintenance import EtcdMaintenance
from kvbench.control.reading import PODS, of_etcd
from kvbench.kubernetes.tally import Tally
from kvbench.wire.stored_pod import node_of
from tests.kubernetes.test_placing import run
from tests.maintenance.test_procedures import require

MS = 1_000_000


def test_the_node_is_read_from_a_stored_pod() -> None:
    def field(number: int, content: bytes) -> bytes:
        return bytes([number << 3 | 2, len(content)]) + content

    def stored(spec: bytes) -> bytes:
        return b"k8s\0" + field(1, field(2, b"Pod")) + field(2, field(1, field(1, b"web")) + field(2, spec))

    assert node_of(stored(field(3, b"Always") + field(10, b"node-7"))) == "node-7"
    assert node_of(stored(field(3, b"Always"))) == ""


def test_the_timeline_has_placed_pods_and_failed_creations() -> None:
    tally = Tally("measure", ("create", "pod"), 100 * MS)
    tally.done(0, 100 * MS, 100 * MS, 110 * MS)
    tally.done(1, 100 * MS, 100 * MS, 175 * MS)
    tally.failed(0, 14, 120 * MS, 190 * MS)
    rows = tally.take_timeline(1, deadline_ns=50 * MS)
    assert rows[["operation", "code", "due", "step", "late"]].tolist() == [(1, 0, 0, 7, 1), (1, 14, 2, 9, 0)]
    assert not len(tally.take_timeline(1, deadline_ns=50 * MS))


def measured(folder: Path, workload: str) -> Any:
    done = run(folder, workload, "--target", "kubernetes", "--set", "store.pods_s=5", "--set", "check=true")
    assert done.returncode == 0, done.stderr
    result = json.loads(done.stdout)["runs"][0]
    assert result["check"]["verdict"] == "ok" and result["check"]["keys"] > 0
    listing = result["scheduling"]["listing"]
    assert listing["stored"] > 0 and listing["unlisted"] == listing["phantom"] == listing["stale"] == 0
    return result


@pytest.mark.slow
@pytest.mark.long
def test_placing_resumes_after_the_api_server_was_cut_off(kubernetes: str, tmp_path: Path) -> None:
    (fault,) = measured(tmp_path, "k8s-cut-off")["faults"]
    assert fault["operations"]["pod"]["unavailable_to_s"] is not None and fault["helper_cores"]["relay"] > 0


@pytest.mark.slow
@pytest.mark.long
def test_new_nodes_get_pods_and_those_of_drained_nodes_are_replaced(kubernetes: str, tmp_path: Path) -> None:
    scheduling = measured(tmp_path, "k8s-scale-and-drain")["scheduling"]
    joined, drained = scheduling["events"]
    assert joined["first_pod_s"] is not None and drained["replaced"] == drained["pods"] > 0
    assert scheduling["listing"]["stored"] == scheduling["created"]


@pytest.mark.slow
@pytest.mark.long
def test_the_check_counts_what_a_restore_rolled_back(kubernetes: str, tmp_path: Path) -> None:
    require("etcdutl", "3.7")
    assert measured(tmp_path, "k8s-restore")["check"]["rolled_back_writes"] > 0


def store_addresses() -> list[str]:
    """Those of the API server that this test started."""
    flag = "--etcd-servers=http://"
    with suppress(psutil.Error):
        arguments = [each for child in psutil.Process().children(recursive=True) for each in child.cmdline()]
        return [each.removeprefix(flag) for each in arguments if each.startswith(flag)]
    return []


@pytest.mark.slow
@pytest.mark.long
def test_the_check_finds_a_pod_that_was_deleted_behind_the_api_server(kubernetes: str, tmp_path: Path) -> None:
    options = ("--set", "check=true", "--set", "store.pods_s=5", "--set", "store.duration_s=10")
    with ThreadPoolExecutor() as pool:
        running = pool.submit(run, tmp_path, "my.toml", "--target", "kubernetes", *options)
        while not (addresses := store_addresses()):
            assert not wait([running], timeout=0.5).done, running.result().stderr
        while not (bound := [key for key, value, *_ in of_etcd(addresses, PODS) if node_of(value)]):
            assert not wait([running], timeout=0.5).done, running.result().stderr
        with closing(EtcdMaintenance(addresses, NOBODY, 30)) as store:
            store.delete(bound[0])
    done = running.result()
    assert done.returncode == 4 and f"{bound[0]} vanished" in done.stderr, done.stderr
    assert json.loads(done.stdout)["runs"][0]["check"]["lost_keys"] == 1
