"""``add-member`` and ``remove-member``: change the size of a running cluster."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar

from kvbench.faults.action import FOLLOWER, LEADER, MEMBER, RANDOM, Action, Resource
from kvbench.faults.actions.maintenance import Maintenance
from kvbench.faults.injection import Injection
from kvbench.maintenance.operator import Operator, Resizable
from kvbench.targets.running import TargetError
from kvbench.targets.spec import TargetSpec

MEMBERS_MIN, MEMBERS_MAX = 2, 9


@dataclass(frozen=True)
class MembershipChange(Maintenance):
    """Needs every member to be well."""

    stores = ("etcd", "zookeeper")
    controls = Resource.PROCESS | Resource.NETWORK | Resource.DISK
    change: ClassVar[int]

    def why_not_after(self, earlier: Sequence[Action], spec: TargetSpec) -> str:
        before = spec.members + sum(action.change for action in earlier if isinstance(action, MembershipChange))
        if all(MEMBERS_MIN <= size <= MEMBERS_MAX for size in (before, before + self.change)):
            return ""
        return (
            f"the cluster would go from {before} to {before + self.change} members, and kvbench resizes it between"
            f" {MEMBERS_MIN} and {MEMBERS_MAX}: start it with other members="
        )


@dataclass(frozen=True)
class AddMember(MembershipChange):
    """The load keeps the addresses that it started with."""

    name = "add-member"
    summary = "Starts a new member and makes it a voter."
    change = 1

    def title(self, subject: str) -> str:
        return "member added"

    def perform(self, operator: Operator, injection: Injection) -> str:
        assert isinstance(operator, Resizable)
        operator.add_member()
        return f"{operator.cluster.members[-1].name} joined"


@dataclass(frozen=True)
class RemoveMember(MembershipChange):
    """Its clients move on to the other members."""

    name = "remove-member"
    summary = "Stops a member and takes it out of the cluster."
    whom = (FOLLOWER, LEADER, RANDOM, MEMBER)
    change = -1

    def title(self, subject: str) -> str:
        return f"{subject} removed"

    def perform(self, operator: Operator, injection: Injection) -> str:
        assert isinstance(operator, Resizable)
        if len(injection.others) < len(operator.addresses) - 1:
            raise TargetError("another member is broken", "remove members while no other fault is in progress")
        operator.remove_member(injection.members[0])
        return f"{len(operator.addresses)} members remain"
