"""Estimates the memory for placing pods through a store: kvbench's own, and that of the servers it starts."""

from collections.abc import Iterator, Sequence

from kvbench.config.pods import PodsWorkload
from kvbench.config.pods_memory import require_memory, scheduling_bytes
from kvbench.control.manifests import node_text
from kvbench.control.plane.kubelets import LEASE_BYTES
from kvbench.run.request import Target
from kvbench.store_kinds import STORE_KINDS

THREAD_NODE_BYTES, THREAD_POD_BYTES = 600, 350
"""In each control-plane thread, on top of its scheduler."""
KEY_BYTES = 200
"""A key and its index entries in a store."""


def client_bytes(workload: PodsWorkload) -> int:
    """kvbench's own memory."""
    nodes, pods = len(workload.nodes), len(workload.spec_of)
    threads = workload.schedulers + workload.kills_schedulers
    caches = threads * (nodes * THREAD_NODE_BYTES + pods * THREAD_POD_BYTES)
    return scheduling_bytes(nodes, pods, len(workload.specs), threads) + caches


def member_bytes(workload: PodsWorkload, keeps_history: bool = True) -> int:
    """One member's memory: the live objects, and the heartbeats of up to two compaction intervals."""
    store, pods = workload.store, float(len(workload.spec_of))
    if store.pods_s and store.duration_s and not store.filled:
        pods = min(pods, store.pods_s * store.duration_s)
    history_s = min(2 * store.compact_s or store.duration_s, store.duration_s) if keeps_history else 0.0
    node_bytes = max(store.node_bytes, len(node_text(workload.nodes[0])))
    per_node = sum(
        KEY_BYTES + size * (1 + (history_s / interval_s if interval_s else 0))
        for size, interval_s in ((LEASE_BYTES, store.lease_s), (node_bytes, store.node_status_s))
    )
    return int(len(workload.nodes) * per_node + pods * (store.object_bytes + KEY_BYTES))


def estimates(workload: PodsWorkload, targets: Sequence[Target]) -> Iterator[str]:
    """A line for each store that needs much memory. Raises ConfigError if one needs more than is available."""
    for target in targets:
        spec = target.spec
        if spec.kind not in STORE_KINDS:
            continue
        stored = spec.members * member_bytes(workload, spec.store_kind.protocol == "etcd") if spec.is_local else 0
        nodes, pods = len(workload.nodes), len(workload.spec_of)
        if line := require_memory(target.text, nodes, pods, client_bytes(workload), stored):
            yield line
