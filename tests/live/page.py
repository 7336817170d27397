"""A client of the live page's server."""

import json
import time
from collections.abc import Callable
from contextlib import closing
from http.client import HTTPConnection
from typing import Any
from urllib.parse import urlsplit

PATIENCE_S = 120.0


def eventually(look: Callable[[], Any]) -> Any:
    """The first true result."""
    deadline = time.monotonic() + PATIENCE_S
    while not (found := look()):
        assert time.monotonic() < deadline, "it never happened"
        time.sleep(0.1)
    return found


class Page:
    def __init__(self, url: str) -> None:
        self.url = urlsplit(url)

    def request(self, method: str, path: str, **headers: str) -> tuple[int, str]:
        with closing(HTTPConnection(self.url.netloc, timeout=PATIENCE_S)) as connection:
            connection.request(method, path, headers={"Authorization": f"Bearer {self.url.fragment}", **headers})
            response = connection.getresponse()
            return response.status, response.read().decode()

    def press(self, button: str) -> None:
        """As soon as it is on offer."""
        eventually(lambda: self.request("POST", f"/press/{button}")[0] == 200)

    def wait_for(self, name: str, condition: Callable[[dict[str, Any]], object]) -> dict[str, Any]:
        """The state of a service, once it meets the condition."""

        def look() -> dict[str, Any] | None:
            services = json.loads(self.request("GET", "/state")[1])["services"]
            return next((each for each in services if each["name"] == name and condition(each)), None)

        return eventually(look)
