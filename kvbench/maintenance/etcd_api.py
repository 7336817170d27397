"""Maintenance through etcd's API, which etcd and the built-in store share."""

import time
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

from kvbench.admin.etcd_maintenance import EtcdMaintenance
from kvbench.maintenance.journal import Deletion
from kvbench.maintenance.operator import BULK_TIMEOUT_S, CALL_TIMEOUT_S, STEP_TIMEOUT_S, Operator
from kvbench.maintenance.snapshots import snapshot_status, snapshot_tool

REVISION_BUMP = 1_000_000_000


class EtcdApiOperator(Operator):
    """Everything but the flags of the restore tool."""

    def client(self, *addresses: str, timeout_s: float = CALL_TIMEOUT_S) -> "closing[EtcdMaintenance]":
        """A client of the given members."""
        return closing(EtcdMaintenance(addresses, self.cluster.spec.credentials, timeout_s))

    def save(self, path: Path) -> int:
        with self.client(self.leader()) as client:
            client.catch_up()
            with path.open("wb") as file:
                for chunk in client.snapshot(BULK_TIMEOUT_S):
                    self.raise_if_cancelled()
                    file.write(chunk)
        return snapshot_status(self.cluster.server, path, self._is_cancelled).revision

    def run_restore_tool(self, path: Path, flags: list[str], bumps: int) -> None:
        """Run ``snapshot restore`` for one member."""
        bump = [f"--bump-revision={bumps * REVISION_BUMP}", "--mark-compacted"] if bumps else []
        self.run_tool([*snapshot_tool(self.cluster.server), "restore", str(path), *flags, *bump], f"restoring {path}")

    def delete_all(self) -> Iterator[Deletion]:
        leader = self.leader()
        with self.client(leader) as probe, self.client(leader, timeout_s=STEP_TIMEOUT_S) as client:
            probe.catch_up()
            invoked_ns = time.monotonic_ns()
            revision = client.delete_all()
            if revision is not None:
                yield Deletion(invoked_ns, time.monotonic_ns(), revision, list(client.keys_at(revision - 1)))

    def step_down(self, place: int) -> None:
        addresses = self.addresses
        if len(addresses) > 1 and self.cluster.leader_address() == addresses[place]:
            # The member that was restarted first has had the most time to catch up.
            with self.client(*addresses) as client:
                client.move_leader(addresses[1 if place == 0 else 0])

    def compact(self) -> int:
        """Drop all history before the current revision, and return that."""
        leader = self.leader()
        with self.client(leader) as probe, self.client(leader, timeout_s=BULK_TIMEOUT_S) as client:
            revision = probe.catch_up()
            client.compact(revision)
        return revision

    def defragment(self, place: int) -> tuple[int, int]:
        """Defragment one member. Returns the bytes of its database before and after."""
        self.raise_if_cancelled()
        address = self.addresses[place]
        with self.client(address) as probe, self.client(address, timeout_s=BULK_TIMEOUT_S) as client:
            before = probe.own_status().dbSize
            client.defragment()
            return before, probe.own_status().dbSize
