"""Serves etcd's Auth service on a thread of its own, so that hashing a password never delays Raft.

Every call is a transaction on the replicated table of users and roles: a linearizable read, the operation in Python,
and, if that changed anything, a compare-and-swap through the log. A call that loses to another member starts over.
"""

import queue
import threading
import time
from collections.abc import Callable
from functools import partial
from typing import TypeVar

import numpy as np

from kvbench.jit.records import Table
from kvbench.ops.errors import ErrorCode
from kvbench.ops.store_errors import StoreError
from kvbench.store.auth import rules
from kvbench.store.auth.encoding import decode, encode
from kvbench.store.auth.model import AuthState
from kvbench.store.auth.rules import AuthError
from kvbench.store.keyspace.auth_table import TOKENS
from kvbench.store.member.codes import BUSY
from kvbench.store.member.member_records import CommandKind
from kvbench.store.member.state import MemberState
from kvbench.store.server import auth_calls
from kvbench.store.server.notices import say
from kvbench.store.server.python_calls import PythonCalls
from kvbench.store.server.python_channel import Asked
from kvbench.store.server.python_ring import ANSWER_BYTES
from kvbench.store.server.server_records import Way
from kvbench.store.server.settings import MemberSettings
from kvbench.wire.etcd_methods import FIRST_AUTH, METHODS, Method
from kvbench.wire.peer import FEATURE_AUTH

T = TypeVar("T")

QUEUED_MAX = 128
RETRY_S = 0.02
RETRY_CODES = (BUSY, StoreError.TOO_MANY_REQUESTS, StoreError.AUTH_OLD_REVISION)
"""Results of a command that certainly had no effect."""
TOKEN_RESERVE_BYTES = 80
"""More than a token adds to the table. It is set aside, so that users can log in when the table is full."""


class AuthService:
    """Takes the Auth calls from ``calls`` and answers them one at a time."""

    def __init__(self, settings: MemberSettings, calls: PythonCalls, member: MemberState, ways: Table[Way]) -> None:
        self._settings, self._calls, self._ways = settings, calls, ways
        self._exchange = member.auth_exchange
        self._timeout_s = int(member.state[0]["request_timeout_ns"]) / 1e9
        self._queue: queue.SimpleQueue[tuple[Asked, float] | None] = queue.SimpleQueue()
        self._results: queue.SimpleQueue[tuple[int, int]] = queue.SimpleQueue()
        self._closed = threading.Event()
        self._thread: threading.Thread | None = None
        calls.routes |= dict.fromkeys(range(FIRST_AUTH, METHODS), self._submit)

    def start(self, root_password: bytes) -> None:
        """Start the thread. Given a password, it first makes sure that authentication is enabled."""
        self._thread = threading.Thread(target=self._run, args=(root_password,), name="auth", daemon=True)
        self._thread.start()

    def close(self) -> None:
        """End the thread. The loop has ended, so calls that still wait need no answer."""
        self._closed.set()
        self._queue.put(None)
        self._results.put((StoreError.STOPPED, 0))
        if self._thread:
            self._thread.join()

    def _submit(self, asked: Asked) -> None:
        if self._queue.qsize() < QUEUED_MAX:
            self._queue.put((asked, time.monotonic() + self._timeout_s))
        else:
            self._calls.refuse(asked, StoreError.TOO_MANY_REQUESTS)

    def _run(self, root_password: bytes) -> None:
        if root_password:
            self._bootstrap(root_password)
        while call := self._queue.get():
            self._answer(*call)

    def _bootstrap(self, root_password: bytes) -> None:
        reported = ""
        while not self._closed.is_set():
            try:
                self._transact(lambda state: rules.bootstrap(state, root_password), time.monotonic() + self._timeout_s)
                return
            except AuthError as error:
                if not self._closed.wait(1) and str(error) != reported:
                    reported = str(error)
                    say(f"waiting to enable authentication: {error}")

    def _answer(self, asked: Asked, deadline: float) -> None:
        operation = partial(auth_calls.execute, self._settings, asked.values[0], Method(asked.what), asked.message)
        try:
            body = self._transact(operation, deadline)
            response = self._calls.header() + body
            if len(response) > ANSWER_BYTES:
                raise AuthError.of(StoreError.RESPONSE_TOO_LARGE)
            self._calls.channel.answer(asked, response)
        except AuthError as error:
            self._calls.channel.answer(asked, str(error).encode(), error.status)
        except ValueError:
            self._calls.refuse(asked, StoreError.BAD_REQUEST)

    def _transact(self, operation: Callable[[AuthState], T], deadline: float) -> T:
        """Run an operation on the latest state, and commit what it changed. Raises AuthError."""
        while time.monotonic() < deadline:
            code, size = self._command(CommandKind.READ_AUTH, 0)
            if code == 0:
                table = self._exchange[:size].tobytes()
                state = decode(table)
                result = operation(state)
                code = 0 if state == decode(table) else self._commit(state)
                if code == 0:
                    return result
            if code not in RETRY_CODES:
                raise AuthError.of(code)
            self._closed.wait(RETRY_S)
        raise AuthError.of(StoreError.TIMEOUT)

    def _commit(self, state: AuthState) -> int:
        if state.version == 0:
            self._check_members()
        state.version += 1
        table = encode(state)
        reserved = sum(TOKEN_RESERVE_BYTES * (TOKENS - len(user.tokens)) for user in state.users.values())
        limit = min(len(self._exchange), self._settings.request_bytes_max)
        if len(table) + reserved > limit:
            raise AuthError(f"users and roles are limited to {limit} bytes: delete some", ErrorCode.RESOURCE_EXHAUSTED)
        self._exchange[: len(table)] = np.frombuffer(table, np.uint8)
        return self._command(CommandKind.WRITE_AUTH, len(table))[0]

    def _check_members(self) -> None:
        """A member that does not know users would apply writes that the others deny. Raises AuthError."""
        for position in range(len(self._settings.addresses)):
            if position != self._settings.position and not self._ways[position]["features"] & FEATURE_AUTH:
                raise AuthError(
                    f"member m{position + 1} has not connected, or runs a kvbench without users: start or upgrade it"
                    " before adding the first user or role"
                )

    def _command(self, kind: CommandKind, argument: int) -> tuple[int, int]:
        """Wait for a command, which the member answers within its request timeout. Returns its code and first value."""
        if self._closed.is_set():
            return StoreError.STOPPED, 0
        if not self._calls.command(kind, lambda code, values: self._results.put((code, values[0])), argument):
            return BUSY, 0
        return self._results.get()
