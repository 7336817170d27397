"""The output of ``kubectl get nodes,pods -A -o json`` (or ``yaml``): a cluster's nodes, and its pods where they run."""

import gc
import json
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np

from kvbench.config import pods_keys as keys
from kvbench.config.api_objects import Content, PodReader, labels_of, nested, node_of, reading, requests_of
from kvbench.config.manifest import node_affinity, requirements
from kvbench.config.pods import TOP, PodsWorkload, default_spreads, read_options, read_store
from kvbench.config.source import ConfigError, Document, nearest
from kvbench.config.table import Table
from kvbench.config.yaml_source import parse_documents, read_text
from kvbench.sched.matching import pinned_names, tolerates
from kvbench.sched.objects import ZONE, Budget, Labels, Node, Pod
from kvbench.sched.what_if import UNREACHABLE, ClusterPod

BYTES_MAX = 1 << 30
COMMAND = "kubectl get nodes,pods -A -o json"
PER_NODE = ("DaemonSet", "Node")
"""Owners whose pods belong to one node; "Node" owns static pods."""
SPREAD_BY_DEFAULT = ("ReplicaSet", "StatefulSet", "ReplicationController", "Deployment")
PER_POD_LABELS = (
    "statefulset.kubernetes.io/pod-name", "apps.kubernetes.io/pod-index", "batch.kubernetes.io/job-completion-index",
)  # fmt: skip
"""Left out, as they would make each pod a kind of its own."""
SUGGESTIONS_MAX = 20


def read_objects(name: str) -> list[Content]:
    """The objects of a file, with lists unpacked. Raises ConfigError."""
    text = read_text(Path(name).expanduser(), name, BYTES_MAX)
    # The collector would go through the millions of new containers again and again, and find no garbage.
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        documents = list(_documents(text, name))
    finally:
        if was_enabled:
            gc.enable()
    if not documents:
        raise ConfigError(f"{name}: is empty")
    with reading(name):
        return [
            {"kind": str(document.get("kind")).removesuffix("List"), **item}
            for document in documents
            for item in document.get("items", [document]) or ()
        ]


def _documents(text: str, name: str) -> Iterator[Content]:
    if not text[:100].lstrip().startswith("{"):
        yield from (document.values for document in parse_documents(text, name, line_depth=0))
        return
    end = 0
    try:
        while (start := text.find("{", end)) >= 0:
            document, end = json.JSONDecoder().raw_decode(text, start)
            yield document
    except json.JSONDecodeError as problem:
        raise ConfigError(f"{name}:{problem.lineno}: not valid JSON: {problem.msg}; is the file complete?") from None
    except RecursionError:
        raise ConfigError(f"{name}: is nested too deeply") from None


class ClusterDump:
    """A file of kubectl's, with ``--set scheduler.*`` and ``store.*`` applied. Raises ConfigError."""

    def __init__(self, name: str, settings: Sequence[str] = ()) -> None:
        self.name = name
        document = Document(name, {})
        for setting in settings:
            document.override(setting)
        top = Table(document, (), document.values, {key: TOP[key] for key in ("scheduler", "store")}).checked()
        self._scheduler = top.table("scheduler", keys.SCHEDULER)
        self._store = read_store(top.table("store", keys.STORE), has_events=False)
        self._caveats: defaultdict[str, list[str]] = defaultdict(list)
        self._objects: defaultdict[str, dict[str, Content]] = defaultdict(dict)
        with reading(name):
            for content in read_objects(name):
                self._objects[content["kind"]][_key(content)] = content
            self.nodes = {node.name: node for node in self._nodes()}
            if not self.nodes:
                raise ConfigError(f"{name}: has no nodes; give the output of `{COMMAND}`, or a scheduler_perf file")
            self._is_zoned = all(ZONE in dict(node.labels) for node in self.nodes.values())
            self._namespaces: dict[str, Labels] = {key.partition("/")[0]: () for key in self._objects["Pod"]}
            self._namespaces |= {key: labels_of(content) for key, content in self._objects["Namespace"].items()}
            self._reader = PodReader(self._namespaces)
            self.options = replace(read_options(self._scheduler), budgets=tuple(self._budgets()))
            self.pods = list(self._pods())
            """Oldest first."""

    @property
    def notes(self) -> list[str]:
        """What was left out or simplified, with a count and the first example."""
        return [f"{what}: {len(names):,} (first: {names[0]})" for what, names in self._caveats.items()]

    def workload(self) -> PodsWorkload:
        """All pods placed anew on the empty nodes, those of DaemonSets first."""
        if not self.pods:
            raise ConfigError(f"{self.name}: has no pods to place; `{COMMAND}` lists those of all namespaces")
        pods = sorted(self.pods, key=lambda each: not each.per_node)
        specs: dict[Pod, int] = {}
        spec_of = np.array([specs.setdefault(each.pod, len(specs)) for each in pods], np.int64)
        return PodsWorkload(
            name=Path(self.name).stem,
            question="How fast are this cluster's pods placed on its nodes?",
            description="",
            nodes=tuple(self.nodes.values()),
            specs=tuple(specs),
            spec_of=spec_of,
            wave=np.array([not each.per_node for each in pods], np.int64),
            groups=(("pod", len(pods)),),
            options=replace(self.options, budgets=()),
            store=self._store,
            schedulers=self._scheduler.integer("count"),
            kills=self._scheduler.integer("kills"),
            names_engine="engine" in self._scheduler.values,
            path=Path(self.name).expanduser(),
            notes=tuple(self.notes),
        )

    def select_nodes(self, selector: str) -> set[str]:
        """The nodes that ``NAME,...`` or ``LABEL=VALUE,...`` means. Raises ConfigError if there are none."""
        parts = [part.strip() for part in selector.split(",")]
        found = {part for part in parts if "=" not in part} or set(self.nodes)
        if unknown := sorted(found - set(self.nodes)):
            raise ConfigError(f'{self.name}: has no node "{unknown[0]}"{_suggest(unknown[0], list(self.nodes))}')
        for key, _, value in (part.replace("==", "=").partition("=") for part in parts if "=" in part):
            label = key.strip(), value.strip()
            known = sorted({"=".join(each) for name in found for each in self.nodes[name].labels})
            found = {name for name in found if label in self.nodes[name].labels}
            if not found:
                raise ConfigError(f'{self.name}: no node matches "{selector}"{_suggest("=".join(label), known)}')
        return found

    def find_pod(self, text: str) -> Pod:
        """The pod ``[NAMESPACE/]NAME``, or that of a file with a Pod or a pod template. Raises ConfigError."""
        found = [each for each in self.pods if text in (each.name, each.name.partition("/")[2])]
        if len(found) > 1:
            raise ConfigError(f'"{text}" is in several namespaces: write {found[0].name} or {found[1].name}')
        if found:
            return found[0].pod
        if not Path(text).expanduser().is_file():
            near = _suggest(text, [each.name for each in self.pods])
            raise ConfigError(f'"{text}" is neither a file nor a pod of {self.name}{near}')
        with reading(text):
            owners = [each for each in read_objects(text) if each["kind"] == "Pod" or nested(each, "spec", "template")]
            if len(owners) != 1:
                raise ConfigError(f"{text}: has {len(owners)} pods or pod templates; give a file with one")
            owner, namespace = owners[0], nested(owners[0], "metadata", "namespace") or "default"
            self._reader = PodReader({namespace: (), **self._namespaces})
            return self._pod(nested(owner, "spec", "template") or owner, namespace, text, owner["kind"])

    def _nodes(self) -> Iterator[Node]:
        for name, content in self._objects["Node"].items():
            with reading(f"{self.name}: node {name}"):
                node = node_of(content)
            if all(dict(node.resources).get(resource) for resource in ("cpu", "memory")):
                yield node
            else:
                self._caveats["nodes without allocatable CPU or memory, left out"].append(name)

    def _budgets(self) -> Iterator[Budget]:
        for key, content in self._objects["PodDisruptionBudget"].items():
            table = Table(Document(f"{self.name}: {key}", content["spec"]), (), content["spec"])
            healthy = nested(content, "status", "desiredHealthy") or 0
            yield Budget(key.partition("/")[0], requirements(table, "selector"), healthy)

    def _pods(self) -> Iterator[ClusterPod]:
        found = self._objects["Pod"]
        for key in sorted(found, key=lambda key: found[key]["metadata"].get("creationTimestamp") or ""):
            with reading(f"{self.name}: pod {key}"):
                if reason := self._why_left_out(found[key]):
                    self._caveats[f"{reason}, left out"].append(key)
                else:
                    yield self._cluster_pod(key, found[key])

    def _why_left_out(self, content: Content) -> str:
        spec, phase = content["spec"], nested(content, "status", "phase")
        if phase in ("Succeeded", "Failed") or nested(content, "metadata", "deletionTimestamp"):
            return "finished or terminating pods"
        if spec.get("nodeName") and spec["nodeName"] not in self.nodes:
            return "pods on unknown nodes"
        return "pods with scheduling gates" if spec.get("schedulingGates") else ""

    def _cluster_pod(self, key: str, content: Content) -> ClusterPod:
        spec, namespace = content["spec"], key.partition("/")[0]
        owners = nested(content, "metadata", "ownerReferences")
        owner, node = next((each["kind"] for each in owners if each.get("controller")), ""), spec.get("nodeName") or ""
        if node and owner in PER_NODE:
            nested(spec, "affinity").pop("nodeAffinity", None)  # Names the node, which node_name says for less.
        try:
            pod = self._pod(content, namespace, key, owner)
        except ConfigError as problem:
            self._caveats["pods with rules that cannot be read, placed by their requests alone"].append(str(problem))
            pod = Pod(requests_of(spec), namespace, labels_of(content))
        if owner in PER_NODE:
            pod = replace(pod, node_name=node or min(pinned_names(pod), default=""))
        limits = [each.get("tolerationSeconds") for each in nested(spec, "tolerations")]
        lasting = [each for each, limit in zip(pod.tolerations, limits, strict=False) if limit is None]
        is_replaced = bool(owner) and owner not in PER_NODE and not tolerates(lasting, UNREACHABLE)
        return ClusterPod(key, pod, node, per_node=owner in PER_NODE, is_replaced=is_replaced)

    def _pod(self, content: Content, namespace: str, where: str, owner: str) -> Pod:
        spec = content["spec"]
        for label in PER_POD_LABELS:
            nested(content, "metadata", "labels").pop(label, None)
        pod = self._reader.read(content, namespace, where)
        if owner in SPREAD_BY_DEFAULT and pod.labels and not pod.spreads:
            pod = replace(pod, spreads=default_spreads(pod.labels, self._is_zoned))
        for name in ("resourceClaims", "schedulingGroup"):
            if spec.get(name):
                self._caveats[f"pods whose spec.{name} is ignored"].append(where)
        if spec.get("schedulerName", "default-scheduler") != "default-scheduler":
            self._caveats["pods of other schedulers, placed by the default rules"].append(where)
        for volume in nested(spec, "volumes"):
            if claim := nested(volume, "persistentVolumeClaim", "claimName"):
                pod = self._near_volume(pod, f"{namespace}/{claim}")
        return pod

    def _near_volume(self, pod: Pod, claim: str) -> Pod:
        """The pod, restricted to the nodes that can reach the volume of a claim."""
        name = nested(self._objects["PersistentVolumeClaim"], claim, "spec", "volumeName") or ""
        if name not in self._objects["PersistentVolume"]:
            self._caveats["volumes assumed to be reachable from every node (dump pv,pvc too)"].append(claim)
        required = nested(self._objects["PersistentVolume"], name, "spec", "nodeAffinity", "required")
        if not required:
            return pod
        values = {keys.REQUIRED: required}
        terms, _ = node_affinity(Table(Document(f"volume {name}", values), (), values, keys.NODE_AFFINITY))
        return replace(pod, affinity=tuple((*own, *term) for own in pod.affinity or ((),) for term in terms or ()))


def _key(content: Content) -> str:
    name = str(nested(content, "metadata", "name"))
    if content["kind"] in ("Node", "Namespace", "PersistentVolume"):
        return name
    return f"{nested(content, 'metadata', 'namespace') or 'default'}/{name}"


def _suggest(name: str, names: Sequence[str]) -> str:
    """``nearest``, but never a list of thousands."""
    found = nearest(name, names)
    return found if len(names) <= SUGGESTIONS_MAX or found.endswith("?") else ""
