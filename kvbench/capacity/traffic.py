"""The traffic that a search scales up, and how much data it leaves in a store."""

from collections.abc import Sequence

from kvbench.config.pods import PodsWorkload, load_pods
from kvbench.config.source import ConfigError
from kvbench.config.workload_files import WORKLOADS_FOLDER
from kvbench.control.plane.kubelets import EVENT_BYTES, LEASE_BYTES

WORKLOAD = "k8s-control-plane"
HISTORY_S = 300.0
"""A store must have room for the old versions of this many seconds: Kubernetes' compaction interval."""
HISTORY_WEIGHTS = {"etcd": 1.3}
"""In etcd's database, a byte of the mixed traffic takes more space than a byte of the fill."""
PODS_PER_NODE_MAX = 110
SETTINGS = (
    "store.lease_s", "store.node_status_s", "store.node_bytes", "store.object_bytes", "store.pods_s", "store.reports",
    "store.events", "store.reads", "store.list_page", "store.restart_s", "store.connections",
)  # fmt: skip
"""The keys that users may change. The search controls all others."""


def load_traffic(pods_per_node: int, settings: Sequence[str]) -> PodsWorkload:
    """The workload for 1,000 nodes. Raises ConfigError."""
    for setting in settings:
        if setting.partition("=")[0].strip() not in SETTINGS:
            raise ConfigError(f'"{setting}" cannot be set in a capacity search; the keys are {", ".join(SETTINGS)}')
    # Nodes have room for a replacement beside every pod, so that no pod waits for a node.
    roomy = 'nodes.node.allocatable={cpu = "32", memory = "256Gi"}', f"nodes.node.pods={2 * PODS_PER_NODE_MAX}"
    fixed = *roomy, f"pods.pod.count={1000 * pods_per_node}"
    workload = load_pods(str(WORKLOADS_FOLDER / f"{WORKLOAD}.toml"), (*fixed, *settings))
    if workload.store.pods_s < 0.01:
        raise ConfigError("store.pods_s must be at least 0.01: it is the pods replaced per second and 1,000 nodes")
    return workload


def bytes_per_node(workload: PodsWorkload, history_s: float) -> float:
    """The size of a node's objects and pods, plus what they write in ``history_s``."""
    store, nodes = workload.store, len(workload.nodes)
    current = store.node_bytes + LEASE_BYTES + store.object_bytes * len(workload.spec_of) / nodes
    churn = store.pods_s / nodes * ((2 + store.reports) * store.object_bytes + store.events * EVENT_BYTES)
    heartbeats = ((LEASE_BYTES, store.lease_s), (store.node_bytes, store.node_status_s))
    return current + history_s * (churn + sum(size / every_s for size, every_s in heartbeats if every_s))


def history_growth(workload: PodsWorkload, kind: str, history_s: float) -> float:
    """The factor by which a store that holds ``history_s`` of history grows until a regular compaction."""
    weight = HISTORY_WEIGHTS.get(kind, 1.0)
    return bytes_per_node(workload, weight * HISTORY_S) / bytes_per_node(workload, weight * history_s)
