"""Which pods have a node, as the API server tells it: a list, and from there on a watch of such pods alone."""

import contextlib
import json
import socket
import threading
import time
from collections.abc import Callable, Iterator
from http import HTTPStatus
from http.client import HTTPException
from typing import Any

from kvbench.targets.kubernetes_api import Access, ApiError, Caller

BOUND = "fieldSelector=spec.nodeName%21%3D"
PENDING = "fieldSelector=spec.nodeName%3D"
READ_BYTES = 1 << 16
PAUSE_S = 0.1
PAGE = 500
OnBound = Callable[[str, str, int], None]
"""Takes a pod's key (NAMESPACE/NAME), its node and when that was heard of (CLOCK_MONOTONIC). Again after a list."""
OnGone = Callable[[str, int], None]
"""Takes the key of a pod that had a node and was deleted, and when that was heard of."""
Content = dict[str, Any]


def key_of(pod: Content) -> str:
    """NAMESPACE/NAME."""
    return f"{pod['metadata']['namespace']}/{pod['metadata']['name']}"


def listed(caller: Caller, path: str) -> Iterator[tuple[Content, str]]:
    """Every object at ``path``, with the revision of the list, page by page."""
    more = ""
    while True:
        joined = f"{path}{'&' if '?' in path else '?'}limit={PAGE}{more}"
        page = caller.get(joined)
        for each in page["items"]:
            yield each, page["metadata"]["resourceVersion"]
        following = page["metadata"].get("continue")
        if not following:
            return
        more = f"&continue={following}"


class Watch:
    """Events about pods, from a revision on."""

    def __init__(self, access: Access, revision: str, selector: str = "", timeout_s: float = 3600.0) -> None:
        """Opens the watch. ``timeout_s``: without any event for so long, it ends with an OSError."""
        self._connection = access.open(timeout_s)
        try:
            query = "&".join(filter(None, ("watch=1", selector, f"resourceVersion={revision}", "timeoutSeconds=3500")))
            self._connection.request("GET", f"/api/v1/pods?{query}", headers=access.headers())
            self._socket = self._connection.sock
            self._answer = self._connection.getresponse()
            if self._answer.status != HTTPStatus.OK:
                raise ApiError(self._answer.status, self._answer.read())
        except BaseException:
            self._connection.close()
            raise

    def events(self) -> Iterator[tuple[str, Content, int]]:
        """ADDED, MODIFIED or DELETED, the pod, and when it was heard of. Ends when the API server ends the watch."""
        rest = b""
        while data := self._answer.read1(READ_BYTES):
            now = time.monotonic_ns()
            *lines, rest = (rest + data).split(b"\n")
            for line in lines:
                event = json.loads(line)
                if event["type"] == "ERROR":
                    raise ApiError(int(event["object"].get("code", 0)), line)
                yield event["type"], event["object"], now

    def interrupt(self) -> None:
        """Have ``events`` end. May be called from any thread."""
        with contextlib.suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        """Close the connection, whose answer may not have come to its end."""
        with contextlib.suppress(OSError, HTTPException):
            self._connection.close()


class BoundPods(threading.Thread):
    """Watches until it is closed. A watch that ends is followed by a list and another one."""

    def __init__(self, access: Access, on_bound: OnBound, on_gone: OnGone) -> None:
        super().__init__(name="bound-pods", daemon=True)
        self._access = access
        self._on_bound = on_bound
        self._on_gone = on_gone
        self._closing = False
        self._open: Watch | None = None
        self._known: set[str] = set()
        self.ready = threading.Event()
        """Set while a watch stands."""
        self.lists = 0
        self.failure = ""
        """Why the last list or watch ended."""

    def run(self) -> None:
        """List and watch."""
        while not self._closing:
            try:
                self._watch(self._list())
            except (OSError, HTTPException, ApiError, ValueError) as error:
                self.failure = str(error) or type(error).__name__
            self.ready.clear()
            if not self._closing:
                time.sleep(PAUSE_S)

    def _list(self) -> str:
        """Take in what is there. Returns the revision that a watch goes on from."""
        caller = Caller(self._access)
        try:
            self.lists += 1
            revision = str(caller.get(f"/api/v1/pods?{BOUND}&limit=1")["metadata"]["resourceVersion"])
            now, found = time.monotonic_ns(), set()
            if self.lists > 1:
                for pod, revision in listed(caller, f"/api/v1/pods?{BOUND}"):  # noqa: B007
                    found.add(key_of(pod))
                    self._heard(pod, now)
                for key in self._known - found:
                    self._lost(key, now)
            return revision
        finally:
            caller.close()

    def _watch(self, revision: str) -> None:
        watch = self._open = Watch(self._access, revision, BOUND)
        try:
            self.ready.set()
            if not self._closing:
                for kind, pod, now in watch.events():
                    (self._lost(key_of(pod), now) if kind == "DELETED" else self._heard(pod, now))
        finally:
            self._open = None
            watch.close()

    def _heard(self, pod: Content, now: int) -> None:
        key = key_of(pod)
        if key not in self._known:
            self._known.add(key)
            self._on_bound(key, str(pod["spec"]["nodeName"]), now)

    def _lost(self, key: str, now: int) -> None:
        if key in self._known:
            self._known.discard(key)
            self._on_gone(key, now)

    def close(self) -> None:
        """End the watch and the thread."""
        self._closing = True
        watch = self._open
        if watch is not None:
            watch.interrupt()
        if self.ident is not None:
            self.join(5.0)


def verdict_of(pod: Content) -> str | None:
    """Why kube-scheduler could not place a pod; None: it has not said so."""
    conditions = pod.get("status", {}).get("conditions", ())
    condition: Content = next((each for each in conditions if each["type"] == "PodScheduled"), {})
    is_tried = condition.get("status") == "False" and condition.get("reason") == "Unschedulable"
    return str(condition.get("message") or "unschedulable") if is_tried else None


def pending_pods(caller: Caller) -> dict[str, str]:
    """Pods without a node by key, with the reason that kube-scheduler gives; "" for those that it has not tried yet."""
    return {key_of(pod): verdict_of(pod) or "" for pod, _ in listed(caller, f"/api/v1/pods?{PENDING}")}
