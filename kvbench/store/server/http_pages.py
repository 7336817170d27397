"""What is served over HTTP/1.1: /metrics, /health, /livez, /readyz, /version."""

import json
from collections.abc import Callable, Container, Iterable
from urllib.parse import parse_qs

from kvbench.ops.store_errors import TEXT as TEXTS
from kvbench.ops.store_errors import StoreError
from kvbench.store.server.identity import API_VERSION, CLUSTER_VERSION
from kvbench.store.server.metrics import Sources, render
from kvbench.store.server.server_records import Figure

_REASONS = {200: "OK", 400: "Bad Request", 404: "Not Found", 405: "Method Not Allowed", 501: "Not Implemented",
            503: "Service Unavailable"}  # fmt: skip
JSON, TEXT = "application/json", "text/plain; charset=utf-8"
METRICS_TYPE = "text/plain; version=0.0.4; charset=utf-8"
ALARMS = ((1, "NOSPACE"), (2, "CORRUPT"))
"""Bits of Figure.ALARMS."""
Query = dict[str, list[str]]
Page = tuple[int, str, bytes]
"""Status, content type, body."""


def respond(head: bytes, sources: Sources) -> bytes:
    """The whole response to a request with this head."""
    method, target = parse(head)
    if not method:
        return write(400, TEXT, b"this is no HTTP/1.1 request\n", "")
    path, _, query = target.partition("?")
    if path.startswith("/v3"):
        return write(501, TEXT, b"the JSON gateway of etcd is not served here; use gRPC\n", method)
    asked = parse_qs(query, keep_blank_values=True)
    page = PAGES[path](sources, asked) if path in PAGES else checks_page(path, sources, asked)
    if page is None:
        return write(404, TEXT, b"404 page not found\n", method)
    if method not in ("GET", "HEAD"):
        return write(405, TEXT, b"Method Not Allowed\n", method)
    return write(*page, method)


def parse(head: bytes) -> tuple[str, str]:
    """(method, target) of a request's first line; ("", "") when it is none."""
    parts = head.split(b"\r\n", 1)[0].split(b" ")
    if len(parts) != 3 or not parts[2].startswith(b"HTTP/1."):
        return "", ""
    return parts[0].decode("latin-1"), parts[1].decode("latin-1")


def write(status: int, kind: str, body: bytes, method: str) -> bytes:
    """A response; the connection ends with it."""
    head = (
        f"HTTP/1.1 {status} {_REASONS[status]}\r\nContent-Type: {kind}\r\nContent-Length: {len(body)}\r\n"
        "Connection: close\r\n\r\n"
    )
    return head.encode() + (b"" if method == "HEAD" else body)


Check = Callable[[Sources], str]
"""Why a member is not healthy in one respect; "": it is."""


def alarms_of(sources: Sources) -> list[str]:
    """The names of the alarms that are raised."""
    return [name for bit, name in ALARMS if int(sources.figures[Figure.ALARMS]) & bit]


def why_not_read(sources: Sources) -> str:
    """A serializable read needs what this member has."""
    if int(sources.figures[Figure.FAILED]) != 0:
        return TEXTS[StoreError.STOPPED]
    return TEXTS[StoreError.TIMEOUT] if int(sources.figures[Figure.LOADING]) != 0 else ""


def why_not_read_newest(sources: Sources) -> str:
    """A linearizable read also needs a leader, and all that was committed."""
    if why := why_not_read(sources):
        return why
    if int(sources.figures[Figure.LEADER]) < 0:
        return TEXTS[StoreError.NO_LEADER]
    return TEXTS[StoreError.TIMEOUT] if int(sources.figures[Figure.READY]) == 0 else ""


def why_corrupt(sources: Sources) -> str:
    """Members that hold different data raise an alarm."""
    return "alarm activated: CORRUPT" if "CORRUPT" in alarms_of(sources) else ""


CHECKS: dict[str, dict[str, Check]] = {
    "/livez": {"serializable_read": why_not_read},
    "/readyz": {
        "data_corruption": why_corrupt,
        "serializable_read": why_not_read,
        "linearizable_read": why_not_read_newest,
        "non_learner": lambda sources: "",
    },
}
"""What these pages look at, as in etcd (etcdhttp/health.go); each check has a page of its own below them."""


def why_unhealthy(sources: Sources, excluded: Container[str] = (), serializable: bool = False) -> str:
    """etcd's reason why a member is not healthy, "" when it is; ``excluded``: names of alarms that do not count."""
    for alarm in alarms_of(sources):
        if alarm not in excluded:
            return f"ALARM {alarm}"
    if not serializable and int(sources.figures[Figure.LEADER]) < 0:
        return "RAFT NO LEADER"
    why = why_not_read(sources) if serializable else why_not_read_newest(sources)
    return f"RANGE ERROR:{why}" if why else ""


def health(sources: Sources, query: Query) -> Page:
    """etcd's JSON; ``?serializable=true`` asks about this member alone, ``?exclude=NOSPACE`` leaves an alarm out."""
    reason = why_unhealthy(sources, query.get("exclude", ()), query.get("serializable", [""])[0] == "true")
    said = {"health": "false" if reason else "true", "reason": reason}
    return 503 if reason else 200, JSON, json.dumps(said, separators=(",", ":")).encode()


def run_checks(names: Iterable[str], checks: dict[str, Check], sources: Sources, query: Query) -> Page:
    """A page about some checks: "ok", or what each found. ``?verbose`` says that in any case."""
    found = {name: checks[name](sources) for name in names}
    lines = "".join(f"[-]{name} failed: {why}\n" if why else f"[+]{name} ok\n" for name, why in found.items())
    if any(found.values()):
        return 503, TEXT, f"{lines}\n".encode()
    return 200, TEXT, f"{lines if 'verbose' in query else ''}ok\n".encode()


def checks_page(path: str, sources: Sources, query: Query) -> Page | None:
    """/livez, /readyz, or one of their checks; ``?exclude=`` leaves a check out. None: there is no such page."""
    for root, checks in CHECKS.items():
        if path == root:
            return run_checks([name for name in checks if name not in query.get("exclude", ())], checks, sources, query)
        if path.startswith(f"{root}/") and path.removeprefix(f"{root}/") in checks:
            return run_checks([path.removeprefix(f"{root}/")], checks, sources, query)
    return None


def version(sources: Sources, query: Query) -> Page:
    """As etcd's, with kvbench's own beside it."""
    from kvbench import __version__

    said = {
        "etcdserver": API_VERSION, "etcdcluster": CLUSTER_VERSION, "storage": CLUSTER_VERSION, "kvbench": __version__,
    }  # fmt: skip
    return 200, JSON, json.dumps(said, separators=(",", ":")).encode()


def metrics(sources: Sources, query: Query) -> Page:
    """Prometheus' text format."""
    return 200, METRICS_TYPE, render(sources).encode()


PAGES: dict[str, Callable[[Sources, Query], Page]] = {"/metrics": metrics, "/health": health, "/version": version}
