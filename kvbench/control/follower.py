"""Entry of the process that follows the pods' history: ``python -m kvbench.control.follower DESCRIPTOR PARENT``.

It watches them from before the first one on, through grpcio, on a connection of its own, and keeps their nodes and
revisions. DESCRIPTOR is the socket to the parent, PARENT the parent's process id.
"""

import os
import signal
import sys
import threading
import time
from collections.abc import Iterator, Sequence
from multiprocessing.connection import Connection as Pipe
from typing import Any

import grpc
import psutil

from kvbench.admin.channels import log_in, open_channel, tls_credentials
from kvbench.admin.credentials import NOBODY, Credentials
from kvbench.check.findings import Verdict
from kvbench.control.history import PODS_MAX, Claims, Followed, History, Version, node_in
from kvbench.control.reading import FAILURES, PODS, of_etcd
from kvbench.load.grpcio.process import end_with_parent
from kvbench.wire import stored_pod
from kvbench.wire.proto import messages, methods

READY_S = 30.0
AGAIN_S = 0.1
"""Between two tries to watch."""
PATIENCE_S = 10.0
"""With a store that has something else than its watch has told so far, and tells nothing more."""
SETTLE_S = 120.0
"""With one that goes on telling."""
PAGE = 10_000


class Follower:
    """Keeps a watch, anew at the next member when it breaks, and takes in what it tells."""

    def __init__(self, addresses: Sequence[str], credentials: Credentials = NOBODY) -> None:
        self.history = History()
        self.revision = 0
        """All up to it has been told."""
        self.lost = ""
        """Why part of the history is missing."""
        self.ready = threading.Event()
        self.event_ns = 0
        self._addresses = addresses
        self._credentials = credentials
        self._lock = threading.Lock()
        self._over = threading.Event()
        threading.Thread(target=self._run, name="follower", daemon=True).start()

    def _run(self) -> None:
        tries = 0
        while not self.lost:
            # Not the member that the load begins with, where there are several.
            tries += 1
            with open_channel(
                self._addresses[-tries % len(self._addresses)], tls_credentials(self._credentials)
            ) as channel:
                try:
                    self._watch(channel)
                except grpc.RpcError:
                    time.sleep(AGAIN_S)

    def _requests(self) -> Iterator[Any]:
        """One, and the stream stays open."""
        first = self.revision + 1 if self.revision else 0
        end = PODS[:-1].encode() + bytes([ord(PODS[-1]) + 1])
        create = messages.WatchCreateRequest(key=PODS.encode(), range_end=end, start_revision=first)
        yield messages.WatchRequest(create_request=create)
        self._over.wait()

    def _watch(self, channel: grpc.Channel) -> None:
        method = methods.WATCH
        call = channel.stream_stream(
            method.path,
            request_serializer=method.request.SerializeToString,
            response_deserializer=method.response.FromString,
        )
        for answer in call(self._requests(), metadata=log_in(channel, self._credentials, READY_S)):
            if answer.canceled:
                self.lost = f"the store ended the watch of the pods: {answer.cancel_reason or 'compacted'}"
                return
            if answer.created:
                self.revision = self.revision or answer.header.revision
                self.ready.set()
            if answer.events:
                self._take(answer.events)

    def _take(self, events: Sequence[Any]) -> None:
        with self._lock:
            for event in events:
                pair = event.kv
                is_deleted = event.type == messages.Event.DELETE
                read_node = stored_pod.node_of if pair.value.startswith(stored_pod.MAGIC) else node_in
                node = None if is_deleted else read_node(pair.value)
                self.history.take(Version(pair.key.decode(errors="replace"), pair.mod_revision, node, is_deleted))
            self.revision = events[-1].kv.mod_revision
            self.event_ns = time.monotonic_ns()

    def judge(self, claims: Claims) -> Followed:
        """Wait until the watch has told everything, and say what came of it."""
        begun, cpu_s = time.monotonic(), time.process_time()
        history, undecided, final = self.history, [], {}
        try:
            final = self._settled()
        except FAILURES:
            undecided.append("the pods could not be read back, as the store did not answer")
        with self._lock:
            if history.is_full:
                undecided.append(f"there were more than {PODS_MAX:,} pods at a time: place fewer")
            if self.lost:
                undecided.append(self.lost)
            # Half a history would accuse the innocent.
            problems = [] if undecided else history.judge(final, claims)
        verdict = Verdict.UNKNOWN if undecided else Verdict.VIOLATED if problems else Verdict.OK
        return Followed(
            verdict=verdict.name.lower(),
            pods=history.pods,
            versions=history.versions,
            violations=tuple(problem.what for problem in problems),
            undecided=tuple(undecided),
            vanished=history.vanished,
            duration_s=time.monotonic() - begun,
            cpu_s=cpu_s,
            memory_bytes=psutil.Process().memory_info().rss,
            proofs=tuple(problem.proof for problem in problems),
        )

    def _settled(self) -> dict[str, int]:
        """By key, the revision of what the store holds, once that is what the watch has told, or it tells no more."""
        begun_ns = time.monotonic_ns()
        while True:
            final = {
                key: changed
                for key, *_, changed in of_etcd(
                    self._addresses, PODS, PAGE, keys_only=True, credentials=self._credentials
                )
            }
            with self._lock:
                if self.lost or self.history.is_full or self.history.agrees(final):
                    return final
            now_ns = time.monotonic_ns()
            if now_ns - max(begun_ns, self.event_ns) > PATIENCE_S * 1e9:
                return final
            if now_ns - begun_ns > SETTLE_S * 1e9:
                self.lost = f"the pods' watch was still behind {SETTLE_S:g} s after the load: place fewer pods a second"
            time.sleep(AGAIN_S)


def main() -> None:
    """Answer the parent until it has what it wants, or is gone."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    end_with_parent(int(sys.argv[2]))
    pipe = Pipe(int(sys.argv[1]))
    follower = Follower(*pipe.recv())
    pipe.send(follower.ready.wait(READY_S))
    while True:
        try:
            asked = pipe.recv()
        except EOFError:
            break
        # What it is told to judge by, or how far it is.
        pipe.send(follower.revision if asked is None else follower.judge(asked))
    # gRPC's own threads would make an ordinary exit wait.
    os._exit(0)


if __name__ == "__main__":
    main()
