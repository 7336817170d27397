"""kvbench's engine places every pod where the real kube-scheduler does."""

from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from kvbench.config.pods import PodsWorkload
from kvbench.kubernetes.conformance import Judgement, for_judging, judge, same_reason
from kvbench.kubernetes.versions import CURRENT, rules_of
from kvbench.sched.columns import Options
from kvbench.sched.objects import HOSTNAME, ZONE, Node, Pod, Requirement, Spread
from kvbench.targets import launch
from kvbench.targets.found import find_all
from kvbench.targets.kubernetes import LocalKubernetes
from kvbench.targets.running import TargetError
from kvbench.targets.spec import parse_target
from kvbench.targets.versions import minor_version
from tests.kubernetes import unlike


def sampled(seed: int, pods: int) -> PodsWorkload:
    """Of 300 nodes 144 that fit are enough."""
    return replace(unlike.workload(seed, pods, machines=300), options=Options(percentage=0))


def judged(
    workload: PodsWorkload, folder: Path, configured: PodsWorkload | None = None, text: str = "kubernetes"
) -> Judgement:
    """``configured``: what kube-scheduler is started with, where that is something else."""
    target = launch.start(for_judging(parse_target(text), configured or workload), folder)
    try:
        assert isinstance(target, LocalKubernetes)
        return judge(workload, target)
    finally:
        target.stop()


@pytest.mark.slow
def test_pods_are_placed_as_kube_scheduler_does(kubernetes: str, tmp_path: Path) -> None:
    found = judged(unlike.workload(1, 150), tmp_path)
    assert found.is_good and found.reasons == []
    assert found.by_score == (minor_version(kubernetes) < (1, 36))
    assert found.pods == 150 and found.placed > 75


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize("seed", range(1, 6))
def test_thousands_of_pods_are_placed_as_kube_scheduler_does(kubernetes: str, tmp_path: Path, seed: int) -> None:
    found = judged(unlike.workload(seed, 2000), tmp_path)
    assert found.is_good and found.reasons == []
    assert found.by_score == (minor_version(kubernetes) < (1, 36))
    assert found.placed > 1000


@pytest.mark.slow
def test_choices_among_a_part_of_the_nodes_are_right(kubernetes: str, tmp_path: Path) -> None:
    found = judged(sampled(1, 150), tmp_path)
    assert found.enough == 144
    assert found.wrong == [] and found.placed > 75


@pytest.mark.slow
def test_choices_by_another_rule_are_found(kubernetes: str, tmp_path: Path) -> None:
    """kube-scheduler prefers full nodes where empty ones are expected."""
    workload = sampled(1, 40)
    full = replace(workload, options=replace(workload.options, most_allocated=True))
    found = judged(workload, tmp_path, configured=full)
    assert len(found.wrong) > 10 and found.not_allowed == 0 and not found.is_good


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize("seed", range(1, 6))
def test_thousands_of_choices_among_a_part_of_the_nodes_are_right(kubernetes: str, tmp_path: Path, seed: int) -> None:
    found = judged(sampled(seed, 2000), tmp_path)
    assert found.wrong == [] and found.placed > 1000


def test_reasons_are_compared_without_their_order() -> None:
    theirs = "0/8 nodes are available: 3 Too many pods, 5 Insufficient cpu. preemption: 0/8 nodes are available: x."
    assert same_reason(theirs) == same_reason("0/8 nodes are available: 3 Too many pods, 5 Insufficient cpu.")
    assert same_reason(theirs) != same_reason("0/8 nodes are available: 8 Insufficient cpu.")


@pytest.mark.slow
def test_no_more_pods_give_way_than_necessary(kubernetes: str, tmp_path: Path) -> None:
    """Three full nodes, and three pods of higher priority."""
    nodes = tuple(Node(name, (("cpu", 1000), ("memory", 1 << 30)), labels=((HOSTNAME, name),)) for name in "abc")
    request = (("cpu", 500), ("memory", 1 << 20))
    workload = replace(
        unlike.workload(1, 9), nodes=nodes, specs=(Pod(request), Pod(request, priority=10)),
        spec_of=np.array([0] * 6 + [1] * 3),
    )  # fmt: skip
    found = judged(workload, tmp_path)
    assert found.is_good
    assert (found.placed, found.made_room, found.victims) == (9, 3, 3)


def test_rules_by_version() -> None:
    assert rules_of("1.36.8") == rules_of("1.37.2+k3s1") == rules_of("0.0.0-master+$Format:%H$") == CURRENT
    assert rules_of("1.35.0").absolute_balance and rules_of("1.38.0-rc.0").empty_selector_counts_all
    with pytest.raises(TargetError, match="cannot be judged"):
        rules_of("1.33.4")


@pytest.mark.slow
@pytest.mark.long
def test_an_older_scheduler_is_judged_by_its_own_scores(tmp_path: Path) -> None:
    older = [each for each in find_all("kubernetes") if minor_version(each.version) in ((1, 34), (1, 35))]
    if not older:
        pytest.skip("kvbench servers install kubernetes@1.34.3")
    text = f"kubernetes?binary={older[0].path}"
    assert launch.check_startable(parse_target(text)).paths == older[0].paths
    found = judged(unlike.workload(2, 400), tmp_path, text=text)
    assert found.differences and found.wrong == [] and found.reasons == [] and found.is_good


@pytest.mark.slow
@pytest.mark.long
def test_pinned_pods_empty_selectors_and_inclusion_policies(kubernetes: str, tmp_path: Path) -> None:
    base = sampled(1, 80)
    plain = Pod((("cpu", 100), ("memory", 1 << 28)), labels=(("app", "a"),))
    own = (Requirement("app", "In", ("a",)),)
    specs = (
        plain,
        replace(plain, node_name=base.nodes[7].name),
        Pod((("cpu", 10**6),), node_name=base.nodes[8].name),
        replace(plain, spreads=(Spread(ZONE, ()),)),
        replace(plain, spreads=(Spread(HOSTNAME, own, honors_affinity=False, honors_taints=True),)),
    )
    found = judged(replace(base, specs=specs, spec_of=np.arange(80) % 5), tmp_path)
    assert found.wrong == [] and found.reasons == [] and found.placed <= 64
    assert found.differences == [] or rules_of(kubernetes).absolute_balance
