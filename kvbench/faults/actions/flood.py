"""``flood``: a second, greedy load beside the measured one."""

import resource
import time
from contextlib import closing, suppress
from dataclasses import asdict, dataclass, replace

import psutil

from kvbench.faults.action import ALL, MAJORITY, SINGLE, Action, OptionError, option
from kvbench.faults.injection import Injection
from kvbench.load.plan import Keys, Operation, Phase, Plan, Values
from kvbench.measure import machine
from kvbench.ops.kinds import Kind
from kvbench.store_kinds import store_kind
from kvbench.targets.cluster import LocalCluster
from kvbench.targets.intercept.sidecar import Sidecar
from kvbench.targets.spec import TargetSpec

REQUESTS, CONNECTIONS, WATCHES, RANGES = "requests", "connections", "watches", "ranges"
DEFAULT_COUNTS = {REQUESTS: 2_000, CONNECTIONS: 2_000, WATCHES: 5_000, RANGES: 16}
COUNTS_MAX = {REQUESTS: 50_000, CONNECTIONS: 10_000, WATCHES: 50_000, RANGES: 256}
DURATION_S_MAX = 600
RAMP_UP_S_MAX = 30.0
REQUESTS_MAX = 5_000_000
RANGE_KEYS = 2_000
PREFIX = ".flood"
"""Sorts before every workload's keys, so that none of their ranges includes it."""
MEMORY_RESERVE = 0.05
"""The flood stops when less than this share of the machine's memory is available."""
SPARE_DESCRIPTORS = 256
POLL_S = 0.2


@dataclass
class FloodStatus:
    """How the flood itself fares."""

    is_sending: bool = False
    """False while it still connects, sets its watches or writes its keys."""
    answered: int = 0
    failed: int = 0
    error: str = ""
    """The name of a recent error."""
    ended_because: str = ""

    def __str__(self) -> str:
        counts = f"got {self.answered:,} answers and {self.failed:,} errors" + f" ({self.error})" * bool(self.error)
        ending = f", and ended early: {self.ended_because}" * bool(self.ended_because)
        return f"the flood {counts if self.is_sending else 'never reached its full size'}{ending}"


@dataclass(frozen=True)
class Flood(Action):
    """It uses keys of its own, and goes straight to the selected members."""

    name = "flood"
    summary = "Adds a second load that sends as fast as the store answers."
    whom = (ALL, *SINGLE, MAJORITY)

    of: str = option(REQUESTS, "the kind of load to send.", choices=tuple(DEFAULT_COUNTS))
    count: int = option(
        0, "how many at a time. 0: " + ", ".join(f"{count:,} {of}" for of, count in DEFAULT_COUNTS.items()) + ".",
        most=max(COUNTS_MAX.values()),
    )  # fmt: skip

    @property
    def size(self) -> int:
        """``count``, or its default."""
        return self.count or DEFAULT_COUNTS[self.of]

    def title(self, subject: str) -> str:
        return f"{subject} flooded with {self.size:,} {self.of} at a time"

    def validate(self, whom: str, for_s: float) -> None:
        if not 0 < for_s <= DURATION_S_MAX:
            raise OptionError("for_s", f"has to be above 0 and at most {DURATION_S_MAX} for a flood")
        if self.count > COUNTS_MAX[self.of]:
            raise OptionError("count", f"can be at most {COUNTS_MAX[self.of]:,} for {self.of}, not {self.count:,}")

    def why_not(self, spec: TargetSpec) -> str:
        _, limit = resource.getrlimit(resource.RLIMIT_NOFILE)
        if self.of == CONNECTIONS and 0 <= limit < self.size + SPARE_DESCRIPTORS:
            return f"a process may open only {limit:,} files here (ulimit -Hn): raise that, or lower count"
        return ""

    def plan(self, number: int, kind: str) -> Plan:
        """The load of the run's fault ``number`` on a kind of store."""
        flood = Phase("flood", count=REQUESTS_MAX, duration_s=DURATION_S_MAX)
        keys = Keys(count=1_000, size_bytes=64, prefix=f"{PREFIX}/{number}/")
        connections = min(self.size, 64)
        puts = Plan(
            (Operation(Kind.PUT, 1.0),), (flood,), keys, clients=self.size, connections=connections,
            timeout_s=RAMP_UP_S_MAX,
        )  # fmt: skip
        if self.of == REQUESTS:
            return puts
        if self.of == CONNECTIONS:
            return replace(puts, connections=self.size, think_time_s=1.0)
        if self.of == WATCHES:
            return replace(
                puts, keys=replace(keys, count=100), clients=8, connections=8, watchers=self.size, watched_keys=100,
                watch_connections=connections,
            )  # fmt: skip
        setup = [(Kind.MAKE_PARENT, 1)] * store_kind(kind).hierarchical + [(Kind.INSERT, RANGE_KEYS)]
        phases = [Phase(step.name, count, measured=False, operations=(Operation(step, 1.0),)) for step, count in setup]
        ranges = Operation(Kind.RANGE, 1.0, limit=RANGE_KEYS, keys=RANGE_KEYS)  # ``keys`` sizes the engine's buffers.
        return replace(
            puts, operations=(ranges,), phases=(*phases, flood),
            keys=replace(keys, count=RANGE_KEYS, fanout=RANGE_KEYS), values=Values((4096,)), preload=RANGE_KEYS,
        )  # fmt: skip

    def run(self, injection: Injection) -> None:
        cluster = injection.cluster
        with cluster.may_exit(injection.members):
            sent = self._send(injection)
            crashed = {member: cluster.how_ended(cluster.members[member]) for member in injection.members}
            fates = []
            for member in filter(crashed.get, () if injection.aborted else crashed):
                cluster.end_members([member])
                cluster.start_member(member)
                fates.append(f"{cluster.members[member].name} crashed ({crashed[member]}) and was restarted")
        injection.outcome = f"{', '.join(fates) or 'the store stayed up'}, {sent}"

    def _send(self, injection: Injection) -> str:
        """Flood while the fault holds. Returns what that did to the store's memory, and how the flood fared."""
        cluster, for_s = injection.cluster, injection.undo_at - time.monotonic()
        addresses = [cluster.members[member].address for member in injection.members]
        before = peak = _largest_rss(cluster)
        with closing(Sidecar("flood", "kvbench.faults.flooder")) as flooder:
            flooder.call(
                "start", of=self.of, count=self.size, number=injection.number, kind=cluster.spec.kind,
                addresses=addresses, login=asdict(cluster.spec.credentials),
            )  # fmt: skip
            injection.undo_at = time.monotonic() + RAMP_UP_S_MAX + for_s
            injection.begin()
            status, holds = FloodStatus(), True
            while holds and not status.ended_because:
                holds = injection.hold(POLL_S)
                status = FloodStatus(**flooder.call("status"))
                if status.is_sending:  # ``for_s`` counts from the end of the ramp-up.
                    injection.undo_at = min(injection.undo_at, time.monotonic() + for_s)
                peak = max(peak, _largest_rss(cluster))
                memory = machine.memory()
                if memory.available_bytes < MEMORY_RESERVE * memory.total_bytes:
                    status.ended_because = "the machine was running out of memory"
        injection.details |= {
            "answered": status.answered, "failed": status.failed, "rss_bytes": before, "rss_bytes_peak": peak,
        }  # fmt: skip
        return f"its largest member went from {before >> 20:,} to {peak >> 20:,} MiB, and {status}"


def _largest_rss(cluster: LocalCluster) -> int:
    largest = 0
    for member in cluster.members:
        with suppress(psutil.Error):
            largest = max(largest, psutil.Process(member.pid).memory_info().rss)
    return largest
