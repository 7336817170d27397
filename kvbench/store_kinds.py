"""The kinds of store that kvbench measures, one record each.

Code that treats stores differently reads a property from here instead of comparing names. ARCHITECTURE.md lists what
else a new kind needs.
"""

from dataclasses import dataclass, replace


@dataclass(frozen=True, kw_only=True)
class StoreKind:
    """What sets one kind of store apart from the others."""

    name: str
    """As written in ``--target`` and in results."""
    title: str
    """As written in sentences and charts."""
    protocol: str
    """The client protocol, which selects the load client, the administrative calls and the probe."""
    default_port: int

    built_in: bool = False
    """Part of kvbench: compiled instead of installed."""
    runs_on_jvm: bool = False
    """Installed as jars and started with a heap size."""

    hierarchical: bool = False
    """Keys are paths in a tree: a key needs its parent, and a range lists the names of one node's children."""
    leases_are_sessions: bool = False
    """A lease is a connection's session, so revoking it closes the connection."""
    linearizable_reads: bool = False
    """Every member answers with the latest write. Otherwise each answers from its own copy, which may lag."""
    watches_carry_revisions: bool = False
    """An event identifies its write. Otherwise it only says that a key changed."""

    has_alarms: bool = False
    """Raises an alarm, such as NOSPACE, when it stops accepting writes."""
    has_content_hashes: bool = False
    """Members report a hash of their data."""
    transfers_leadership: bool = False
    """The leader hands over to another member on request."""


ETCD = StoreKind(
    name="etcd",
    title="etcd",
    protocol="etcd",
    default_port=2379,
    linearizable_reads=True,
    watches_carry_revisions=True,
    has_alarms=True,
    has_content_hashes=True,
    transfers_leadership=True,
)
ZOOKEEPER = StoreKind(
    name="zookeeper",
    title="ZooKeeper",
    protocol="zookeeper",
    default_port=2181,
    runs_on_jvm=True,
    hierarchical=True,
    leases_are_sessions=True,
)
RAFT = replace(ETCD, name="raft", title="built-in store", built_in=True)

STORE_KINDS = {kind.name: kind for kind in (ETCD, ZOOKEEPER, RAFT)}
EXTERNAL_STORES = tuple(kind.name for kind in STORE_KINDS.values() if not kind.built_in)
"""Names of the stores that have to be installed."""


def store_kind(name: str) -> StoreKind:
    """The record called ``name``. What is not a store (``memory``, a tool) gets one without any of the properties."""
    return STORE_KINDS.get(name) or StoreKind(name=name, title=name, protocol="", default_port=0)
