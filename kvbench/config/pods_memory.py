"""Estimates the memory that a pod workload needs, so that one that cannot fit is refused before it starts.

The constants are measured growth of peak resident memory, rounded up.
"""

from kvbench.config.source import ConfigError
from kvbench.measure import machine

GIB = 1 << 30
BASE_BYTES = 150 << 20
NODE_BYTES, POD_BYTES, SPEC_BYTES = 450, 40, 1200
"""In the loaded workload. Equal pods share one spec."""
SCHEDULER_NODE_BYTES, SCHEDULER_POD_BYTES = 600, 60
"""In each scheduler."""
REPORTED_BYTES = GIB
"""Smaller estimates are neither printed nor enforced."""


def scheduling_bytes(nodes: int, pods: int, specs: int, schedulers: int = 1) -> int:
    """Memory for the workload and its schedulers, without a store."""
    workload = nodes * NODE_BYTES + pods * POD_BYTES + specs * SPEC_BYTES
    return BASE_BYTES + workload + schedulers * (nodes * SCHEDULER_NODE_BYTES + pods * SCHEDULER_POD_BYTES)


def require_memory(name: str, nodes: int, pods: int, own_bytes: int, store_bytes: int = 0) -> str:
    """A line with the estimate, or "" if it is small. Raises ConfigError if it exceeds the available memory."""
    needed = own_bytes + store_bytes
    if needed < REPORTED_BYTES:
        return ""
    memory = machine.memory()
    parts = f" (kvbench {own_bytes / GIB:,.1f}, the store {store_bytes / GIB:,.1f})" if store_bytes else ""
    line = (
        f"{name}: {nodes:,} nodes and {pods:,} pods need about {needed / GIB:,.1f} GiB of memory{parts};"
        f" {memory.available_bytes / GIB:,.1f} GiB is available{' in this cgroup' if memory.limit_bytes else ''}"
    )
    if needed > memory.available_bytes:
        sizes = ", or the object sizes store.node_bytes and store.object_bytes" if store_bytes else ""
        raise ConfigError(f"{line}. Use --set to lower nodes.NAME.count or pods.NAME.count{sizes}")
    return line
