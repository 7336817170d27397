"""What a worker says about its machine, its software and its clocks."""

import hashlib
import importlib.metadata
import os
import platform
import time
from pathlib import Path
from typing import NamedTuple

import kvbench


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
