"""The calls of etcd's API that maintenance and the live view need, beyond those of every run."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import grpc

from kvbench.admin.channels import explain, open_channel
from kvbench.admin.contract import AdminError
from kvbench.admin.etcd import EtcdAdmin, prefix_end
from kvbench.wire.proto import messages, methods

ALL_KEYS = b"\x00"
"""As both ends of a range: every key."""
PAGE_KEYS = 50_000


class EtcdMaintenance(EtcdAdmin):
    """All calls raise AdminError. Streams go to the first address."""

    def put(self, key: str, value: str) -> None:
        """Write one key."""
        self._call(methods.PUT, messages.PutRequest(key=key.encode(), value=value.encode()), f"writing {key}")

    def delete(self, key: str) -> None:
        """Delete one key, if it exists."""
        self._call(methods.DELETE_RANGE, messages.DeleteRangeRequest(key=key.encode()), f"deleting {key}")

    def read_prefix(self, prefix: str) -> tuple[int, dict[str, str]]:
        """The current revision, and the keys under a prefix with their values."""
        request = messages.RangeRequest(key=prefix.encode(), range_end=prefix_end(prefix.encode()))
        found = self._call(methods.RANGE, request, f"reading {prefix}")
        return found.header.revision, {each.key.decode(): each.value.decode() for each in found.kvs}

    def await_change(self, prefix: str, revision: int, timeout_s: float) -> None:
        """Watch a prefix until something changes after ``revision``, the watch ends, or the time is up."""
        key = prefix.encode()
        create = messages.WatchCreateRequest(key=key, range_end=prefix_end(key), start_revision=revision + 1)
        with self._stream(methods.WATCH, messages.WatchRequest(create_request=create), timeout_s) as responses:
            try:
                next((each for each in responses if each.events or each.canceled), None)
            except grpc.RpcError as error:
                if error.code() is not grpc.StatusCode.DEADLINE_EXCEEDED:
                    raise

    def catch_up(self) -> int:
        """Make a linearizable read, so that the member has all acknowledged writes. Returns its revision."""
        return int(self._call(methods.RANGE, messages.RangeRequest(key=ALL_KEYS), "reading").header.revision)

    def snapshot(self, timeout_s: float) -> Iterator[bytes]:
        """The bytes that ``etcdctl snapshot save`` would write."""
        with self._stream(methods.SNAPSHOT, messages.SnapshotRequest(), timeout_s) as responses:
            yield from (response.blob for response in responses)

    def delete_all(self) -> int | None:
        """Delete every key in one transaction. Returns its revision, or None if there were no keys."""
        request = messages.DeleteRangeRequest(key=ALL_KEYS, range_end=ALL_KEYS)
        response = self._call(methods.DELETE_RANGE, request, "deleting all keys")
        return int(response.header.revision) if response.deleted else None

    def keys_at(self, revision: int) -> Iterator[bytes]:
        """Every key that existed at a revision."""
        request = messages.RangeRequest(
            key=ALL_KEYS, range_end=ALL_KEYS, revision=revision, keys_only=True, limit=PAGE_KEYS
        )
        while True:
            page = self._call(methods.RANGE, request, f"listing the keys of revision {revision:,}")
            yield from (each.key for each in page.kvs)
            if not page.more:
                return
            request.key = page.kvs[-1].key + b"\x00"

    def compact(self, revision: int) -> None:
        """Drop the history before a revision and wait until it is gone."""
        try:
            self._call(methods.COMPACT, messages.CompactionRequest(revision=revision, physical=True), "compacting")
        except AdminError as error:
            if "has been compacted" not in error.what:
                raise

    def defragment(self) -> None:
        """Have the member return its database's free space."""
        self._call(methods.DEFRAGMENT, messages.DefragmentRequest(), "defragmenting")

    def own_status(self) -> messages.StatusResponse:
        """What the member says about itself, with or without a quorum."""
        status: messages.StatusResponse = self._call(methods.STATUS, messages.StatusRequest(), "asking for the status")
        return status

    @contextmanager
    def _stream(self, method: methods.Method, request: Any, timeout_s: float) -> Iterator[Iterator[Any]]:
        with open_channel(self._addresses[0], self._tls) as channel:
            call = channel.unary_stream(method.path, method.request.SerializeToString, method.response.FromString)
            try:
                yield iter(call(request, timeout=timeout_s))
            except grpc.RpcError as error:
                doing = f"calling {method.path}"
                raise AdminError(*explain(error, self._addresses[:1], doing, self._credentials.uses_tls)) from error
