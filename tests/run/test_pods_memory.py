"""Very large pod workloads: limits, memory estimates and refusals."""

from dataclasses import replace

import pytest

from kvbench.cli.scheduling import default_engines
from kvbench.config.pods import load_pods
from kvbench.config.source import ConfigError
from kvbench.run.checks import parse_targets
from kvbench.run.pods_memory import estimates, member_bytes
from kvbench.sched.state import Engine


def test_pods_beyond_memory_are_refused_before_they_are_built() -> None:
    with pytest.raises(ConfigError, match=r"1,000,000,000 pods need about [\d,.]+ GiB.*pods\.NAME\.count"):
        load_pods("pods-unlike", ["pods.0.count=1000000000"])


def test_too_many_nodes_are_refused() -> None:
    with pytest.raises(ConfigError, match="1,000,000"):
        load_pods("heartbeats-1m", ["nodes.node.count=1000001"])


def test_only_local_servers_count_towards_the_estimate() -> None:
    workload = load_pods("k8s-control-plane", ["pods.pod.count=1000000", "store.object_bytes=1048576"])
    with pytest.raises(ConfigError, match=r"the store [\d,.]+\).*store\.object_bytes"):
        list(estimates(workload, parse_targets(["raft?members=5"])))
    assert not list(estimates(workload, parse_targets(["etcd://127.0.0.1:1", "memory"])))


def test_compaction_bounds_the_estimate_for_heartbeats() -> None:
    workload = load_pods("heartbeats-1m", ["nodes.node.count=100", "pods.pod.count=1"])
    longer = replace(workload, store=replace(workload.store, duration_s=6000))
    uncompacted = replace(workload, store=replace(workload.store, compact_s=0))
    assert member_bytes(longer) == member_bytes(workload) < member_bytes(uncompacted) / 10


def test_slow_engines_are_skipped_for_very_large_workloads(capsys: pytest.CaptureFixture[str]) -> None:
    assert default_engines(load_pods("pods-30k-nodes-1k")) == list(Engine)
    assert default_engines(load_pods("pods-30k-nodes-1k", ["pods.pod.count=1000000"])) == [Engine.KVBENCH]
    assert "--engine" in capsys.readouterr().err
