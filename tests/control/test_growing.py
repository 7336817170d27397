"""A cluster that grows between phases, on real stores."""

from contextlib import closing

import pytest

from kvbench.admin.connect import connect
from kvbench.admin.credentials import NOBODY
from kvbench.config.pods import load_pods
from kvbench.control.growing import GrowingEngine
from tests.control.placing import Start, found_in
from tests.control.test_traffic import KINDS

pytestmark = [pytest.mark.slow, pytest.mark.long]


@pytest.mark.parametrize("kind", KINDS)
def test_only_the_nodes_that_have_joined_get_pods_and_send_heartbeats(start: Start, kind: str) -> None:
    target = start(kind)
    addresses = [target.members[0].address]
    template = load_pods("k8s-control-plane", ("nodes.node.count=10", "pods.pod.count=30", "store.lease_s=0.1"))
    with closing(GrowingEngine(template, 50, kind, addresses, NOBODY)) as engine:
        engine.open()
        for nodes in (4, 9, 9):
            for phase in (*engine.growth(nodes), engine.measurement(1.0, 0.7)):
                engine.start_phase(phase)
                result = engine.finish_phase()
            assert result.offered[:, result.operations.index("create")].sum() <= 2 * nodes + 1
            assert engine.unstarted_pods() == engine.shares[0].row["skipped"] == 0
            hosts = [pod["spec"]["nodeName"] for pod, _ in found_in(target).values()]
            assert len(hosts) == 3 * nodes and set(hosts) <= {f"node-{number}" for number in range(nodes)}
            assert len(set(hosts)) > nodes // 2
            with closing(connect(kind, addresses)) as admin:
                assert admin.count_keys("/registry/leases/kube-node-lease/") == nodes
