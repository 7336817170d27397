"""The workers of a Dask cluster: connected to, checked, and called with a time limit."""

import asyncio
import logging
import time
import warnings
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from typing import Any, TypeVar

import dask
from distributed import Client, Security, rpc
from distributed.versions import VersionMismatchWarning

from kvbench.load.interface import EngineError
from kvbench.workers import agent, clocks, host
from kvbench.workers.local import local_cluster

T = TypeVar("T")
CALL_TIMEOUT_S = agent.ABANDONED_S / 2
PREPARE_TIMEOUT_S = 900.0
"""A worker may have to import and compile kvbench first."""
CLOCK_EXCHANGES = 8
CLOCK_DIFFERENCE_S_MAX = 10.0


async def kvbench_call(function: Callable[[], T]) -> T | EngineError:
    """Runs on a worker, off its event loop. Errors are returned, as Dask would log them with their arguments."""
    try:
        return await asyncio.to_thread(function)
    except Exception as error:
        return EngineError(str(error) or type(error).__name__)


class WorkerPool:
    """The workers that were there at the start, each known by its Dask address."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self.workers: list[str] = sorted(client.nthreads())

    def call(
        self, calls: Mapping[str, Callable[[], T]], timeout_s: float = CALL_TIMEOUT_S
    ) -> tuple[dict[str, T], dict[str, str]]:
        """Call a function on each worker, all at once. Returns the results, and why the other workers have none."""
        if self._client.status != "running":
            return {}, dict.fromkeys(calls, "the connection to the scheduler is lost")

        async def call_all() -> list[Any]:
            return await asyncio.gather(*(self._call(worker, each, timeout_s) for worker, each in calls.items()))

        answers = dict(zip(calls, self._client.sync(call_all), strict=True))
        failures = {worker: str(answer) for worker, answer in answers.items() if isinstance(answer, EngineError)}
        return {worker: answer for worker, answer in answers.items() if worker not in failures}, failures

    async def _call(self, worker: str, function: Callable[[], object], timeout_s: float) -> object:
        try:
            answers = await asyncio.wait_for(self._client.run(kvbench_call, function, workers=[worker]), timeout_s)
            return answers[worker]
        except TimeoutError:
            return EngineError(f"no answer within {timeout_s:g} s")
        except OSError:
            return EngineError("the connection to it or to the scheduler is lost")
        except Exception as error:  # Dask raises here whatever kept the worker from unpickling the call.
            return EngineError(f"{type(error).__name__}: {error}")

    def require(self, function: Callable[[], T], remedy: str = "see its log") -> dict[str, T]:
        """Call the same function on every worker. Raises EngineError if one fails."""
        results, failures = self.call(dict.fromkeys(self.workers, function), PREPARE_TIMEOUT_S)
        for worker, reason in failures.items():
            raise EngineError(f"worker {worker} is not usable ({reason}): {remedy}")
        return results

    def clock_offsets(self, workers: Sequence[str], clock: int) -> tuple[dict[str, clocks.Offset], dict[str, str]]:
        """How far each worker's ``clock`` is ahead, and the failures. One by one, which keeps round trips short."""
        offsets, failures = {}, {}
        for worker in workers:
            exchanges = []
            for _ in range(CLOCK_EXCHANGES):
                sent_ns = time.clock_gettime_ns(clock)
                readings, failed = self.call({worker: partial(host.read_clock, clock)})
                if failed:
                    failures.update(failed)
                    break
                exchanges.append(clocks.Exchange(sent_ns, readings[worker], time.clock_gettime_ns(clock)))
            else:
                offsets[worker] = clocks.offset_of(exchanges)
        return offsets, failures

    def connections_from_one_host(self, total: int) -> int:
        """The most connections that a store will see from one address."""
        return host.busiest_share(self.workers, total)

    def check(self) -> None:
        """Raise EngineError for a worker whose software or time of day differs from this machine's."""
        remedy = "install the same versions on every machine and restart the workers"
        for worker, versions in self.require(host.versions, remedy).items():
            for name, ours in host.VERSIONS.items():
                if versions.get(name) != ours:
                    raise EngineError(f"worker {worker} has {name} {versions.get(name)}, this machine {ours}: {remedy}")
        offsets, failures = self.clock_offsets(self.workers, time.CLOCK_REALTIME)
        for worker, reason in failures.items():
            raise EngineError(f"worker {worker} cannot read its clock: {reason}")
        for worker, offset in offsets.items():
            if abs(offset.ns) - offset.bound_ns > CLOCK_DIFFERENCE_S_MAX * 1e9:
                direction = "ahead of" if offset.ns > 0 else "behind"
                raise EngineError(
                    f"the clock of worker {worker} is {abs(offset.ns) / 1e9:,.0f} s {direction} this machine's (at"
                    f" most {CLOCK_DIFFERENCE_S_MAX:g} s are allowed): synchronize the machines with NTP"
                )


@contextmanager
def open_pool(workers: int | str) -> Iterator[WorkerPool]:
    """Start a number of local workers, or use those of the scheduler at an address. Raises EngineError."""
    with ExitStack() as stack:
        _quiet_dask(stack)
        cluster = stack.enter_context(local_cluster(workers)) if isinstance(workers, int) else workers
        try:
            if isinstance(workers, str):
                asyncio.run(asyncio.wait_for(_greet(workers), CALL_TIMEOUT_S))
            client = Client(cluster, timeout=CALL_TIMEOUT_S, set_as_default=False)
        except Exception as error:  # Dask has no common class for refused connections, protocols and certificates.
            reason = str(error.__cause__ or error).rpartition(": ")[2] or f"no answer within {CALL_TIMEOUT_S:g} s"
            raise EngineError(
                f"cannot connect to a Dask scheduler at {workers} ({reason}): check the address, or start one with"
                " `dask scheduler`"
            ) from error
        stack.callback(_disconnect, client)
        pool = WorkerPool(client)
        if not pool.workers:
            raise EngineError(f"the scheduler has no workers: run `dask worker {workers}` on each load machine")
        pool.check()
        pool.require(agent.prepare)
        yield pool


async def _greet(address: str) -> None:
    """Check that a scheduler answers. Dask's client would wait forever for a server of another protocol."""
    tls = Security().get_connection_args("client")
    async with rpc(address, timeout=CALL_TIMEOUT_S / 2, connection_args=tls) as peer:
        role = (await peer.identity())["type"]
    if role in ("Worker", "Nanny"):
        raise ConnectionError("that is a worker's address")


def _disconnect(client: Client) -> None:
    """A scheduler that is gone by now must not cost the results."""
    with suppress(OSError):
        client.close(CALL_TIMEOUT_S)


def _quiet_dask(stack: ExitStack) -> None:
    """kvbench reports failures itself, and Dask's profiler would take CPU from the load."""
    for logger in map(logging.getLogger, ("distributed", "distributed.client")):
        stack.callback(logger.setLevel, logger.level)
        logger.setLevel(logging.CRITICAL)
    stack.enter_context(warnings.catch_warnings(action="ignore", category=VersionMismatchWarning))
    stack.enter_context(dask.config.set({"distributed.worker.profile.enabled": False}))
