"""The API server of ``store.restart_s``: a watch cache for each resource, on threads of their own."""

from typing import NamedTuple

import numpy as np

from kvbench.config.pods import PodsWorkload
from kvbench.control.api.api_records import FROM_NOW, new_api
from kvbench.control.plane import kubelets, nodes, watch_cache
from kvbench.control.plane.watch_cache import CachePhase, WatchCache
from kvbench.control.service_levels import LIST_LIMIT_S
from kvbench.control.shares import Share
from kvbench.control.tables import Store
from kvbench.jit import compile_for
from kvbench.jit.records import new_table
from kvbench.load import recorder
from kvbench.load.load_records import SHARED_SLOTS
from kvbench.load.threads import LoopThread


class Resource(NamedTuple):
    """A kind of object that the API server caches. Kubernetes keeps no cache of events."""

    name: str
    operation: str
    """The name of its lists in results."""
    prefix: bytes
    objects: int
    object_bytes: int
    """Upper bounds."""


def resources(leader: Share) -> tuple[Resource, ...]:
    """The resources that the leading thread writes."""
    plane, row = leader.plane, leader.row
    key_bytes, count = int(row["key_room"]), len(plane.kubelets)
    return (
        Resource("pods", "list", kubelets.PODS, len(plane.entries), int(row["buffer_bytes"])),
        Resource("nodes", "list_nodes", nodes.NODES, count, int(row["node_bytes"]) + key_bytes),
        Resource("leases", "list_leases", kubelets.LEASES, count, kubelets.LEASE_BYTES + 2 * key_bytes),
    )


class CacheThread(LoopThread):
    """Runs one watch cache for one phase. It starts out watching, like an API server that has been up for a while."""

    role = "watch-cache"
    row: CachePhase

    def __init__(self, number: int, resource: Resource, workload: PodsWorkload, store: Store, leader: Share) -> None:
        api = new_api(
            store.protocol,
            list(store.addresses),
            connections=0,
            slots=1,
            object_bytes=resource.object_bytes,
            listed_bytes=resource.object_bytes,
            objects=resource.objects,
            prefix=resource.prefix.decode(),
            page=workload.store.list_page,
            user=store.credentials.user,
            password=store.credentials.password,
        )
        reader = api.reader[0]
        reader["resume"], reader["revision"], reader["flat"] = 1, FROM_NOW, resource.prefix != kubelets.PODS
        shared, idle = np.zeros(SHARED_SLOTS, np.int64), recorder.new_recorder(1, 0, 1.0)
        self.resource = resource
        self.cache = WatchCache(api, idle, new_table(CachePhase, 1), shared, leader.plane.common)
        compile_for(watch_cache.run, (self.cache,))
        super().__init__(number, self.cache.phase[0], shared, api.net, api.etcd)
        self.row["restart_ns"] = max(int(workload.store.restart_s * 1e9), 1)
        self.row["timeout_ns"] = int(LIST_LIMIT_S * 1e9)

    def set_phase(self, name: str, operations: tuple[str, ...], start_ns: int, end_ns: int) -> None:
        """Prepare it for ``start``."""
        self.cache = self.cache._replace(record=recorder.new_recorder(len(operations), start_ns))
        self.drain = recorder.Drain(self.cache.record, name, operations)
        self.row["operation"] = operations.index(self.resource.operation)
        self.row["start_ns"], self.row["end_ns"] = start_ns, end_ns
        self.row["restart_at_ns"] = start_ns + self.row["restart_ns"]

    def run_loop(self) -> None:
        """Run the phase."""
        watch_cache.run(self.cache)

    def figures(self) -> dict[str, int]:
        """How often it listed, the objects in its last list, and the watch events it received."""
        lists = int(self.cache.api.reader[0]["lists"])
        return {"lists": lists, "listed": int(self.row["listed"]), "events": int(self.row["events"])}
