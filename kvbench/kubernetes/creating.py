"""Threads that create objects, each through a connection of its own."""

import threading
import time
from collections.abc import Callable
from http import HTTPStatus
from http.client import HTTPException
from itertools import count
from typing import NamedTuple

from kvbench.kubernetes.tally import Tally
from kvbench.ops.errors import ErrorCode
from kvbench.targets.kubernetes_api import Access, ApiError, Caller, message_of

CREATE = 0
"""The position of creations among a tally's operations."""
AGAIN_S = 0.1
WAIT_S = 0.05
TRANSIENT: tuple[int, ...] = (HTTPStatus.TOO_MANY_REQUESTS,)
CODES = {
    HTTPStatus.UNAUTHORIZED: ErrorCode.UNAUTHENTICATED,
    HTTPStatus.FORBIDDEN: ErrorCode.PERMISSION_DENIED,
    HTTPStatus.NOT_FOUND: ErrorCode.NOT_FOUND,
    HTTPStatus.CONFLICT: ErrorCode.ABORTED,
    HTTPStatus.REQUEST_ENTITY_TOO_LARGE: ErrorCode.REQUEST_TOO_LARGE,
    HTTPStatus.TOO_MANY_REQUESTS: ErrorCode.TOO_MANY_REQUESTS,
    HTTPStatus.SERVICE_UNAVAILABLE: ErrorCode.UNAVAILABLE,
    HTTPStatus.GATEWAY_TIMEOUT: ErrorCode.DEADLINE_EXCEEDED,
}


def code_of(status: int) -> int:
    """The ErrorCode of a refusal."""
    known = {int(each): int(code) for each, code in CODES.items()}
    return known.get(status, int(ErrorCode.INVALID_ARGUMENT if status < 500 else ErrorCode.INTERNAL))


class Job(NamedTuple):
    """An object to create."""

    path: str
    body: bytes
    key: str = ""
    """Of a pod: NAMESPACE/NAME."""
    before: Callable[[], None] | None = None
    """Creates what the object needs."""
    after: Callable[[bytes], None] | None = None
    """Gets the object as it was stored."""


class Creators:
    """Creates ``objects`` objects in their order; several may be under way, on as many threads."""

    def __init__(
        self, access: Access, tally: Tally, operation: int, objects: int, job_of: Callable[[int], Job], threads: int,
        timeout_s: float, gap_ns: int = 0, end_ns: int = 0, has_room: Callable[[], bool] = lambda: True,
        on_issue: Callable[[Job, int], None] = lambda job, due_ns: None,
        on_lost: Callable[[Job], None] = lambda job: None, transient: tuple[int, ...] = TRANSIENT,
    ) -> None:  # fmt: skip
        """``gap_ns``: between two objects; 0: as fast as ``has_room`` lets them. ``end_ns``: nothing is created later.

        ``on_issue`` hears of each object, and when it was due, before it is sent; ``on_lost`` of each that could not be
        created within ``timeout_s``. ``transient``: the 4xx statuses after which it is tried again.
        """
        self._access, self._tally, self._operation = access, tally, operation
        self._count, self._job_of, self._timeout_s = objects, job_of, timeout_s
        self._gap_ns, self._end_ns, self._has_room = gap_ns, end_ns, has_room
        self._on_issue, self._on_lost, self._transient = on_issue, on_lost, transient
        self._lock = threading.Lock()
        self._stopping = False
        self.next = 0
        """How many were begun with."""
        self.created = 0
        self.on_created: Callable[[str, int, int], None] = lambda key, begun_ns, acknowledged_ns: None
        self.refused = ""
        """What the API server says of an object that it will never take; nothing more is created then."""
        self._threads = [threading.Thread(target=self._work, name=f"creator-{n}", daemon=True) for n in range(threads)]

    def start(self) -> None:
        """Begin."""
        for thread in self._threads:
            thread.start()

    def running(self) -> bool:
        """Whether any thread has not ended."""
        return any(thread.is_alive() for thread in self._threads)

    def stop(self) -> None:
        """Begin nothing new."""
        self._stopping = True

    def join(self) -> None:
        """Wait for the threads."""
        for thread in self._threads:
            thread.join()

    def _take(self) -> tuple[int, int] | None:
        """The next object and when it is due; None: there is none. Waits for room."""
        while not self._stopping:
            with self._lock:
                now = time.monotonic_ns()
                due = self._tally.start_ns + self.next * self._gap_ns if self._gap_ns else now
                if self.next >= self._count or (self._end_ns and max(due, now) >= self._end_ns):
                    return None
                if self._has_room():
                    self.next += 1
                    return self.next - 1, due
            time.sleep(WAIT_S / 5)
        return None

    def _work(self) -> None:
        caller = Caller(self._access, self._timeout_s)
        try:
            while (taken := self._take()) is not None:
                number, due_ns = taken
                while not self._stopping and (left_ns := due_ns - time.monotonic_ns()) > 0:
                    time.sleep(min(left_ns / 1e9, WAIT_S))
                if self._stopping:
                    return  # Nothing new, even if it was due by now.
                self._create(caller, self._job_of(number), due_ns)
        except (OSError, HTTPException, ApiError, LookupError, ValueError) as error:  # Of a job's before or after.
            self.refused, self._stopping = self.refused or str(error) or type(error).__name__, True
        finally:
            caller.close()

    def _create(self, caller: Caller, job: Job, due_ns: int) -> None:
        """Create one object; what may succeed later is tried again until the time-out."""
        if job.before is not None:
            job.before()
        begun_ns = time.monotonic_ns()
        self._on_issue(job, due_ns)
        self._tally.issued(self._operation, due_ns, begun_ns)
        for tries in count(1):
            status, body, code = 0, b"", 0
            try:
                status, body = caller.call("POST", job.path, job.body)
            except TimeoutError:
                code = int(ErrorCode.TIMEOUT)
            except (OSError, HTTPException):
                code = int(ErrorCode.CONNECTION_LOST)
            now = time.monotonic_ns()
            # That it is there already means that an earlier try, whose answer was lost, had created it.
            if status == HTTPStatus.CREATED or (status == HTTPStatus.CONFLICT and tries > 1):
                self._tally.done(self._operation, due_ns, begun_ns, now)
                with self._lock:
                    self.created += 1
                self.on_created(job.key, begun_ns, now)
                if job.after is not None:
                    if status == HTTPStatus.CONFLICT:
                        _, body = caller.call("GET", f"{job.path}/{job.key.partition('/')[2]}")
                    job.after(body)
                return
            self._tally.failed(self._operation, code or code_of(status), due_ns, now)
            if 400 <= status < 500 and status not in self._transient:
                self.refused = self.refused or message_of(body)
                self._stopping = True
            if self._stopping or now > begun_ns + self._timeout_s * 1e9:
                self._on_lost(job)
                return
            time.sleep(AGAIN_S)
