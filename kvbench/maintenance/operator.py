"""The steps of maintenance that all stores share. A subclass per store supplies the rest."""

import shutil
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from kvbench.maintenance.journal import Backup, Deletion, Journal
from kvbench.targets.cluster import LocalCluster
from kvbench.targets.commands import run_command
from kvbench.targets.found import FoundServer
from kvbench.targets.running import TargetError

STEP_TIMEOUT_S = 120.0
"""The limit for the cluster to reach the state that a step waits for."""
CALL_TIMEOUT_S = 15.0
"""The limit for an ordinary request."""
BULK_TIMEOUT_S = 600.0
"""The limit for work that grows with the data: saving, restoring, defragmenting."""
SHUTDOWN_GRACE_S = 10.0
POLL_S = 0.1


class CancelledError(Exception):
    """The run was interrupted in the middle of a procedure."""


class Operator(ABC):
    """Maintains one cluster. Its methods raise TargetError, AdminError or CancelledError."""

    def __init__(self, cluster: LocalCluster, is_cancelled: Callable[[], bool]) -> None:
        self.cluster = cluster
        self._is_cancelled = is_cancelled

    @abstractmethod
    def save(self, path: Path) -> int:
        """Write a backup to ``path`` while the cluster serves. Returns its revision."""

    @abstractmethod
    def load(self, path: Path, place: int, bumps: int) -> None:
        """Fill a member's empty folder from a backup, with the revision bumped ``bumps`` times."""

    @abstractmethod
    def delete_all(self) -> Iterator[Deletion]:
        """Delete every key."""

    @abstractmethod
    def step_down(self, place: int) -> None:
        """Move leadership away from a member that is about to stop, if it leads and the store can do that."""

    @property
    def addresses(self) -> list[str]:
        """host:port of every member."""
        return [member.address for member in self.cluster.members]

    def back_up(self, journal: Journal) -> Backup:
        """Take a backup, which replaces the previous one."""
        folder = self.cluster.scratch_folder("backup")
        shutil.rmtree(folder)
        folder.mkdir()
        path, requested_ns = folder / "snapshot", time.monotonic_ns()
        journal.backup = Backup(path, self.save(path), requested_ns, saved_ns=time.monotonic_ns())
        return journal.backup

    def restore(self, path: Path, bumps: int = 0) -> int:
        """Start every member from a backup, without waiting for them. Returns a moment at which none was running."""
        places = range(len(self.cluster.members))
        self.cluster.end_members(places)
        for place in places:
            self.cluster.erase_member(place)
            self.load(path, place, bumps)
        down_ns = time.monotonic_ns()
        for place in places:
            self.cluster.start_member(place)
        return down_ns

    def change_version(self, server: FoundServer, past_versions: Sequence[str]) -> None:
        """Move the cluster to another version, one step of ``version_paths.plan_path``."""
        self.cluster.use_server(server)
        self.rolling_restart()

    def rolling_restart(self, flags: Sequence[str] = (), skip: int | None = None) -> None:
        """Restart one member at a time with the cluster's current program and configuration, plus ``flags``."""
        self.wait_until_healthy()
        for place in self.leader_last():
            if place == skip:
                continue
            self.step_down(place)
            self.cluster.end_members([place], SHUTDOWN_GRACE_S)
            self.cluster.reconfigure_member(place, flags)
            self.cluster.start_member(place)
            self.wait_until_healthy()

    def leader(self) -> str:
        """The leader's address, once there is one."""
        deadline = time.monotonic() + CALL_TIMEOUT_S
        while (address := self.cluster.leader_address()) is None:
            self.raise_if_cancelled()
            if time.monotonic() > deadline:
                raise TargetError(
                    f"the store has had no leader for {CALL_TIMEOUT_S:g} s",
                    "schedule this step for a time when a majority of the members is up",
                )
            time.sleep(POLL_S)
        return address

    def leader_last(self) -> list[int]:
        """The members' positions in the order that needs only one change of leader."""
        leader = self.cluster.leader_address()
        return sorted(range(len(self.addresses)), key=lambda place: self.addresses[place] == leader)

    def wait_until_healthy(self) -> None:
        """Wait until all members serve and agree on a leader."""
        self.wait_until("all members to be healthy", lambda: not self.cluster.not_ready_because())

    def wait_until(self, goal: str, is_reached: Callable[[], object]) -> None:
        """Poll for at most STEP_TIMEOUT_S. A member that exits meanwhile is an error."""
        deadline = time.monotonic() + STEP_TIMEOUT_S
        while True:
            self.raise_if_cancelled()
            if is_reached():
                return
            for member in self.cluster.dead_members():
                raise TargetError(
                    f"member {member.name} exited ({self.cluster.how_ended(member)}) while kvbench waited for {goal}",
                    "see its log below",
                    self.cluster.log_tail(members=[member]),
                )
            if time.monotonic() > deadline:
                raise TargetError(
                    f"timed out after {STEP_TIMEOUT_S:g} s waiting for {goal}",
                    "see the members' logs below",
                    self.cluster.log_tail(),
                )
            time.sleep(POLL_S)

    def raise_if_cancelled(self) -> None:
        """Called between the steps of a procedure."""
        if self._is_cancelled():
            raise CancelledError

    def run_tool(self, command: Sequence[str], purpose: str) -> list[str]:
        """Run one of the store's offline tools. Returns its output."""
        return run_command(
            command, purpose, "see its output below", self.cluster.folder, timeout_s=BULK_TIMEOUT_S,
            is_cancelled=self._is_cancelled,
        )  # fmt: skip


class Resizable(ABC):
    """The operator of a store whose membership can change."""

    @abstractmethod
    def add_member(self) -> None:
        """Start a new member and make it a voter."""

    @abstractmethod
    def remove_member(self, place: int) -> None:
        """Take a member out of the cluster for good."""
