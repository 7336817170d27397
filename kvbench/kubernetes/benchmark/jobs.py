"""The requests that create an operation's pods, made ready before anything is measured."""

import json
from collections.abc import Iterable
from functools import partial

from kvbench.config.api_objects import Content, labels_of, nested, requests_of
from kvbench.config.scheduler_perf.benchmark import Operation
from kvbench.config.scheduler_perf.templates import with_fields
from kvbench.control.manifests import compact
from kvbench.kubernetes.benchmark.client import Client
from kvbench.kubernetes.benchmark.devices import ClaimController
from kvbench.kubernetes.benchmark.volumes import Volumes
from kvbench.kubernetes.creating import Job
from kvbench.kubernetes.node_use import NodeUse
from kvbench.sched.objects import Labels


def with_signature(pod: Content, index: int, batch_size: int) -> Content:
    """Label a pod so that only ``batch_size`` pods in a row look alike to kube-scheduler's batching."""
    labels = nested(pod, "metadata", "labels") | {"signature": f"signature-label-{index // batch_size}"}
    return with_fields(pod, "metadata", labels=labels)


class PodJobs:
    """The jobs of one operation. Past its count, as in a steady state, its pods repeat under new names."""

    def __init__(
        self, operation: Operation, pods: Iterable[Content], client: Client, claims: ClaimController, use: NodeUse
    ) -> None:
        self.labels: dict[str, Labels] = {}
        """By pod's key."""
        self.path = f"/api/v1/namespaces/{operation.namespace}/pods"
        self._operation, self._claims, self._use = operation, claims, use
        has_volumes = operation.fields.get("persistentVolumeClaimTemplatePath")
        self._volumes = Volumes(client, operation) if has_volumes else None
        self._pods = list(pods)
        self._ready = [self._job(index, pod, pod["metadata"]["name"]) for index, pod in enumerate(self._pods)]

    def __len__(self) -> int:
        return len(self._ready)

    def job_of(self, index: int) -> Job:
        """What creates one pod."""
        if index < len(self):
            return self._ready[index]
        return self._job(index, self._pods[index % len(self)], f"pod-{self._operation.number}-{index}")

    def _job(self, index: int, pod: Content, name: str) -> Job:
        namespace, volumes = self._operation.namespace, self._volumes
        pod = with_fields(volumes.mounted(pod, index) if volumes else pod, "metadata", name=name, namespace=namespace)
        key, requests = f"{namespace}/{name}", dict(requests_of(pod["spec"]))
        self.labels[key] = labels_of(pod)
        self._use.requested[key] = requests.get("cpu", 0), requests.get("memory", 0)
        return Job(
            self.path,
            compact(pod).encode(),
            key,
            before=partial(volumes.create, index) if volumes else None,
            after=self._generate_claims if pod["spec"].get("resourceClaims") else None,
        )

    def _generate_claims(self, answer: bytes) -> None:
        self._claims.created(json.loads(answer))
