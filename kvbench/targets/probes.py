"""Version, health, role and counters of a server that kvbench did not configure: one probe per protocol."""

import re
import select
import socket
import ssl
import time
from abc import ABC, abstractmethod
from contextlib import ExitStack, suppress

from kvbench.admin.addresses import split_address
from kvbench.admin.connect import connect
from kvbench.admin.contract import Admin, AdminError, MemberStatus
from kvbench.targets.asking import TIMEOUT_S, four_letter_word, http_get, http_get_json, parse_metrics, parse_srvr
from kvbench.targets.etcd import is_leader
from kvbench.targets.running import TargetError
from kvbench.targets.spec import TargetSpec
from kvbench.targets.zookeeper import leads, server_state

ELECTION_PATIENCE_S = 3.0
"""An election that is under way ends sooner."""
ACCEPT_S = 0.1
"""Time for a server to count new connections, and to close those beyond its limit."""
CONNECTIONS_TRIED_MAX = 100
CONNECTING_S_MAX = 5.0
"""ZooKeeper closes connections without a session after 10 s, which would look like its limit."""
NO_QUORUM = "start a majority of the members, and check that they reach each other"


class Probe(ABC):
    """Queries single members. Each query has a time limit, and only the ``require`` methods raise."""

    def __init__(self, spec: TargetSpec, tls: ssl.SSLContext | None = None) -> None:
        self._spec = spec
        self._tls = tls
        self._admins: dict[str, Admin] = {}
        """By address: connections to members that answer on the client protocol only."""

    @abstractmethod
    def version(self, address: str) -> str | None:
        """The member's version; None if it does not answer."""

    @abstractmethod
    def remedy(self) -> str:
        """What to check when a member does not answer."""

    @abstractmethod
    def is_healthy(self, address: str) -> bool | None:
        """Whether the member reports that it serves requests; None if it does not say."""

    @abstractmethod
    def is_leader(self, address: str) -> bool:
        """Whether the member reports that it leads."""

    @abstractmethod
    def counters(self, address: str) -> dict[str, float]:
        """The member's metrics; empty if it does not answer."""

    @abstractmethod
    def require_serving(self, address: str) -> None:
        """Raise TargetError if the member itself reports that it cannot serve requests."""

    @abstractmethod
    def require_connections(self, address: str, count: int) -> None:
        """Raise TargetError if the member turns away ``count`` connections beside the administrative one."""

    def close(self) -> None:
        """Close the connections."""
        for admin in self._admins.values():
            admin.close()


class _EtcdProbe(Probe):
    """Uses HTTP, or gRPC where HTTP has a port of its own (``--listen-client-http-urls``) or none."""

    def version(self, address: str) -> str | None:
        answer = http_get_json(address, "/version", self._tls)
        if isinstance(answer, dict) and "etcdserver" in answer:
            return str(answer["etcdserver"])
        status = self._status(address)
        return None if status is None else status.version

    def remedy(self) -> str:
        if self._tls is None:
            return (
                "is it up, and is this its client port? A member that starts without a quorum stays silent until it"
                " has one; a cluster with TLS needs ca=file.pem"
            )
        return "is it up, does its certificate name this host, and is it signed by ca=? Some need cert= and key="

    def is_healthy(self, address: str) -> bool | None:
        answer = http_get_json(address, "/health", self._tls)
        return str(answer["health"]).lower() == "true" if isinstance(answer, dict) and "health" in answer else None

    def is_leader(self, address: str) -> bool:
        if address not in self._admins:
            return is_leader(address, self._tls)
        status = self._status(address)
        return status is not None and status.is_leader

    def counters(self, address: str) -> dict[str, float]:
        if address not in self._admins:
            return parse_metrics(http_get(address, "/metrics", self._tls) or "")
        status = self._status(address)
        if status is None:
            return {}
        return {
            "etcd_server_is_leader": float(status.is_leader),
            "etcd_server_has_leader": float(status.has_leader),
            "etcd_server_is_learner": float(status.is_learner),
            "etcd_debugging_mvcc_current_revision": float(status.revision),
            "etcd_mvcc_db_total_size_in_bytes": float(status.data_bytes),
        }

    def require_serving(self, address: str) -> None:
        deadline = time.monotonic() + ELECTION_PATIENCE_S
        while (counters := self.counters(address)).get("etcd_server_has_leader") == 0:
            if time.monotonic() > deadline:
                raise TargetError(f"etcd at {address} has no leader: it is not part of a quorum", NO_QUORUM)
            time.sleep(ELECTION_PATIENCE_S / 10)
        if counters.get("etcd_server_is_learner"):
            raise TargetError(
                f"etcd at {address} is a learner, which refuses writes and linearizable reads",
                "give the addresses of voting members, or promote it: etcdctl member promote ID",
            )

    def require_connections(self, address: str, count: int) -> None:
        """etcd has no limit per client."""

    def _status(self, address: str) -> MemberStatus | None:
        admin = self._admins.get(address)
        try:
            if admin is None:
                admin = connect(self._spec.kind, [address], self._spec.credentials, TIMEOUT_S)
            (status,) = admin.status()
        except AdminError:
            if admin is not None and address not in self._admins:
                admin.close()
            return None
        self._admins[address] = admin
        return status


class _ZooKeeperProbe(Probe):
    """Uses the four-letter word ``srvr``."""

    def version(self, address: str) -> str | None:
        found = re.search(r"^Zookeeper version: (\d+\.\d+\.\d+)", self._srvr(address), re.MULTILINE)
        return found.group(1) if found else None

    def remedy(self) -> str:
        return "is it up, and is this its client port? It must allow `srvr`: 4lw.commands.whitelist=srvr"

    def is_healthy(self, address: str) -> bool | None:
        state = server_state(address, self._tls)
        return state in ("leader", "follower", "standalone") if state else None

    def is_leader(self, address: str) -> bool:
        return leads(address, self._tls)

    def counters(self, address: str) -> dict[str, float]:
        return parse_srvr(self._srvr(address))

    def require_serving(self, address: str) -> None:
        if "not currently serving requests" in self._srvr(address):
            raise TargetError(f"ZooKeeper at {address} is not serving requests: it is not part of a quorum", NO_QUORUM)

    def require_connections(self, address: str, count: int) -> None:
        closed = select.poll()
        deadline = time.monotonic() + CONNECTING_S_MAX
        # Other failures to connect are for the load engine to report.
        with suppress(OSError), ExitStack() as connections:
            for batch in (min(count, CONNECTIONS_TRIED_MAX), 1):
                for _ in range(batch):
                    connection = socket.create_connection(split_address(address), TIMEOUT_S)
                    closed.register(connections.enter_context(connection), select.POLLRDHUP)
                    if time.monotonic() > deadline:
                        return
                if closed.poll(ACCEPT_S * 1000):
                    raise TargetError(
                        f"ZooKeeper at {address} does not accept {count:,} connections from this machine: its limit"
                        " per client address, maxClientCnxns, is 60 unless configured",
                        "use fewer (--set load.connections=50), or raise maxClientCnxns in zoo.cfg",
                    )

    def _srvr(self, address: str) -> str:
        return four_letter_word(address, "srvr", self._tls) or ""


PROBES: dict[str, type[Probe]] = {"etcd": _EtcdProbe, "zookeeper": _ZooKeeperProbe}
"""By protocol."""
