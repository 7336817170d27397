"""The built-in store, started here: ``kvbench serve`` as a process for each member."""

import sys
import uuid
from pathlib import Path
from typing import Any

from kvbench import __version__
from kvbench.targets.cluster import MemberPlan
from kvbench.targets.etcd import EtcdApiCluster, is_leader
from kvbench.targets.found import FoundServer
from kvbench.targets.intercept import MEMBERS
from kvbench.targets.intercept.links import Route
from kvbench.targets.ports import LOOPBACK
from kvbench.targets.process import tail_of
from kvbench.targets.running import TargetError
from kvbench.targets.spec import TargetSpec

SOURCE = "kvbench itself"
EARLIER_RELEASES = ("0.1.0", "0.2.0")
"""In these, ``version=`` with their own number meant "the built-in store". Commands that say so keep working."""
DATA = "data"
"""A member's folder, in the one that it runs in."""
COMPILING = ("compiling the built-in store", "waiting for process")
"""What a member's log says (jit.ahead) while its first start on a machine takes a minute."""


def built_in(version: str) -> FoundServer:
    """The store of this kvbench. Raises TargetError when another version is asked for."""
    if version and version != __version__:
        raise TargetError(
            f"the built-in store has the version of this kvbench, {__version__}, not {version}",
            "leave version= out, or install that version of kvbench",
        )
    return FoundServer("raft", __version__, SOURCE, (Path(sys.executable),))


def program_of(server: FoundServer) -> tuple[str, ...]:
    """The ``kvbench`` command of a server: this one, or that of another installation."""
    return (sys.executable, "-m", "kvbench") if server.source == SOURCE else (str(server.path),)


class LocalRaft(EtcdApiCluster):
    """One or more members of the built-in store on loopback."""

    peer_ports_each = 0
    wal_pattern = f"{DATA}/log/*.log"

    def __init__(self, spec: TargetSpec, server: FoundServer, folder: Path) -> None:
        super().__init__(spec, server, folder)
        self.token = uuid.uuid4().hex
        """By which its members know each other."""
        if server.source == SOURCE and spec.version in EARLIER_RELEASES:
            self.warnings.append(
                f"version={spec.version} is ignored: this run uses the built-in store of kvbench {__version__}. To"
                f" measure {spec.version}, install that release and use raft?binary=PATH/bin/kvbench"
            )

    def prepare(self, plan: MemberPlan, plans: list[MemberPlan]) -> tuple[str, ...]:
        """Everything is on the command line."""
        snapshots, fsync = self.settings
        command = [
            *program_of(self.server), "serve",
            f"--data-dir={plan.data_folder / DATA}",
            f"--listen={plan.address}",
            f"--quota={self.spec.quota_bytes}B",
            f"--heartbeat-interval={self.spec.heartbeat_ms}",
            f"--election-timeout={self.spec.election_ms}",
            f"--cluster-token={self.token}",
            *snapshots.flags,
            *fsync.flags,
            *(self.certificates.etcd_flags() if self.certificates else ()),
        ]  # fmt: skip
        if len(plans) > 1:
            command += [f"--member={plan.index + 1}", f"--peers={','.join(one.address for one in plans)}"]
            if MEMBERS in self.spec.intercept:
                ports = [self.dial_port(Route(plan.index, one.index, one.client_port)) for one in plans]
                command.append(f"--dial-peers={','.join(f'{LOOPBACK}:{port}' for port in ports)}")
        return tuple(command)

    def not_ready_because(self) -> str:
        """Every member healthy, and exactly one leader; a member that is compiling says so and for how long."""
        for member in self.members:
            if not self.is_serving(member):
                last = "".join(tail_of(member.log_path, 1)) if member.log_path else ""
                for doing in COMPILING:
                    if doing in last:
                        return f"member {member.name} is {last[last.index(doing) :]}"
                return f"member {member.name} does not report healthy"
        leaders = sum(1 for member in self.members if is_leader(member.address, self.tls))
        return "" if leaders == 1 else f"{leaders} members report being the leader"

    def describe_kind(self) -> dict[str, Any]:
        """quota_bytes."""
        return {"quota_bytes": self.spec.quota_bytes}
