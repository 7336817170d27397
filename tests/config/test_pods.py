"""Workloads that place pods on nodes: what is read, and what is refused with its line."""

from pathlib import Path

import pytest

from kvbench.config.pods import load_pods
from kvbench.config.pods_run import load_for_run
from kvbench.config.source import ConfigError
from kvbench.config.workload import load_workload

NODES = '[[nodes]]\nallocatable = {cpu = "2", memory = "8Gi"}\n[[pods]]\n'


def write(folder: Path, pods: str) -> str:
    path = folder / "mine.toml"
    path.write_text(NODES + pods)
    return str(path)


def test_pods_request_what_the_file_says(tmp_path: Path) -> None:
    name = write(tmp_path, 'count = 50\nrequests = {cpu = "100m", memory = {least = "1Mi", most = "2Mi"}}\n')
    workload = load_pods(name)
    assert dict(workload.nodes[0].resources) == {"cpu": 2000, "memory": 8 << 30}
    amounts = [dict(workload.specs[spec].requests) for spec in workload.spec_of]
    assert len(amounts) == 50 and {each["cpu"] for each in amounts} == {100}
    assert all(1 << 20 <= each["memory"] <= 2 << 20 for each in amounts) and len(workload.specs) > 40


@pytest.mark.parametrize(
    ("pods", "said"),
    [
        ("requests = {gpu = 1}", r":4: .*gpu is not a known resource"),
        ('requests = {memory = "5GB"}', r"did you mean \"5G\""),
        ("cuont = 3", r":4: unknown key .*did you mean \"count\""),
        (
            "affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms = ["
            '{matchExpressions = [{key = "a", operator = "Exists"}, {key = "a", operator = "DoesNotExist"}]}]',
            "contradicts itself",
        ),
    ],
)
def test_what_cannot_be_meant_is_refused(tmp_path: Path, pods: str, said: str) -> None:
    with pytest.raises(ConfigError, match=said):
        load_pods(write(tmp_path, pods))


def test_a_run_names_the_command_that_takes_pods() -> None:
    with pytest.raises(ConfigError, match="`kvbench run` or `kvbench schedule`"):
        load_workload("pods-30k-nodes-1k")


def test_what_stands_beside_the_pods_shapes_them(tmp_path: Path) -> None:
    """namespaceSelector, budgets and default spreading become what the scheduler knows."""
    term = "affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution"
    text = f"""count = 5
selected = true
labels = {{app = "a"}}
{term} = [{{topologyKey = "x", labelSelector = {{}}, namespaceSelector = {{matchLabels = {{team = "b"}}}}}}]
[[namespaces]]
name = "other"
labels = {{team = "b"}}
[[disruptionBudgets]]
selector.matchLabels.app = "a"
maxUnavailable = "30%"
"""
    workload = load_pods(write(tmp_path, text))
    (pod,) = workload.specs
    assert [term.namespaces for term in pod.away] == [("other",)]
    assert [(spread.topology_key, spread.max_skew) for spread in pod.spreads] == [("kubernetes.io/hostname", 3)]
    assert [budget.least for budget in workload.options.budgets] == [3]
    nobody = load_pods(write(tmp_path, text.replace('{team = "b"}}}', '{team = "c"}}}')))
    assert nobody.specs[0].away[0].selector is None


def test_pods_that_follow_one_another_need_an_end(tmp_path: Path) -> None:
    name = write(tmp_path, "count = 5\n")
    with pytest.raises(ConfigError, match=r"duration_s is missing"):
        load_pods(name, ("store.lifetime_s=3",))
    assert load_pods(name, ("store.lifetime_s=3", "store.duration_s=9")).store.duration_s == 9


def test_a_run_has_phases_for_nodes_and_pods(tmp_path: Path) -> None:
    name = write(tmp_path, "count = 5\n")
    nodes, measured = load_for_run(name).plan.phases
    assert (nodes.name, nodes.count, nodes.measured) == ("nodes", 1, False)
    assert (measured.name, measured.count, measured.measured) == ("measure", 5, True)
    paced = load_for_run(name, ("store.filled=true", "store.duration_s=9", "store.pods_s=2")).plan.phases
    assert [(phase.name, phase.arrival) for phase in paced[1:]] == [("fill", "closed"), ("measure", "constant")]
