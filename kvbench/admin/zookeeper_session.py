"""A kazoo client on which every call has a time limit. kazoo itself waits forever for a server that has died."""

from contextlib import suppress
from typing import Any

from kazoo.client import KazooClient
from kazoo.exceptions import ConnectionClosedError, KazooException
from kazoo.handlers.threading import AsyncResult, SequentialThreadingHandler


class _BoundedResult(AsyncResult):  # type: ignore[misc]
    def get(self, block: bool = True, timeout: float | None = None) -> Any:
        return super().get(block, self._handler.timeout_s if timeout is None else timeout)


class _BoundedHandler(SequentialThreadingHandler):  # type: ignore[misc]
    def __init__(self, timeout_s: float) -> None:
        super().__init__()
        self.timeout_s = timeout_s

    def async_result(self) -> Any:
        return _BoundedResult(self)


class BoundedClient(KazooClient):  # type: ignore[misc]
    """Calls raise KazooTimeoutError or ConnectionClosedError after ``call_timeout_s``."""

    def __init__(self, call_timeout_s: float, **options: Any) -> None:
        super().__init__(handler=_BoundedHandler(call_timeout_s), **options)
        self._call_timeout_s = call_timeout_s

    def start(self, timeout: float) -> None:
        """Connect."""
        super().start(timeout)
        # Each request wakes kazoo's thread through this socket, which fills up while that thread is reconnecting.
        self._connection._write_sock.settimeout(self._call_timeout_s)

    def _call(self, request: Any, async_object: Any) -> Any:
        queued = super()._call(request, async_object)
        if isinstance(async_object.exception, ConnectionClosedError):
            # Otherwise every further request of a pipeline would wait for its own time limit.
            raise async_object.exception
        return queued

    def stop(self) -> None:
        """End the session. If the server is gone, the session is left to expire."""
        with suppress(OSError, KazooException):
            super().stop()
