"""From a fault's ``whom`` to members of the running cluster."""

import random
import threading
import time
from collections.abc import Sequence

from kvbench.faults.action import ALL, FOLLOWER, LEADER, MAJORITY, MEMBER, RANDOM
from kvbench.faults.plan import Fault
from kvbench.targets.cluster import LocalCluster

ELECTION_TIMEOUT_S = 5.0
"""How long a fault waits for there to be a leader."""


def select_members(
    fault: Fault, cluster: LocalCluster, free: Sequence[int], source: random.Random, cancelled: threading.Event
) -> list[int]:
    """Positions of the members that ``whom`` means now, if any. A role is looked for among the ``free`` ones."""
    everyone = range(len(cluster.members))
    if fault.whom == MEMBER:
        return [member for member in everyone if cluster.members[member].name == f"m{fault.member}"]
    if fault.whom == ALL:
        return list(everyone)
    if fault.whom == MAJORITY:
        return sorted(source.sample(everyone, fault.count(len(everyone))))
    if fault.whom == RANDOM:
        return source.sample(free, min(1, len(free)))
    leader = _find_leader(cluster, free, cancelled)
    if leader is None:
        return []
    followers = [member for member in free if member != leader]
    return [leader] if fault.whom == LEADER else source.sample(followers, min(1, len(followers)))


def label_of(fault: Fault, cluster: LocalCluster, members: Sequence[int]) -> str:
    """The fault's title with the names of its members: "leader m2 killed"."""
    if fault.whom == ALL:
        return fault.title
    names = ", ".join(cluster.members[member].name for member in members)
    return fault.action.title(f"{fault.whom} {names}" if fault.whom in (LEADER, FOLLOWER) else names)


def _find_leader(cluster: LocalCluster, free: Sequence[int], cancelled: threading.Event) -> int | None:
    deadline = time.monotonic() + ELECTION_TIMEOUT_S
    while True:
        address = cluster.leader_address()
        for member in free:
            if cluster.members[member].address == address:
                return member
        if cancelled.wait(0.02) or time.monotonic() > deadline:
            return None
