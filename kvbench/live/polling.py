"""A background thread that repeats one step against the store, and survives the store's outages."""

import threading
from abc import ABC, abstractmethod
from collections.abc import Sequence
from contextlib import closing
from itertools import cycle
from typing import NamedTuple

from kvbench.admin.contract import AdminError
from kvbench.admin.credentials import Credentials
from kvbench.admin.etcd_maintenance import EtcdMaintenance
from kvbench.admin.zookeeper_maintenance import ZooKeeperMaintenance
from kvbench.store_kinds import store_kind

TIMEOUT_S = 1.0
RETRY_S = 0.2

Client = EtcdMaintenance | ZooKeeperMaintenance
_CLIENTS: dict[str, type[Client]] = {"etcd": EtcdMaintenance, "zookeeper": ZooKeeperMaintenance}


class Endpoints(NamedTuple):
    """How to reach a store."""

    kind: str
    addresses: Sequence[str]
    credentials: Credentials


class Poller(threading.Thread, ABC):
    """After a failed step it connects anew, to the next member."""

    period_s = 0.5

    def __init__(self, endpoints: Endpoints) -> None:
        super().__init__(name=type(self).__name__.lower(), daemon=True)
        self._endpoints = endpoints
        self.stopping = threading.Event()
        self.is_connected = True
        """False from a failed step until the next successful one."""

    @abstractmethod
    def step(self, client: Client) -> None:
        """Raises AdminError."""

    def run(self) -> None:
        kind, addresses, credentials = self._endpoints
        for address in cycle(addresses):
            try:
                with closing(_CLIENTS[store_kind(kind).protocol]([address], credentials, TIMEOUT_S)) as client:
                    while not self.stopping.is_set():
                        self.step(client)
                        self.is_connected = True
                        self.stopping.wait(self.period_s)
            except AdminError:
                self.is_connected = False
            if self.stopping.wait(RETRY_S):
                return


def stop_all(pollers: Sequence[Poller]) -> None:
    """Stop them together, and wait until none uses the store any more."""
    for poller in pollers:
        poller.stopping.set()
    for poller in pollers:
        if poller.is_alive():
            poller.join()
