"""Keeps the etcd token of an engine's threads valid. One login serves all of them: each costs etcd a bcrypt hash."""

import base64
import json
import math
import threading
import time
from collections.abc import Sequence

from kvbench.admin.contract import AdminError
from kvbench.admin.credentials import Credentials
from kvbench.admin.etcd import EtcdAdmin
from kvbench.client import etcd_tokens
from kvbench.client.etcd_tokens import TOKEN_BYTES_MAX, Token

POLL_S = 0.02
RETRY_S = 0.5
LOGIN_TIMEOUT_S = 5.0
LIFETIME_USED = 2 / 3
"""The part of a JWT's remaining life after which it is replaced."""


class TokenKeeper:
    """Logs in at once (raises AdminError), and again whenever the token is refused or about to expire."""

    def __init__(self, addresses: Sequence[str], credentials: Credentials) -> None:
        self.failure = ""
        """Why the last login failed; empty if it succeeded."""
        self._admin = EtcdAdmin(addresses, credentials, LOGIN_TIMEOUT_S)
        self._tokens: list[Token] = []
        self._lock = threading.Lock()
        self._closed = threading.Event()
        try:
            self._log_in()
        except AdminError:
            self._admin.close()
            raise
        threading.Thread(target=self._keep_valid, name="token-keeper", daemon=True).start()

    def supply(self, token: Token) -> None:
        """Give a thread the current token and all later ones."""
        with self._lock:
            etcd_tokens.publish(token, self._text)
            self._tokens.append(token)

    def close(self) -> None:
        """Stop renewing, without waiting for a login that is under way."""
        self._closed.set()

    def _log_in(self) -> None:
        text = self._admin.log_in().encode()
        if len(text) > TOKEN_BYTES_MAX:
            raise AdminError(
                f"etcd's token has {len(text):,} bytes; the limit is {TOKEN_BYTES_MAX:,}", "use --engine grpcio"
            )
        self._renew_at = time.monotonic() + LIFETIME_USED * lifetime_s(text)
        with self._lock:
            self._text = text
            for token in self._tokens:
                etcd_tokens.publish(token, text)

    def _keep_valid(self) -> None:
        while not self._closed.wait(RETRY_S if self.failure else POLL_S):
            if time.monotonic() > self._renew_at or any(each["refused"] == each["generation"] for each in self._tokens):
                try:
                    self._log_in()
                    self.failure = ""
                except AdminError as error:
                    self.failure = error.what
        self._admin.close()


def lifetime_s(token: bytes) -> float:
    """Seconds until a JWT expires. Infinite for other tokens, and if clocks differ so much that it seems expired."""
    try:
        left = float(json.loads(base64.urlsafe_b64decode(token.split(b".")[1] + b"=="))["exp"]) - time.time()
    except (ValueError, LookupError, TypeError):
        return math.inf
    return left if left > 1 else math.inf
