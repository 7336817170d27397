"""A process that runs beside a cluster and is controlled over a socket: the relay, the disk supervisor or a flood.

Sidecars are processes rather than threads because waiting for the GIL would add milliseconds to a sync or a message.
A sidecar exits when its control socket closes, so it cannot outlive kvbench.
"""

import socket
import subprocess
import sys
import threading
from collections.abc import Sequence
from typing import Any

from kvbench.targets.intercept import control
from kvbench.targets.process import pinned_to
from kvbench.targets.running import TargetError

REPLY_TIMEOUT_S = 30.0


class Sidecar:
    """Runs a module as a process, pinned to ``cpus`` if any are given. Any thread may call it."""

    def __init__(self, name: str, module: str, cpus: Sequence[int] = ()) -> None:
        self.name = name
        self._lock = threading.RLock()
        self._channel, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
        self._channel.settimeout(REPLY_TIMEOUT_S)
        with theirs, pinned_to(cpus):
            command = [sys.executable, "-P", "-m", module]
            self._process = subprocess.Popen(command, stdin=theirs.fileno(), start_new_session=True)

    def cpu_s(self) -> float:
        """The CPU time that it has used. Raises TargetError."""
        return float(self.call("cpu_s"))

    def close(self) -> None:
        """End the process; safe to call twice."""
        self._channel.close()
        self._process.kill()
        self._process.wait()

    def call(self, method: str, *descriptors: int, **arguments: object) -> Any:
        """Call a method in the process, and return its result. Raises TargetError."""
        try:
            with self._lock:
                control.send(self._channel, (method, arguments), descriptors)
                return control.receive(self._channel)[0]
        except OSError as error:
            raise TargetError(
                f"kvbench's {self.name} (process {self._process.pid}) does not answer: {error}",
                "check whether it was killed, then run again",
            ) from error
