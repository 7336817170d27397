"""``compact`` and ``defragment``: drop old revisions, and return the space that they took."""

from dataclasses import dataclass
from typing import TYPE_CHECKING, cast

from kvbench.faults.action import ALL, SINGLE, Resource
from kvbench.faults.actions.maintenance import Maintenance
from kvbench.faults.injection import Injection
from kvbench.maintenance.operator import Operator

if TYPE_CHECKING:
    from kvbench.maintenance.etcd_api import EtcdApiOperator


@dataclass(frozen=True)
class Compact(Maintenance):
    """Finished when the leader has removed the old revisions from its database."""

    name = "compact"
    summary = "Drops all history before the current revision."
    stores = ("etcd", "raft")
    controls = Resource.NONE

    def title(self, subject: str) -> str:
        return "compaction"

    def perform(self, operator: Operator, injection: Injection) -> str:
        revision = injection.details["revision"] = cast("EtcdApiOperator", operator).compact()
        return f"compacted to revision {revision:,}"


@dataclass(frozen=True)
class Defragment(Maintenance):
    """One member at a time, the leader last."""

    name = "defragment"
    summary = "Rewrites the database to free its unused space."
    stores = ("etcd", "raft")
    whom = (ALL, *SINGLE)

    def title(self, subject: str) -> str:
        return f"{subject} defragmented"

    def perform(self, operator: Operator, injection: Injection) -> str:
        places = [place for place in operator.leader_last() if place in injection.members]
        sizes = [cast("EtcdApiOperator", operator).defragment(place) for place in places]
        before, after = (max(column) for column in zip(*sizes, strict=True))
        injection.details |= {"bytes_before": before, "bytes_after": after}
        return f"the database went from {before / 1e6:,.1f} to {after / 1e6:,.1f} MB"
