"""The judge of choices made among a part of the nodes: beside the rules written plainly, and on planted wrong ones."""

from dataclasses import replace

import numpy as np
from hypothesis import given, settings
from hypothesis import strategies as st

from kvbench.kubernetes.choices import examine
from kvbench.kubernetes.conformance import Answer, Beside, as_dict
from kvbench.sched.columns import Options
from kvbench.sched.objects import Node, Pod
from kvbench.sched.placing import put_on, take_off
from kvbench.sched.scheduler import Scheduler
from tests.kubernetes import unlike
from tests.naive import scheduling as naive
from tests.sched import clusters


def right_choices(rules: naive.Scheduler, pod: Pod, enough: int) -> list[naive.Machine]:
    """Where a pod may end up when a search for ``enough`` machines may begin anywhere."""
    fitting = [each for each in rules.cluster if naive.first_rejecting(pod, each, rules.cluster) is None]
    right = []
    for start in range(len(fitting)):
        found = [*fitting[start:], *fitting[:start]][:enough]
        scores = rules.scores(pod, found)
        right += [each for each, score in zip(found, scores, strict=True) if score == max(scores)]
    return right


@settings(max_examples=40)
@given(
    nodes=clusters.nodes(),
    specs=st.lists(clusters.pods, min_size=1, max_size=4),
    arrivals=st.lists(st.integers(0, 3), min_size=1, max_size=8),
    enough=st.integers(1, 4),
    begin=st.integers(0, 7),
)
def test_choices_are_judged_as_the_rules_say(
    nodes: list[Node], specs: list[Pod], arrivals: list[int], enough: int, begin: int
) -> None:
    spec_of = np.array([number % len(specs) for number in arrivals], np.int64)
    scheduler = Scheduler(nodes, specs, spec_of, Options(preemption=False))
    rules = naive.Scheduler(naive.in_zones(nodes))
    for number, spec in enumerate(spec_of):
        scheduler.state.general["next_node"] = begin % len(nodes)
        right = right_choices(rules, specs[spec], enough)
        for node in range(-1, len(nodes)):
            machine = rules.cluster[node] if node >= 0 else None
            wrong = examine(scheduler, number, "pod", node, enough)
            assert (wrong is None) == (any(each is machine for each in right) if right else machine is None)
            if wrong is not None and wrong.score is not None:
                assert wrong.better_score is not None and wrong.score < wrong.better_score
            elif wrong is not None and machine is not None:
                assert wrong.reason and naive.first_rejecting(specs[spec], machine, rules.cluster) is not None
        scheduler.place(np.array([number]))
        rules.place(number, specs[spec])


def planted(beside: Beside, number: int, kind: str) -> Answer | None:
    """A choice that is wrong in a certain way; None: there is none for this pod."""
    if kind == "nowhere":
        return Answer(reason="none fits")
    for node in range(len(beside.scheduler.nodes)):
        wrong = examine(beside.scheduler, number, "pod", node, beside.found.enough)
        if wrong is not None and wrong.better and bool(wrong.reason) == (kind == "not allowed"):
            return Answer(wrong.node)
    return None


def test_planted_wrong_choices_are_found() -> None:
    """Of a scheduler that samples as it should, but for three pods."""
    options = Options(percentage=0, preemption=False)
    workload = replace(unlike.workload(3, 20, machines=110), options=options)
    theirs, beside = Scheduler(workload.nodes, workload.specs, workload.spec_of, options), Beside(workload)
    assert beside.found.enough == 100
    kinds, expected = ["not allowed", "not the best", "nowhere"], {}
    for number in range(20):
        theirs.place(np.array([number]))
        node = int(theirs.node_of[number])
        answer = Answer(theirs.nodes[node].name) if node >= 0 else Answer(reason=theirs.unplaced[number])
        if kinds and number > 5 and node >= 0 and (other := planted(beside, number, kinds[0])):
            expected[f"pod-{number}"], answer = kinds.pop(0), other
            take_off(theirs.state, number)
            if other.node:
                put_on(theirs.state, number, [each.name for each in theirs.nodes].index(other.node))
        beside.take(number, f"pod-{number}", answer)
    found = beside.found
    assert not kinds and not found.is_good
    kind_of = {each.pod: "nowhere" if not each.node else "not allowed" if each.reason else "not the best"
               for each in found.wrong}  # fmt: skip
    assert kind_of == expected
    assert all(each.better and f"{each.better} would have {each.better_score}" in str(each) for each in found.wrong)
    said = as_dict(found)
    assert said["sampling"] == {"fitting_nodes": 100, "allowed": 18, "among_the_best": 17}
    assert [each["pod"] for each in said["wrong"]] == list(expected)


def test_more_victims_than_necessary_are_found() -> None:
    """Two nodes with two pods each; one of them has to go for a third of higher priority."""
    nodes = [Node(name, (("cpu", 1000), ("memory", 1 << 30))) for name in ("a", "b")]
    request = (("cpu", 500), ("memory", 1 << 20))
    specs = (Pod(request), Pod(request, priority=10), Pod((("cpu", 2000),), priority=10))
    workload = replace(
        unlike.workload(1, 8), nodes=tuple(nodes), specs=specs, spec_of=np.array([0, 0, 0, 0, 1, 1, 1, 2])
    )
    for victims, fault in (
        (("pod-0",), ""),
        (("pod-0", "pod-2"), "pod-0 was evicted unnecessarily; pod-2 was evicted unnecessarily"),
        (("pod-1",), "pod-1 was evicted although it ran on another node; Insufficient cpu"),
    ):
        beside = Beside(workload)
        for number, node in enumerate("abab"):
            beside.take(number, f"pod-{number}", Answer(node))
        beside.take(4, "pod-4", Answer("a", victims=victims))
        assert [each.reason for each in beside.found.wrong] == [fault] * bool(fault)
        assert beside.found.is_good == (not fault) and beside.found.victims == len(victims)
    beside.take(5, "pod-5", Answer("b", victims=("pod-4",)))
    assert "pod-4 was evicted although its priority is not lower" in beside.found.wrong[-1].reason
