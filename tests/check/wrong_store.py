"""A store that speaks etcd's API and can be told to be wrong, to see that a check finds it."""

import threading
import zlib
from bisect import bisect_right
from collections.abc import Callable, Iterator
from concurrent import futures
from contextlib import contextmanager
from queue import SimpleQueue
from typing import Any

import grpc

from kvbench.wire.proto import messages, methods

RIGHT = "right"
STALE, TWICE, UNTOLD, FORGETFUL = "stale", "twice", "untold", "forgetful"
"""Answers some reads with what was there before; tells some events twice; or not at all; and forgets some writes."""
HOLED, SKIPPING = "holed", "skipping"
"""Leaves a key out of some ranges; and does not apply some writes, as etcd 3.5.1 after a crash."""
EVERY = 50
"""One in so many is wrong."""


class WrongStore:
    """Keys with all their values. Requests are answered one at a time."""

    def __init__(self, wrong: str) -> None:
        self.wrong = wrong
        self.revision = 1
        self.values: dict[bytes, list[tuple[int, bytes]]] = {}
        self.watchers: dict[bytes, list[SimpleQueue[Any]]] = {}
        self.count = 0
        self.applied = 1
        self.lock = threading.Lock()

    def is_wrong_now(self, about: str) -> bool:
        """Whether this is the one in EVERY."""
        if self.wrong != about:
            return False
        self.count += 1
        return self.count % EVERY == 0

    def header(self) -> Any:
        return messages.ResponseHeader(revision=self.revision, member_id=1, raft_term=1)

    def put(self, request: Any, context: Any) -> Any:
        with self.lock:
            self.applied += 1
            if self.is_wrong_now(SKIPPING):
                return messages.PutResponse(header=self.header())
            self.revision += 1
            if not self.is_wrong_now(FORGETFUL):
                self.values.setdefault(request.key, []).append((self.revision, request.value))
            event = messages.Event(kv=self.key_value(request.key, self.revision, request.value))
            times = 2 if self.is_wrong_now(TWICE) else 0 if self.is_wrong_now(UNTOLD) else 1
            for watcher in self.watchers.get(request.key, []):
                for _ in range(times):
                    watcher.put(messages.WatchResponse(header=self.header(), events=[event]))
            return messages.PutResponse(header=self.header())

    @staticmethod
    def key_value(key: bytes, revision: int, value: bytes) -> Any:
        return messages.KeyValue(key=key, value=value, mod_revision=revision, create_revision=revision, version=1)

    def get(self, request: Any, context: Any) -> Any:
        with self.lock:
            response = messages.RangeResponse(header=self.header())
            keys = [request.key]
            if request.range_end:
                keys = [key for key in sorted(self.values) if request.key <= key < request.range_end]
                if not request.count_only and not request.keys_only and self.is_wrong_now(HOLED):
                    keys = keys[1:]
            for key in keys:
                values = self.values.get(key, [])
                if self.is_wrong_now(STALE):
                    # As a member that lags behind would answer: all of it is as it was.
                    response.header.revision = max(self.revision - 100, 1)
                    values = values[: bisect_right(values, (response.header.revision, b"\xff" * 9))]
                if values:
                    response.kvs.append(self.key_value(key, *values[-1]))
            response.count = len(response.kvs)
            if request.count_only or request.keys_only:
                del response.kvs[:]
            return response

    def delete(self, request: Any, context: Any) -> Any:
        with self.lock:
            gone = [key for key in self.values if request.key <= key < request.range_end]
            for key in gone:
                del self.values[key]
            return messages.DeleteRangeResponse(header=self.header(), deleted=len(gone))

    def watch(self, requests: Any, context: Any) -> Iterator[Any]:
        key = next(iter(requests)).create_request.key
        queue: SimpleQueue[Any] = SimpleQueue()
        with self.lock:
            self.watchers.setdefault(key, []).append(queue)
            queue.put(messages.WatchResponse(header=self.header(), created=True))
        context.add_callback(lambda: queue.put(None))
        yield from iter(queue.get, None)

    def status(self, request: Any, context: Any) -> Any:
        return messages.StatusResponse(header=self.header(), version="3.6.0", leader=1, raftAppliedIndex=self.applied)

    def hash_kv(self, request: Any, context: Any) -> Any:
        with self.lock:
            known = [
                (key, *value)
                for key, values in sorted(self.values.items())
                for value in values
                if value[0] <= request.revision
            ]
            return messages.HashKVResponse(header=self.header(), hash=zlib.crc32(repr(known).encode()))

    def members(self, request: Any, context: Any) -> Any:
        return messages.MemberListResponse(header=self.header(), members=[messages.Member(ID=1, name="m1")])

    def alarm(self, request: Any, context: Any) -> Any:
        return messages.AlarmResponse(header=self.header())


def handler(kind: Callable[..., Any], method: Any, function: Any) -> tuple[str, Any]:
    return method.path, kind(function, method.request.FromString, lambda message: message.SerializeToString())


@contextmanager
def serving(wrong: str) -> Iterator[str]:
    """A store on loopback that is wrong so: its host:port."""
    store = WrongStore(wrong)
    unary = grpc.unary_unary_rpc_method_handler
    known = dict(
        [
            handler(unary, methods.PUT, store.put),
            handler(unary, methods.RANGE, store.get),
            handler(unary, methods.DELETE_RANGE, store.delete),
            handler(unary, methods.STATUS, store.status),
            handler(unary, methods.MEMBER_LIST, store.members),
            handler(unary, methods.ALARM, store.alarm),
            handler(unary, methods.HASH_KV, store.hash_kv),
            handler(grpc.stream_stream_rpc_method_handler, methods.WATCH, store.watch),
        ]
    )

    class Router(grpc.GenericRpcHandler):  # type: ignore[type-arg]
        def service(self, details: Any) -> Any:
            return known.get(details.method)

    server = grpc.server(futures.ThreadPoolExecutor(32), handlers=[Router()])
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    try:
        yield f"127.0.0.1:{port}"
    finally:
        server.stop(0).wait()
