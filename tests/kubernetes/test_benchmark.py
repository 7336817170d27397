"""scheduler_perf's operations on the real kube-scheduler."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from kvbench.config.pods_run import plan_of
from kvbench.config.scheduler_perf.workload import load_for_engines
from kvbench.kubernetes.benchmark import operations
from kvbench.kubernetes.benchmark.devices import VERSION
from kvbench.kubernetes.benchmark.engine import BenchmarkEngine
from kvbench.load.interface import EngineError
from kvbench.targets import launch
from kvbench.targets.kubernetes import LocalKubernetes
from kvbench.targets.spec import parse_target
from tests.kubernetes.benchmarks import UNBLOCKING, Content, node, pod, pods, step, thing, write

pytestmark = pytest.mark.slow
ONE_NODE = step("createNodes", count=1, nodeTemplatePath=node())


@pytest.fixture
def target(kubernetes: str, tmp_path: Path) -> Iterator[LocalKubernetes]:
    started = launch.start(parse_target("kubernetes"), tmp_path / "servers")
    assert isinstance(started, LocalKubernetes)
    yield started
    started.stop()


def run(target: LocalKubernetes, folder: Path, steps: list[Content]) -> dict[str, Any]:
    workload = load_for_engines(write(folder, steps))
    engine = BenchmarkEngine(workload, plan_of(workload), target)
    try:
        engine.open()
        for phase in engine.plan.phases:
            engine.start_phase(phase)
            result = engine.finish_phase()
        return {**(engine.figures() or {}), "errors": int(result.errors.sum())}
    finally:
        engine.close()


def test_all_operations_are_carried_out(target: LocalKubernetes, tmp_path: Path) -> None:
    same_name = step("churn", mode="create", intervalMilliseconds=20, templatePaths=[pod("churn", "0")])
    after = step("createNodes", count=1, nodeTemplatePath=node("after"))
    found = run(target, tmp_path, [*UNBLOCKING[:3], same_name, *UNBLOCKING[3:], after])
    assert (found["created"], found["bound"], found["unplaced"], found["nodes"]) == (6, 6, [], 3)
    assert found["errors"] > 1, "a churn goes on after a conflict"


@pytest.mark.long
def test_a_half_written_certificate_means_not_ready(target: LocalKubernetes) -> None:
    target.access.certificate.write_text("")
    assert "certificate" in target._api_server_lacks(target.access.address)


@pytest.mark.long
def test_volumes_count_against_the_limit(
    target: LocalKubernetes, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(operations, "UNFIT_S", 12.0)
    modes, size = {"accessModes": ["ReadOnlyMany"]}, {"storage": "1Gi"}
    volume = thing("PersistentVolume", "", {**modes, "capacity": size, "csi": {"driver": "a.b"}})
    claim = thing("PersistentVolumeClaim", "", {**modes, "resources": {"requests": size}})
    claim["metadata"]["annotations"] = {"pv.kubernetes.io/bind-completed": "true"}
    steps = [
        ONE_NODE | {"nodeAllocatableStrategy": {"csiNodeAllocatable": {"a.b": {"count": 2}}}},
        pods(5, pod("p", "0"), collectMetrics=True, persistentVolumeTemplatePath=volume,
             persistentVolumeClaimTemplatePath=claim),
    ]  # fmt: skip
    with pytest.raises(EngineError, match=r"yaml:1: waits for 3 pods that fit nowhere.*max volume count"):
        run(target, tmp_path, steps)


@pytest.mark.long
def test_a_steady_state_frees_its_devices_and_allocated_claims_keep_theirs(
    target: LocalKubernetes, tmp_path: Path
) -> None:
    request = {"devices": {"requests": [{"name": "r", "exactly": {"deviceClassName": "gpu"}}]}}
    claims = [{"name": "c", "resourceClaimTemplateName": "t"}]
    steps = [
        ONE_NODE,
        step("createResourceDriver", driverName="a.b", nodes="n-*", maxClaimsPerNode=3),
        step("createAny", templatePath=thing("DeviceClass", "gpu", {}, VERSION)),
        step("createAny", count=2, namespace="i", templatePath=thing("ResourceClaim", "c{{.Index}}", request, VERSION)),
        step("allocResourceClaims", namespace="i"),
        step("createAny", namespace="test",
             templatePath=thing("ResourceClaimTemplate", "t", {"spec": request}, VERSION)),
        pods(2, pod("steady", "0", resourceClaims=claims), steadyState=True, duration="3s"),
        pods(1, pod("last", "0", resourceClaims=claims), collectMetrics=True),
        step("startCollectingMetrics"),
        pods(1, pod("over", "0", resourceClaims=claims), skipWaitToCompletion=True),
        step("barrier", stageRequirement="Attempted"),
    ]  # fmt: skip
    found = run(target, tmp_path, steps)
    assert found["bound"] == 1 and "cannot allocate all claims" in found["unplaced"][0]["reason"]
