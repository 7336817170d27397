"""One replica of the application: a process that answers gRPC requests and stores nothing."""

import signal
import sys
from pathlib import Path

from kvbench.calibrate.null import process as null_server
from kvbench.targets.process import ServerProcess, tail_of

STARTING, READY, DRAINING, FROZEN, EXITED = "starting", "ready", "draining", "frozen", "exited"
CONNECTIONS_MAX = 64


class Replica:
    """Runs from its creation until ``process.kill``."""

    def __init__(self, name: str, folder: Path) -> None:
        command = [sys.executable, "-m", null_server.__name__, "--protocol=etcd", f"--connections={CONNECTIONS_MAX}"]
        self.name, self.address, self.status = name, "", STARTING
        self.process = ServerProcess(command, folder / f"{name}.log", (), folder)

    def poll(self) -> None:
        """Notice that it has started to listen, or has exited."""
        if self.process.exit_code() is not None:
            self.status = EXITED
        elif self.status == STARTING:
            for line in tail_of(self.process.log_path, 1):
                if line.startswith("listening "):
                    self.address, self.status = line.split()[1], READY

    def freeze(self) -> None:
        """Stop answering, with the connections open."""
        self.process.signal(signal.SIGSTOP)
        self.status = FROZEN
