"""Servers on other machines, watched through their metrics."""

import json
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest

from kvbench.artifact import members, samples
from kvbench.cli import main
from kvbench.measure.process import ProcessTree
from kvbench.stats.saturation import saturated
from kvbench.targets import launch
from kvbench.targets.metrics_urls import by_member
from kvbench.targets.running import TargetError
from kvbench.targets.scraping import scrapers_of
from kvbench.targets.spec import TargetSpecError, parse_target

Endpoint = tuple[str, dict[str, str]]


@pytest.fixture
def endpoint() -> Iterator[Endpoint]:
    """An HTTP server's address, and its pages by path."""
    pages: dict[str, str] = {}

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response(200 if self.path in pages else 404)
            self.end_headers()
            self.wfile.write(pages.get(self.path, "").encode())

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        yield f"127.0.0.1:{server.server_port}", pages
        server.shutdown()


def pages_at(second: int, cpu: float = 0.2, fsync: float = 0.1, gc: float = 0.0) -> dict[str, str]:
    """A ZooKeeper and a node_exporter whose counters grow by the given shares of the time."""
    modes = {"user": cpu, "idle": 0.98 - cpu, "iowait": 0.02}
    node = [f'node_cpu_seconds_total{{cpu="{n}",mode="{mode}"}} {modes[mode] * second}' for n in "01" for mode in modes]
    node += [f'node_disk_io_time_seconds_total{{device="sd{n}"}} {fsync * second / n}' for n in (1, 2)]
    return {
        "/zk": f"approximate_data_size 4.4E1\nprocess_cpu_seconds_total {0.3 * second}\n"
        f'fsynctime_sum {1000 * fsync * second}\njvm_gc_collection_seconds_sum{{gc="G1 Old",}} {gc * second}',
        "/metrics": "\n".join([*node, "process_cpu_seconds_total 0.01"]),
    }


@pytest.mark.parametrize(
    ("shares", "expected"),
    [({}, []), ({"cpu": 0.95}, ["CPU"]), ({"fsync": 0.95}, ["fsync", "disk"]), ({"gc": 0.4}, ["memory"])],
)
def test_the_saturated_resource_is_named(endpoint: Endpoint, shares: dict[str, float], expected: list[str]) -> None:
    address, pages = endpoint
    pages |= pages_at(0)
    spec = parse_target(f"zookeeper://{address}?metrics=http://{address}/zk,metrics={address}")
    scraper, rows = scrapers_of(spec, None)[address], []
    for second in (10, 14):
        pages |= pages_at(second, **shares)
        rows.append({"member": "m1", "t_ns": second * 10**9, "counters": scraper.with_usage({})})
    found = members.servers(samples.by_member(rows), 10 * 10**9, 14 * 10**9)
    assert saturated(found)[0] == expected and found[0]["cpu_s"] == pytest.approx(1.2)
    # Endpoints that stop answering halfway say nothing of the phase.
    pages.clear()
    rows.append({"member": "m1", "t_ns": 18 * 10**9, "counters": scraper.with_usage({})})
    found = members.servers(samples.by_member(rows), 10 * 10**9, 18 * 10**9)
    assert saturated(found) == ([], "") and found[0]["cpu_s"] is None


@pytest.mark.parametrize(("path", "error"), [("/no", "HTTP 404"), ("/html", "no metrics of"), ("/zk", "one server")])
def test_a_wrong_endpoint_is_refused_before_the_run(endpoint: Endpoint, path: str, error: str) -> None:
    address, pages = endpoint
    pages |= {**pages_at(1), "/html": "<p>hello"}
    with pytest.raises(TargetError, match=error):
        scrapers_of(parse_target(f"zookeeper://127.0.0.1:1,127.0.0.1:2?metrics={address}{path}"), None)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("a:1,[::1]:1?metrics=:9", ["a:9", "[::1]:9"]),
        ("a:1,b:1?metrics=b:8,metrics=a:9", ["a:9", "b:8"]),
        ("a:1,a:2?metrics=a:8,metrics=a:9", ["a:8", "a:9"]),
        ("a:1,a:2?metrics=http://a:9/", ["a:9", "a:9"]),
    ],
)
def test_urls_find_their_members(text: str, expected: list[str]) -> None:
    spec = parse_target(f"etcd://{text}")
    found = [str(url) for (url,) in by_member(spec.metrics, spec.addresses)]
    assert found == [f"http://{each}/metrics" for each in expected]


@pytest.mark.parametrize("url", ["ftp://a", "a:port", "http://", "http://user:secret@a", "c:9100"])
def test_urls_that_cannot_be_meant_are_refused(url: str) -> None:
    with pytest.raises(TargetSpecError):
        parse_target(f"etcd://a:1,b:1?metrics={url}")


@pytest.mark.slow
def test_an_existing_etcd_is_watched_without_any_option(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    cluster = launch.start(parse_target("etcd"), tmp_path / "servers")
    try:
        (member,) = cluster.members
        assert member.pid is not None
        settings = ("phases.warm-up.duration_s=0.5", "phases.measure.duration_s=1.5", "phases.measure.count=0",
                    "load.clients=1", "load.connections=1")  # fmt: skip
        run = ["run", "put", f"--target=etcd://{member.address}", f"--out={tmp_path / 'out'}", "--yes", "--json"]
        assert main([*run, *(f"--set={each}" for each in settings)]) == 0
        process = ProcessTree(member.pid).read()
    finally:
        cluster.stop()
    (seen,) = json.loads(capsys.readouterr().out)["runs"][0]["members"]
    assert process is not None and 0 < seen["cpu_s"] < process.cpu_user_s + process.cpu_system_s
    assert seen["rss_bytes_max"] == pytest.approx(process.rss_bytes, rel=0.5) and seen["usage"]["fsync_share"] > 0
