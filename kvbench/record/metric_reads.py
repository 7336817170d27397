"""Reads from the counters in /metrics. They give the number of reads per write, so no scrape times are needed."""

import random
import re
from collections import Counter
from collections.abc import Sequence
from pathlib import Path

from kvbench.config.source import ConfigError
from kvbench.record.read_sources import Resources, read_lines
from kvbench.record.traffic import Request, Traffic, check_size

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
    written = [request.key for request in traffic.requests if request.verb != "compact"]
    scale = len(written) / writes
    check_size(round(scale * counts.total()))
    resources, chance, reads = Resources(traffic), random.Random(0), []
    for (verb, group, resource), count in counts.items():
        prefix = resources.prefix(group, resource)
        if verb == "write" or (resource and prefix is None):
            continue
        keys = written if prefix is None else [prefix] if verb == "list" else resources.keys[prefix]
        for key in chance.choices(keys, k=round(count * scale)):
            reads.append(Request(chance.random() * traffic.duration_s, verb, key, 0, LIST_PAGE * (verb == "list")))
    return reads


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
