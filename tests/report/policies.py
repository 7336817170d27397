"""A page served on loopback with the Content-Security-Policy of a CI server."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

POLICIES = {
    "jenkins": "sandbox allow-same-origin; default-src 'none'; img-src 'self'; style-src 'self';",
    "gitlab": "default-src 'self'; script-src 'strict-dynamic' 'self'; style-src 'self' 'unsafe-inline'",
}


@contextmanager
def served(page: Path, policy: str) -> Iterator[str]:
    """The page's URL."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response(200)
            self.send_header("Content-Type", "text/html")
            self.send_header("Content-Security-Policy", POLICIES[policy])
            self.end_headers()
            self.wfile.write(page.read_bytes() if self.path == "/" else b"")

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.02,)).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}/"
        finally:
            server.shutdown()
