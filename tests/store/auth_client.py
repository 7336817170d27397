"""A client for tests of users and roles. Auth requests are written field by field, in the order of their numbers."""

from dataclasses import dataclass, replace
from typing import Any

import grpc

from kvbench.store.server.protobuf_writer import content, contents, number
from kvbench.wire.etcd_methods import PATHS, Method


def permission(access: int, key: bytes, end: bytes = b"") -> bytes:
    return number(1, access) + content(2, key) + content(3, end)


@dataclass(frozen=True)
class Caller:
    """A channel and the metadata that its calls carry."""

    channel: grpc.Channel
    metadata: tuple[tuple[str, str], ...] = ()

    def call(self, method: Method, *fields: Any) -> bytes:
        """The first response to a message, or to fields of bytes. Raises grpc.RpcError."""
        request = b"".join(
            content(place, field) if isinstance(field, bytes) else field.SerializeToString()
            for place, field in enumerate(fields, 1)
        )
        method_call = self.channel.stream_stream(PATHS[method].decode())
        responses = method_call(iter([request]), timeout=60, metadata=self.metadata, wait_for_ready=True)
        try:
            return bytes(next(responses))
        finally:
            responses.cancel()

    def outcome(self, method: Method, *fields: Any) -> str:
        """OK, a status with its message, or why a watch was cancelled."""
        try:
            response = self.call(method, *fields)
        except grpc.RpcError as error:
            return f"{error.code().name}: {error.details()}"
        return (method == Method.WATCH and contents(response)[6].decode()) or "OK"

    def log_in(self, name: bytes, password: bytes = b"secret") -> "Caller":
        token = contents(self.call(Method.AUTHENTICATE, name, password))[2]
        return replace(self, metadata=(("token", token.decode()),))

    def add_user(self, name: bytes, *permissions: bytes) -> None:
        """Add a user with the password "secret" and a role of the same name."""
        self.call(Method.USER_ADD, name, b"secret")
        self.call(Method.ROLE_ADD, name)
        self.call(Method.USER_GRANT_ROLE, name, name)
        for granted in permissions:
            self.call(Method.ROLE_GRANT_PERMISSION, name, granted)
