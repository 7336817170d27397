"""A cluster that is up already: asked, never started, never stopped."""

import ssl
from collections.abc import Sequence
from typing import Any

from kvbench.targets.asking import why_no_answer
from kvbench.targets.cluster import select_endpoints
from kvbench.targets.probes import PROBES
from kvbench.targets.running import Member, TargetError
from kvbench.targets.scraping import scrapers_of
from kvbench.targets.spec import TargetSpec
from kvbench.targets.tls_check import require_handshake, require_plain_text
from kvbench.targets.versions import known_data_bug, version_key
from kvbench.tls.files import CredentialsError


class ExistingCluster:
    """The members named by ``spec.addresses``; implements kvbench.targets.running.RunningTarget."""

    def __init__(self, spec: TargetSpec) -> None:
        """Ask every member for its version. Raises TargetError when one does not answer."""
        self.spec = spec
        self._tls = tls_context(spec)
        self._probe = PROBES[spec.store_kind.protocol](spec, self._tls)
        self.members = [
            Member(f"m{index}", address, metrics_address=address) for index, address in enumerate(spec.addresses, 1)
        ]
        versions = [self._ask_version(member.address) for member in self.members]
        self._scrapers = scrapers_of(spec, self._tls)
        self.version = min(versions, key=version_key)
        self.warnings: list[str] = []
        if len(set(versions)) > 1:
            self.warnings.append(f"the members have different versions: {', '.join(versions)}")
        self.warnings += sorted({known_data_bug(spec.kind, version) for version in versions} - {""})

    def describe(self) -> dict[str, Any]:
        """The manifest's "target". Snapshots and fsync are the cluster's own affair and not known here."""
        return {
            "kind": self.spec.kind,
            "version": self.version,
            "members": len(self.members),
            "snapshots": "unknown",
            "fsync": None,
            "local": False,
            "endpoints": self.spec.endpoints,
            "addresses": [member.address for member in self.members],
            "tls": self._tls is not None,
            "user": self.spec.user,
            "warnings": list(self.warnings),
        }

    def addresses_for_load(self) -> list[str]:
        """host:port of the members that ``spec.endpoints`` selects, the leader looked up now. Raises TargetError."""
        return select_endpoints(self.spec, list(self.spec.addresses), self.leader_address)

    def require_connections(self, count: int) -> None:
        """Raise TargetError if the members turn away their shares of ``count`` connections from this machine."""
        addresses = self.addresses_for_load()
        for address in addresses:
            self._probe.require_connections(address, count // len(addresses))

    def leader_address(self) -> str | None:
        """The first member that says it is the leader."""
        return next((member.address for member in self.members if self._probe.is_leader(member.address)), None)

    def counters(self, member: Member) -> dict[str, float]:
        """etcd's /metrics or ZooKeeper's srvr, and the member's resource use; empty when nothing answers."""
        return self._scrapers[member.address].with_usage(self._probe.counters(member.metrics_address))

    def dead_members(self) -> list[Member]:
        """None: there is no process here to watch."""
        return []

    def how_ended(self, member: Member) -> str:
        """Not known here."""
        return "unknown"

    def log_tail(self, lines: int = 20, members: Sequence[Member] = ()) -> str:
        """Empty: the logs are elsewhere."""
        return ""

    def stop(self) -> None:
        """Leaves the cluster alone."""
        self._probe.close()

    def _ask_version(self, address: str) -> str:
        require_handshake(self.spec, address)
        version = self._probe.version(address)
        self._probe.require_serving(address)
        if version is None:
            if self._tls is None:
                require_plain_text(self.spec, address)
            why = why_no_answer(address, self._tls)
            raise TargetError(f"{self.spec.kind} at {address} does not answer: {why}", self._probe.remedy())
        return version


def tls_context(spec: TargetSpec) -> ssl.SSLContext | None:
    """The TLS settings of ``spec``, None for plain connections. Raises TargetError for a file that cannot be read."""
    try:
        return spec.credentials.ssl_context()
    except CredentialsError as error:
        raise TargetError(error.what, error.remedy) from error
