"""Which resource of a server was saturated, judged by what its metrics showed during a phase."""

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple


class Signal(NamedTuple):
    """A share in a member's "usage" that can show a resource to be saturated."""

    key: str
    resource: str
    threshold: float
    title: str


SIGNALS = (
    Signal("cpu_share", "CPU", 0.9, "process CPU"),
    Signal("host_cpu_share", "CPU", 0.9, "host CPU"),
    Signal("fsync_share", "fsync", 0.7, "time in fsync"),
    Signal("host_disk_share", "disk", 0.9, "host's busiest disk"),
    Signal("gc_share", "memory", 0.25, "time in garbage collection"),
    Signal("host_memory_wait_share", "memory", 0.1, "host's time waiting for memory"),
)
"""fsync is not called "disk": its time includes waiting for a core afterwards, so a busy CPU lengthens it too."""


def saturated(members: Sequence[Mapping[str, Any]]) -> tuple[list[str], str]:
    """(the saturated resources, the evidence in words); the latter is empty if no signal was measured."""
    peaks: dict[Signal, tuple[float, str]] = {}
    for signal in SIGNALS:
        shares = [(member.get("usage", {}).get(signal.key), member["name"]) for member in members]
        if known := [(share, name) for share, name in shares if share is not None]:
            peaks[signal] = max(known, key=lambda each: each[0])
    if not peaks:
        return [], ""
    above = {signal: peak for signal, peak in peaks.items() if peak[0] >= signal.threshold}
    evidence = ", ".join(
        f"{signal.title} {100 * share:.0f} % on {name}" for signal, (share, name) in (above or peaks).items()
    )
    resources = list(dict.fromkeys(signal.resource for signal in above))
    finding = f"saturated: {' and '.join(resources)}" if resources else "no measured resource was saturated"
    has_host = any(signal.key.startswith("host_") for signal in peaks)
    hint = "" if has_host else "; metrics= with a node_exporter would show the host's CPU and disk"
    return resources, f"{finding} ({evidence}){hint}"
