"""``hand-over``: transfer leadership to another member."""

from contextlib import closing
from dataclasses import dataclass

from kvbench.admin.connect import connect
from kvbench.faults.action import LEADER, Action, Resource
from kvbench.faults.injection import Injection
from kvbench.targets.running import TargetError
from kvbench.targets.spec import TargetSpec


@dataclass(frozen=True)
class HandOver(Action):
    """The seed selects the new leader."""

    name = "hand-over"
    summary = "Transfers leadership, as `etcdctl move-leader` does."
    stores = ("etcd", "raft")
    whom = (LEADER,)
    lasts = False
    controls = Resource.NONE

    def title(self, subject: str) -> str:
        return "leadership handed over"

    def why_not(self, spec: TargetSpec) -> str:
        return f"that needs other members: use {spec.kind}?members=3" if spec.members == 1 else ""

    def run(self, injection: Injection) -> None:
        from kvbench.admin.etcd import EtcdAdmin  # Imports gRPC, which reading a workload should not wait for.

        if not injection.others:
            raise TargetError("leadership cannot be handed over: no other member is up")
        cluster = injection.cluster
        successor = cluster.members[injection.random().choice(injection.others)]
        with closing(
            connect(cluster.spec.kind, [member.address for member in cluster.members], cluster.spec.credentials)
        ) as admin:
            assert isinstance(admin, EtcdAdmin)
            injection.begin(f"leadership handed over from {injection.names[0]} to {successor.name}")
            admin.move_leader(successor.address)
