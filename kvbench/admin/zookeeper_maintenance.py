"""The ZooKeeper calls that maintenance and the live view need, beyond those of every run."""

import threading
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Any

from kazoo.exceptions import NoNodeError

from kvbench.admin.credentials import Credentials
from kvbench.admin.zookeeper import ZooKeeperAdmin

BATCH_NODES = 200
"""With paths of up to 4 KiB, a transaction of this many stays below ZooKeeper's packet limit of 1 MiB."""
SYSTEM_NODE = "/zookeeper"


class ZooKeeperMaintenance(ZooKeeperAdmin):
    """All calls raise AdminError. A key is a path without its leading slash."""

    def __init__(self, addresses: Sequence[str], credentials: Credentials, timeout_s: float) -> None:
        super().__init__(addresses, credentials, timeout_s)
        self._changed = threading.Event()

    def put(self, key: str, value: str) -> None:
        """Write one key, creating its parents."""

        def write(client: Any) -> None:
            try:
                self._result(client.set_async(key, value.encode()))
            except NoNodeError:
                self._result(client.create_async(key, value.encode(), makepath=True))

        self._try(f"writing {key}", write)

    def delete(self, key: str) -> None:
        """Delete one key, if it exists."""
        self.delete_together([key])

    def read_prefix(self, prefix: str) -> tuple[int, dict[str, str]]:
        """The current zxid, and the children of the node ``prefix`` with their values. Sets a watch on that node."""

        def read(client: Any) -> tuple[int, dict[str, str]]:
            self._changed.clear()
            self._result(client.sync_async(prefix))
            found = {}
            with suppress(NoNodeError):
                for name in self._result(client.get_children_async(prefix, self._notify)):
                    with suppress(NoNodeError):
                        found[prefix + name] = self._result(client.get_async(prefix + name))[0].decode()
            return client.last_zxid, found

        return self._try(f"reading {prefix}", read)

    def await_change(self, prefix: str, revision: int, timeout_s: float) -> None:
        """Wait for the watch that the last ``read_prefix`` set, for at most ``timeout_s``."""
        self._changed.wait(timeout_s)

    def catch_up(self) -> int:
        """Open a session and sync, after which the member has applied all acknowledged writes. Returns its zxid."""

        def sync(client: Any) -> int:
            self._result(client.sync_async("/"))
            return int(client.last_zxid)

        return self._try("syncing", sync)

    def leaves(self, parent: str = "") -> Iterator[list[str]]:
        """In batches, the paths of all nodes that have data and no children. The others are directories."""
        names = self._try("listing znodes", lambda client: self._result(client.get_children_async(parent or "/")))
        paths = [path for name in names if (path := f"{parent}/{name}") != SYSTEM_NODE]
        for first in range(0, len(paths), BATCH_NODES):
            stats = self._stats(paths[first : first + BATCH_NODES])
            yield [path for path, stat in stats.items() if stat.dataLength and not stat.numChildren]
            for path, stat in stats.items():
                if stat.numChildren:
                    yield from self.leaves(path)

    def delete_together(self, paths: Sequence[str]) -> tuple[int, list[str]]:
        """Delete in one transaction those nodes that still exist. Returns its zxid and their paths."""

        def delete(client: Any) -> tuple[int, list[str]]:
            left = list(paths)
            while left:
                transaction = client.transaction()
                for path in left:
                    transaction.delete(path)
                results = self._result(transaction.commit_async())
                if all(result is True for result in results):
                    break
                kept = [path for path, result in zip(left, results, strict=True) if not isinstance(result, NoNodeError)]
                if kept == left:
                    raise next(result for result in results if result is not True)
                left = kept
            return client.last_zxid, left

        return self._try("deleting znodes", delete)

    def _stats(self, paths: Sequence[str]) -> dict[str, Any]:
        def ask(client: Any) -> dict[str, Any]:
            pending = {path: client.exists_async(path) for path in paths}
            return {path: stat for path, answer in pending.items() if (stat := self._result(answer))}

        return self._try("examining znodes", ask)

    def _notify(self, _event: object) -> None:
        self._changed.set()

    def _result(self, pending: Any) -> Any:
        return pending.get(timeout=self._timeout_s)
