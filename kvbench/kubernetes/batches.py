"""Pods that are created one after the other: where each goes, its text, and what it requests."""

from kvbench.config.pods import PodsWorkload
from kvbench.kubernetes.creating import Job
from kvbench.kubernetes.manifests import PodText, pod_object

Requested = tuple[int, int]
"""CPU in thousandths of a core, and bytes of memory."""


class Batch:
    """The pods of a workload. ``job_of`` is called once for each, by whichever thread creates it."""

    def __init__(self, workload: PodsWorkload, requested: dict[str, Requested]) -> None:
        """``requested`` is filled by the keys of the pods that are asked for."""
        self._requested = requested
        self._workload = workload
        self._texts: dict[int, PodText] = {}
        names = [name for name, _ in workload.groups]
        self._is_shared = len(set(names)) < len(names)
        self.spec_of: dict[str, int] = {}
        """By pod's key, which of the workload's different pods it is."""

    def job_of(self, number: int) -> Job:
        """What creates a pod."""
        # Several tables may call their pods the same.
        name = f"pod-{number}" if self._is_shared else self._workload.pod_name(number)
        return self.job_named(name, int(self._workload.spec_of[number]))

    def job_named(self, name: str, spec: int) -> Job:
        """What creates a pod of one of the workload's kinds."""
        pod = self._workload.specs[spec]
        if spec not in self._texts:
            self._texts[spec] = PodText(pod_object(pod), self._workload.store.object_bytes)
        requests = dict(pod.requests)
        key = f"{pod.namespace}/{name}"
        self._requested[key] = requests.get("cpu", 0), requests.get("memory", 0)
        self.spec_of[key] = spec
        return Job(f"/api/v1/namespaces/{pod.namespace}/pods", self._texts[spec].named(name), key)
