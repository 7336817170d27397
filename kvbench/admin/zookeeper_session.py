"""A kazoo client on which every call has a time limit. kazoo itself waits forever for a server that has died."""

import ssl
from contextlib import suppress
from typing import Any

from kazoo.client import KazooClient
from kazoo.exceptions import AuthFailedError, ConnectionClosedError, KazooException, SessionClosedRequireSaslError
from kazoo.handlers.threading import AsyncResult, SequentialThreadingHandler

from kvbench.admin.credentials import NOBODY, Credentials


class _BoundedResult(AsyncResult):  # type: ignore[misc]
    def get(self, block: bool = True, timeout: float | None = None) -> Any:
        return super().get(block, self._handler.timeout_s if timeout is None else timeout)


class _BoundedHandler(SequentialThreadingHandler):  # type: ignore[misc]
    def __init__(self, timeout_s: float, tls: ssl.SSLContext | None) -> None:
        super().__init__()
        self.timeout_s = timeout_s
        self._tls = tls

    def create_connection(self, **options: Any) -> Any:
        # kazoo's own TLS trusts the system's CAs besides the given one.
        connection = super().create_connection(**options)
        return self._tls.wrap_socket(connection, server_hostname=options["hostname"]) if self._tls else connection

    def select(self, readers: list[Any], *rest: Any) -> Any:
        # kazoo would overlook the second of two answers that came in one TLS record.
        decrypted = [each for each in readers if isinstance(each, ssl.SSLSocket) and each.pending()]
        return (decrypted, [], []) if decrypted else super().select(readers, *rest)

    def async_result(self) -> Any:
        return _BoundedResult(self)


class BoundedClient(KazooClient):  # type: ignore[misc]
    """Calls raise KazooTimeoutError or ConnectionClosedError after ``call_timeout_s``."""

    def __init__(self, call_timeout_s: float, credentials: Credentials = NOBODY, **options: Any) -> None:
        user, password = credentials.user, credentials.password
        if credentials.sasl:
            options["sasl_options"] = {"mechanism": "DIGEST-MD5", "username": user, "password": password}
        elif user:
            options["auth_data"] = [("digest", f"{user}:{password}")]
        super().__init__(handler=_BoundedHandler(call_timeout_s, credentials.ssl_context()), **options)
        self._call_timeout_s = call_timeout_s
        self._kazoo_sasl = self._connection._authenticate_with_sasl
        self._connection._authenticate_with_sasl = self._sasl

    def _sasl(self, *arguments: Any) -> None:
        # A server that requires SASL answers a wrong password with an error that kazoo's thread would die of.
        try:
            self._kazoo_sasl(*arguments)
        except SessionClosedRequireSaslError as error:
            raise AuthFailedError from error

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
