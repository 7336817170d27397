"""A benchmark's operations as steps for kvbench's own engines.

These have no clock, so churn and background deletions are interleaved with the pods as if PODS_S arrived each second.
"""

import itertools
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, replace
from typing import NamedTuple, NoReturn

import numpy as np

from kvbench.config.api_objects import Content, PodReader, labels_of, nested, node_of, reading
from kvbench.config.pods import default_spreads
from kvbench.config.scheduler_perf import opcodes as op
from kvbench.config.scheduler_perf import templates
from kvbench.config.scheduler_perf.benchmark import Benchmark, Operation
from kvbench.config.source import ConfigError
from kvbench.sched.objects import ZONE, Labels, Node, Pod
from kvbench.sched.steps import Arrive, Expect, Group, Remove, Retry, SetNodes, Step, Update

PODS_S = 500
NODE_SETS_MAX = 64
"""Different sets of nodes over time; each needs a scheduler's state of its own."""
DEVICES, VOLUMES = "dynamic resource allocation", "persistent volumes"
Name = tuple[str, str]
"""Namespace and name."""


class _Created(NamedTuple):
    """A pod that exists."""

    number: int
    """-1 while it has scheduling gates."""
    labels: Labels
    lingers: bool
    """Whether it keeps its node when deleted: no kubelet ends a grace period, and nobody removes a finalizer."""


@dataclass
class _Background:
    """An operation that goes on beside later ones. Each item of ``actions`` has added its steps."""

    operation: Operation
    actions: Iterator[None]
    due: float
    """The number of arrived pods at which it acts next."""


class Translation:
    """Nodes, pods and steps of a benchmark. Raises ConfigError that names what the engines lack."""

    def __init__(self, benchmark: Benchmark) -> None:
        self.nodes: dict[str, Node] = {}
        self.specs: dict[Pod, int] = {}
        self.spec_of: list[int] = []
        self.operation_of: list[int] = []
        self.steps: list[Step] = []
        self.store_refusal = ""
        self._benchmark = benchmark
        self._reader = PodReader(_namespaces(benchmark))
        self._pods: dict[Name, _Created] = {}
        self._unawaited: list[Name] = []
        self._services: dict[Name, Labels] = {}
        self._groups: dict[tuple[str, Name], Group] = {}
        self._roots: dict[Group, Group] = {}
        self._node_sets: list[tuple[Node, ...]] = []
        self._background: list[_Background] = []
        self._arrived = 0
        self._is_zoned = False
        for operation in benchmark.operations:
            with reading(operation.where):
                self._translate(operation)
        if not self.nodes or not self.spec_of:
            raise ConfigError(f"{benchmark.path}: {benchmark.name} creates no {'pods' if self.nodes else 'nodes'}")

    def _translate(self, operation: Operation) -> None:
        handlers: Mapping[str, Callable[[Operation], None]] = {
            op.CREATE_NODES: self._create_nodes,
            op.CREATE_PODS: self._create_pods,
            op.DELETE_PODS: self._delete_pods,
            op.BARRIER: self._barrier,
            op.CHURN: lambda each: self._start(each, self._churn(each)),
            **dict.fromkeys((op.CREATE_ANY, op.UPDATE_ANY, op.CREATE_GROUPS, op.CREATE_COMPOSITES), self._write_all),
        }
        if operation.opcode in (*op.MARKERS, op.CREATE_NAMESPACES, op.SLEEP):
            return
        if operation.opcode not in handlers:
            _refuse(operation, DEVICES)
        if operation.opcode not in (op.CREATE_NODES, op.CREATE_PODS, op.CREATE_ANY, op.BARRIER):
            self._memory_only(operation, operation.opcode)
        handlers[operation.opcode](operation)
        self.steps.append(Retry())

    def _memory_only(self, operation: Operation, what: str) -> None:
        self.store_refusal = self.store_refusal or f"{operation.where}: a run through a store does not support {what}"

    def _create_nodes(self, operation: Operation) -> None:
        self.nodes |= {node.name: node for node in map(node_of, templates.nodes(operation, self._benchmark))}
        self._publish_nodes(operation)

    def _publish_nodes(self, operation: Operation) -> None:
        # A node that takes no pods may lack CPU and memory, which the engines divide by.
        nodes = tuple(node for node in self.nodes.values() if node.pods_max)
        self._is_zoned = all(ZONE in dict(node.labels) for node in nodes)
        if nodes not in self._node_sets:
            self._node_sets.append(nodes)
        if len(self._node_sets) > NODE_SETS_MAX:
            _refuse(operation, f"more than {NODE_SETS_MAX} different sets of nodes")
        if self.spec_of:
            self._memory_only(operation, "nodes that change after the first pod")
        else:
            self.steps.clear()
        self.steps.append(SetNodes(self._node_sets[self._node_sets.index(nodes)]))

    def _create_pods(self, operation: Operation) -> None:
        if operation.fields["persistentVolumeClaimTemplatePath"]:
            _refuse(operation, VOLUMES)
        if operation.fields["steadyState"]:
            _refuse(operation, "steadyState")
        names: list[Name] = []
        single: list[int] = []
        roots: dict[Group, None] = {}
        for content in templates.pods(operation):
            names.append((operation.namespace, content["metadata"]["name"]))
            if (number := self._register(operation, names[-1], content)) < 0:
                continue
            if group_name := nested(content, "spec", "schedulingGroup", "podGroupName"):
                group = self._group(operation, "PodGroup", group_name)
                group.pods.append(number)
                roots[self._roots[group]] = None
            else:
                single.append(number)
        for first in range(0, len(single), PODS_S):
            self._arrive(single[first : first + PODS_S])
            if self._unawaited:
                self.steps.append(Retry())
        self.steps += [root.snapshot() for root in roots]
        if operation.fields["skipWaitToCompletion"]:
            self._unawaited += names
        else:
            self._expect(operation, names)

    def _register(self, operation: Operation, name: Name, content: Content) -> int:
        """Note a new pod, or a new version of one. Returns its number, -1 if it is gated."""
        spec = content["spec"]
        if spec.get("resourceClaims"):
            _refuse(operation, DEVICES)
        if any("persistentVolumeClaim" in each or "ephemeral" in each for each in nested(spec, "volumes")):
            _refuse(operation, VOLUMES)
        if not self.nodes:
            _refuse(operation, "pods before the first node")
        number = -1
        if spec.get("schedulingGates"):
            self._memory_only(operation, "scheduling gates")
        else:
            pod = self._spread_by_services(self._reader.read(content, name[0], operation.where))
            pod = replace(pod, node_name=spec["nodeName"]) if spec.get("nodeName") else pod
            number = len(self.spec_of)
            self.spec_of.append(self.specs.setdefault(pod, len(self.specs)))
            self.operation_of.append(operation.number)
        lingers = spec.get("terminationGracePeriodSeconds") != 0 or bool(nested(content, "metadata", "finalizers"))
        self._pods[name] = _Created(number, labels_of(content), lingers)
        return number

    def _spread_by_services(self, pod: Pod) -> Pod:
        selectors = [labels for (namespace, _), labels in self._services.items() if namespace == pod.namespace]
        selected = tuple(sorted({each for labels in selectors if set(labels) <= set(pod.labels) for each in labels}))
        return replace(pod, spreads=default_spreads(selected, self._is_zoned)) if selected and not pod.spreads else pod

    def _arrive(self, pods: list[int]) -> None:
        """Let pods arrive, with whatever becomes due in the background between them."""
        queue = np.array(pods, np.int64)
        while len(queue):
            task = min(self._background, key=lambda each: each.due, default=None)
            count = len(queue) if task is None else min(int(task.due) - self._arrived, len(queue))
            if task is None or count > 0:
                self.steps.append(Arrive(queue[:count]))
                queue, self._arrived = queue[count:], self._arrived + count
            elif next(task.actions, True):
                self._background.remove(task)
            else:
                task.due += task.operation.interval_s * PODS_S

    def _start(self, operation: Operation, actions: Iterator[None]) -> None:
        self._background.append(_Background(operation, actions, self._arrived))

    def _expect(self, operation: Operation, names: list[Name]) -> None:
        """Wait for pods. That gives background deletions the time to finish."""
        for task in self._background:
            if task.operation.opcode == op.DELETE_PODS:
                list(task.actions)
        pods = np.array([self._pods[name].number for name in names if name in self._pods], np.int64)
        if (pods < 0).any():
            _refuse(operation, "waiting for pods that still have scheduling gates")
        self.steps += [Retry(), Expect(pods, operation.where)]

    def _barrier(self, operation: Operation) -> None:
        if operation.fields["stageRequirement"] == "Attempted":
            self._memory_only(operation, "pods that wait for later operations")
        else:
            selected = set(self._selected(operation))
            self._expect(operation, [name for name in self._unawaited if name in selected])

    def _selected(self, operation: Operation) -> list[Name]:
        return [name for name, pod in self._pods.items() if operation.selects(name[0], pod.labels)]

    def _delete_pods(self, operation: Operation) -> None:
        deletions = map(self._delete_pod, self._selected(operation))
        if operation.fields["skipWaitToCompletion"]:
            self._start(operation, deletions)
        else:
            list(deletions)

    def _delete_pod(self, name: Name) -> None:
        pod = self._pods.pop(name, None)
        if pod is not None and pod.number >= 0:
            self.steps.append(Remove(pod.number, pod.lingers))

    def _write_all(self, operation: Operation) -> None:
        kinds = set()
        for index, content in enumerate(templates.objects(operation)):
            self._write(operation, content, nested(content, "metadata", "name") or f"any-{operation.number}-{index}")
            kinds.add(content["kind"])
        if "Node" in kinds:
            self._publish_nodes(operation)

    def _write(self, operation: Operation, content: Content, called: str) -> None:
        """Create or update an object of any kind."""
        kind, name = content["kind"], (operation.namespace, called)
        if kind == "Node":
            self.nodes[called] = node_of(templates.with_fields(content, "metadata", name=called))
        elif kind == "Service":
            self._services[name] = tuple(nested(content, "spec", "selector").items())
        elif kind in ("PodGroup", "CompositePodGroup"):
            self._add_group(operation, kind, name, content["spec"])
        elif kind == "Pod":
            old = self._pods[name].number if name in self._pods else -1
            if (new := self._register(operation, name, content)) >= 0:
                self.steps.append(Update(old, new) if old >= 0 else Arrive(np.array([new])))
        else:
            is_device = str(content.get("apiVersion")).startswith("resource.k8s.io")
            _refuse(operation, DEVICES if is_device else f"objects of kind {kind}")

    def _add_group(self, operation: Operation, kind: str, name: Name, spec: Content) -> None:
        gang, topology = nested(spec, "schedulingPolicy", "gang"), nested(spec, "schedulingConstraints", "topology")
        group = self._groups[kind, name] = Group(
            name=name[1],
            min_count=int(gang.get("minCount") or gang.get("minGroupCount") or 0),
            topology_key=topology[0]["key"] if topology else "",
            evicted_together="all" in nested(spec, "disruptionMode"),
        )
        self._roots[group] = group
        if parent_name := spec.get("parentCompositePodGroupName"):
            parent = self._group(operation, "CompositePodGroup", parent_name)
            parent.children.append(group)
            self._roots[group] = self._roots[parent]

    def _group(self, operation: Operation, kind: str, name: str) -> Group:
        if (kind, (operation.namespace, name)) not in self._groups:
            _refuse(operation, f'members of the {kind} "{name}" before it is created')
        return self._groups[kind, (operation.namespace, name)]

    def _churn(self, operation: Operation) -> Iterator[None]:
        contents = list(templates.objects(operation))
        for slot, deletes in churn_ticks(operation):
            for index, content in enumerate(contents):
                called = f"churn-{operation.number}-{index}-{slot}"
                if deletes:
                    self.nodes.pop(called, None)
                    self._services.pop((operation.namespace, called), None)
                    self._delete_pod((operation.namespace, called))
                else:
                    self._write(operation, content, called)
                if content["kind"] == "Node":
                    self._publish_nodes(operation)
            yield


def churn_ticks(operation: Operation) -> Iterator[tuple[int, bool]]:
    """For each tick of a churn: which of its objects it is about, and whether that one is deleted or created."""
    number = operation.fields["number"]
    if operation.fields["mode"] == "recreate":
        return ((slot, deletes) for deletes in itertools.cycle((False, True)) for slot in range(max(number, 1)))
    return ((slot, False) for slot in (range(number) if number else itertools.count()))


def _namespaces(benchmark: Benchmark) -> dict[str, Labels]:
    found: dict[str, Labels] = {each.namespace: () for each in benchmark.operations if "namespace" in each.fields}
    for operation in benchmark.operations:
        if operation.opcode == op.CREATE_NAMESPACES:
            found |= {each["metadata"]["name"]: labels_of(each) for each in templates.namespaces(operation)}
    return found


def _refuse(operation: Operation, what: str) -> NoReturn:
    raise ConfigError(f"{operation.where}: kvbench's own schedulers do not support {what}")
