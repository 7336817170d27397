"""A Dask cluster on this machine, for ``--workers N``. Run as a module, this is one of its workers.

Dask's own worker processes would get the terminal's Ctrl-C and die with their results. These have their own session,
and end when their standard input closes, so they never outlive kvbench.
"""

import asyncio
import logging
import os
import pickle
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from distributed import LocalCluster, Security, Worker

from kvbench.load.interface import EngineError
from kvbench.targets.guard import guard

LOOPBACK = "127.0.0.1"
START_TIMEOUT_S = 120.0


@contextmanager
def local_cluster(count: int) -> Iterator[LocalCluster]:
    """A scheduler in this process with ``count`` worker processes. Raises EngineError."""
    # Whoever can connect to Dask can run code, so other users of the machine are kept out by a throwaway certificate.
    security = Security.temporary()
    with ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="kvbench-workers-"))
        guard().start()
        guard().watch_folder(Path(folder))
        stack.callback(guard().forget_folder, Path(folder))
        cluster = LocalCluster(
            n_workers=0, host=LOOPBACK, security=security, silence_logs=logging.CRITICAL,
            dashboard_address=f"{LOOPBACK}:0", scheduler_kwargs={"dashboard": False, "local_directory": folder},
        )  # fmt: skip
        stack.enter_context(cluster)
        log = Path(folder) / "workers.log"
        settings = pickle.dumps((cluster.scheduler_address, security, folder))
        processes = [stack.enter_context(_start_worker(settings, log)) for _ in range(count)]
        assert cluster.scheduler is not None
        deadline = time.monotonic() + START_TIMEOUT_S
        while len(cluster.scheduler.workers) < count:
            if time.monotonic() > deadline or any(process.poll() is not None for process in processes):
                last_line = log.read_text(encoding="utf-8", errors="replace").strip().rpartition("\n")[2]
                raise EngineError(f"the local workers did not start: {last_line}")
            time.sleep(0.05)
        yield cluster


@contextmanager
def _start_worker(settings: bytes, log: Path) -> Iterator["subprocess.Popen[bytes]"]:
    command = [sys.executable, "-P", "-m", __name__]
    with log.open("ab") as output, subprocess.Popen(
        command, bufsize=0, stdin=subprocess.PIPE, stdout=output, stderr=output, start_new_session=True,
        env=os.environ | {"PYTHONPATH": os.pathsep.join(sys.path), "DASK_DISTRIBUTED__WORKER__PROFILE__ENABLED": "0"},
    ) as process:  # fmt: skip
        try:
            assert process.stdin is not None
            process.stdin.write(settings)
            yield process
        finally:
            process.kill()


def _exit_with_parent() -> None:
    os.read(sys.stdin.fileno(), 1)
    os._exit(0)


async def _serve(scheduler: str, security: Security, folder: str) -> None:
    threading.Thread(target=_exit_with_parent, daemon=True).start()
    async with Worker(
        scheduler, security=security, host=LOOPBACK, dashboard_address=f"{LOOPBACK}:0", local_directory=folder,
        nthreads=1, memory_limit=0,
    ) as worker:  # fmt: skip
        await worker.finished()


if __name__ == "__main__":
    asyncio.run(_serve(*pickle.load(sys.stdin.buffer)))
