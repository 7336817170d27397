"""The page's HTTP server, on loopback. The state and the buttons need the run's token."""

import hmac
import json
import re
import secrets
import threading
from collections.abc import Callable
from contextlib import suppress
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from kvbench.config.source import ConfigError
from kvbench.faults.schedule import NotInjectedError
from kvbench.live.state import State
from kvbench.targets.ports import LOOPBACK

FILES = {
    "/": ("page.html", "text/html"),
    "/page.css": ("page.css", "text/css"),
    "/page.js": ("page.js", "text/javascript"),
}
HEADERS = {
    "Content-Security-Policy": "default-src 'self'; img-src data:; frame-ancestors 'none'",
    "X-Content-Type-Options": "nosniff",
    "Cache-Control": "no-store",
}
LOCAL_HOST = re.compile(r"(127\.0\.0\.1|localhost)(:\d+)?")
"""Any port, for SSH tunnels. Another name means that a foreign site resolves to this machine."""


class PageServer(ThreadingHTTPServer):
    """Serves from its creation until ``close``."""

    def __init__(self, port: int, state: Callable[[], State], press: Callable[[str], None]) -> None:
        """``press`` takes a button's id and may raise NotInjectedError. Raises ConfigError."""
        try:
            super().__init__((LOOPBACK, port), _Handler)
        except OSError as error:
            raise ConfigError(f"--live-port {port}: {error.strerror}; leave it out to get a free port") from None
        self.state, self.press = state, press
        self.token = secrets.token_urlsafe(16)
        self.has_viewers = False
        threading.Thread(target=self.serve_forever, args=(0.1,), name="live-page", daemon=True).start()

    @property
    def url(self) -> str:
        """The token is in the fragment, which browsers never send to anyone by themselves."""
        return f"http://{LOOPBACK}:{self.server_port}/#{self.token}"

    def close(self) -> None:
        """Stop listening."""
        self.shutdown()
        self.server_close()


class _Handler(BaseHTTPRequestHandler):
    server: PageServer
    timeout = 5

    def handle(self) -> None:
        with suppress(ConnectionError):  # A tab was closed.
            super().handle()

    def do_GET(self) -> None:
        if not self._admit(needs_token=self.path not in FILES):
            return
        if self.path in FILES:
            name, kind = FILES[self.path]
            self._reply(HTTPStatus.OK, Path(__file__).with_name(name).read_text(encoding="utf-8"), kind)
        elif self.path == "/state":
            self.server.has_viewers = True
            self._reply(HTTPStatus.OK, json.dumps(self.server.state(), default=vars), "application/json")
        else:
            self._reply(HTTPStatus.NOT_FOUND, "there is no such page")

    def do_POST(self) -> None:
        if not self._admit(needs_token=True):
            return
        try:
            self.server.press(self.path.removeprefix("/press/"))
        except NotInjectedError as error:
            self._reply(HTTPStatus.CONFLICT, str(error))
        else:
            self._reply(HTTPStatus.OK, "")

    def log_message(self, format: str, *args: object) -> None:
        """Requests are not logged: standard error belongs to the terminal view."""

    def _admit(self, needs_token: bool) -> bool:
        """Whether the request may go on. If not, it has been refused."""
        host, given = self.headers.get("Host", ""), self.headers.get("Authorization", "")
        if not LOCAL_HOST.fullmatch(host) or self.headers.get("Origin") not in (None, f"http://{host}"):
            self._reply(HTTPStatus.FORBIDDEN, "requests from other origins are refused")
        elif needs_token and not hmac.compare_digest(given.encode(), f"Bearer {self.server.token}".encode()):
            self._reply(HTTPStatus.FORBIDDEN, "open the whole address that kvbench printed, with the part after #")
        else:
            return True
        return False

    def _reply(self, status: HTTPStatus, text: str, kind: str = "text/plain") -> None:
        body = text.encode()
        self.send_response(status)
        for name, value in {**HEADERS, "Content-Type": f"{kind}; charset=utf-8", "Content-Length": len(body)}.items():
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(body)
