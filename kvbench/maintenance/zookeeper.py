"""Maintenance of ZooKeeper: backups are copies of its files, and membership changes are rolling restarts."""

import shutil
import time
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

from kvbench.admin.zookeeper_maintenance import ZooKeeperMaintenance
from kvbench.maintenance.journal import Deletion
from kvbench.maintenance.operator import CALL_TIMEOUT_S, SHUTDOWN_GRACE_S, Operator, Resizable
from kvbench.maintenance.zookeeper_log import copy_log, first_zxid, write_no_op
from kvbench.targets.zookeeper import server_state

EPOCH_BUMP = 1000
EPOCH_SHIFT = 32
"""A zxid is the leader's epoch followed by a counter of 32 bits."""


class ZooKeeperOperator(Operator, Resizable):
    """Needs neither the admin server nor dynamic reconfiguration, which is off by default."""

    def save(self, path: Path) -> int:
        leader = self.leader()
        source = self._data(self.addresses.index(leader))
        path.mkdir()
        # The newest snapshot may be half written, in which case ZooKeeper falls back to the one before.
        snapshots = sorted(source.glob("snapshot.*"), key=first_zxid)[-2:]
        for snapshot in snapshots:
            shutil.copy(snapshot, path)
        with self._client(leader) as client:
            acknowledged = client.catch_up()
        last = 0

        def copy_logs() -> bool:
            nonlocal last
            logs = sorted(source.glob("log.*"), key=first_zxid)
            older = sum(first_zxid(log) <= first_zxid(snapshots[0]) for log in logs)
            last = max((copy_log(log, path / log.name) for log in logs[max(0, older - 1) :]), default=0)
            return last >= acknowledged

        self.wait_until("the leader to flush its log", copy_logs)
        return last

    def load(self, path: Path, place: int, bumps: int) -> None:
        shutil.copytree(path, self._data(place))
        if bumps:
            epoch = (max(map(first_zxid, path.iterdir())) >> EPOCH_SHIFT) + bumps * EPOCH_BUMP
            write_no_op(self._data(place), epoch << EPOCH_SHIFT | 1)

    def delete_all(self) -> Iterator[Deletion]:
        with self._client(self.leader()) as client:
            for batch in client.leaves():
                self.raise_if_cancelled()
                invoked_ns = time.monotonic_ns()
                zxid, deleted = client.delete_together(batch)
                yield Deletion(invoked_ns, time.monotonic_ns(), zxid, [path.encode() for path in deleted])

    def step_down(self, place: int) -> None:
        """ZooKeeper cannot transfer leadership."""

    def add_member(self) -> None:
        place = self.cluster.add_member()
        self.cluster.start_member(place)
        self.wait_until("the new member to catch up", lambda: server_state(self.addresses[place], self.cluster.tls))
        self.rolling_restart(skip=place)

    def remove_member(self, place: int) -> None:
        self.cluster.end_members([place], SHUTDOWN_GRACE_S)
        self.cluster.remove_member(place)
        self.wait_until_healthy()
        self.rolling_restart()

    def _client(self, address: str) -> "closing[ZooKeeperMaintenance]":
        return closing(ZooKeeperMaintenance([address], self.cluster.spec.credentials, CALL_TIMEOUT_S))

    def _data(self, place: int) -> Path:
        return self.cluster.folder / self.cluster.members[place].name / "data" / "version-2"
