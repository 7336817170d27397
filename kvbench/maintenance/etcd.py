"""Maintenance of etcd, including the extra steps that some version changes need."""

import json
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from kvbench.maintenance.etcd_api import EtcdApiOperator
from kvbench.maintenance.operator import SHUTDOWN_GRACE_S, Resizable
from kvbench.maintenance.snapshots import is_copied_database
from kvbench.targets.asking import http_get_json
from kvbench.targets.found import FoundServer
from kvbench.targets.versions import minor_version

PEER_URL_FLAG = "--initial-advertise-peer-urls="
IDENTITY_FLAGS = ("--name=", "--data-dir=", "--initial-cluster=", "--initial-cluster-token=", PEER_URL_FLAG)
EAGER_SNAPSHOT_ENTRIES = 500
UNUSED_KEY = "kvbench-unused"


class EtcdOperator(EtcdApiOperator, Resizable):
    """Membership and downgrade calls use etcd's JSON gateway."""

    def load(self, path: Path, place: int, bumps: int) -> None:
        flags = [flag for flag in self.cluster.members[place].command if flag.startswith(IDENTITY_FLAGS)]
        self.run_restore_tool(path, [*flags, *(["--skip-hash-check"] if is_copied_database(path) else [])], bumps)

    def change_version(self, server: FoundServer, past_versions: Sequence[str]) -> None:
        old, new = minor_version(self.cluster.version), minor_version(server.version)
        self._wait_for_cluster_version(old)
        if new < old:
            self._enable_downgrade(new)
        elif new > old and any(minor_version(version) < old for version in past_versions):
            self._snapshot_old_entries()
        self.cluster.use_server(server)
        self.rolling_restart()
        self._wait_for_cluster_version(new)

    def _snapshot_old_entries(self) -> None:
        """Restart with frequent snapshots, until no member would replay a log entry of the previous minor version.

        3.6 panics on the v2 requests that 3.4's health check logs, and 3.7 on those that 3.5 logs when it starts.
        """
        self.rolling_restart([f"--snapshot-count={EAGER_SNAPSHOT_ENTRIES}"])
        with self.client(*self.addresses) as client:
            _, last_old_index = client.raft_position()

            def has_snapshots() -> bool:
                # The load may be read-only. Deleting a missing key adds a log entry and changes no data.
                for _ in range(EAGER_SNAPSHOT_ENTRIES // 10):
                    client.delete(UNUSED_KEY)
                return all(_snapshot_index(member.data_folder) > last_old_index for member in self.cluster.members)

            self.wait_until("a new snapshot on every member", has_snapshots)

    def _enable_downgrade(self, minor: tuple[int, int]) -> None:
        version = f"{minor[0]}.{minor[1]}.0"
        self.wait_until(
            f"etcd to validate the downgrade to {version}",
            lambda: self._post("maintenance/downgrade", action="VALIDATE", version=version),
        )

        def is_enabled() -> bool:
            # A request that timed out may have been applied, and then a second one is refused.
            has_begun = self._versions(self.leader()).get("etcdcluster") == version
            return has_begun or bool(self._post("maintenance/downgrade", action="ENABLE", version=version))

        self.wait_until("etcd to enable the downgrade", is_enabled)
        self.wait_until(
            f"storage version {version} on every member",
            lambda: all(self._versions(address).get("storage") == version for address in self.addresses),
        )

    def _wait_for_cluster_version(self, minor: tuple[int, int]) -> None:
        def is_reached() -> bool:
            reports = [self._versions(address) for address in self.addresses]
            fields = ("etcdcluster", "storage") if minor >= (3, 6) else ("etcdcluster",)
            return all(minor_version(report.get(field, "")) == minor for report in reports for field in fields)

        self.wait_until(f"cluster version {minor[0]}.{minor[1]}", is_reached)

    def add_member(self) -> None:
        """The member joins as a learner, so the quorum grows only once it has caught up."""
        place = self.cluster.add_member(["--initial-cluster-state=existing"])
        url = self._peer_url(place)

        def is_added() -> bool:
            self._post("cluster/member/add", peerURLs=[url], isLearner=True)
            # The new member may ask any other one for the member list.
            return all(url in (self._members(address) or ()) for address in self.addresses[:place])

        def is_promoted() -> bool:
            member = (self._members(self.leader()) or {}).get(url)
            if member is None:
                return False
            return not member.get("isLearner") or bool(self._post("cluster/member/promote", ID=member["ID"]))

        self.wait_until("etcd to accept the new member", is_added)
        self.cluster.start_member(place)
        self.wait_until("the new member to catch up", is_promoted)
        self.wait_until_healthy()

    def remove_member(self, place: int) -> None:
        url = self._peer_url(place)

        def is_removed() -> bool:
            members = self._members(self.leader())
            if members is None:
                return False
            return url not in members or bool(self._post("cluster/member/remove", ID=members[url]["ID"]))

        self.step_down(place)
        # Stopping it first lets its clients finish their requests; the others still have a quorum.
        self.cluster.end_members([place], SHUTDOWN_GRACE_S)
        self.wait_until("etcd to remove the member", is_removed)
        self.cluster.remove_member(place)
        self.wait_until_healthy()

    def _peer_url(self, place: int) -> str:
        command = self.cluster.members[place].command
        return next(flag for flag in command if flag.startswith(PEER_URL_FLAG)).removeprefix(PEER_URL_FLAG)

    def _members(self, address: str) -> dict[str, Any] | None:
        """The members that one of them knows, by peer URL; None if it does not answer."""
        listed = self._ask(address, "/v3/cluster/member/list", b"{}")
        return None if listed is None else {member["peerURLs"][0]: member for member in listed["members"]}

    def _versions(self, address: str) -> dict[str, str]:
        return self._ask(address, "/version") or {}

    def _post(self, method: str, **request: object) -> Any:
        """Call the leader. Returns None if it refuses or does not answer in time."""
        return self._ask(self.leader(), f"/v3/{method}", json.dumps(request).encode())

    def _ask(self, address: str, path: str, body: bytes | None = None) -> Any:
        return http_get_json(address, path, self.cluster.tls, body)


def _snapshot_index(folder: Path | None) -> int:
    """The log index of a member's latest snapshot. Their files are named TERM-INDEX.snap, in hexadecimal."""
    files = folder.glob("*/member/snap/*.snap") if folder else ()
    return max((int(file.stem.partition("-")[2], 16) for file in files), default=0)
