"""The Python side of compiled event loops, shared by the load engine and the control plane's engine."""

import os
import threading
import time
from abc import ABC, abstractmethod
from collections.abc import Sequence
from dataclasses import replace
from functools import reduce
from typing import Generic, TypeVar

import numpy as np

from kvbench.admin.addresses import join_address
from kvbench.admin.credentials import Credentials
from kvbench.client import etcd
from kvbench.client.etcd_records import EtcdClient
from kvbench.jit import compile_for
from kvbench.jit.records import Numbers, new_table
from kvbench.load import merge, recorder
from kvbench.load.access import Access
from kvbench.load.duration import durations
from kvbench.load.interface import EngineError
from kvbench.load.load_records import END_REASONS, NEVER_NS, SHARED_STOP, STOP_DRAIN, STOP_NOW, CommonPhase
from kvbench.load.plan import Phase, Plan
from kvbench.measure.threads import own_tid, schedstat
from kvbench.net import table
from kvbench.net.net_records import Net
from kvbench.ops.errors import ErrorCode
from kvbench.ops.results import HistogramCount, PhaseResult, ThreadUse
from kvbench.stats.phase_total import PhaseTotal

OPENING, WORKING, CLOSING = "opening", "working", "closing"
"""Why threads are started: to connect, to run a phase, or to end their sessions."""
CLOSE_TIMEOUT_S = 2.0
"""How long to wait for servers to end sessions."""


def end_ns(plan: Plan, phase: Phase, purpose: str, start_ns: int) -> int:
    """When the time of a phase is up."""
    seconds = min(plan.timeout_s, CLOSE_TIMEOUT_S) if purpose == CLOSING else phase.duration_s
    return start_ns + int(seconds * 1e9) if seconds else NEVER_NS


class LoopThread(ABC):
    """One event loop: its state, and the thread that runs it during a phase."""

    role: str
    """Names the thread."""

    def __init__(self, number: int, row: CommonPhase, shared: Numbers, net: Net, client: EtcdClient) -> None:
        self.number = number
        self.row = row
        self.shared = shared
        self.net = net
        self.etcd = client
        self.drain: recorder.Drain | None = None
        self.use: ThreadUse | None = None
        self._thread: threading.Thread | None = None
        self._failure: BaseException | None = None

    @abstractmethod
    def run_loop(self) -> None:
        """Call the kernel, which returns when the phase is over."""

    def start(self, cpus: Sequence[int]) -> None:
        """Run the phase described by ``row``, pinned to one of ``cpus`` if any are given."""
        self._failure = self.use = None
        self._thread = threading.Thread(target=self._run, args=(cpus,), name=f"{self.role}-{self.number}")
        self._thread.start()

    def _run(self, cpus: Sequence[int]) -> None:
        thread_id = own_tid()
        try:
            if cpus:
                os.sched_setaffinity(thread_id, {cpus[self.number % len(cpus)]})
            cpu, delay = schedstat(thread_id)
            start = time.monotonic_ns()
            self.run_loop()
            wall = time.monotonic_ns() - start
            cpu_end, delay_end = schedstat(thread_id)
            lag, waited = int(self.row["send_lag_ns_max"]), int(self.row["waited_ns"])
            self.use = ThreadUse(wall, cpu_end - cpu, delay_end - delay, lag, waited)
        except BaseException as error:
            self._failure = error

    def is_alive(self) -> bool:
        """Whether the phase is still running."""
        return self._thread is not None and self._thread.is_alive()

    def join(self) -> None:
        """Wait for the phase to end."""
        if self._thread is not None:
            self._thread.join()

    def stop(self, how: int) -> None:
        """Set the stop flag to ``how`` and wait for the phase to end."""
        self.shared[SHARED_STOP] = how
        self.join()

    def check(self) -> None:
        """Raise EngineError if the thread failed."""
        if self._failure is not None:
            raise EngineError(f"{self.role} thread {self.number} failed: {self._failure}") from self._failure


T = TypeVar("T", bound=LoopThread)


class ThreadedEngine(Generic[T]):
    """Starts, stops and sums up the threads of an engine. ``addresses`` are host:port."""

    def __init__(self, plan: Plan, protocol: int, addresses: Sequence[str], credentials: Credentials) -> None:
        self.plan = plan
        self.access = Access(protocol, addresses, credentials)
        self.addresses = self.access.endpoints
        self.where = ", ".join(join_address(*address) for address in self.addresses)
        self.shares: list[T] = []
        self._reset(Phase("none"), ())

    def _reset(self, phase: Phase, operations: tuple[str, ...], start_ns: int | None = None) -> None:
        """Start the accounts of a phase that begins now, or at ``start_ns``."""
        self.phase = phase
        self.retired: list[T] = []
        """Threads that were killed during this phase; their requests still count."""
        self.helpers: Sequence[LoopThread] = ()
        """Threads of another kind that run during this phase only."""
        self.stopped_ns = 0
        self._cpu_start_ns = time.process_time_ns()
        self._bytes_start = self._bytes("bytes_sent"), self._bytes("bytes_received")
        self.start_ns = start_ns or time.monotonic_ns()
        self._total = PhaseTotal(phase.name, operations, self.start_ns)

    @property
    def threads(self) -> list[LoopThread]:
        """Every thread that took part in this phase."""
        return [*self.shares, *self.retired, *self.helpers]

    def _compile_others(self, record: recorder.Recorder) -> None:
        """Compile the kernels that Python calls beside the loop, so that no phase waits for the compiler."""
        compile_for(recorder.collect, (record.counts, 0, 0, 0, 0, new_table(HistogramCount, 1)))
        compile_for(table.close_all, (self.shares[0].net,))

    def running(self) -> bool:
        """Whether any thread is still working."""
        return any(share.is_alive() for share in self.threads)

    def stop_phase(self) -> None:
        """Send nothing new and wait for what is in flight; on a second call, stop waiting."""
        self.stopped_ns = self.stopped_ns or time.monotonic_ns()
        for share in self.threads:
            share.shared[SHARED_STOP] = STOP_NOW if share.shared[SHARED_STOP] else STOP_DRAIN

    def _join(self) -> None:
        for share in self.threads:
            share.join()
        for share in self.threads:
            share.check()

    def _not_connected(self) -> str:
        """An error message if some connections are not ready, else ""."""
        connected = sum(int(share.row["connected"]) for share in self.shares)
        every = sum(len(share.net.connections) for share in self.shares)
        if connected == every:
            return ""
        text = f"only {connected} of {every} connections to {self.where} were ready after {self._opening_s():g} s"
        reason = self.access.failure([share.net for share in self.shares])
        return f"{text} ({reason})" if reason else text

    def _opening_s(self) -> float:
        """The time allowed for connecting."""
        return self.plan.timeout_s + self.access.handshakes_s(sum(len(share.net.connections) for share in self.shares))

    def _drain(self) -> PhaseResult | None:
        """The seconds that became final since the last call, summed over all threads."""
        taken = (share.drain.take() for share in self.threads if share.drain is not None)
        parts = [part for part in taken if part is not None]
        if not parts:
            return None
        part = reduce(merge.add, parts)
        self._total.add(part)
        return part

    def _counters(self) -> list[int]:
        """The counters that the threads publish, summed."""
        return [int(each) for each in np.sum([share.shared for share in self.threads], axis=0)]

    def _elapsed_s(self) -> float:
        return max(0, time.monotonic_ns() - self.start_ns) / 1e9

    def _result(self, last_sent_ns: int | None = None) -> PhaseResult:
        """The result of a phase that has been joined and drained. ``last_sent_ns`` defaults to the last answer."""
        result, rows = self._total.result(), [share.row for share in self.threads]
        ended = max(int(row["end_reason"]) for row in rows)
        last_ns = max(int(row["last_ns"]) for row in rows)
        sent_ns = last_ns if last_sent_ns is None else last_sent_ns
        duration_ns, load_ns = durations(self.phase, self.start_ns, ended, sent_ns, last_ns, self.stopped_ns)
        return replace(
            result,
            duration_ns=duration_ns,
            load_ns=load_ns,
            threads=thread_use(self.threads),
            in_flight_max=sum(int(row["in_flight_max"]) for row in rows),
            reconnects=sum(int(row["reconnects"]) for row in rows),
            cpu_ns=time.process_time_ns() - self._cpu_start_ns,
            bytes_sent=self._bytes("bytes_sent") - self._bytes_start[0],
            bytes_received=self._bytes("bytes_received") - self._bytes_start[1],
            end_reason=END_REASONS[ended],
            error_text=self._error_text(result),
        )

    def _error_text(self, result: PhaseResult) -> str:
        """Status and message of the last error that came with a message, if the phase has errors of that status."""
        for share in self.threads:
            status, text = etcd.last_error(share.etcd)
            if text and result.errors[:, :, status].any():
                printable = "".join(letter if letter.isprintable() else " " for letter in text)
                return f"{ErrorCode(status).name}: {printable}"
        return self.access.failure([share.net for share in self.shares]) if result.errors.any() else ""

    def _bytes(self, column: str) -> int:
        return sum(int(share.net.connections[column].sum()) for share in self.threads)


def thread_use(shares: Sequence[LoopThread]) -> list[ThreadUse]:
    """How each thread spent its time. A killed thread and its successors count as one."""
    found: dict[int, ThreadUse] = {}
    for share in shares:
        if share.use is None:
            continue
        known, use = found.get(share.number, ThreadUse(0, 0, 0, 0, 0)), share.use
        found[share.number] = ThreadUse(
            known.wall_ns + use.wall_ns,
            known.cpu_ns + use.cpu_ns,
            known.run_delay_ns + use.run_delay_ns,
            max(known.send_lag_ns_max, use.send_lag_ns_max),
            (known.waited_ns or 0) + (use.waited_ns or 0),
        )
    return list(found.values())
