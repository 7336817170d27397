"""Who may press buttons, and the page in a real browser."""

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from kvbench.config.source import ConfigError
from kvbench.live.server import PageServer
from kvbench.live.state import Button, Entry, Node, Service, State
from tests.live.page import Page, eventually
from tests.report.browser import browser, program

MARKUP = "<i>rack 2</i> " + "x" * 200
MEMBER = Node("m1", "leader", True, "3.7.3", (Button("kill:m1", "Kill"),))
STORE = Service("Store", "requests/s", 6000, 1.5, False, "", [MEMBER], [], [(0, 5, True), (1, 0, False)])
STATE = State(MARKUP, MARKUP, MARKUP, "fault", "", 2.0, [STORE], [Entry(1.0, None, MARKUP)], [MARKUP])


@pytest.fixture
def pressed() -> list[str]:
    return []


@pytest.fixture
def server(pressed: list[str]) -> Iterator[PageServer]:
    with closing(PageServer(0, lambda: STATE, pressed.append)) as serving:
        yield serving


def test_only_the_token_from_the_own_origin_presses(server: PageServer, pressed: list[str]) -> None:
    page = Page(server.url)
    assert server.server_address[0] == "127.0.0.1"
    for headers in (
        {"Authorization": ""}, {"Authorization": "Bearer wröng"}, {"Origin": "http://other.test"}, {"Origin": "null"},
        {"Origin": "http://127.0.0.1:1"}, {"Host": "other.test", "Origin": "http://other.test"},
    ):  # fmt: skip
        assert page.request("POST", "/press/kill:m1", **headers)[0] == 403
        assert page.request("GET", "/state", **headers)[0] == 403
    assert page.request("GET", "/press/kill:m1")[0] == page.request("GET", "/server.py")[0] == 404
    assert pressed == []
    assert page.request("POST", "/press/kill:m1", Origin=f"http://{page.url.netloc}")[0] == 200
    assert pressed == ["kill:m1"]


def test_a_taken_port_is_refused(server: PageServer) -> None:
    with pytest.raises(ConfigError, match="already in use"):
        PageServer(server.server_port, lambda: STATE, print)


@pytest.mark.slow
@pytest.mark.skipif(program() is None, reason="needs Chromium")
def test_the_page_fits_a_phone_and_keeps_text_as_text(server: PageServer, pressed: list[str], tmp_path: Path) -> None:
    with browser(tmp_path / "profile") as window:
        window.call("Emulation.setDeviceMetricsOverride", width=360, height=800, deviceScaleFactor=1, mobile=True)
        window.call("Page.navigate", url=server.url)
        assert eventually(lambda: window.ask("document.querySelector('.health')?.textContent")) == "Healthy: False"
        assert window.ask("document.querySelector('h1').textContent") == MARKUP
        assert window.ask("document.querySelectorAll('i').length") == 0
        assert window.ask("document.documentElement.scrollWidth") <= 360
        window.ask("document.querySelector('button').click()")
        assert eventually(lambda: pressed) == ["kill:m1"]
