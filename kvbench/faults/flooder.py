"""The process that sends a flood. It is separate so that it neither slows the measured client nor counts as its CPU."""

import os
import threading
import time
from contextlib import closing, suppress
from typing import Any

from kvbench.admin.connect import connect
from kvbench.admin.contract import AdminError
from kvbench.admin.credentials import Credentials
from kvbench.faults.actions.flood import Flood
from kvbench.load.engine import FastEngine
from kvbench.load.interface import EngineError, Progress
from kvbench.targets.intercept import control

POLL_S = 0.1


class Flooder:
    """Its public methods are called through the control socket."""

    def __init__(self) -> None:
        self._progress = Progress()
        self._ended_because = ""

    def start(self, of: str, count: int, number: int, kind: str, addresses: list[str], login: dict[str, Any]) -> None:
        """Start sending. Only the end of the process stops it early."""
        arguments = Flood(of, count), number, kind, addresses, Credentials(**login)
        threading.Thread(target=self._send, args=arguments, daemon=True).start()

    def status(self) -> tuple[int, int, str]:
        """Requests answered, requests failed, and why the flood ended early, if it has."""
        return self._progress.completed, self._progress.errors, self._ended_because

    def _send(self, flood: Flood, number: int, kind: str, addresses: list[str], credentials: Credentials) -> None:
        plan = flood.plan(number, kind)
        try:
            with closing(connect(kind, addresses, credentials)) as admin:
                admin.prepare_prefix(plan.keys.prefix)
            engine = FastEngine(plan, kind, addresses, credentials=credentials)
            engine.open()
            for phase in plan.phases:
                engine.start_phase(phase)
                while engine.running():
                    time.sleep(POLL_S)
                    progress, _ = engine.poll()
                    if phase.measured:
                        self._progress = progress
                engine.finish_phase()
            self._ended_because = "it reached its limit"
        except (AdminError, EngineError) as error:
            self._ended_because = str(error)


def main() -> None:
    """Serve the control socket on standard input."""
    channel, flooder = control.attach(), Flooder()
    with suppress(ConnectionError):
        while True:
            control.serve_one(channel, flooder)
    os._exit(0)  # kvbench is gone: do not wait for the load thread.


if __name__ == "__main__":
    main()
