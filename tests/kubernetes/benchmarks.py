"""Small scheduler_perf files, written from operations that carry their templates."""

import json
from pathlib import Path
from typing import Any

Content = dict[str, Any]


def write(folder: Path, operations: list[Content], **case: Any) -> str:
    """Returns the workload's name."""

    def saved(template: Any) -> Any:
        if isinstance(template, list):
            return [saved(each) for each in template]
        path = folder / f"{len(list(folder.iterdir()))}.yaml"
        path.write_text(json.dumps(template))
        return path.name

    steps = [{key: saved(value) if "Path" in key else value for key, value in each.items()} for each in operations]
    path = folder / "performance-config.yaml"
    path.write_text(json.dumps([{"name": "Case", "workloadTemplate": steps, "workloads": [{"name": "w"}], **case}]))
    return f"{path}#Case/w"


def thing(kind: str, name: str, spec: Content, version: str = "v1", **labels: str) -> Content:
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name, "labels": labels}, "spec": spec}


def node(name: str = "n", **labels: str) -> Content:
    """With 2 cores."""
    room = {"cpu": "2", "memory": "8Gi", "pods": "110"}
    return thing("Node", name + "-{{.Index}}", {}, **labels) | {"status": {"capacity": room}}


def pod(name: str, cpu: str = "1", **spec: Any) -> Content:
    containers = [{"name": "c", "image": "i", "resources": {"requests": {"cpu": cpu}}}]
    return thing("Pod", name + "-{{.Index}}", {"containers": containers, "terminationGracePeriodSeconds": 0, **spec})


def step(opcode: str, **fields: Any) -> Content:
    return {"opcode": opcode, **fields}


def pods(count: int, template: Content, namespace: str = "test", **fields: Any) -> Content:
    return step("createPods", count=count, podTemplatePath=template, namespace=namespace, **fields)


UNBLOCKING = [
    step("createNodes", count=1, nodeTemplatePath=node()),
    pods(2, pod("blocker"), "init"),
    step("startCollectingMetrics", namespaces=["test"]),
    pods(4, pod("plain"), skipWaitToCompletion=True),
    pods(1, pod("picky", "0", nodeSelector={"disk": "ssd"}), skipWaitToCompletion=True),
    pods(1, pod("gated", "0", schedulingGates=[{"name": "a.b/c"}]), skipWaitToCompletion=True),
    step("barrier", stageRequirement="Attempted"),
    step("deletePods", namespace="init", deletePodsPerSecond=100, skipWaitToCompletion=True),
    step("createNodes", count=1, nodeTemplatePath=node("late")),
    step("updateAny", templatePath=node("late", disk="ssd")),
    step("updateAny", templatePath=pod("gated", "0"), namespace="test"),
    step("barrier"),
    step("stopCollectingMetrics"),
]
"""Six measured pods, which all fit only after each of the operations 7 to 10."""
