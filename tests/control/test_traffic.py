"""A cluster's traffic on real stores: filling, heartbeats, an API server that restarts, and the answer it gives."""

from contextlib import closing
from pathlib import Path

import pytest

from kvbench.config.pods_run import plan_of
from kvbench.control.engine import ControlEngine
from kvbench.ops.errors import ErrorCode
from kvbench.run.scheduling import service_levels
from kvbench.targets.found import find_all
from tests.control.placing import Start, found_in, place, workload

pytestmark = pytest.mark.slow

KINDS = ["raft", *(pytest.param(kind, marks=pytest.mark.long) for kind in ("etcd", "zookeeper") if find_all(kind))]
CLUSTER = """
[store]
connections = 2
[[nodes]]
count = 20
[[pods]]
count = 40
requests = {cpu = "1"}
"""


@pytest.mark.parametrize("kind", KINDS)
def test_an_api_server_lists_and_watches_every_resource_of_a_prefilled_store(
    start: Start, tmp_path: Path, kind: str
) -> None:
    target = start(kind)
    store = "filled=true", "duration_s=2", "pods_s=2", "restart_s=0.7", "list_page=7", "lease_s=0.2", "reports=3"
    result, figures = place(workload(tmp_path, CLUSTER, *(f"store.{each}" for each in store)), target)
    caches = figures["watch_caches"]
    assert caches["nodes"]["listed"] == 20 and caches["leases"]["listed"] >= 20 and caches["pods"]["listed"] >= 40
    assert caches["leases"]["events"] > 0 and result.reconnects == 0
    assert set(figures["service_levels"]["list"]["calls_by_name"]) == {"LIST pods", "LIST nodes", "LIST leases"}
    assert figures["service_levels"]["pod start"]["calls"] == figures["created"] > 0
    pods = found_in(target).values()
    assert all(pod["spec"]["nodeName"] and pod["status"]["phase"] == "Running" for pod, _ in pods)
    # Once for those that filled the store; creation, binding and three reports for the others.
    assert {writes for _, writes in pods} == {1, 5} and figures["broken"] == []


def test_a_phase_ends_by_count_although_leases_are_always_in_flight(start: Start, tmp_path: Path) -> None:
    settings = "nodes.0.count=5000", "store.lease_s=0.005", "store.node_status_s=1", "store.node_bytes=256"
    result, figures = place(workload(tmp_path, CLUSTER, *settings), start("raft"))
    assert result.end_reason == "count" and figures["running"] == 40
    assert all(result.completed[:, result.operations.index(name)].any() for name in ("lease", "node_status"))


def test_the_answer_is_no_while_pods_have_no_node(start: Start, tmp_path: Path) -> None:
    _, figures = place(workload(tmp_path, CLUSTER, "nodes.0.count=1"), start("raft"))
    answer = service_levels(figures["service_levels"])
    assert answer.startswith("no,") and "36 never started" in answer


@pytest.mark.long
def test_a_phase_ends_although_the_store_stays_down(start: Start, tmp_path: Path) -> None:
    target = start("raft")
    pods = workload(tmp_path, CLUSTER, "store.duration_s=1", "store.pods_s=20", "store.timeout_s=3")
    plan = plan_of(pods)
    with closing(ControlEngine(pods, plan, "raft", [target.members[0].address])) as engine:
        engine.open()
        target.stop()
        engine.start_phase(plan.phases[-1])
        result = engine.finish_phase()
    assert result.end_reason == "duration" and result.errors[:, :, ErrorCode.NOT_CONNECTED].any()
