"""Every workload that comes along can be cut short, with all that it is about left in it."""

import pytest

from kvbench.cli.checking import load
from kvbench.config.pods_run import load_for_run
from kvbench.config.workload_files import packaged_pods, packaged_workloads
from kvbench.run.shortened import FAULT_S, PODS, REQUESTS, load_shortened

WORKLOADS, LEFT_OUT = load(())


def test_only_what_goes_through_no_store_or_takes_minutes_is_left_out() -> None:
    left_out = {"pods-openb", "delete-all-restore", "k8s-restore", "oscon-demo", "rolling-upgrade"}
    assert {*packaged_workloads(), *packaged_pods()} - {each.name for each in WORKLOADS} == left_out
    assert len(LEFT_OUT) == len(left_out) and "which only `kvbench schedule pods-openb" in LEFT_OUT[0]


@pytest.mark.parametrize("name", [each.name for each in WORKLOADS])
def test_a_short_workload_does_the_same(name: str) -> None:
    quick = ["nodes.node.count=10"] if name == "heartbeats-1m" else []
    whole, short = load_for_run(name, quick), load_shortened(name)
    assert [phase.name for phase in short.plan.phases] == [phase.name for phase in whole.plan.phases]
    assert all(phase.duration_s or phase.count or short.placing for phase in short.plan.phases)
    assert sum(phase.duration_s for phase in short.plan.phases) <= 2 * FAULT_S
    assert all(phase.count <= max(REQUESTS, 2 * PODS) for phase in short.plan.phases)
    assert [fault.title for fault in short.faults] == [fault.title for fault in whole.faults]
    for fault in short.faults:
        (duration_s,) = (phase.duration_s for phase in short.plan.phases if phase.name == fault.phase)
        assert fault.for_s > 0 and fault.until_s < duration_s
