"""``kvbench schedule`` on kubectl's output."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
import yaml

from kvbench.cli.commands import kvbench
from kvbench.config.api_objects import requests_of
from kvbench.config.pods_run import load_for_run
from kvbench.config.source import ConfigError
from kvbench.sched.objects import HOSTNAME

Content = dict[str, Any]
Ask = Callable[..., Content]


def container(cpu: str, **more: str) -> Content:
    return {"resources": {"requests": {"cpu": cpu}}, **more}


def pod(name: str, node: str, cpu: str = "1", owner: str = "Job", **spec: Any) -> Content:
    owners = [{"kind": owner, "controller": True}] if owner else None
    metadata = {"name": name, "namespace": "shop", "labels": {"app": name[:-1]}, "ownerReferences": owners}
    return {"kind": "Pod", "metadata": metadata, "spec": {"nodeName": node, "containers": [container(cpu)], **spec}}


def cluster(*more: Content) -> Content:
    """Two racks of two nodes, each with 2 of its 4 cores free."""
    items: list[Content] = []
    for number in range(4):
        name, room = f"n{number}", {"cpu": "4", "memory": "8Gi", "pods": "110"}
        labels = {HOSTNAME: name, "rack": "ab"[number // 2]}
        items += [
            {"kind": "Node", "metadata": {"name": name, "labels": labels}, "status": {"allocatable": room}},
            pod(f"agent{number}", name, owner="DaemonSet", tolerations=[{"operator": "Exists"}], priority=9),
            pod(f"web{number}", name),
        ]
    return {"kind": "List", "items": [*items, pod("done0", "n0") | {"status": {"phase": "Succeeded"}}, *more]}


@pytest.fixture
def ask(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> Ask:
    def call(content: Content, *options: str) -> Content:
        (tmp_path / "c.json").write_text(json.dumps(content))
        for form in ([], ["--json"]):
            capsys.readouterr()
            assert kvbench.main(["schedule", str(tmp_path / "c.json"), *options, *form], standalone_mode=False) == 0
        return dict(json.loads(capsys.readouterr().out))

    return call


def test_how_many_more_fit(ask: Ask, tmp_path: Path) -> None:
    found = ask(cluster(pod("waits0", "")), "--fit", "web0")
    assert found["fit"] == {"pods": 7, "nodes": 4, "reason": "0/4 nodes are available: 4 Insufficient cpu."}
    deployment = {"kind": "Deployment", "spec": {"template": pod("new0", "", "1500m", priority=100)}}
    (tmp_path / "d.yaml").write_text(yaml.safe_dump_all([{"kind": "Service"}, deployment]))
    assert ask(cluster(), "--fit", str(tmp_path / "d.yaml"))["fit"]["pods"] == 4


def test_a_rack_dies(ask: Ask) -> None:
    in_rack = {"nodeSelectorTerms": [{"matchExpressions": [{"key": "rack", "operator": "In", "values": ["a"]}]}]}
    spread = {"topologyKey": "rack", "labelSelector": {"matchLabels": {"app": "spread"}}}
    content = cluster(
        pod("bare0", "n0", owner=""),
        pod("db0", "n1", volumes=[{"persistentVolumeClaim": {"claimName": "c"}}]),
        {"kind": "PersistentVolumeClaim", "metadata": {"name": "c", "namespace": "shop"}, "spec": {"volumeName": "v"}},
        {"kind": "PersistentVolume", "metadata": {"name": "v"}, "spec": {"nodeAffinity": {"required": in_rack}}},
        *(pod(f"spread{number}", f"n{number}", "0", topologySpreadConstraints=[spread]) for number in (0, 2)),
    )
    found = ask(content, "--fail-nodes", "rack=a")
    assert list(found["moved"]) == ["shop/web0", "shop/web1"] and set(found["moved"].values()) == {"n2", "n3"}
    assert found["lost"] == ["shop/agent0", "shop/agent1", "shop/bare0"]
    assert "affinity" in found["unplaced"]["shop/db0"] and "spread" in found["unplaced"]["shop/spread0"]
    assert found == ask(content, "--fail-nodes", "n0, n1")
    with pytest.raises(ConfigError, match='did you mean "rack=a"'):
        ask(content, "--fail-nodes", "rak=a")


def test_evicted_pods_are_placed_again(ask: Ask) -> None:
    found = ask(cluster(pod("urgent0", "", "3", priority=5)))
    assert found["evicted"] == 1 and len(found["moved"]) == 2 and found["after"]["running"] == 9


def test_most_allocated_frees_nodes(ask: Ask) -> None:
    assert ask(cluster(), "--repack")["after"]["empty_nodes"] == 0
    packed = ask(cluster(), "--repack", "--set", "scheduler.scoring=most-allocated")
    assert packed["after"]["empty_nodes"] == len(packed["freed_nodes"]) == 2
    assert set(packed["freed_nodes"]).isdisjoint(packed["moved"].values())


def test_requests_include_sidecars_init_containers_and_overhead() -> None:
    spec = {"containers": [container("1"), container("1")], "overhead": {"cpu": "10m"}}
    sidecar = container("500m", restartPolicy="Always")
    assert requests_of(spec | {"initContainers": [sidecar, container("1")]}) == (("cpu", 2510),)
    assert requests_of(spec | {"initContainers": [sidecar, container("3")]}) == (("cpu", 3510),)
    assert requests_of(spec | {"initContainers": [container("3"), sidecar]}) == (("cpu", 3010),)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_a_large_dump_is_a_workload_of_run(tmp_path: Path, encoding: str) -> None:
    text = f"---\n{yaml.safe_dump(cluster())}padding: {'x' * (1 << 20)}\n"
    (tmp_path / "c #1.YAML").write_text(text, encoding, newline="\r\n")
    found = load_for_run(str(tmp_path / "c #1.YAML")).placing
    assert found is not None and len(found.nodes) == 4 and found.wave.tolist() == [0] * 4 + [1] * 4


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("", "is empty"),
        (json.dumps(cluster())[:-9], "is the file complete"),
        (json.dumps(pod("a", "")), "has no nodes; give the output of `kubectl get"),
        (json.dumps(cluster(pod("bad0", "", "1core"))), 'pod shop/bad0: cpu has the unknown unit "core"'),
        ("items: [1]", "wrong type"),
    ],
    ids=lambda value: value[:12],
)
def test_broken_dumps(tmp_path: Path, text: str, problem: str) -> None:
    (tmp_path / "c.yaml").write_text(text)
    with pytest.raises(ConfigError, match=problem):
        load_for_run(str(tmp_path / "c.yaml"))
