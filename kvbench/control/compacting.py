"""Has etcd and what speaks its API forget old versions while pods are placed, as an API server does."""

import threading
from collections.abc import Callable, Sequence

import grpc

from kvbench.admin.channels import log_in, open_channel, tls_credentials
from kvbench.admin.credentials import NOBODY, Credentials
from kvbench.wire.proto import messages, methods

CALL_TIMEOUT_S = 30.0


class Compactor:
    """A thread that compacts every ``every_s``, up to the revision that ``seen`` gave the time before.

    So every watch is beyond it. What goes wrong is counted: another try follows. A phase of ``duration_s`` that is too
    short for two intervals gets one compaction, halfway through.
    """

    def __init__(
        self,
        addresses: Sequence[str],
        every_s: float,
        duration_s: float,
        seen: Callable[[], int],
        credentials: Credentials = NOBODY,
    ) -> None:
        self._address = addresses[0]
        self._once = 0 < duration_s < 2 * every_s
        self._every_s = duration_s / 2 if self._once else every_s
        self._seen = seen
        self._credentials = credentials
        self._over = threading.Event()
        self.done = 0
        self.failed = 0
        self._thread = threading.Thread(target=self._run, name="compactor", daemon=True)
        self._thread.start()

    def _run(self) -> None:
        channel = open_channel(self._address, tls_credentials(self._credentials))
        compact = channel.unary_unary(
            methods.COMPACT.path,
            request_serializer=methods.COMPACT.request.SerializeToString,
            response_deserializer=methods.COMPACT.response.FromString,
        )
        before = compacted = 0
        try:
            while not self._over.wait(self._every_s):
                if self._once:
                    before = self._seen()
                    self._over.set()
                if before > compacted:
                    try:
                        compact(
                            messages.CompactionRequest(revision=before),
                            timeout=CALL_TIMEOUT_S,
                            metadata=log_in(channel, self._credentials, CALL_TIMEOUT_S),
                        )
                        compacted = before
                        self.done += 1
                    except grpc.RpcError:
                        self.failed += 1
                before = self._seen()
        finally:
            channel.close()

    def stop(self) -> None:
        """End the thread; a call that is under way is awaited."""
        self._over.set()
        self._thread.join()
