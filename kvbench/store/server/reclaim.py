"""Deletes large files without stalling the log: the name goes at once, and a thread frees the blocks in small steps.

On ext4 mounted with ``discard``, freeing a 64 MiB segment in one go held up the log's syncs for 28 ms, and each
snapshot makes hundreds of MiB obsolete.
"""

import fcntl
import os
import queue
import signal
import threading
from contextlib import suppress
from pathlib import Path

from kvbench.store.server.folder import sync_path

STEP_BYTES = 1 << 20
PAUSE_S = 0.002
FILES_MAX = 48
"""Files that may wait, each with an open descriptor. Further ones are freed at once."""
FREE_BYTES_MIN = 1 << 30
"""With less free space than this, files are freed at once."""


def is_last_reference(fd: int) -> bool:
    """Whether a file has no name and no other descriptor. A backup may have linked it, or may still be reading it."""
    try:
        fcntl.fcntl(fd, fcntl.F_SETSIG, signal.SIGURG)  # A broken lease would otherwise send the fatal SIGIO.
        fcntl.fcntl(fd, fcntl.F_SETLEASE, fcntl.F_WRLCK)  # Granted only if nobody else has the file open.
        fcntl.fcntl(fd, fcntl.F_SETLEASE, fcntl.F_UNLCK)
    except OSError:
        return False
    return os.fstat(fd).st_nlink == 0


def has_free_space(fd: int) -> bool:
    """Whether the file system can wait for the file's blocks."""
    status = os.fstatvfs(fd)
    return status.f_bavail * status.f_frsize >= FREE_BYTES_MIN


class Reclaimer:
    """Deletes files for the disk threads."""

    def __init__(self) -> None:
        self._files: queue.Queue[tuple[int, Path, bool] | None] = queue.Queue(FILES_MAX)
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._run, name="disk-reclaim", daemon=True)

    def start(self) -> None:
        """Start the thread."""
        self._thread.start()

    def stop(self) -> None:
        """Free all remaining files at once and end the thread, if it was started."""
        self._stopping.set()
        if self._thread.is_alive():
            self._files.put(None)
            self._thread.join()

    def delete(self, path: Path, sync: bool = True) -> None:
        """Unlink a file if it exists. ``sync``: make that durable before truncating it. Raises OSError."""
        try:
            fd = os.open(path, os.O_RDWR | os.O_NOFOLLOW | os.O_CLOEXEC)
        except OSError:
            path.unlink(missing_ok=True)
            return
        try:
            path.unlink(missing_ok=True)
            with suppress(OSError, queue.Full):
                if os.fstat(fd).st_size > STEP_BYTES and has_free_space(fd):
                    self._files.put_nowait((fd, path.parent, sync))
                    fd = -1
        finally:
            if fd >= 0:
                os.close(fd)

    def shrink(self, fd: int, folder: Path, sync: bool = True) -> None:
        """Truncate a file that was unlinked from ``folder``, unless somebody else can read it. Raises OSError."""
        if sync:
            sync_path(folder)  # Otherwise a power loss could bring the name back, on a truncated file.
        size = os.fstat(fd).st_size if is_last_reference(fd) else 0
        while size > 0 and has_free_space(fd) and not self._stopping.wait(PAUSE_S):
            size = (size - 1) // STEP_BYTES * STEP_BYTES
            os.ftruncate(fd, size)

    def _run(self) -> None:
        for fd, folder, sync in iter(self._files.get, None):
            with suppress(OSError), open(fd, "rb", buffering=0):  # Closing frees whatever is left.
                if not self._stopping.is_set():
                    self.shrink(fd, folder, sync)
