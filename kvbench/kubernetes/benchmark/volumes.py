"""Persistent volumes for a benchmark's pods, and the volume limits of its nodes."""

import copy

from kvbench.config.api_objects import Content, nested
from kvbench.config.scheduler_perf.benchmark import Operation
from kvbench.config.scheduler_perf.templates import Template, with_fields
from kvbench.kubernetes.benchmark.client import Client


def csi_node(name: str, strategy: Content) -> Content:
    """The CSINode that a nodeAllocatableStrategy gives a node."""
    migrated = {"storage.alpha.kubernetes.io/migrated-plugins": ",".join(nested(strategy, "migratedPlugins"))}
    limits = nested(strategy, "csiNodeAllocatable").items()
    return {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "CSINode",
        "metadata": {"name": name, "annotations": migrated},
        "spec": {"drivers": [{"name": driver, "nodeID": name, "allocatable": limit} for driver, limit in limits]},
    }


class Volumes:
    """A volume and a claim, bound to each other, for each pod of a createPods."""

    def __init__(self, client: Client, operation: Operation) -> None:
        self._client, self._namespace = client, operation.namespace
        self._volume = Template(operation, operation.fields["persistentVolumeTemplatePath"]).render()
        self._claim = Template(operation, operation.fields["persistentVolumeClaimTemplatePath"]).render()

    def mounted(self, pod: Content, index: int) -> Content:
        """The pod with its claim as its only volume."""
        volume = {"name": "vol", "persistentVolumeClaim": {"claimName": f"pvc-{index}"}}
        return with_fields(pod, "spec", volumes=[volume])

    def create(self, index: int) -> None:
        """Create those of one pod."""
        name, claim_name = f"{self._namespace}-vol-{index}", f"pvc-{index}"
        volume = with_fields(copy.deepcopy(self._volume), "metadata", name=name)
        volume["spec"]["claimRef"] = {"kind": self._claim["kind"], "namespace": self._namespace, "name": claim_name}
        nested(volume, "spec", "csi")["volumeHandle"] = name
        nested(volume, "spec", "awsElasticBlockStore")["volumeID"] = f"vol-{index}"
        claim = with_fields(with_fields(self._claim, "metadata", name=claim_name), "spec", volumeName=name)
        for content in (claim, volume):
            self._client.set_status(self._client.create(content, self._namespace), {"phase": "Bound"})
