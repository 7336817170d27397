"""Reads from kube-apiserver's audit log."""

import json
from collections.abc import Iterator, Sequence
from datetime import datetime
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl

from kvbench.config.source import ConfigError
from kvbench.record.read_sources import Resources, read_lines
from kvbench.record.traffic import Request, Traffic, check_size

COVERAGE_MIN = 0.9
LIMIT_MAX = (1 << 31) - 1
REJECTED = (400, 401, 403, 429)
"""Statuses of requests that never reach storage."""


def audit_reads(paths: Sequence[Path], traffic: Traffic, uncached_lists: bool) -> list[Request]:
    """The gets and lists that reached etcd during the recording. Raises ConfigError or OSError."""
    resources, reads = Resources(traffic), []
    first_s, last_s = float("inf"), float("-inf")
    for path in paths:
        for time_s, read in _events(path, resources, uncached_lists, traffic.notes):
            first_s, last_s = min(first_s, time_s), max(last_s, time_s)
            if read and (traffic.start_s is None or 0 <= time_s - traffic.start_s < traffic.duration_s):
                reads.append(read)
                check_size(len(reads))
    start_s = first_s if traffic.start_s is None else traffic.start_s
    covered_s = min(last_s, start_s + traffic.duration_s) - max(first_s, start_s)
    if covered_s < 0:
        order = "ends {:,.0f} s before" if last_s < start_s else "begins {:,.0f} s after"
        raise ConfigError(f"the audit log {order.format(-covered_s)} the recorded writes: give one of the same time")
    if covered_s < COVERAGE_MIN * traffic.duration_s:
        traffic.notes.append(f"the audit log covers only {covered_s:,.0f} of the {traffic.duration_s:,.0f} s")
    return [read._replace(at=read.at - start_s) for read in reads if read.at - start_s < traffic.duration_s]


def _events(
    path: Path, resources: Resources, uncached_lists: bool, notes: list[str]
) -> Iterator[tuple[float, Request | None]]:
    valid = invalid = 0
    for line in filter(str.strip, read_lines(path)):
        try:
            event = json.loads(line)
            time_s = datetime.fromisoformat(event["requestReceivedTimestamp"]).timestamp()
            read = _read(event, time_s, resources, uncached_lists)
        except (ValueError, KeyError, TypeError, AttributeError, RecursionError):
            invalid += 1
            continue
        valid += 1
        yield time_s, read
    if not valid:
        raise ConfigError(
            f"{path} is not an audit log: give kube-apiserver's --audit-log-path, one JSON event per line"
        )
    if invalid:
        notes.append(f"{path.name}: ignored {invalid:,} of {valid + invalid:,} lines that are not audit events")


def _read(event: Any, time_s: float, resources: Resources, uncached_lists: bool) -> Request | None:
    """What the API server asks etcd for this event."""
    if event["stage"] != "ResponseComplete" or event["verb"] not in ("get", "list") or "objectRef" not in event:
        return None
    target, query = event["objectRef"], dict(parse_qsl(event["requestURI"].partition("?")[2]))
    prefix = resources.prefix(target.get("apiGroup", ""), target["resource"])
    is_cached = target["resource"] != "events"
    if prefix is None or event.get("responseStatus", {}).get("code") in REJECTED:
        return None
    if is_cached and "resourceVersion" in query:
        return None
    if event["verb"] == "list" and is_cached and not uncached_lists:
        # The watch cache only asks for etcd's current revision, by reading a key that does not exist.
        return None if "continue" in query else Request(time_s, "get", prefix)
    if target.get("namespace") and target["resource"] != "namespaces":
        prefix += target["namespace"].encode() + b"/"
    if target.get("name"):
        return Request(time_s, "get", prefix + target["name"].encode())
    return Request(time_s, "list", prefix, 0, min(max(int(query.get("limit", 0)), 0), LIMIT_MAX))
