"""What a worker says about its machine, its software and its clocks."""

import hashlib
import importlib.metadata
import os
import platform
import time
from collections import Counter
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import NamedTuple

import kvbench
from kvbench.load.interface import EngineError


def _source_digest() -> str:
    digest = hashlib.sha256()
    for path in sorted(Path(kvbench.__file__).parent.glob("[a-z]*/**/*.py")):
        digest.update(path.read_bytes())
    return digest.hexdigest()[:12]


VERSIONS = {
    "kvbench": kvbench.__version__,
    "Python": ".".join(platform.python_version_tuple()[:2]),
    "distributed": importlib.metadata.version("distributed"),
    "kvbench sources": _source_digest(),
}
"""Must be the same everywhere. Read on import, since a worker keeps running its old code after an upgrade."""


class Host(NamedTuple):
    """One machine."""

    name: str
    boot_id: str
    cpus: int


def versions() -> dict[str, str]:
    """VERSIONS. Other releases call this function, so its name and result stay as they are."""
    return VERSIONS


def describe() -> Host:
    """This machine."""
    boot_id = Path("/proc/sys/kernel/random/boot_id").read_text(encoding="ascii").strip()
    return Host(platform.node(), boot_id, len(os.sched_getaffinity(0)))


def simulated_offset_ns() -> int:
    """Sets this worker's clocks ahead, to try differing clocks on one machine."""
    return round(float(os.environ.get("KVBENCH_CLOCK_OFFSET_S") or 0) * 1e9)


def read_clock(clock: int) -> int:
    """The time in ns by ``time.CLOCK_MONOTONIC`` or ``time.CLOCK_REALTIME``."""
    return time.clock_gettime_ns(clock) + simulated_offset_ns()


def require_one_clock(hosts: Iterable[Host]) -> None:
    """Raise EngineError unless a watcher on one of the hosts can time a write made on another."""
    names = {each.boot_id: each.name for each in hosts}
    if len(names) > 1:
        raise EngineError(
            "watch latencies need writers and watchers on one clock, but the workers run on different machines"
            f" ({', '.join(names.values())}): use workers on one machine, or --set watch.watchers=0"
        )


def busiest_share(workers: Sequence[str], connections: int) -> int:
    """How many of the connections come from the IP address that has the most ``workers`` (Dask addresses)."""
    return connections * max(Counter(worker.rpartition(":")[0] for worker in workers).values()) // len(workers)
