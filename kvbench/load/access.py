"""Applies a target's credentials to the threads of an engine: TLS, etcd's token, ZooKeeper's SASL."""

from collections.abc import Sequence
from typing import TYPE_CHECKING

from kvbench.admin.addresses import numeric_address, split_address
from kvbench.admin.credentials import Credentials
from kvbench.client.dispatch import ETCD
from kvbench.client.etcd_records import EtcdClient
from kvbench.client.zookeeper_records import ZooKeeperClient
from kvbench.net import encryption
from kvbench.net.net_records import Net
from kvbench.tls.contexts import ClientContext
from kvbench.wire import etcd_methods

if TYPE_CHECKING:
    from kvbench.load.tokens import TokenKeeper

HANDSHAKE_ALLOWANCE_S = 0.05
"""Added to the time for connecting, per TLS connection."""


class Access:
    """How an engine reaches the members at ``addresses`` (host:port). Raises CredentialsError or AdminError."""

    def __init__(self, protocol: int, addresses: Sequence[str], credentials: Credentials) -> None:
        self.credentials = credentials
        self.endpoints = [split_address(numeric_address(address)) for address in addresses]
        """What to dial. Certificates are verified against the names in ``addresses``."""
        self._authority = addresses[0][: etcd_methods.AUTHORITY_BYTES_MAX]
        files = credentials.ca, credentials.cert, credentials.key
        hosts = [split_address(address)[0] for address in addresses] if credentials.uses_tls else []
        self._contexts = [ClientContext(host, *files, http2=protocol == ETCD) for host in hosts]
        self._responders: list[object] = []
        self._keeper: TokenKeeper | None = None
        if credentials.user and protocol == ETCD:
            from kvbench.load import tokens  # imports grpcio

            self._keeper = tokens.TokenKeeper(addresses, credentials)

    def attach(self, net: Net, etcd: EtcdClient, zookeeper: ZooKeeperClient, first: int) -> None:
        """Set up a thread before it connects. Its addresses are ``endpoints``, rotated to begin at ``first``."""
        if self._contexts:
            encryption.enable(net, self._contexts[first:] + self._contexts[:first])
            etcd_methods.set_up(etcd.shared["common"], self._authority, https=True)
        if self._keeper is not None:
            self._keeper.supply(etcd.shared[0]["token"])
        if self.credentials.sasl:
            from kvbench.client.zookeeper_sasl import SaslResponder

            self._responders.append(SaslResponder(zookeeper, net, self.credentials.user, self.credentials.password))

    def handshakes_s(self, connections: int) -> float:
        """Extra time that opening so many connections may take."""
        return connections * HANDSHAKE_ALLOWANCE_S if self._contexts else 0.0

    def failure(self, nets: Sequence[Net]) -> str:
        """Why TLS or the login currently fails; "" if neither does."""
        for reason in filter(None, map(encryption.last_failure, nets)):
            return f"TLS: {reason}"
        return self._keeper.failure if self._keeper else ""

    def close(self) -> None:
        """Stop renewing the token."""
        if self._keeper is not None:
            self._keeper.close()
