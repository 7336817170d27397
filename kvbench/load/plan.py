"""What to send and when: a plan in plain values, the same for both engines. No IO, no clock.

``config`` builds a Plan from a workload's TOML; ``load.engine`` and ``load.grpcio.engine`` carry it out.
"""

import math
from dataclasses import dataclass, field

from kvbench.ops.kinds import Kind


@dataclass(frozen=True)
class Keys:
    """The key space and how requests choose from it."""

    count: int = 1_000_000
    """Keys that requests choose from (and that a preload writes)."""
    size_bytes: int = 256
    """Length of every key, prefix included. ZooKeeper's path has one byte more, its leading slash."""
    prefix: str = "kvbench/"
    distribution: str = "uniform"
    """"sequential", "uniform", "zipfian", "latest" or "hotspot"."""
    theta: float = 0.99
    """Zipfian and latest: the exponent, 0 < theta, theta != 1."""
    scramble: bool = True
    """Zipfian: spread the popular ranks over the key space by a bijection."""
    hot_keys: float = 0.2
    """Hotspot: the share of the keys that is hot."""
    hot_requests: float = 0.8
    """Hotspot: the share of the requests that goes to hot keys."""
    fanout: int = 0
    """Keys per directory ("prefix" + directory + "/" + name); 0: all keys directly under the prefix."""


@dataclass(frozen=True)
class Values:
    """Sizes and content of values."""

    sizes_bytes: tuple[int, ...] = (256,)
    """"fixed": one size; "uniform": least and most; "weighted": each size."""
    distribution: str = "fixed"
    weights: tuple[float, ...] = ()
    compressibility: float = 0.0
    """Share of each value that is zero bytes; the rest is fresh pseudo-random bytes per request."""

    @property
    def bytes_max(self) -> int:
        return max(self.sizes_bytes)


@dataclass(frozen=True)
class Operation:
    """One line of the mix."""

    kind: Kind
    weight: float
    limit: int = 0
    """RANGE: most keys to return."""
    keys: int = 1
    """TXN: keys written by one transaction, neighbours of the key chosen."""
    ttl_s: int = 60
    """LEASE_GRANT: time to live."""


@dataclass(frozen=True)
class Phase:
    """A stretch of load; ends by count or duration, whichever comes first. At least one of the two is not 0."""

    name: str
    count: int = 0
    duration_s: float = 0.0
    measured: bool = True
    arrival: str = "closed"
    """"closed", or open: "constant", "poisson", "ramp" (rates: first and last), "steps" (rates: one per step),
    RECORDED (rates: the mean)."""
    rates_ops_s: tuple[float, ...] = ()
    operations: tuple[Operation, ...] = ()
    """Empty: the plan's mix. A preload has its own, INSERTs of every key in order."""


COALESCE_OPS_S_MIN = 30_000
"""Per load thread."""
NEXT_MEMBER, SAME_MEMBER = "next", "same"
RETRIES = ("nothing", "refused", "everything")
"""What is sent again: nothing that a server began with; what was certainly not done; all that may succeed yet."""


@dataclass(frozen=True)
class Rules:
    """What a client does when a server does not answer or its connection ends: the same on every store."""

    reconnect_to: str = NEXT_MEMBER
    """Which member a connection that has ended goes to."""
    reconnect_s: float = 0.01
    """Pause before that; twice as long after each attempt that fails, up to 1 s."""
    silence_s: float = 0.0
    """A connection on which a request has waited for so long, and nothing has come, is given up. 0: as the protocol has
    it, after 30 s."""
    retry: str = RETRIES[0]
    """One of RETRIES. What a server that closed a connection had not begun with is always sent again, as gRPC does."""
    retry_s: float = 0.1
    """Pause before a request is sent again."""
    deadline_s: float = 1.0
    """Later answers do not count as goodput."""


RECORDED = "recorded"
"""The arrival and the key distribution of a replay."""


@dataclass(frozen=True)
class Replay:
    """A recording to send in place of the mix."""

    path: str
    sha256: str
    speed: float
    directories: int
    """Parents of its keys, which ZooKeeper needs."""


@dataclass(frozen=True)
class Plan:
    """All that an engine needs to know, the target's addresses aside."""

    operations: tuple[Operation, ...]
    phases: tuple[Phase, ...]
    keys: Keys = field(default_factory=Keys)
    values: Values = field(default_factory=Values)
    clients: int = 1000
    """Closed loop: requests in flight at most. Clients are dealt to connections in turn."""
    connections: int = 100
    think_time_s: float = 0.0
    max_rate_ops_s: float = 0.0
    """Cap on the operations per second of closed loops, and on the writes of pod workloads; 0: none."""
    timeout_s: float = 10.0
    in_flight_max: int = 0
    """Open loop: most requests in flight; 0: the engine's table size, 65,536, said in the result when reached."""
    coalesce: bool = True
    """Whether a fast open loop may send requests in batches (load.coalescing)."""
    watchers: int = 0
    """Watches set before the first phase, dealt to connections of their own in turn."""
    watched_keys: int = 1
    """Watchers watch keys 0 .. watched_keys - 1 in turn."""
    watch_connections: int = 0
    """Connections of the watchers; 0: as many as the load has."""
    seed: int = 1
    preload: int = 0
    """Keys written before the first phase."""
    threads: int = 1
    cpus: tuple[int, ...] = ()
    """Cores that load threads are pinned to, in turn; empty: not pinned."""
    session_timeout_s: float = 30.0
    """ZooKeeper's session time-out."""
    rules: Rules = Rules()
    check: bool = False
    """Whether to keep a history of all requests, from which the run can say whether anything was lost."""
    replay: Replay | None = None

    def may_coalesce(self, phase: Phase) -> bool:
        """Whether a phase is fast enough for batches, and has no watch events or cap that a pause would distort."""
        is_fast = max(phase.rates_ops_s, default=0.0) >= COALESCE_OPS_S_MIN * self.threads
        return self.coalesce and is_fast and phase.arrival != "closed" and not (self.watchers or self.in_flight_max)

    @property
    def pace_ns(self) -> int:
        """The interval between requests at ``max_rate_ops_s``; 0 without a cap."""
        return math.ceil(1e9 / self.max_rate_ops_s) if self.max_rate_ops_s else 0
