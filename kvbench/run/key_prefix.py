"""Where a workload's keys lie on a target."""

from dataclasses import replace

from kvbench.load.plan import Keys
from kvbench.store_kinds import store_kind

PARENT = "kvbench"
"""The znode below which keys lie that name none."""


def keys_on(kind: str, keys: Keys) -> Keys:
    """The keys as a target of ``kind`` gets them: on ZooKeeper never directly below the root.

    ZooKeeper's users give each application a znode of its own, and the server counts on it: it keeps two sets of
    counters for every znode directly below the root, for as long as it runs. So keys whose prefix has no "/" lie below
    ``/kvbench``, and their paths are longer by that.

    A key that begins with "/" is the znode of that very name; the client puts a "/" before every other one.
    """
    if not store_kind(kind).hierarchical:
        return keys
    if keys.prefix.startswith("/"):
        keys = replace(keys, prefix=keys.prefix[1:], size_bytes=keys.size_bytes - 1)
    if "/" in keys.prefix:
        return keys
    return replace(keys, prefix=f"{PARENT}/{keys.prefix}", size_bytes=keys.size_bytes + len(PARENT) + 1)
