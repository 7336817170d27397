"""Kubernetes' own benchmark files, as far as kvbench reads them."""

from pathlib import Path

import pytest

from kvbench.config.pods_run import load_for_run
from kvbench.config.scheduler_perf import templates
from kvbench.config.scheduler_perf.benchmark import load_benchmark
from kvbench.config.scheduler_perf.workload import BenchmarkWorkload, load_for_engines
from kvbench.config.source import ConfigError
from kvbench.config.yaml_source import parse_yaml
from kvbench.sched.objects import HOSTNAME, ZONE, Requirement
from kvbench.targets.spec import parse_target

CONFIG = """
- name: Spreading
  defaultPodTemplatePath: pod.yaml
  featureGates: {SomeGate: false}
  workloadTemplate:
  - opcode: createNodes
    countParam: $nodes
    nodeTemplatePath: node.yaml
    labelNodePrepareStrategy:
      labelKey: topology.kubernetes.io/zone
      labelValues: [a, b]
  - opcode: createPods
    count: 4
    namespace: first
  - opcode: createPods
    countParam: $pods
    podTemplatePath: spread.yaml
    collectMetrics: true
  workloads:
  - name: 5Nodes
    threshold: 100
    featureGates: {SomeGate: true}
    params: {nodes: 5, pods: 10}
  - name: 50Nodes/more
    params: {nodes: 50, pods: 100}
- name: Churning
  workloadTemplate:
  - {opcode: createNodes, count: 1}
  - opcode: churn
    mode: create
    templatePaths: [pod.yaml]
  - opcode: createPods
    count: 1
    collectMetrics: true
  workloads:
  - name: one
"""
NODE = "kind: Node\nmetadata: {generateName: n-}\nstatus:\n  capacity: {pods: '9', cpu: '2', memory: 1Gi}\n"
POD = """kind: Pod
spec:
  containers:
  - image: web:1
    ports: [{containerPort: 80}]
    resources: {limits: {cpu: 100m, memory: 1Mi}}
"""
SPREAD = """apiVersion: v1
kind: Pod
metadata:
  generateName: pod-
  labels: {App: web}
spec:
  topologySpreadConstraints:
  - MaxSkew: 5
    topologyKey: topology.kubernetes.io/zone
    whenUnsatisfiable: DoNotSchedule
    labelSelector: {matchLabels: {App: web}}
  containers:
  - name: a
"""


@pytest.fixture
def config(tmp_path: Path) -> Path:
    path = tmp_path / "performance-config.yaml"
    files = {"performance-config.yaml": CONFIG, "node.yaml": NODE, "pod.yaml": POD, "spread.yaml": SPREAD}
    for name, text in files.items():
        (tmp_path / name).write_text(text.replace("\n", "\r\n"))
    return path


def test_nodes_and_pods_are_those_of_the_templates(config: Path) -> None:
    found = load_for_engines(f"{config}#Spreading/5Nodes")
    assert found.refusal == "" and found.benchmark is not None
    assert found.benchmark.threshold == 100 and found.benchmark.feature_gates == {"SomeGate": True}
    assert [dict(node.labels)[ZONE] for node in found.nodes] == ["a", "b", "a", "b", "a"]
    assert found.nodes[0].pods_max == 9 and dict(found.nodes[0].resources) == {"cpu": 2000, "memory": 1 << 30}
    assert dict(found.nodes[1].labels)[HOSTNAME] == found.nodes[1].name
    first, measured = found.specs
    assert first.requests == (("cpu", 100), ("memory", 1 << 20)) and first.namespace == "first" and not first.ports
    assert measured.namespace == "namespace-2" and measured.labels == (("App", "web"),)
    assert measured.spreads[0].selector == (Requirement("App", "In", ("web",)),) and measured.spreads[0].max_skew == 5
    assert found.spec_of.tolist() == [0] * 4 + [1] * 10 and found.wave.tolist() == [0] * 4 + [1] * 10


def test_such_a_file_is_a_workload_of_run(config: Path) -> None:
    workload = load_for_run(f"{config}#Spreading/50Nodes/more")
    assert isinstance(workload.placing, BenchmarkWorkload)
    assert workload.name == "Spreading-50Nodes-more"
    assert workload.plan.phases[-1].count == 104
    assert load_for_run(f"{config}#Spreading/5Nodes", ["params.pods=3"]).plan.phases[-1].count == 7
    with pytest.raises(ConfigError, match="only this workload's params"):
        load_for_run(f"{config}#Spreading/5Nodes", ["pods.pod.count=1"])


def test_a_selector_of_namespaces_finds_those_that_have_its_labels(config: Path) -> None:
    term = "{topologyKey: a, labelSelector: {}, namespaceSelector: {matchLabels: {team: x}}}"
    affinity = f"  affinity: {{podAffinity: {{requiredDuringSchedulingIgnoredDuringExecution: [{term}]}}}}\n"
    (config.parent / "spread.yaml").write_text(SPREAD + affinity)
    (config.parent / "namespace.yaml").write_text("metadata: {labels: {team: x}}\n")
    operation = "  - {opcode: createNamespaces, prefix: ns, count: 2, namespaceTemplatePath: namespace.yaml}\n"
    before = "  - opcode: createPods\n    count: 4"
    config.write_text(CONFIG.replace(before, operation + before))
    found = load_for_engines(f"{config}#Spreading/5Nodes")
    assert found.refusal == "" and found.specs[1].near[0].namespaces == ("ns-0", "ns-1")


def test_what_kvbenchs_schedulers_lack_is_named_and_kubernetes_gets_it(config: Path) -> None:
    from kvbench.kubernetes.settings import configured, why_not

    found = load_for_engines(f"{config}#Churning/one")
    assert f"{config}:29: a run through a store does not support churn" in found.store_refusal
    assert "--target kubernetes runs it" in why_not(parse_target("etcd"), found)
    assert why_not(parse_target("kubernetes"), found) == why_not(parse_target("memory"), found) == ""
    assert configured(parse_target("kubernetes"), found).scheduling == '{"featureGates": {}}'
    template = config.parent / "spread.yaml"
    template.write_text(SPREAD + "  volumes:\n  - {name: v, persistentVolumeClaim: {claimName: c}}\n")
    assert "do not support persistent volumes" in load_for_engines(f"{config}#Spreading/5Nodes").refusal


@pytest.mark.parametrize(
    ("wanted", "change", "what"),
    [
        ("", ("", ""), r"choose one of its workloads:\n.*#Spreading/5Nodes\n"),
        ("Spreading/5nodes", ("", ""), 'did you mean "Spreading/5Nodes"'),
        ("Spreading/5Nodes", ("opcode: createNodes", "opcode: createNode"), ":6: kvbench does not support"
         ' "createNode"'),
        ("", (CONFIG, "# nothing"), "is empty"),
        ("Spreading/5Nodes", ("count: 4", "steadyState: true"), 'duration has to be a time such as "10s"'),
        ("Spreading/5Nodes", ("nodes: 5,", "nodes: 1500000,"), "the limit is 1,000,000"),
        ("Spreading/5Nodes", ("$nodes", "$machines"), 'names "machines", which the workload\'s params lack'),
        ("Spreading/5Nodes", ("count: 4", "count: 4\n    cuont: 3"), 'cuont"; did you mean "count"'),
        ("Spreading/5Nodes", ("    collectMetrics: true\n  workloads:\n  - name: 5", "  workloads:\n  - name: 5"),
         "measures no pods"),
        ("Spreading/5Nodes", ("params: {nodes: 5,", "params: {nodes: 5"), ":23: not valid YAML"),
    ],
)  # fmt: skip
def test_what_cannot_be_meant(config: Path, wanted: str, change: tuple[str, str], what: str) -> None:
    config.write_text(CONFIG.replace(*change) if change[0] else CONFIG)
    with pytest.raises(ConfigError, match=what):
        load_benchmark(f"{config}#{wanted}")


def test_nodes_without_a_template_are_those_of_kubernetes(config: Path) -> None:
    config.write_text(CONFIG.replace("    nodeTemplatePath: node.yaml\n", ""))
    found = load_benchmark(f"{config}#Spreading/5Nodes")
    room = next(templates.nodes(found.operations[0], found))["status"]["allocatable"]
    assert room == {"cpu": "4", "memory": "32Gi", "pods": "110"}


def test_a_file_that_grows_when_it_is_read() -> None:
    levels = "".join(f"l{n}: &l{n} [{', '.join([f'*l{n - 1}'] * 9)}]\n" for n in range(1, 12))
    with pytest.raises(ConfigError, match="repeats itself too often"):
        parse_yaml(f"l0: &l0 [a]\n{levels}", "bomb.yaml")
