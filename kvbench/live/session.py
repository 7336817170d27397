"""The live view of one ``kvbench run``: one page for all its targets and repeats."""

import threading
import time
from dataclasses import replace

from kvbench.config.source import ConfigError
from kvbench.config.workload import Workload
from kvbench.faults.injector import Injector
from kvbench.faults.schedule import NotInjectedError
from kvbench.live import terminal
from kvbench.live.scene import Scene
from kvbench.live.server import PageServer
from kvbench.live.state import State
from kvbench.run.display import PLAIN_EVERY_S, TerminalDisplay
from kvbench.run.request import Display, PhaseView

LINGER_S = 1.2
"""Time for open pages to fetch the final state."""


class LiveSession:
    """Both the run's Display, wrapped around the ordinary one, and its Observer."""

    def __init__(self, workload: Workload, display: Display, port: int) -> None:
        """Starts the page's server. Raises ConfigError."""
        self._workload, self._display = workload, display
        self._state = State(workload.name)
        self._scene: Scene | None = None
        self._lock = threading.Lock()
        """Guards the scene, since buttons arrive on the server's threads."""
        self._printed_s = 0.0
        self._server = PageServer(port, lambda: self._state, self._press)

    def say(self, line: str) -> None:
        """One line that stays."""
        self._display.say(line)

    def update(self, phase: PhaseView) -> None:
        """Compute the next state and show it."""
        if self._scene is None:
            self._display.update(phase)
            return
        with self._lock:
            before, self._state = self._state, self._scene.update(phase)
        if isinstance(self._display, TerminalDisplay):
            self._display.draw(terminal.render(self._state))
        else:
            self._print_changes(before, self._state)

    def phase_done(self, phase: PhaseView) -> None:
        """The phase's totals."""
        self._display.phase_done(phase)

    def attach(self, label: str, injector: Injector) -> None:
        """Start following a run."""
        self._state, self._printed_s = State(self._workload.name, label), 0.0
        self.say(f"live page: {self._server.url}")
        if self._workload.application is not None:
            self.say("starting the application's replicas (the first start on a machine compiles them)")
        self._scene = Scene(self._workload, label, injector)
        self._scene.start()

    def detach(self) -> None:
        """Stop following it."""
        with self._lock:
            scene, self._scene = self._scene, None
        if scene is None:
            return
        self._state = replace(self._state, headline="the load has ended", mood="ended", progress="")
        try:
            for line in scene.close():
                self.say(line)
        except (OSError, ConfigError) as error:
            self.say(f"warning: this session could not be saved as a workload: {error}")

    def conclude(self, sentence: str, has_passed: bool) -> None:
        """Show the run's verdict."""
        mood = "passed" if has_passed else "failed"
        self._state = replace(self._state, headline=sentence or "the run has finished", mood=mood)

    def close(self) -> None:
        """Let open pages keep the final state, and stop serving."""
        self._state = replace(self._state, is_over=True)
        if self._server.has_viewers:
            time.sleep(LINGER_S)
        self._server.close()

    def _press(self, button: str) -> None:
        with self._lock:
            if self._scene is None:
                raise NotInjectedError("no load is running")
            work = self._scene.press(button)
        work()

    def _print_changes(self, before: State, state: State) -> None:
        if state.headline != before.headline and state.mood == "fault":
            self.say(f"{state.now_s:.0f} s: {state.headline}")
        was_healthy = {service.name: service.healthy for service in before.services}
        is_due = state.now_s >= self._printed_s + PLAIN_EVERY_S
        for service in state.services:
            if is_due or service.healthy != was_healthy.get(service.name, True):
                self.say(f"{state.now_s:.0f} s: {terminal.one_line(service)}")
        if is_due:
            self._printed_s = state.now_s
