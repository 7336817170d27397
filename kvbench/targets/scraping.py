"""CPU, memory and disk of an existing cluster, from etcd's /metrics, ZooKeeper's metrics provider or node_exporter."""

import http.client
import math
import ssl
from collections.abc import Mapping
from contextlib import closing, suppress

from kvbench.ops.usage import Usage
from kvbench.targets.asking import parse_metrics
from kvbench.targets.metrics_urls import MetricsUrl, by_member
from kvbench.targets.running import TargetError
from kvbench.targets.spec import TargetSpec

TIMEOUT_S = 5.0
PAGE_BYTES_MAX = 16 << 20
REMEDY = (
    "metrics= takes a node_exporter (usually port 9100), ZooKeeper's PrometheusMetricsProvider (7000) or etcd's"
    " --listen-metrics-urls (2381)"
)
DATABASE_SIZES = ("etcd_mvcc_db_total_size_in_bytes", "approximate_data_size")
"""etcd's and ZooKeeper's. They also identify a store: every exporter has process_* metrics, of its own process."""
OF_SERVER = {
    "process_cpu_seconds_total": (Usage.CPU_S, 1.0),
    "process_resident_memory_bytes": (Usage.RSS_BYTES, 1.0),
    "go_sched_gomaxprocs_threads": (Usage.CORES, 1.0),
    "etcd_disk_wal_fsync_duration_seconds_sum": (Usage.FSYNC_S, 1.0),
    "fsynctime_sum": (Usage.FSYNC_S, 0.001),
    **dict.fromkeys(DATABASE_SIZES, (Usage.DATABASE_BYTES, 1.0)),
}
OF_HOST = {
    "node_memory_MemAvailable_bytes": (Usage.HOST_AVAILABLE_BYTES, 1.0),
    "node_pressure_memory_waiting_seconds_total": (Usage.HOST_MEMORY_WAIT_S, 1.0),
    "node_vmstat_pgpgout": (Usage.HOST_WRITTEN_BYTES, 1024.0),
}
"""Metric -> its common name, and the factor to that name's unit."""
GC, HOST_CPU, HOST_DISK = "jvm_gc_collection_seconds_sum", "node_cpu_seconds_total", "node_disk_io_time_seconds_total"
WANTED = (*OF_SERVER, *OF_HOST, GC, HOST_CPU, HOST_DISK)

Metrics = Mapping[str, float]


class Scraper:
    """Reads the endpoints of one member."""

    def __init__(self, urls: list[MetricsUrl], tls: ssl.SSLContext | None) -> None:
        self._urls, self._tls = urls, tls
        self._disks: Metrics = {}
        self._disk_busy_s = 0.0

    def with_usage(self, counters: Metrics) -> dict[str, float]:
        """The member's own counters plus the Usage values; an endpoint that fails leaves a gap."""
        found = {**counters, **_server_usage(counters)}
        for url in self._urls:
            with suppress(TargetError):
                metrics = scrape(url, self._tls)
                found |= _server_usage(metrics) | self._host_usage(metrics)
        return found

    def _host_usage(self, metrics: Metrics) -> dict[str, float]:
        found = _renamed(metrics, OF_HOST)
        times = _family(metrics, HOST_CPU)
        if cores := sum('mode="idle"' in name for name in times):
            busy = [value for name, value in times.items() if '"idle"' not in name and '"iowait"' not in name]
            found[Usage.HOST_CPU_BUSY_S] = sum(busy) / cores
        if disks := _family(metrics, HOST_DISK):
            self._disk_busy_s += max(0.0, *(value - self._disks.get(name, value) for name, value in disks.items()))
            self._disks = disks
            found[Usage.HOST_DISK_BUSY_S] = self._disk_busy_s
        return found


def scrapers_of(spec: TargetSpec, tls: ssl.SSLContext | None) -> dict[str, Scraper]:
    """A scraper per member address, with every endpoint tried once. Raises TargetError."""
    urls = by_member(spec.metrics, spec.addresses)
    for url in dict.fromkeys(url for own in urls for url in own):
        metrics = scrape(url, tls)
        is_server = bool(_server_usage(metrics))
        if not is_server and not any(name.startswith("node_") for name in metrics):
            raise TargetError(f"{url} has no metrics of etcd, ZooKeeper or node_exporter", REMEDY)
        if is_server and sum(url in own for own in urls) > 1:
            raise TargetError(
                f"{url} describes one server, but several members are on that host",
                "give one metrics= per member, in their order",
            )
    return {address: Scraper(own, tls) for address, own in zip(spec.addresses, urls, strict=True)}


def scrape(url: MetricsUrl, tls: ssl.SSLContext | None) -> dict[str, float]:
    """The WANTED metrics of an endpoint. Follows no redirect and uses no proxy. Raises TargetError."""
    try:
        with closing(_connection(url, tls)) as connection:
            connection.request("GET", url.path)
            response = connection.getresponse()
            page = response.read(PAGE_BYTES_MAX + 1)
    except (OSError, ValueError, http.client.InvalidURL) as error:
        raise TargetError(f"cannot read {url}: {getattr(error, 'strerror', None) or error}", REMEDY) from None
    except http.client.HTTPException:
        raise TargetError(f"cannot read {url}: its answer is not HTTP", REMEDY) from None
    if response.status != http.client.OK:
        raise TargetError(f"cannot read {url}: HTTP {response.status} {response.reason}", REMEDY)
    if len(page) > PAGE_BYTES_MAX:
        raise TargetError(f"{url} is larger than {PAGE_BYTES_MAX >> 20} MiB", "switch off collectors you do not need")
    lines = [line for line in page.decode("utf-8", "replace").splitlines() if line.startswith(WANTED)]
    return {name: value for name, value in parse_metrics("\n".join(lines)).items() if math.isfinite(value)}


def _connection(url: MetricsUrl, tls: ssl.SSLContext | None) -> http.client.HTTPConnection:
    if url.scheme == "https":
        return http.client.HTTPSConnection(url.host, url.port, timeout=TIMEOUT_S, context=tls)
    return http.client.HTTPConnection(url.host, url.port, timeout=TIMEOUT_S)


def _server_usage(metrics: Metrics) -> dict[str, float]:
    if not any(name in metrics for name in DATABASE_SIZES):
        return {}
    found = _renamed(metrics, OF_SERVER)
    # The "Cycles" of ZGC and Shenandoah run beside the application.
    if pauses := [value for name, value in _family(metrics, GC).items() if "Cycles" not in name]:
        found[Usage.GC_S] = sum(pauses)
    return found


def _renamed(metrics: Metrics, names: Mapping[str, tuple[Usage, float]]) -> dict[str, float]:
    return {usage: metrics[name] * factor for name, (usage, factor) in names.items() if name in metrics}


def _family(metrics: Metrics, family: str) -> dict[str, float]:
    return {name: value for name, value in metrics.items() if name.startswith(f"{family}{{")}
