"""The heartbeat schedule against one timer per node, and the pace at which dead nodes are tainted."""

import json

from hypothesis import given, settings
from hypothesis import strategies as st

from kvbench.config.pods import load_pods
from kvbench.control.plane import heartbeats
from kvbench.control.plane.plane_records import EMPTIED, LEASE, NOT_READY, SILENT, UNREACHABLE, WAITING, Plane
from kvbench.control.timetable import changes
from kvbench.ops.errors import ErrorCode
from tests.control.placing import idle_plane
from tests.naive import heartbeats as naive

NODES, EVERY_NS = 7, 1000
CLUSTER = load_pods("pods-30k-nodes-1k", ("pods.pod.count=1", f"nodes.node.count={NODES}"))
DEAD, TIME = st.sets(st.integers(0, NODES - 1)), st.integers(0, 3 * EVERY_NS)


def plane_with(dead: set[int]) -> Plane:
    plane = idle_plane(CLUSTER)
    plane.phase[0]["leases"]["every_ns"] = EVERY_NS
    plane.kubelets["state"][list(dead)] = SILENT
    return plane


@settings(max_examples=20, deadline=None)
@given(dead=DEAD, now=TIME)
def test_leases_are_timed_from_when_they_were_due_and_a_node_has_one_in_flight(dead: set[int], now: int) -> None:
    plane = plane_with(dead)
    phase = plane.phase[0]
    assert heartbeats.send_due(plane, phase["leases"], LEASE, now) > now
    issued = plane.requests[plane.requests["state"] == WAITING]
    expected = naive.due(NODES, dead, EVERY_NS, min(now, EVERY_NS - 1))
    assert [(request["scheduled_ns"], request["entry"]) for request in issued] == expected
    for request in issued:
        at = request["buffer"] * phase["buffer_bytes"] + phase["key_room"]
        assert request["value_bytes"] == 500 and json.loads(bytes(plane.arena[at : at + 500]))["kind"] == "Lease"


@settings(max_examples=20, deadline=None)
@given(dead=DEAD, now=TIME)
def test_leases_that_were_never_sent_are_errors(dead: set[int], now: int) -> None:
    plane = plane_with(dead)
    heartbeats.abandon(plane, plane.phase[0]["leases"], LEASE, now, now)
    failed = plane.record.errors[:, ErrorCode.NOT_SENT].sum()
    assert failed == plane.record.offered.sum() == len(naive.due(NODES, dead, EVERY_NS, now))


def test_each_zone_taints_its_dead_nodes_at_its_own_pace() -> None:
    names = json.dumps([f"node-{number}" for number in range(6)])
    outage = [f"events.0.{each}" for each in (f"nodes={names}", "unreachable_s=49", "tolerate_s=300", "nodes_s=0.1")]
    three_zones = load_pods("nodes-die", ("pods.pod.count=1", "nodes.node.count=9", *outage))
    times: dict[int, list[float]] = {}
    for at_s, _, state in changes(three_zones.events[0], three_zones.nodes):
        times.setdefault(state, []).append(at_s)
    assert times[NOT_READY] == [50] * 3
    assert times[UNREACHABLE] == [50] * 3 + [60] * 3
    assert times[EMPTIED] == [350] * 3 + [360] * 3
