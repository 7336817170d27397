"""Reads from the counters in /metrics. They give the number of reads per write, so no scrape times are needed."""

import random
import re
from collections import Counter
from collections.abc import Sequence
from pathlib import Path

from kvbench.config.source import ConfigError
from kvbench.record.read_sources import Resources, read_lines
from kvbench.record.traffic import DELETES, STORES, Request, Traffic, check_size

SAMPLE = re.compile(r"(grpc_server_handled_total|etcd_request_duration_seconds_count)\{(.*)\} (\d+\.?\d*(?:e\+\d\d)?)")
LABEL = re.compile(r'(\w+)="([^"]*)"')
VERBS = {
    "Range": "get", "Txn": "write", "Put": "write", "DeleteRange": "write",
    "get": "get", "list": "list", "create": "write", "update": "write", "delete": "write",
}  # fmt: skip
"""By etcd's method or the API server's operation."""
LIST_PAGE = 500
"""client-go's default page size."""


def metric_reads(paths: Sequence[Path], traffic: Traffic) -> list[Request]:
    """Reads in proportion to the writes, by one scrape or the difference of two. Raises ConfigError or OSError."""
    *earlier, counts = sorted(map(_counts, paths), key=Counter.total)
    shown = " and ".join(map(str, paths))
    if earlier:
        if earlier[0] - counts:
            raise ConfigError(f"{shown} are from different servers, or the server restarted: give only one")
        counts -= earlier[0]
    writes = sum(count for (verb, _, _), count in counts.items() if verb == "write")
    if not writes:
        raise ConfigError(f"{shown}: the counters show no writes to compare reads with: scrape a server that has some")
    scale = sum(request.verb != "compact" for request in traffic.requests) / writes
    check_size(round(scale * counts.total()))
    resources, lifetimes, chance, reads = Resources(traffic), _lifetimes(traffic), random.Random(0), []
    for (verb, group, resource), count in counts.items():
        prefix, wanted = resources.prefix(group, resource) if resource else b"", round(count * scale)
        if verb == "list" and prefix:
            reads += [Request(chance.uniform(0, traffic.duration_s), verb, prefix, 0, LIST_PAGE) for _ in range(wanted)]
        elif verb == "get" and prefix is not None:
            spans = [span for span in lifetimes if span[0].startswith(prefix)] or [(prefix, 0.0, traffic.duration_s)]
            for key, start_s, end_s in chance.choices(spans, [end - start for _, start, end in spans], k=wanted):
                reads.append(Request(chance.uniform(start_s, end_s), verb, key))
    return reads


def _lifetimes(traffic: Traffic) -> list[tuple[bytes, float, float]]:
    """From when to when each key exists."""
    created, spans = dict.fromkeys(traffic.initial, 0.0), []
    for request in traffic.requests:
        if request.verb in STORES:
            created.setdefault(request.key, request.at)
        elif request.verb in DELETES and request.key in created:
            spans.append((request.key, created.pop(request.key), request.at))
    spans += [(key, start_s, traffic.duration_s) for key, start_s in created.items()]
    return [(key, start_s, end_s) for key, start_s, end_s in spans if start_s < end_s]


def _counts(path: Path) -> Counter[tuple[str, str, str]]:
    """Requests by verb, API group and resource. etcd knows neither group nor resource."""
    counts: Counter[tuple[str, str, str]] = Counter()
    for line in read_lines(path):
        if sample := SAMPLE.match(line):
            labels = dict(LABEL.findall(sample[2]))
            resource, _, group = labels.get("resource", labels.get("type", "")).partition(".")
            if verb := VERBS.get(labels.get("grpc_method", labels.get("operation", ""))):
                counts[verb, labels.get("group", group), resource] += round(float(sample[3]))
    if not counts:
        raise ConfigError(
            f"{path} has no request counters of etcd or kube-apiserver: save them with `kubectl get --raw /metrics`,"
            " or from etcd's /metrics"
        )
    return counts
