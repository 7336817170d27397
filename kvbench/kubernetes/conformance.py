"""Whether kvbench's engines place pods as kube-scheduler does: both get the same nodes, and the same pods one by one.

Each decision is judged by itself: after a difference, the engine's pod is moved to where kube-scheduler put its own, so
that the next pod meets the same cluster on both sides. Where kube-scheduler looks at a part of the nodes, its choices
are judged as well: whether they were allowed, and among the best that it can have looked at.
"""

import json
import time
from collections.abc import Callable, Sequence
from dataclasses import asdict, dataclass, field, replace
from http import HTTPStatus
from pathlib import Path
from typing import Any

import numpy as np

from kvbench.config.pods import PodsWorkload
from kvbench.control.manifests import compact
from kvbench.jit import compile_for
from kvbench.jit.ahead import Group
from kvbench.kubernetes import metrics
from kvbench.kubernetes.choices import Wrong, enough_of, examine
from kvbench.kubernetes.creating import Job
from kvbench.kubernetes.manifests import PodText, node_object, pod_object
from kvbench.kubernetes.own_configuration import options_in
from kvbench.kubernetes.settings import configuration_of
from kvbench.kubernetes.versions import CURRENT, VersionRules, rules_of
from kvbench.kubernetes.victims import examine_victims
from kvbench.kubernetes.watching import Watch, key_of, verdict_of
from kvbench.sched.columns import Options, new_state
from kvbench.sched.objects import Node, Pod
from kvbench.sched.placing import put_on, take_off
from kvbench.sched.plain import score, wanted
from kvbench.sched.scheduler import Scheduler
from kvbench.targets.kubernetes import LocalKubernetes
from kvbench.targets.kubernetes_api import Caller, message_of
from kvbench.targets.kubernetes_files import read_configuration
from kvbench.targets.running import TargetError
from kvbench.targets.spec import TargetSpec

KERNELS = Group("the scheduler checker", "kubernetes.conformance", "compile_kernels")
ANSWER_S = 60.0
CACHED = "cache_size"


def compile_kernels(folder: Path) -> None:
    """Compile what moves a pod and what judges a choice, or load it."""
    state = new_state([Node("node", (("cpu", 1), ("memory", 1)))], [Pod()], np.zeros(1, np.int64), Options())
    compile_for(put_on, (state, 0, 0))
    compile_for(take_off, (state, 0))
    compile_for(score, (state, 0, 0))
    compile_for(wanted, (0, 0))


@dataclass(frozen=True)
class Answer:
    """What one side did with a pod."""

    node: str = ""
    """Empty: it fits nowhere."""
    reason: str = ""
    victims: tuple[str, ...] = ()
    """Pods that gave way."""

    def __str__(self) -> str:
        return self.node or f"nowhere ({self.reason})"


@dataclass(frozen=True)
class Difference:
    """A pod that the two sides placed differently."""

    pod: str
    number: int
    """Its position among the workload's pods."""
    ours: Answer
    theirs: Answer


@dataclass
class Judgement:
    """All pods of a workload."""

    pods: int = 0
    placed: int = 0
    differences: list[Difference] = field(default_factory=list)
    reasons: list[Difference] = field(default_factory=list)
    """Pods that both sides place nowhere, for reasons worded differently."""
    enough: int = 0
    """The number of fitting nodes at which kube-scheduler ends a search; 0: it looks at all nodes."""
    by_score: bool = False
    """Whether choices are judged by their score, so that another node than the engine's is no fault."""
    wrong: list[Wrong] = field(default_factory=list)
    """Choices that are not right, among those made where it does not look at all, or where pods gave way."""
    made_room: int = 0
    """Pods for which others gave way."""
    victims: int = 0

    @property
    def is_good(self) -> bool:
        """Whether kube-scheduler did as it should."""
        return not self.wrong and (self.by_score or not self.differences)

    @property
    def not_allowed(self) -> int:
        """Pods placed where they must not run, or nowhere although a node would have done; or others had to go."""
        return sum(each.score is None for each in self.wrong)


def for_judging(spec: TargetSpec, workload: PodsWorkload) -> TargetSpec:
    """The target, with a scheduler whose choice depends on nothing but the order of nodes and pods.

    Pods give way to others where priorities differ; which ones do is drawn.
    """
    differ = len({spec.priority for spec in workload.specs}) > 1
    configuration = configuration_of(workload if differ else replace(workload, options=options_of(workload)))
    return replace(spec, scheduling=json.dumps({**configuration, "parallelism": 1}))


def with_configuration(spec: TargetSpec, workload: PodsWorkload) -> tuple[TargetSpec, PodsWorkload]:
    """Both, with what the user's own configuration says of choices in the workload's options.

    Raises TargetError when it cannot be read, ConfigError for rules that the engines lack.
    """
    if not spec.config:
        return spec, workload
    options = options_in(read_configuration(spec.config), workload.options)
    return replace(spec, config=""), replace(workload, options=options)


def options_of(workload: PodsWorkload) -> Options:
    """The engine has no pod give way: where kube-scheduler begins to look for those is drawn."""
    return replace(workload.options, preemption=False)


class OneByOne:
    """Has kube-scheduler place pods, each when the one before it is done with."""

    def __init__(self, target: LocalKubernetes) -> None:
        self._target = target
        self._caller = Caller(target.access, ANSWER_S)
        revision = self._caller.get("/api/v1/pods?limit=1")["metadata"]["resourceVersion"]
        self._watch = Watch(target.access, revision, timeout_s=ANSWER_S)
        self._events = self._watch.events()

    def make(self, job: Job, may_exist: bool = False) -> None:
        """Create an object. Raises TargetError."""
        status, body = self._caller.call("POST", job.path, job.body)
        if status != HTTPStatus.CREATED and not (may_exist and status == HTTPStatus.CONFLICT):
            raise TargetError(f"the API server refuses {job.key or job.path}: {message_of(body)}")

    def prepare(self, workload: PodsWorkload) -> None:
        """Make namespaces and nodes, and wait until the scheduler knows them all."""
        for name in sorted({spec.namespace for spec in workload.specs}):
            content = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}
            self.make(Job("/api/v1/namespaces", compact(content).encode()), may_exist=True)
        for node in workload.nodes:
            self.make(Job("/api/v1/nodes", compact(node_object(node)).encode()))
        deadline = time.monotonic() + ANSWER_S
        while self._nodes_known() < len(workload.nodes):
            if time.monotonic() > deadline:
                raise TargetError(f"kube-scheduler did not see all nodes within {ANSWER_S:g} s")
            time.sleep(0.1)

    def _nodes_known(self) -> float:
        counters = metrics.read(self._target.scheduler_metrics())
        return metrics.grown({}, counters, CACHED, "type").get(("nodes",), 0.0)

    def place(self, job: Job) -> Answer:
        """Create a pod and wait for its node. One that fits nowhere is deleted, so that it is not tried again."""
        self.make(job)
        victims = []
        for kind, pod, _ in self._events:
            node = pod["spec"].get("nodeName", "")
            if key_of(pod) != job.key:
                victims += [pod["metadata"]["name"]] if kind == "DELETED" and node else []
                continue
            if node:
                return Answer(node, victims=tuple(victims))
            reason = verdict_of(pod)
            if reason is not None and not pod["status"].get("nominatedNodeName"):
                self._caller.call("DELETE", f"{job.path}/{pod['metadata']['name']}")
                return Answer(reason=reason)
        raise TargetError("the API server ended the watch of its pods")

    def close(self) -> None:
        """Close both connections."""
        self._watch.close()
        self._caller.close()


class Beside:
    """An engine of kvbench's that follows kube-scheduler pod by pod, and what comes out."""

    def __init__(self, workload: PodsWorkload, rules: VersionRules = CURRENT) -> None:
        self._rules = rules
        specs = [rules.adapt(spec) for spec in workload.specs]
        self.scheduler = Scheduler(workload.nodes, specs, workload.spec_of, options_of(workload))
        self._places = {node.name: place for place, node in enumerate(self.scheduler.nodes)}
        self._pods: dict[str, int] = {}
        enough = enough_of(self.scheduler)
        self.found = Judgement(enough=enough, by_score=enough > 0 or rules.absolute_balance)

    def take(self, number: int, name: str, theirs: Answer) -> None:
        """Judge what kube-scheduler did with a pod, decide about the pod, and put it where kube-scheduler did."""
        found, node = self.found, self._places[theirs.node] if theirs.node else -1
        found.pods += 1
        found.placed += bool(theirs.node)
        self._pods[name] = number
        if theirs.victims:
            victims = {each: self._pods[each] for each in theirs.victims}
            wrong = examine_victims(self.scheduler, number, name, node, victims)
            found.wrong += [wrong] if wrong else []
            found.made_room += 1
            found.victims += len(victims)
            put_on(self.scheduler.state, number, node)
            return
        if found.by_score:
            wrong = examine(self.scheduler, number, name, node, found.enough or len(self._places), self._rules)
            found.wrong += [wrong] if wrong else []
        self.scheduler.place(np.array([number]))
        ours = self._answer(number)
        difference = Difference(name, number, ours, theirs)
        if ours.node != theirs.node:
            found.differences.append(difference)
            if ours.node:
                take_off(self.scheduler.state, number)
            if theirs.node:
                put_on(self.scheduler.state, number, node)
        elif same_reason(ours.reason) != same_reason(theirs.reason):
            found.reasons.append(difference)

    def _answer(self, pod: int) -> Answer:
        node = int(self.scheduler.node_of[pod])
        return Answer(self.scheduler.nodes[node].name) if node >= 0 else Answer(reason=self.scheduler.unplaced[pod])


def judge(workload: PodsWorkload, target: LocalKubernetes, say: Callable[[int], None] = lambda pods: None) -> Judgement:
    """Have both sides place all pods. ``say`` gets the number of pods judged so far."""
    beside = Beside(workload, rules_of(target.version))
    texts = [PodText(pod_object(spec)) for spec in workload.specs]
    real = OneByOne(target)
    try:
        real.prepare(workload)
        for number, spec in enumerate(workload.spec_of):
            text = texts[spec]
            name = f"pod-{number}"
            path = f"/api/v1/namespaces/{text.namespace}/pods"
            beside.take(number, name, real.place(Job(path, text.named(name), f"{text.namespace}/{name}")))
            say(beside.found.pods)
    finally:
        real.close()
    return beside.found


def same_reason(text: str) -> tuple[str, ...]:
    """What a reason says, whatever its order; without what kube-scheduler adds about preemption and claims."""
    text = text.partition(" no new claims to deallocate")[0]
    return tuple(sorted(text.partition(" preemption:")[0].strip().rstrip(".").split(", ")))


def as_dict(found: Judgement) -> dict[str, Any]:
    """For ``--json``."""

    def listed(differences: Sequence[Difference]) -> list[dict[str, str]]:
        return [{"pod": each.pod, "kvbench": str(each.ours), "kubernetes": str(each.theirs)} for each in differences]

    return {
        "pods": found.pods,
        "placed": found.placed,
        "alike": not found.differences,
        "by_score": found.by_score,
        "differences": listed(found.differences),
        "reasons": listed(found.reasons),
        "sampling": sampling(found) if found.enough else None,
        "preemption": {"pods": found.made_room, "victims": found.victims},
        "wrong": [asdict(each) for each in found.wrong],
    }


def sampling(found: Judgement) -> dict[str, Any]:
    """What is said of choices among a part of the nodes."""
    return {
        "fitting_nodes": found.enough,
        "allowed": found.pods - found.not_allowed,
        "among_the_best": found.pods - len(found.wrong),
    }
