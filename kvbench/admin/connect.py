"""The choice between the stores' administrative calls."""

from collections.abc import Sequence

from kvbench.admin.contract import Admin
from kvbench.admin.credentials import NOBODY, Credentials
from kvbench.store_kinds import STORE_KINDS, store_kind


def connect(kind: str, addresses: Sequence[str], credentials: Credentials = NOBODY, timeout_s: float = 5.0) -> Admin:
    """Administrative calls on a store of the named ``kind``.

    Raises AdminError when credentials cannot be used. Nothing is sent until the first call.
    """
    protocol = store_kind(kind).protocol
    if protocol == "etcd":
        from kvbench.admin.etcd import EtcdAdmin

        return EtcdAdmin(addresses, credentials, timeout_s)
    if protocol == "zookeeper":
        from kvbench.admin.zookeeper import ZooKeeperAdmin

        return ZooKeeperAdmin(addresses, credentials, timeout_s)
    raise ValueError(f"no administrative calls for {kind!r}; known: {', '.join(sorted(STORE_KINDS))}")
