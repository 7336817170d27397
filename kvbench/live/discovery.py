"""Service discovery through the store: one side registers the replicas, the other finds them by a watch."""

from collections.abc import Callable

from kvbench.live.polling import Client, Endpoints, Poller

REGISTRY = "kvbench-replicas/"
RELIST_S = 2.0
"""A watch on a frozen or isolated member is silent, so the watcher lists again this often."""


class Registrar(Poller):
    """Keeps the registry equal to the replicas that are ready, like Kubernetes' endpoints controller."""

    period_s = 0.25

    def __init__(self, endpoints: Endpoints, ready: Callable[[], dict[str, str]]) -> None:
        """``ready`` returns addresses by name."""
        super().__init__(endpoints)
        self._ready = ready

    def step(self, client: Client) -> None:
        wanted = {REGISTRY + name: address for name, address in self._ready().items()}
        _, registered = client.read_prefix(REGISTRY)
        for key in wanted.keys() - registered.keys():
            client.put(key, wanted[key])
        for key in registered.keys() - wanted.keys():
            client.delete(key)


class Watcher(Poller):
    """The client's only knowledge of the replicas."""

    period_s = 0.05
    addresses: frozenset[str] = frozenset()
    """What it last heard. An empty registry is ignored: old addresses may work, and none cannot."""

    def step(self, client: Client) -> None:
        revision, registered = client.read_prefix(REGISTRY)
        self.addresses, self.is_connected = frozenset(registered.values()) or self.addresses, True
        client.await_change(REGISTRY, revision, RELIST_S)
