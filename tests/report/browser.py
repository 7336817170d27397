"""Chromium without a window, told what to do through a pipe: no port is opened, and no driver is needed."""

import base64
import json
import os
import select
import shutil
import signal
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

PROGRAMS = ("chromium", "chromium-browser", "google-chrome")
PATIENCE_S = 120.0
"""A busy machine starts a browser late."""


def program() -> str | None:
    """The browser of this machine, if it has one."""
    return next((found for name in PROGRAMS if (found := shutil.which(name))), None)


class Browser:
    """One page of one browser, by Chrome's DevTools protocol."""

    def __init__(self, folder: Path) -> None:
        ours_in, theirs_out = os.pipe()
        theirs_in, ours_out = os.pipe()
        self._in, self._out = ours_in, ours_out
        self._buffer = b""
        self._number = 0
        self._session = ""
        self.told: list[str] = []
        """What the page wrote to its console, and errors of its scripts."""

        def hand_over() -> None:
            os.setsid()
            # Chromium reads from descriptor 3 and writes to 4; first out of the way of each other.
            spare_in, spare_out = os.dup2(theirs_in, 60), os.dup2(theirs_out, 61)
            os.dup2(spare_in, 3)
            os.dup2(spare_out, 4)

        flags = [
            "--headless=new", "--remote-debugging-pipe", f"--user-data-dir={folder}", "--no-first-run", "--disable-gpu",
            "--disable-dev-shm-usage", "--hide-scrollbars", "--disable-background-networking", "--disable-sync",
            "--disable-component-update", "--disable-extensions", "--no-proxy-server",
            "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
        ]  # fmt: skip
        flags += ["--no-sandbox"] if os.geteuid() == 0 else []
        found = program()
        assert found is not None
        with (folder.parent / "browser.log").open("wb") as log:
            self._process = subprocess.Popen(
                [found, *flags, "about:blank"], stdout=log, stderr=log, close_fds=False, preexec_fn=hand_over
            )
        os.close(theirs_in)
        os.close(theirs_out)
        (page,) = [each for each in self.call("Target.getTargets")["targetInfos"] if each["type"] == "page"]
        self._session = self.call("Target.attachToTarget", targetId=page["targetId"], flatten=True)["sessionId"]
        for domain in ("Page", "Runtime", "Log"):
            self.call(f"{domain}.enable")

    def call(self, method: str, **parameters: Any) -> Any:
        """Ask for one thing and wait for its answer."""
        self._number += 1
        request = {"id": self._number, "method": method, "params": parameters}
        if self._session:
            request["sessionId"] = self._session
        os.write(self._out, json.dumps(request).encode() + b"\0")
        while True:
            answer = self._read()
            if answer.get("id") == self._number:
                assert "error" not in answer, (method, answer["error"])
                return answer["result"]

    def _read(self) -> dict[str, Any]:
        end = time.monotonic() + PATIENCE_S
        while b"\0" not in self._buffer:
            ready, _, _ = select.select([self._in], [], [], max(0.0, end - time.monotonic()))
            assert ready, "the browser does not answer"
            more = os.read(self._in, 1 << 20)
            assert more, "the browser has ended"
            self._buffer += more
        message, _, self._buffer = self._buffer.partition(b"\0")
        answer: dict[str, Any] = json.loads(message)
        parameters = answer.get("params", {})
        if answer.get("method") == "Runtime.consoleAPICalled":
            self.told.append(str([each.get("value") for each in parameters["args"]]))
        elif answer.get("method") == "Runtime.exceptionThrown":
            self.told.append(str(parameters["exceptionDetails"]))
        elif answer.get("method") == "Log.entryAdded":
            self.told.append(parameters["entry"]["text"])
        return answer

    def show(
        self, path: Path | str, width: int, theme: str = "light", scripts: bool = True, medium: str = "screen"
    ) -> None:
        """Open a file or a URL in a window of that width."""
        self.call("Emulation.setScriptExecutionDisabled", value=not scripts)
        self.call(
            "Emulation.setDeviceMetricsOverride", width=width, height=900, deviceScaleFactor=1, mobile=width < 500
        )
        self.call(
            "Emulation.setEmulatedMedia", media=medium, features=[{"name": "prefers-color-scheme", "value": theme}]
        )
        self.call("Page.navigate", url=path if isinstance(path, str) else path.resolve().as_uri())
        end = time.monotonic() + PATIENCE_S
        while self.ask("document.readyState") != "complete" or self.ask("location.href") == "about:blank":
            assert time.monotonic() < end, "the page does not load"
            time.sleep(0.02)

    def ask(self, expression: str) -> Any:
        """What an expression is within the page."""
        found = self.call("Runtime.evaluate", expression=expression, returnByValue=True)
        assert "exceptionDetails" not in found, found["exceptionDetails"]
        return found["result"].get("value")

    def picture(self) -> bytes:
        """The whole page as PNG."""
        size = self.call("Page.getLayoutMetrics")["cssContentSize"]
        clip = {"x": 0, "y": 0, "width": size["width"], "height": size["height"], "scale": 1}
        found = self.call("Page.captureScreenshot", format="png", captureBeyondViewport=True, clip=clip)
        return base64.b64decode(found["data"])

    def mouse(self, kind: str, x: float, y: float, pressed: bool = False) -> None:
        """Move, press or release the mouse."""
        button = {"button": "left", "buttons": int(pressed), "clickCount": 1} if kind != "mouseMoved" or pressed else {}
        self.call("Input.dispatchMouseEvent", type=kind, x=x, y=y, **button)

    def close(self) -> None:
        """End the browser, which then removes its temporary files, and all its processes."""
        self._session = ""
        with suppress(OSError, AssertionError, subprocess.TimeoutExpired):
            self.call("Browser.close")
            self._process.wait(PATIENCE_S)
        with suppress(ProcessLookupError):
            os.killpg(self._process.pid, signal.SIGKILL)
        self._process.wait()
        os.close(self._in)
        os.close(self._out)


@contextmanager
def browser(folder: Path) -> Iterator[Browser]:
    """A browser for as long as it is needed; ``folder`` is its own."""
    opened = Browser(folder)
    try:
        yield opened
    finally:
        opened.close()
