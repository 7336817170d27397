"""``--workers`` with a real Dask scheduler, workers on loopback addresses of their own, and real stores."""

import json
import os
import signal
import socket
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

import numpy as np
import psutil
import pytest

from kvbench.admin.connect import connect
from kvbench.artifact import raw
from kvbench.cli import main
from kvbench.load import merge
from kvbench.load.interface import EngineError
from kvbench.load.plan import Operation, Plan
from kvbench.ops.kinds import Kind
from kvbench.ops.results import COUNTS
from kvbench.run.distributing import distributed_engine
from kvbench.targets.running import RunningTarget
from kvbench.targets.spec import parse_target
from tests.run.conftest import PATIENCE_S, Command, summary_of

PACED = ["run", "paced", "--set", "phases.warm-up.duration_s=0", "--set", "phases.measure.rate_ops_s=201"]


@dataclass
class Dask:
    address: str
    add_workers: Callable[..., list["subprocess.Popen[bytes]"]]
    """Takes each worker's clock offset in seconds."""


@pytest.fixture
def dask(tmp_path: Path) -> Iterator[Dask]:
    from distributed import LocalCluster

    workers: list[subprocess.Popen[bytes]] = []

    def add_workers(*offsets_s: float) -> list["subprocess.Popen[bytes]"]:
        for offset_s in offsets_s:
            host = f"127.0.0.{len(workers) + 2}"
            command = [
                sys.executable, "-m", "dask", "worker", scheduler.scheduler_address, "--no-nanny", "--no-dashboard",
                "--host", host, "--dashboard-address", f"{host}:0", "--local-directory", str(tmp_path),
            ]  # fmt: skip
            workers.append(subprocess.Popen(command, env=os.environ | {"KVBENCH_CLOCK_OFFSET_S": str(offset_s)}))
        scheduler.wait_for_workers(len(workers), PATIENCE_S)
        return workers

    with LocalCluster(
        n_workers=0, host="127.0.0.1", dashboard_address="127.0.0.1:0", scheduler_kwargs={"dashboard": False}
    ) as scheduler:
        yield Dask(scheduler.scheduler_address, add_workers)
        for worker in workers:
            worker.kill()
            worker.wait()


def assert_sum_of_shares(folder: Path) -> None:
    whole, first, second = (raw.read(folder / name).phases["measure"] for name in (".", "workers/w1", "workers/w2"))
    assert first.completed.any()
    assert second.completed.any()
    added = merge.add(first, second)
    for name in (*COUNTS, "histograms"):
        assert np.array_equal(getattr(whole, name), getattr(added, name)), name


@pytest.mark.slow
def test_two_workers_send_each_request_once_on_one_schedule(
    dask: Dask, cluster: Callable[[str], RunningTarget], tmp_path: Path
) -> None:
    dask.add_workers(0, -7.5)
    address = cluster("etcd").members[0].address
    settings = ["--set", "phases.measure.duration_s=2", "--set", "keys.distribution=sequential", "--keep-data"]
    out = tmp_path / "out"
    assert main([*PACED, *settings, "--target", f"etcd://{address}", "--workers", dask.address, "--out", str(out)]) == 0
    with closing(connect("etcd", [address])) as admin:
        assert [int(name.rstrip(".")) for name in admin.names_below("kvbench/")] == list(range(402))
        assert admin.revision() == 1 + 402
    (folder,) = out.glob("r01-*")
    assert_sum_of_shares(folder)
    artifact = raw.read(folder)
    assert artifact.phases["measure"].offered[:2, 0].tolist() == [201, 201]
    assert artifact.phases["measure"].keys_touched == 402
    assert [worker["clock_bound_ns"] > 0 for worker in artifact.manifest["workers"]] == [True, True]


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize("how", [signal.SIGKILL, signal.SIGSTOP])
def test_a_lost_worker_is_named_and_nothing_is_guessed(dask: Dask, kvbench: Callable[..., Command], how: int) -> None:
    _, victim = dask.add_workers(0, 0)
    command = kvbench(*PACED, "--target", "etcd", "--workers", dask.address, "--repeat", "2")
    command.wait_for_phase("measure", 500)
    victim.send_signal(how)
    assert command.finish()[0] == 4
    assert "lost worker tcp://127.0.0.3:" in command.text
    (folder,) = command.out.glob("r0*")
    assert_sum_of_shares(folder)
    workers = json.loads((folder / "manifest.json").read_text())["workers"]
    assert [bool(worker["lost"]) for worker in workers] == [False, True]


@pytest.mark.slow
@pytest.mark.long
def test_local_workers_end_with_an_interrupted_run(kvbench: Callable[..., Command]) -> None:
    command = kvbench(*PACED, "--target", "etcd", "--workers", "2")
    command.wait_for_phase("measure")
    workers = [each for each in psutil.Process(command.process.pid).children() if "workers" in each.cmdline()[-1]]
    command.process.send_signal(signal.SIGINT)
    assert command.finish()[0] == 130
    assert summary_of(command)["runs"][0]["end_reason"] == "interrupted"
    assert [worker.is_running() for worker in workers] == [False, False]


@pytest.mark.slow
@pytest.mark.long
def test_unfit_workers_are_refused(dask: Dask, monkeypatch: pytest.MonkeyPatch) -> None:
    from kvbench.workers import host
    from kvbench.workers.pool import open_pool

    def assert_refused(reason: str) -> None:
        with pytest.raises(EngineError, match=reason), open_pool(dask.address):
            pass

    assert_refused("has no workers")
    dask.add_workers(0)
    plan = Plan((Operation(Kind.PUT, 1.0),), (), clients=1, connections=1, timeout_s=0.2)
    with open_pool(dask.address) as pool, socket.socket() as unlistened:
        unlistened.bind(("127.0.0.1", 0))
        with pytest.raises(EngineError, match="cannot connect to the store"):
            distributed_engine(pool, plan, parse_target("etcd"), [f"127.0.0.1:{unlistened.getsockname()[1]}"]).open()
    dask.add_workers(3600)
    assert_refused(r"127\.0\.0\.3:\d+ is 3,600 s ahead")
    monkeypatch.setitem(host.VERSIONS, "kvbench", "0.0.1")
    assert_refused(r"this machine 0\.0\.1")


@pytest.mark.slow
@pytest.mark.long
def test_a_server_that_is_no_scheduler_is_not_waited_for(capsys: pytest.CaptureFixture[str]) -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        assert main(["run", "paced", "--workers", f"127.0.0.1:{silent.getsockname()[1]}"]) == 3
    assert "cannot connect to a Dask scheduler" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("arguments", "reason"),
    [
        ("paced --workers 0", "from 1 to 64"),
        ("paced --workers two", "from 1 to 64"),
        ("paced --workers 11", "load.connections = 10"),
        ("paced --workers 2 --set check=true", "check=false"),
        ("paced --workers 2 --engine grpcio", "leave --engine out"),
    ],
)
def test_what_cannot_be_divided_is_refused(arguments: str, reason: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["run", *arguments.split()]) == 2
    assert reason in capsys.readouterr().err
