"""What kube-scheduler is told, and which workloads it is not given."""

import json
from dataclasses import replace
from pathlib import Path

import pytest

from kvbench.config.pods import load_pods
from kvbench.config.source import ConfigError
from kvbench.kubernetes import settings
from kvbench.kubernetes.own_configuration import options_in
from kvbench.sched.columns import Options
from kvbench.targets import kubernetes_files as files
from kvbench.targets.kubernetes import store_of
from kvbench.targets.running import TargetError
from kvbench.targets.spec import parse_target

SMALL = ("pods.pod.count=10", "nodes.node.count=2")


def workload(*more: str):
    return load_pods("pods-30k-nodes-1k", (*SMALL, *more))


def test_a_workload_says_how_to_schedule() -> None:
    pods = workload("scheduler.preemption=false", "scheduler.scoring=most-allocated")
    spec = settings.configured(parse_target("kubernetes"), pods)
    found = files.configuration(spec, Path("/k"))
    assert found["percentageOfNodesToScore"] == 100
    profile = found["profiles"][0]
    assert profile["plugins"]["postFilter"]["disabled"] == [{"name": "DefaultPreemption"}]
    assert profile["pluginConfig"][0]["args"]["scoringStrategy"]["type"] == "MostAllocated"
    assert found["clientConnection"] == {"qps": 5000, "burst": 5000, "kubeconfig": "/k"}


def test_a_configuration_of_ones_own_counts_instead(tmp_path: Path) -> None:
    path = tmp_path / "mine.yaml"
    path.write_text("\ufeffkind: KubeSchedulerConfiguration\r\nparallelism: 4\r\nclientConnection: {qps: 50}\r\n")
    spec = settings.configured(parse_target(f"kubernetes?config={path}"), workload())
    found = files.configuration(spec, Path("/k"))
    assert found["parallelism"] == 4 and "percentageOfNodesToScore" not in found
    assert found["clientConnection"]["qps"] == 50 and found["leaderElection"] == {"leaderElect": False}


@pytest.mark.parametrize(
    ("text", "what"),
    [
        ("kind: Pod", "is not a KubeSchedulerConfiguration"),
        ("a: [", "is not valid YAML"),
        ("", "is not a KubeScheduler"),
    ],
)
def test_what_is_no_configuration(tmp_path: Path, text: str, what: str) -> None:
    path = tmp_path / "mine.yaml"
    path.write_text(text)
    with pytest.raises(TargetError, match=what):
        files.read_configuration(str(path))


def test_a_key_of_an_elliptic_curve(tmp_path: Path) -> None:
    lines = files.write_key(tmp_path).read_text().splitlines()
    assert lines[0] == "-----BEGIN EC PRIVATE KEY-----" and len(lines) == 4
    assert (tmp_path / "accounts.pem").stat().st_mode & 0o777 == 0o600


def test_the_store_gets_the_options_that_are_its_own() -> None:
    spec = store_of(parse_target("kubernetes?store=etcd@3.6.16,members=3,fsync=off,version=1.37.2,name=a"))
    assert spec == parse_target("etcd?version=3.6.16,members=3,fsync=off")
    assert store_of(parse_target("kubernetes")).kind == "etcd"


def test_what_only_kvbenchs_own_schedulers_do_is_refused() -> None:
    spec = parse_target("kubernetes")
    assert settings.why_not(spec, workload()) == ""
    assert "scheduler.kills, store.reports" in settings.why_not(spec, workload("scheduler.kills=1", "store.reports=3"))
    assert "pods-30k-nodes-1k" in settings.why_not(spec, None)
    assert settings.why_not(parse_target("etcd"), None) == ""
    assert json.loads(settings.configured(spec, workload()).scheduling)["profiles"]


def test_choices_are_judged_by_the_users_configuration() -> None:
    fit = {"name": "NodeResourcesFit", "args": {"scoringStrategy": {"type": "MostAllocated"}}}
    found = options_in({"percentageOfNodesToScore": 30, "profiles": [{"pluginConfig": [fit]}]}, Options(seed=5))
    assert found == Options(seed=5, percentage=30, most_allocated=True)
    profile = {"schedulerName": "default-scheduler", "percentageOfNodesToScore": 7}
    assert options_in({"percentageOfNodesToScore": 30, "profiles": [profile]}, Options()).percentage == 7
    assert options_in({}, Options()).percentage == 0


@pytest.mark.parametrize(
    ("content", "said"),
    [
        ({"extenders": [{"urlPrefix": "x"}]}, "sets extenders"),
        ({"profiles": [{"plugins": {"score": {"enabled": [{"name": "Mine"}]}}}]}, "sets plugins.score"),
        ({"profiles": [{"pluginConfig": [{"name": "NodeAffinity", "args": {}}]}]}, "pluginConfig of NodeAffinity"),
        ({"profiles": [{"pluginConfig": [{"name": "NodeResourcesFit", "args": {"ignoredResources": ["a"]}}]}]}, "Fit"),
        ({"profiles": [{"schedulerName": "mine"}]}, "no profile default-scheduler"),
        ({"profiles": 3}, "profiles is not a list"),
        ({"percentageOfNodesToScore": 101}, "is 101: give a whole number"),
    ],
)
def test_a_configuration_with_other_rules_is_refused(content: dict[str, object], said: str) -> None:
    with pytest.raises(ConfigError, match=said):
        options_in(content, Options())


def test_feature_gates_are_set_as_kubernetes_own_test_sets_them() -> None:
    def flags(version, **gates):
        spec = replace(parse_target("kubernetes"), scheduling=json.dumps({files.GATES: gates}))
        return files.feature_gates(spec, version)

    assert flags("1.36.8", SchedulerQueueingHints=False)[0] == "--emulated-version=kube=1.33"
    assert flags("1.36.8") == ["--feature-gates=OpportunisticBatching=false"]
    assert flags("1.37.2") == files.feature_gates(parse_target("kubernetes"), "1.36.8") == []
