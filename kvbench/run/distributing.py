"""``--workers``: what a run needs to take its load from Dask workers. Dask is imported only when they are asked for."""

import os
import re
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from importlib.util import find_spec
from typing import TYPE_CHECKING

from kvbench.config.source import ConfigError
from kvbench.load.plan import Plan
from kvbench.run.request import Display, RunRequest
from kvbench.targets.spec import TargetSpec

if TYPE_CHECKING:
    from kvbench.workers.engine import DistributedEngine
    from kvbench.workers.pool import WorkerPool

LOCAL_WORKERS_MAX = 64
SCHEDULER_PORT = 8786


def parse_workers(text: str) -> int | str:
    """A number of local workers, or a scheduler's address. Raises ConfigError."""
    text = text.strip()
    if re.fullmatch(r"[0-9]{1,9}", text) and 1 <= int(text) <= LOCAL_WORKERS_MAX:
        return int(text)
    found = re.fullmatch(r"(?:(tcp|tls)://)?(\[[0-9a-fA-F:]+\]|[\w.-]+)(?::([0-9]{1,5}))?/?", text)
    if found is None or not (found[1] or found[3]):
        raise ConfigError(
            f"--workers {text}: give a number of local workers from 1 to {LOCAL_WORKERS_MAX}, or a Dask scheduler such"
            f" as tcp://scheduler:{SCHEDULER_PORT}"
        )
    return f"{found[1] or 'tcp'}://{found[2]}:{found[3] or SCHEDULER_PORT}"


@contextmanager
def with_workers(request: RunRequest, text: str | None, display: Display) -> Iterator[RunRequest]:
    """The request with the workers that ``text`` names, ready to load. Raises ConfigError or EngineError."""
    if text is None:
        yield request
        return
    workers = parse_workers(text)
    _check(request)
    if isinstance(workers, int):
        _divided(request.workload.plan, workers)
    from kvbench.workers.pool import open_pool

    display.say("preparing the workers")
    with open_pool(workers) as pool:
        plan = _divided(request.workload.plan, len(pool.workers))
        display.say(f"workers ready: {', '.join(pool.workers)}")
        yield replace(request, workload=replace(request.workload, plan=plan), pool=pool)


def _check(request: RunRequest) -> None:
    if request.workload.placing is not None:
        raise ConfigError(
            f"--workers: {request.workload.name} places pods, which runs on a single machine; leave it out"
        )
    if request.workload.plan.replay:
        raise ConfigError("a recording is replayed by one thread: leave out --workers")
    if request.engine != "fast":
        raise ConfigError("--workers run the fast engine: leave --engine out")
    if request.workload.plan.check:
        raise ConfigError("--workers: a history can only be checked on one machine's clock; add --set check=false")
    if not all(map(find_spec, ("distributed", "cryptography"))):
        raise ConfigError("--workers needs Dask: pip install 'kvbench[cluster]'")


def _divided(plan: Plan, workers: int) -> Plan:
    """The plan with its number of load threads on each worker."""
    threads = plan.threads * workers
    limits = {"connections": plan.connections, "clients": plan.clients, "max_in_flight": plan.in_flight_max or threads}
    for key, value in limits.items():
        if value < threads:
            raise ConfigError(
                f"--workers: load.{key} = {value} cannot be divided among {threads} load threads; use fewer workers, or"
                f" --set load.{key}={threads}"
            )
    return replace(plan, threads=threads)


def distributed_engine(pool: "WorkerPool", plan: Plan, spec: TargetSpec, addresses: list[str]) -> "DistributedEngine":
    """An engine that is not open yet."""
    from kvbench.load.engine import FastEngine
    from kvbench.workers.engine import DistributedEngine

    # Workers have working folders of their own.
    ca, cert, key = (path and os.path.abspath(path) for path in (spec.tls_ca, spec.tls_cert, spec.tls_key))
    credentials = replace(spec.credentials, ca=ca, cert=cert, key=key)
    factory = partial(FastEngine, plan, spec.kind, addresses, credentials=credentials)
    return DistributedEngine(pool, plan, addresses, factory)
