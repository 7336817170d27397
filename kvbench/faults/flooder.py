"""The process that sends a flood. It is separate so that it neither slows the measured client nor counts as its CPU."""

import os
import threading
import time
from contextlib import closing, suppress
from dataclasses import asdict
from typing import Any

from kvbench.admin.connect import connect
from kvbench.admin.contract import AdminError
from kvbench.admin.credentials import Credentials
from kvbench.artifact.schema import error_name
from kvbench.faults.actions.flood import Flood, FloodStatus
from kvbench.load.engine import FastEngine
from kvbench.load.interface import EngineError
from kvbench.targets.intercept import control

POLL_S = 0.1


class Flooder:
    """Its public methods are called through the control socket."""

    def __init__(self) -> None:
        self._status = FloodStatus()

    def start(self, of: str, count: int, number: int, kind: str, addresses: list[str], login: dict[str, Any]) -> None:
        """Start sending. Only the end of the process stops it early."""
        arguments = Flood(of, count), number, kind, addresses, Credentials(**login)
        threading.Thread(target=self._send, args=arguments, daemon=True).start()

    def status(self) -> dict[str, Any]:
        """The fields of a FloodStatus."""
        return asdict(self._status)

    def _send(self, flood: Flood, number: int, kind: str, addresses: list[str], credentials: Credentials) -> None:
        plan = flood.plan(number, kind)
        try:
            with closing(connect(kind, addresses, credentials, plan.timeout_s)) as admin:
                admin.prepare_prefix(plan.keys.prefix)
            engine = FastEngine(plan, kind, addresses, credentials=credentials)
            engine.open()
            for phase in plan.phases:
                engine.start_phase(phase)
                self._status.is_sending = phase.measured
                while engine.running():
                    time.sleep(POLL_S)
                    progress, part = engine.poll()
                    if phase.measured:
                        self._status.answered, self._status.failed = progress.completed, progress.errors
                    if part is not None and part.errors.any():
                        self._status.error = error_name(int(part.errors.sum(axis=(0, 1)).argmax()))
                engine.finish_phase()
            self._status.ended_because = "it reached its limit"
        except (AdminError, EngineError) as error:
            self._status.ended_because = str(error)


def main() -> None:
    """Serve the control socket on standard input."""
    channel, flooder = control.attach(), Flooder()
    with suppress(ConnectionError):
        while True:
            control.serve_one(channel, flooder)
    os._exit(0)  # kvbench is gone: do not wait for the load thread.


if __name__ == "__main__":
    main()
