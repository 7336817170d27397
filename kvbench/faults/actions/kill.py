"""``kill`` and ``stop``: end members' processes, and start them again."""

from dataclasses import dataclass
from typing import ClassVar

from kvbench.admin.addresses import split_address
from kvbench.faults.action import SINGLE, Action, OptionError, option
from kvbench.faults.injection import Injection
from kvbench.targets.cluster import LocalCluster
from kvbench.targets.raft import DATA, LocalRaft
from kvbench.targets.spec import TargetSpec

SAME, EMPTY = "same", "empty"


@dataclass(frozen=True)
class Kill(Action):
    """A crash."""

    name = "kill"
    summary = "Ends the process with SIGKILL."
    takes_down = True
    grace_s: ClassVar[float] = 0.0

    folder: str = option(
        SAME, "the data folder that the member restarts with. The other members fill an `empty` one.",
        choices=(SAME, EMPTY),
    )  # fmt: skip

    def title(self, subject: str) -> str:
        return f"{subject} killed"

    def validate(self, whom: str, for_s: float) -> None:
        if self.folder == EMPTY and (whom not in SINGLE or not for_s):
            raise OptionError("folder", 'can be "empty" for one member that is killed or stopped for a time (for_s)')

    def why_not(self, spec: TargetSpec) -> str:
        if self.folder == EMPTY and spec.members == 1:
            return f"only other members can fill an empty folder: use {spec.kind}?members=3"
        return ""

    def run(self, injection: Injection) -> None:
        injection.begin()
        injection.cluster.end_members(injection.members, self.grace_s)
        injection.hold()
        if injection.aborted:
            return
        for member in injection.members:
            if self.folder == EMPTY:
                start_empty(injection.cluster, member)
            else:
                injection.cluster.start_member(member)


@dataclass(frozen=True)
class Stop(Kill):
    """A planned shutdown."""

    name = "stop"
    summary = "Asks the process to end with SIGTERM, as for maintenance."
    grace_s = 10.0

    def title(self, subject: str) -> str:
        return f"{subject} stopped"


def start_empty(cluster: LocalCluster, member: int) -> None:
    """Restart a member without its data. The rest of the cluster must be serving."""
    if not isinstance(cluster, LocalRaft):
        cluster.start_member(member, empty=True)
        return
    from kvbench.faults.rejoining import make_folder

    addresses = [split_address(each.address) for each in cluster.members]
    cluster.start_member(
        member,
        True,
        lambda folder: make_folder(folder / DATA, cluster.token, addresses, member, cluster.spec.credentials),
    )
