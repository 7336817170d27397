"""The disk supervisor process: lets members' syncs proceed, delays them, or fails them.

It holds the only copy of each listener. If it dies, syncs fail and the servers exit instead of hanging.
"""

import math
import os
import select
import socket
import time
from collections import defaultdict, deque
from contextlib import suppress
from dataclasses import dataclass, field

from kvbench.targets.intercept import control, seccomp


@dataclass
class Disk:
    """One member's disk. It keeps its state when the member restarts."""

    folder: str = ""
    listener: int = -1
    delay_s: float = 0.0
    error: int = 0
    affected: int = 0
    """Syncs delayed or failed since the state was set."""
    delayed: deque[tuple[float, int]] = field(default_factory=deque)
    """When each waiting call may proceed, and its id."""

    def release(self, until: float) -> None:
        """Let the calls that are due proceed."""
        while self.delayed and self.delayed[0][0] <= until:
            with suppress(FileNotFoundError):
                seccomp.respond(self.listener, self.delayed.popleft()[1])


class DiskLoop:
    """The event loop. Its public methods are what ``disk.DiskSupervisor`` calls through the control socket."""

    cpu_s = staticmethod(time.process_time)

    def __init__(self, channel: socket.socket) -> None:
        self._channel = channel
        self._disks: defaultdict[int, Disk] = defaultdict(Disk)
        self._by_listener: dict[int, Disk] = {}
        self._slow: list[Disk] = []
        self._poll = select.poll()  # Unlike epoll, it passes on the kernel's hint to wake us on the caller's core.
        self._poll.register(channel, select.POLLIN)

    def supervise(self, listener: int, member: int, folder: str) -> None:
        """Answer the syncs of a member's new process."""
        disk = self._disks[member]
        self._forget(disk)
        disk.listener, disk.folder = listener, os.path.realpath(folder) + os.sep
        self._by_listener[listener] = disk
        self._poll.register(listener, select.POLLIN)

    def impair(self, member: int, delay_s: float, error: int) -> int:
        """Set a disk's state. Returns how many syncs the previous state affected."""
        disk = self._disks[member]
        disk.release(math.inf)
        affected, disk.affected, disk.delay_s, disk.error = disk.affected, 0, delay_s, error
        self._slow = [each for each in self._disks.values() if each.delay_s]
        return affected

    def run(self) -> None:
        """Serve until the control socket closes, which raises ConnectionError."""
        while True:
            for descriptor, events in self._poll.poll(self._release_due() if self._slow else None):
                disk = self._by_listener.get(descriptor)
                if disk is None:
                    control.serve_one(self._channel, self)
                    break  # It may have closed a listener that a later event refers to.
                if events & select.POLLIN:
                    _answer(disk)
                elif events & select.POLLHUP:
                    self._forget(disk)

    def _release_due(self) -> float | None:
        """Returns the milliseconds until the next call is due, if one waits."""
        now = time.monotonic()
        for disk in self._slow:
            disk.release(now)
        return min((1e3 * (disk.delayed[0][0] - now) for disk in self._slow if disk.delayed), default=None)

    def _forget(self, disk: Disk) -> None:
        if self._by_listener.pop(disk.listener, None) is not None:
            self._poll.unregister(disk.listener)
            os.close(disk.listener)
        disk.listener = -1
        disk.delayed.clear()


def _answer(disk: Disk) -> None:
    try:
        call, thread, descriptor = seccomp.receive(disk.listener)
        if not ((disk.delay_s or disk.error) and _is_on(disk, thread, descriptor)):
            seccomp.respond(disk.listener, call)
            return
        disk.affected += 1
        if disk.error:
            seccomp.respond(disk.listener, call, disk.error)
        else:
            disk.delayed.append((time.monotonic() + disk.delay_s, call))
    except FileNotFoundError:
        pass  # The caller was killed or interrupted.


def _is_on(disk: Disk, thread: int, descriptor: int) -> bool:
    """Whether a file is in the member's data folder. etcd also syncs its log output, which must still work."""
    try:
        return (os.readlink(f"/proc/{thread}/fd/{descriptor}") + os.sep).startswith(disk.folder)
    except OSError:
        return False


if __name__ == "__main__":
    with suppress(ConnectionError):
        DiskLoop(control.attach()).run()
