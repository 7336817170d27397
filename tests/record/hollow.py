"""Hollow nodes: Python threads that make a kubelet's API calls to a real kube-apiserver. This is not kubemark.

The periods and the objects' contents are ours. What reaches etcd, and in which form, is the API server's doing.
"""

import hashlib
import json
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from datetime import UTC, datetime
from typing import Any

from kvbench.targets.kubernetes_api import Access, Caller

LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"
PODS, EVENTS = "/api/v1/namespaces/default/pods", "/api/v1/namespaces/default/events"
IMAGE = "images.example/payroll/server:1.2.3"


def now() -> str:
    return datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")


def digest(text: object) -> str:
    return hashlib.sha256(str(text).encode()).hexdigest()


def call(caller: Caller, method: str, path: str, content: object = None) -> Any:
    body = None if content is None else json.dumps(content).encode()
    status, answer = caller.call(method, f"{path}?fieldManager=kubelet", body)
    assert status < 300, answer
    return json.loads(answer)


def node_conditions() -> list[dict[str, str]]:
    return [
        {"type": name, "status": str(name == "Ready"), "lastHeartbeatTime": now(), "lastTransitionTime": now(),
         "reason": f"Kubelet{name}", "message": f"kubelet is posting {name} status"}
        for name in ("MemoryPressure", "DiskPressure", "PIDPressure", "Ready")
    ]  # fmt: skip


def node(number: int) -> dict[str, Any]:
    """A node of about 14 KB: it lists 50 images, the most that a kubelet reports."""
    resources = {"cpu": "4", "memory": "32Gi", "pods": "110"}
    names = [f"images.example/payroll/{digest(image)}" for image in range(50)]
    images = [{"names": [f"{name}@sha256:{digest(name)}", f"{name}:1.2.3"], "sizeBytes": 10**8} for name in names]
    return {
        "metadata": {"name": f"hollow-node-{number:05}"},
        "status": {"capacity": resources, "allocatable": resources, "conditions": node_conditions(), "images": images},
    }


def pod_status(stage: int) -> dict[str, Any]:
    """0: creating its container, 1: running, 2: ready."""
    conditions = ("PodScheduled", "Initialized", "PodReadyToStartContainers", "ContainersReady", "Ready")
    state = {"running": {"startedAt": now()}} if stage else {"waiting": {"reason": "ContainerCreating"}}
    return {
        "phase": "Running" if stage else "Pending", "startTime": now(), "hostIP": "192.0.2.1", "podIP": "192.0.2.2",
        "conditions": [{"type": name, "status": str(place <= 2 * stage), "lastTransitionTime": now()}
                       for place, name in enumerate(conditions)],
        "containerStatuses": [{"name": "server", "ready": stage == 2, "state": state, "image": IMAGE, "restartCount": 0,
                               "imageID": f"{IMAGE}@sha256:{digest(IMAGE)}", "containerID": f"cri://{digest(stage)}"}],
    }  # fmt: skip


class HollowCluster:
    """Registers nodes. The real kube-scheduler binds the pods."""

    def __init__(self, access: Access, nodes: int) -> None:
        self._access = access
        self._leases = []
        with closing(Caller(access)) as caller:
            for number in range(nodes):
                metadata = call(caller, "POST", "/api/v1/nodes", node(number))["metadata"]
                owner = {"apiVersion": "v1", "kind": "Node", "name": metadata["name"], "uid": metadata["uid"]}
                lease = {
                    "metadata": {"name": owner["name"], "ownerReferences": [owner]},
                    "spec": {"holderIdentity": owner["name"], "leaseDurationSeconds": 40, "renewTime": now()},
                }
                self._leases.append(call(caller, "POST", LEASES, lease))

    def run(self, duration_s: float, lease_s: float, status_s: float, pods_s: float) -> None:
        """Renew leases, report statuses and take pods through their lives, at these periods and this rate."""
        start, nodes = time.monotonic(), len(self._leases)

        def repeat(action: Callable[[Caller, int], None], rate: float) -> None:
            with closing(Caller(self._access)) as caller:
                for number in range(round(rate * duration_s)):
                    time.sleep(max(0.0, start + number / rate - time.monotonic()))
                    action(caller, number)

        with ThreadPoolExecutor(3) as pool:
            list(pool.map(repeat, (self._renew, self._report, self._pod), (nodes / lease_s, nodes / status_s, pods_s)))

    def _renew(self, caller: Caller, number: int) -> None:
        lease = self._leases[number % len(self._leases)]
        lease["spec"]["renewTime"] = now()
        lease |= call(caller, "PUT", f"{LEASES}/{lease['metadata']['name']}", lease)

    def _report(self, caller: Caller, number: int) -> None:
        name = self._leases[number % len(self._leases)]["metadata"]["name"]
        call(caller, "PATCH", f"/api/v1/nodes/{name}/status", {"status": {"conditions": node_conditions()}})

    def _pod(self, caller: Caller, number: int) -> None:
        name = f"payroll-{number:05}"
        container = {
            "name": "server", "image": IMAGE, "resources": {"requests": {"cpu": "100m", "memory": "500Mi"}},
            "env": [{"name": f"SETTING_{each}", "value": digest(each)} for each in range(12)],
        }  # fmt: skip
        pod = call(caller, "POST", PODS, {"metadata": {"name": name}, "spec": {"containers": [container]}})
        deadline = time.monotonic() + 120
        while "nodeName" not in pod["spec"]:
            assert time.monotonic() < deadline, f"{name} was not bound"
            time.sleep(0.05)
            pod = caller.get(f"{PODS}/{name}?resourceVersion=0") or pod  # from the cache, like a kubelet's watch
        subject = {
            "apiVersion": "v1",
            "kind": "Pod",
            "namespace": "default",
            "name": name,
            "uid": pod["metadata"]["uid"],
        }
        for stage, reason in enumerate(("Pulled", "Created", "Started")):
            event = {
                "metadata": {"name": f"{name}.{time.time_ns():x}"}, "reason": reason, "type": "Normal", "count": 1,
                "involvedObject": subject | {"fieldPath": "spec.containers{server}"}, "message": f"{reason} {IMAGE}",
                "source": {"component": "kubelet", "host": pod["spec"]["nodeName"]}, "reportingComponent": "kubelet",
                "reportingInstance": pod["spec"]["nodeName"], "firstTimestamp": now(), "lastTimestamp": now(),
            }  # fmt: skip
            call(caller, "POST", EVENTS, event)
            call(caller, "GET", f"{PODS}/{name}")
            call(caller, "PATCH", f"{PODS}/{name}/status", {"status": pod_status(stage)})
        call(caller, "DELETE", f"{PODS}/{name}")  # by its controller
        call(caller, "DELETE", f"{PODS}/{name}", {"gracePeriodSeconds": 0})  # by the kubelet
