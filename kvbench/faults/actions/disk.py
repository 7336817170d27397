"""``disk-slow``, ``disk-full`` and ``disk-error``: delay or fail the syncs of members' data."""

import errno
from dataclasses import dataclass
from typing import ClassVar

from kvbench.faults.action import Action, OptionError, Resource, option
from kvbench.faults.injection import Injection
from kvbench.faults.settling import wait_until_serving
from kvbench.targets.intercept import DISK
from kvbench.targets.intercept.disk import why_not_supervised
from kvbench.targets.spec import TargetSpec


@dataclass(frozen=True)
class DiskAction(Action):
    """Acts through the disk supervisor."""

    @property
    def intercepts(self) -> frozenset[str]:
        return frozenset((DISK,))

    def why_not(self, spec: TargetSpec) -> str:
        if not spec.fsync:
            return "disk faults act on syncs, and with fsync=off there are none: leave that out"
        return why_not_supervised()


@dataclass(frozen=True)
class DiskSlow(DiskAction):
    """An overloaded or throttled disk."""

    name = "disk-slow"
    summary = "Delays every sync."
    controls = Resource.DISK

    delay_ms: float = option(0.0, "the delay added to each sync.", "ms", most=60_000)

    def title(self, subject: str) -> str:
        return f"{subject} on a slow disk (+{self.delay_ms:g} ms per sync)"

    def validate(self, whom: str, for_s: float) -> None:
        if self.delay_ms < 1:
            raise OptionError("what", 'is "disk-slow", which needs a delay_ms of at least 1')

    def run(self, injection: Injection) -> None:
        delayed = sum(_hold_impaired(injection, delay_s=self.delay_ms / 1e3))
        injection.outcome = f"{delayed:,} sync{' was' if delayed == 1 else 's were'} delayed"


@dataclass(frozen=True)
class DiskFull(DiskAction):
    """Most servers exit when a sync fails, so undoing the fault restarts them."""

    name = "disk-full"
    summary = "Fails every sync with ENOSPC."
    controls = Resource.DISK | Resource.PROCESS
    takes_down = True
    error: ClassVar[int] = errno.ENOSPC

    def title(self, subject: str) -> str:
        return f"{subject} out of disk space"

    def run(self, injection: Injection) -> None:
        with injection.cluster.may_exit(injection.members):
            failed = _hold_impaired(injection, error=self.error)
            injection.outcome = ", ".join(
                _recover(injection, member, count)
                for member, count in zip(injection.members, failed, strict=True)
                if not injection.aborted
            )


@dataclass(frozen=True)
class DiskError(DiskFull):
    """A failing disk."""

    name = "disk-error"
    summary = "Fails every sync with EIO."
    error = errno.EIO

    def title(self, subject: str) -> str:
        return f"{subject} on a failing disk"


def _hold_impaired(injection: Injection, delay_s: float = 0.0, error: int = 0) -> list[int]:
    """Impair the members' disks while the fault holds. Returns how many syncs of each that affected."""
    disks = injection.cluster.disks
    assert disks is not None
    injection.begin()
    nodes = injection.nodes
    for node in nodes:
        disks.impair(node, delay_s, error)
    injection.hold()
    return [disks.repair(node) for node in nodes]


def _recover(injection: Injection, position: int, failed_syncs: int) -> str:
    """Restart a member if it exited. Returns what happened to it."""
    cluster = injection.cluster
    member = cluster.members[position]
    if failed_syncs:
        wait_until_serving(injection, position)
    ending = cluster.how_ended(member)
    if not ending:
        return f"{member.name} kept running ({failed_syncs:,} of its syncs failed)"
    cluster.end_members([position])
    cluster.start_member(position)
    return f"{member.name} shut down ({ending}) and was restarted"
