"""Dynamic resource allocation: what a driver and the ResourceClaim controller would do, as neither runs here."""

from http import HTTPStatus

from kvbench.config.api_objects import Content, nested
from kvbench.config.scheduler_perf.templates import CONTAINER
from kvbench.kubernetes.benchmark.client import Client
from kvbench.kubernetes.watching import key_of

VERSION = "resource.k8s.io/v1"
CLAIM = {"apiVersion": VERSION, "kind": "ResourceClaim"}


def resource_slice(driver: str, node: str, count: int) -> Content:
    """The devices that createResourceDriver publishes for a node, with the attributes that the benchmarks select by."""
    common = {"model": {"string": "A100"}, "family": {"string": "GPU"}, "driverVersion": {"version": "1.2.3"}}
    devices = [
        {
            "name": f"instance-{index}",
            "attributes": {**common, "dra.example.com/numa": {"int": index}},
            "capacity": {"memory": {"value": "1Gi"}},
        }
        for index in range(count)
    ]
    spec = {"driver": driver, "nodeName": node, "pool": {"name": node, "resourceSliceCount": 1}, "devices": devices}
    return {"apiVersion": VERSION, "kind": "ResourceSlice", "metadata": {"name": node}, "spec": spec}


def placeholder_pod(claim: str) -> Content:
    """A pod that needs nothing but a claim, which kube-scheduler therefore allocates."""
    spec = {"containers": [CONTAINER], "resourceClaims": [{"name": "claim", "resourceClaimName": claim}]}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": f"allocate-{claim}"}, "spec": spec}


class ClaimController:
    """Generates claims from templates for pods and pod groups, and deletes those of pods that are gone."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self._templates: dict[str, Content] = {}
        self._generated: dict[tuple[str, str], dict[str, str]] = {}
        """By an owner's kind and key: the path of the claim for each of its entries."""

    def created(self, content: Content) -> None:
        """Take note of an object as the API server stored it."""
        if content["kind"] == "ResourceClaimTemplate":
            self._templates[key_of(content)] = content["spec"]["spec"]
        entries = [each for each in nested(content, "spec", "resourceClaims") if "resourceClaimTemplateName" in each]
        if not entries:
            return
        group = f"{content['metadata']['namespace']}/{nested(content, 'spec', 'schedulingGroup', 'podGroupName')}"
        shared = self._generated.get(("PodGroup", group), {})
        own = {each["name"]: self._generate(content, each) for each in entries if each["name"] not in shared}
        self._generated[content["kind"], key_of(content)] = own
        names = {each["name"]: (shared | own)[each["name"]].rpartition("/")[2] for each in entries}
        statuses = [{"name": entry, "resourceClaimName": claim} for entry, claim in names.items()]
        self._client.set_status(content, {"resourceClaimStatuses": statuses})

    def _generate(self, owner: Content, entry: Content) -> str:
        name, namespace, uid = (owner["metadata"][key] for key in ("name", "namespace", "uid"))
        template = f"{namespace}/{entry['resourceClaimTemplateName']}"
        if template not in self._templates:
            raise ValueError(f"no earlier operation creates the ResourceClaimTemplate {template}")
        metadata = {
            "generateName": f"{name}-{entry['name']}-",
            "annotations": {"resource.kubernetes.io/pod-claim-name": entry["name"]},
            "ownerReferences": [
                {"apiVersion": owner["apiVersion"], "kind": owner["kind"], "name": name, "uid": uid, "controller": True}
            ],
        }
        claim = {**CLAIM, "metadata": metadata, "spec": self._templates[template]}
        return self._client.path(self._client.create(claim, namespace))

    def release(self, pod: str) -> None:
        """Free the devices of a deleted pod."""
        for path in self._generated.pop(("Pod", pod), {}).values():
            self._client.send("PATCH", path, {"metadata": {"finalizers": None}}, ignore=HTTPStatus.NOT_FOUND)
            self._client.delete(path)
