"""``--max-rate``, ``--stop-if`` and ``kvbench clean``."""

import json
from collections.abc import Callable, Iterator
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from unittest.mock import Mock

import grpc
import numpy as np
import psutil
import pytest

from kvbench.admin.connect import connect
from kvbench.artifact import raw
from kvbench.cli import main
from kvbench.config.workload import ConfigError, load_workload
from kvbench.control.plane.kubelets import EVENT_TEXT
from kvbench.faults.marks import Inbox
from kvbench.ops.errors import ErrorCode
from kvbench.run.checks import parse_targets
from kvbench.run.last_look import LastLook
from kvbench.run.request import RunFailure
from kvbench.run.stop_rules import StopMonitor, parse_stop_rule
from kvbench.targets import launch
from kvbench.targets.running import Member, RunningTarget
from kvbench.targets.spec import parse_target
from kvbench.wire.proto import messages, methods
from tests.run.conftest import Command

SHORT = ["--set", "phases.warm-up.duration_s=0", "--set", "phases.measure.duration_s=1", "--set", "keys.count=100"]


@pytest.fixture(scope="module")
def etcd(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Member]:
    running = launch.start(parse_target("etcd?fsync=off"), tmp_path_factory.mktemp("etcd"))
    yield running.members[0]
    running.stop()


@pytest.mark.parametrize(
    ("text", "limit"), [("p99:200ms", 2e8), ("P99.9 > 1,5 s", 1.5e9), ("errors=1 %", 0.01), ("errors:0", 0)]
)
def test_stop_rules_as_people_type_them(text: str, limit: float) -> None:
    assert parse_stop_rule(text).limit == limit


@pytest.mark.parametrize("text", ["", "p99", "p99:200", "p99:5%", "p99:1,000ms", "p98:1s", "errors:1", "errors:100%"])
def test_unclear_stop_rules_are_refused(text: str) -> None:
    with pytest.raises(ConfigError, match="--stop-if"):
        parse_stop_rule(text)


def test_capped_throughput_is_not_gated(capsys: pytest.CaptureFixture[str], tmp_path: Path) -> None:
    sides = ["--baseline", "etcd", "--candidate", "etcd", "--out", str(tmp_path)]
    assert main(["gate", "put", *sides, "--fail", "throughput:5%", "--set", "load.max_rate_ops_s=50"]) == 2
    assert "would hide a loss of throughput" in capsys.readouterr().err


def test_a_cap_lowers_schedules_and_raises_none() -> None:
    plan = load_workload("paced", ["phases.warm-up.rate_ops_s=50", "load.max_rate_ops_s=200"]).plan
    assert [phase.rates_ops_s for phase in plan.phases] == [(50,), (200,)]


@pytest.mark.slow
@pytest.mark.parametrize(
    "engine", ["--load-threads 2", pytest.param("--engine grpcio --processes 2", marks=pytest.mark.long)]
)
def test_no_second_exceeds_the_cap(etcd: Member, tmp_path: Path, engine: str) -> None:
    options = ["--target", f"etcd://{etcd.address}", "--max-rate", "80", "--stop-if", "errors:0", *engine.split()]
    assert main(["run", "smoke", *SHORT, *options, "--set", "watch.watchers=0", "--out", str(tmp_path)]) == 0
    preload, measured = raw.read(next(tmp_path.glob("r01-*"))).phases.values()
    assert preload.completed.sum() == 100
    for phase in (preload, measured):
        assert 0 < phase.offered.sum(axis=1).max() <= 80


@pytest.mark.slow
def test_a_limit_ends_all_runs_with_whole_results(
    etcd: Member, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    options = ["--target", f"etcd://{etcd.address}", "--max-rate", "50", "--stop-if", "p99:1us", "--repeat", "2"]
    assert main(["run", "paced", "--set", "phases.warm-up.duration_s=0", *options, "--out", str(tmp_path)]) == 4
    assert "p99 reached" in capsys.readouterr().err
    (folder,) = tmp_path.glob("r0*")
    artifact = raw.read(folder)
    assert artifact.is_complete
    with closing(connect("etcd", [etcd.address])) as admin:
        assert admin.count_keys("kvbench/") == 0

    # A long good past does not hide errors, and lost compare-and-swaps are none.
    (phase,) = artifact.phases.values()
    monitor = StopMonitor([parse_stop_rule("errors:20%")])
    phase.errors[:] = 0  # Stopping cancels the requests that are due.
    phase.errors[:, :, ErrorCode.COMPARE_FAILED] = phase.completed
    assert monitor.breach(phase) == ""
    failing = replace(phase, first_second=100, errors=phase.errors.copy())
    failing.errors[:, :, ErrorCode.TIMEOUT] = 2 * phase.completed
    assert monitor.breach(failing).startswith("errors reached 50 %")


@pytest.mark.slow
@pytest.mark.long
def test_a_silent_server_stops_the_run(etcd: Member, kvbench: Callable[..., Command]) -> None:
    options = ["--target", f"etcd://{etcd.address}", "--max-rate", "50", "--stop-if", "p50:2s"]
    command = kvbench("run", "paced", *options, "--set", "keys.prefix=silent/", "--set", "phases.warm-up.duration_s=0")
    command.wait_for_phase("measure")
    psutil.Process(etcd.pid).suspend()
    try:
        command.wait_for("deleting the keys")
    finally:
        psutil.Process(etcd.pid).resume()
    assert command.finish()[0] == 4
    assert "no request was answered for" in command.text


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["etcd", pytest.param("zookeeper", marks=pytest.mark.long)])
def test_clean_removes_only_what_kvbench_names(
    kind: str, etcd: Member, cluster: Callable[[str], RunningTarget], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    address = (etcd if kind == "etcd" else cluster(kind).members[0]).address
    target = ["--target", f"{kind}://{address}"]
    options = ["--set", "keys.prefix=team/a/", "--set", "phases.measure.count=50", "--keep-data"]
    assert main(["run", "smoke", *target, *SHORT, *options, "--out", str(tmp_path / "out")]) == 0
    with closing(connect(kind, [address])) as admin:
        left = admin.count_keys("team/a/")
        for refused in ("team/ --yes", "/ --yes", "team/a --yes", "team/a/"):
            assert main(["clean", *target, "--prefix", *refused.split()]) == 2
        assert main(["clean", *target, "--prefix", "team/a/", "--dry-run"]) == 0
        alias = f"localhost:{address.rpartition(':')[2]}"
        with closing(Inbox(tmp_path, "smoke", f"{kind}://{alias}", [alias])):
            assert main(["clean", *target, "--prefix", "team/a/", "--yes"]) == 2
        assert "a run is still loading" in capsys.readouterr().err
        assert admin.count_keys("team/a/") == left >= 100
        capsys.readouterr()
        assert main(["clean", *target, "--prefix", "team/a/", "--yes", "--json"]) == 0
        counts = json.loads(capsys.readouterr().out)
        assert (counts["found"], counts["deleted"], admin.count_keys("team/a/")) == (left, left, 0)


@pytest.mark.slow
def test_clean_spares_an_etcd_of_kubernetes_events(etcd: Member) -> None:
    real_json = b'{"kind":"Event","apiVersion":"v1","metadata":{"name":"web.1"}}'
    with grpc.insecure_channel(etcd.address) as channel, closing(connect("etcd", [etcd.address])) as admin:
        for value, code, left in ((b"k8s\0", 2, 1), (real_json, 2, 1), (EVENT_TEXT, 0, 0)):
            request = messages.PutRequest(key=b"/registry/events/default/web.1", value=value)
            channel.unary_unary(methods.PUT.path)(request.SerializeToString(), timeout=30)
            assert main(["clean", "--target", f"etcd://{etcd.address}", "--prefix", "/registry/", "--yes"]) == code
            assert admin.count_keys("/registry/") == left


@pytest.mark.slow
def test_a_limit_stops_reading_back(etcd: Member) -> None:
    plan = load_workload("put", ["check=true", "load.max_rate_ops_s=50"]).plan
    look = LastLook(plan, parse_target("etcd"), [etcd.address], "etcd", Mock(), stop_rules=[parse_stop_rule("p99:1us")])
    with pytest.raises(RunFailure, match=r"reading keys back.*--stop-if p99:1us"):
        look.at_keys(np.arange(1000))


def test_confirmations_name_the_addresses() -> None:
    plain, named = parse_targets(["etcd://127.0.0.1:1", "etcd://127.0.0.1:1?name=live"])
    assert (plain.text_with_addresses, named.text_with_addresses) == (plain.text, "live (127.0.0.1:1)")
