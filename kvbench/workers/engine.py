"""One load engine made of many workers.

The plan is divided exactly as among the threads of one process: thread i of n sends the requests whose index is i
modulo n. Workers start each phase at the same instant and count seconds from it, so merging is addition.
"""

import secrets
import time
from collections.abc import Callable, Mapping
from dataclasses import fields, replace
from functools import partial, reduce
from pathlib import Path
from typing import Any, TypeVar

import numpy as np

from kvbench import __version__
from kvbench.admin.addresses import split_address
from kvbench.artifact.writer import Writer
from kvbench.load import merge
from kvbench.load.interface import EngineError, Progress
from kvbench.load.plan import Phase, Plan
from kvbench.load.shares import operation_names
from kvbench.ops.results import PhaseResult
from kvbench.rt import bitmap
from kvbench.stats.outages import SEEN, Seen
from kvbench.stats.phase_total import PhaseTotal
from kvbench.workers import agent, clocks, host, key_state
from kvbench.workers.agent import Agent, EngineFactory
from kvbench.workers.pool import PREPARE_TIMEOUT_S, WorkerPool
from kvbench.workers.share import PhaseShare

T = TypeVar("T")
START_DELAY_NS = 500_000_000
"""Time for the call that starts a phase to reach every worker."""


class DistributedEngine:
    """Implements load.interface.LoadEngine. ``plan.threads`` counts the load threads of all workers."""

    def __init__(self, pool: WorkerPool, plan: Plan, addresses: list[str], factory: EngineFactory) -> None:
        self.lost: dict[str, str] = {}
        """Workers that failed, with the reason. They are not called again."""
        self.warnings: list[str] = []
        self.clock_bounds_ns = dict.fromkeys(pool.workers, 0)
        """How far each worker's time series can be out of step with this machine's clock."""
        self._pool, self._plan, self._addresses, self._factory = pool, plan, addresses, factory
        self._run_id = secrets.token_hex(8)
        self._names = {worker: f"w{number}" for number, worker in enumerate(pool.workers, 1)}
        self._hosts: dict[str, host.Host] = {}
        self._connections: list[int] = []
        self._writers: dict[str, Writer] = {}
        self._shares: dict[str, PhaseShare] = {}
        self._seen: list[Seen] = []
        self._start_ns = 0

    def open(self) -> None:
        """Connect every worker to the store. Raises EngineError."""
        self._hosts = self._pool.require(host.describe)
        self._refuse_foreign_loopback()
        if self._plan.watchers:
            host.require_one_clock(self._hosts.values())
        each = self._plan.threads // len(self._pool.workers)
        calls = {
            worker: partial(agent.open_run, self._run_id, self._factory, range(number * each, (number + 1) * each))
            for number, worker in enumerate(self._pool.workers)
        }
        connections, failures = self._pool.call(calls, PREPARE_TIMEOUT_S)
        for worker, reason in failures.items():
            raise EngineError(
                f"worker {worker} cannot connect to the store: {reason}: every worker needs a route to the members,"
                " and any certificate files at the same paths"
            )
        self._connections = np.sum(list(connections.values()), axis=0).tolist()

    def _refuse_foreign_loopback(self) -> None:
        """On another machine, a loopback address may well be another store."""
        on_loopback = any(map(_is_loopback, self._addresses))
        for worker, machine in self._hosts.items():
            if machine.boot_id != host.describe().boot_id and on_loopback:
                raise EngineError(
                    f"worker {worker} runs on {machine.name} and cannot reach this machine's loopback interface: give"
                    " an existing cluster, by addresses that every worker can reach"
                )

    def describe(self) -> list[dict[str, Any]]:
        """The manifest's "workers"."""
        return [
            {
                "name": self._names[worker], "address": worker, "host": machine.name, "cpus": machine.cpus,
                "clock_bound_ns": self.clock_bounds_ns[worker], "lost": self.lost.get(worker),
            }
            for worker, machine in self._hosts.items()
        ]  # fmt: skip

    def store_shares(self, folder: Path, manifest: Mapping[str, Any]) -> None:
        """From now on, keep each worker's results as an artifact of its own below ``folder``."""
        for worker, name in self._names.items():
            self._writers[worker] = Writer(folder / name, __version__)
            warning = f"this is only the share of worker {worker}, one of {len(self._names)}"
            self._writers[worker].manifest({**manifest, "warnings": [warning]})

    def start_phase(self, phase: Phase) -> None:
        """Start a phase on all workers at one instant, and return at that instant."""
        offsets = self._clock_offsets()
        start_ns = self._start_ns = time.monotonic_ns() + START_DELAY_NS
        names = operation_names(phase.operations or self._plan.operations, self._plan.watchers > 0)
        self._seen = []
        self._shares = {
            worker: PhaseShare(start_ns, PhaseTotal(phase.name, names, start_ns), offsets.get(worker))
            for worker in self._pool.workers
        }
        for writer in self._writers.values():
            writer.phase_started(phase.name, measured=phase.measured, arrival=phase.arrival)
        calls = {
            worker: partial(agent.invoke, self._run_id, Agent.start_phase, phase, start_ns + offset.ns)
            for worker, offset in offsets.items()
        }
        for worker, late_ns in self._call(calls).items():
            if late_ns and phase.measured:
                self.warnings.append(
                    f"worker {worker} started phase {phase.name} {late_ns / 1e6:,.0f} ms late, which its first"
                    " response times include"
                )
        time.sleep(max(0, start_ns - time.monotonic_ns()) / 1e9)

    def poll(self) -> tuple[Progress, PhaseResult | None]:
        """Counters now, and the seconds that became final since the last poll."""
        parts = []
        for worker, report in self._invoke(Agent.report).items():
            self._seen += report.seen
            for part in self._shares[worker].take(report):
                self._writers[worker].interval(part)
                parts.append(part)
        sums = {
            counter.name: sum(getattr(share.progress, counter.name) for share in self._shares.values())
            for counter in fields(Progress)
        }
        progress = replace(Progress(**sums), elapsed_s=(time.monotonic_ns() - self._start_ns) / 1e9)
        return progress, reduce(merge.add, parts) if parts else None

    def seen(self) -> Seen:
        """What clients saw up to the last poll, since the last call."""
        rows, self._seen = self._seen, []
        return np.concatenate([np.zeros(0, SEEN), *rows])

    def note_members(self) -> None:
        """See LoadEngine."""
        self._invoke(Agent.note_members)

    def running(self) -> bool:
        """Whether any worker was still working at the last poll."""
        return any(self._shares[worker].final is None for worker in self._alive())

    def stop_phase(self) -> None:
        """See LoadEngine."""
        self._invoke(Agent.stop_phase)

    def finish_phase(self) -> PhaseResult:
        """Wait for the workers and return the sum of their results."""
        while self.running():
            time.sleep(agent.COLLECT_S)
            self.poll()
        offsets = self._clock_offsets()
        for worker, share in self._shares.items():
            self._writers[worker].phase_finished(share.result())
            if share.offset is not None:
                bound_ns = clocks.error_bound_ns(share.offset, offsets.get(worker, share.offset))
                self.clock_bounds_ns[worker] = max(self.clock_bounds_ns[worker], bound_ns)
        result = reduce(merge.add, (share.result() for share in self._shares.values()))
        return replace(result, keys_touched=self._exchange_keys())

    def _exchange_keys(self) -> int:
        """Tell each worker what the others wrote. Returns the number of distinct keys."""
        states = list(self._invoke(Agent.read_keys).values())
        if not states:
            return 0
        state = key_state.combined(states)
        self._invoke(Agent.adopt_keys, state)
        return bitmap.count(state.touched.bits)

    def connections_per_address(self) -> dict[str, int]:
        """How many connections each address had at the start."""
        return dict(zip(self._addresses, self._connections, strict=True))

    def close(self) -> None:
        """Disconnect the workers from the store and complete their artifacts; safe to call twice."""
        self._pool.call(dict.fromkeys(self._alive(), partial(agent.close_run, self._run_id)))
        while self._writers:
            with self._writers.popitem()[1] as writer:
                writer.finish()

    def _alive(self) -> list[str]:
        return [worker for worker in self._pool.workers if worker not in self.lost]

    def _clock_offsets(self) -> dict[str, clocks.Offset]:
        offsets, failures = self._pool.clock_offsets(self._alive(), time.CLOCK_MONOTONIC)
        self.lost |= failures
        return offsets

    def _invoke(self, method: Callable[..., T], *arguments: object) -> dict[str, T]:
        return self._call(dict.fromkeys(self._alive(), partial(agent.invoke, self._run_id, method, *arguments)))

    def _call(self, calls: Mapping[str, Callable[[], T]]) -> dict[str, T]:
        results, failures = self._pool.call(calls)
        self.lost |= failures
        return results


def _is_loopback(address: str) -> bool:
    name, _ = split_address(address)
    return name in ("localhost", "::1") or name.startswith("127.")
