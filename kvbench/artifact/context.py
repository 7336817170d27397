"""What a summary must know of a run beside its counts: the part of the manifest that it uses."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from itertools import pairwise
from typing import Any


@dataclass(frozen=True)
class RunContext:
    """One run of one workload against one target."""

    workload: str
    kvbench: str
    target: Mapping[str, Any]
    """As it stands in the summary: kind, version, members, snapshots, fsync, position and what else is a single value;
    command lines and tables of settings stay in the manifest."""
    repeat: int = 1
    clients: int = 0
    connections: int = 0
    think_time_s: float = 0.0
    max_rate_ops_s: float = 0.0
    """0: no cap."""
    open_loop: frozenset[str] = frozenset()
    """Names of the phases whose requests are due by a schedule."""
    measured: frozenset[str] | None = None
    """Names of the phases with an entry in the summary; None: all. Preload and warm-up have none."""
    cpus: int = 0
    """Cores that the run could use; 0: not known."""
    client: Mapping[str, Any] = field(default_factory=dict)
    """What a client did when a server did not answer or its connection ended: load.plan.Rules."""
    takes_turns: bool = False
    """Whether the machine worked for another target in between."""
    warnings: tuple[str, ...] = field(default=())
    """Sentences known before the load began."""

    def is_measured(self, phase: str) -> bool:
        """Whether a phase has an entry in the summary."""
        return self.measured is None or phase in self.measured


def from_manifest(manifest: Mapping[str, Any]) -> RunContext:
    """Reads schema.MANIFEST_KEYS; what is missing takes RunContext's defaults."""
    workload = manifest.get("workload", "")
    plan: Mapping[str, Any] = manifest.get("plan") or {}
    phases = plan.get("phases") or []
    target: Mapping[str, Any] = manifest.get("target") or {}
    machine: Mapping[str, Any] = manifest.get("machine") or {}
    return RunContext(
        workload=str(workload.get("name", "") if isinstance(workload, Mapping) else workload),
        kvbench=str(manifest.get("kvbench", "")),
        target={
            "position": _position(target, manifest),
            **{key: value for key, value in target.items() if not isinstance(value, Mapping | list)},
        },
        repeat=int(manifest.get("repeat", 1)),
        clients=int(plan.get("clients", 0)),
        connections=int(plan.get("connections", 0)),
        think_time_s=float(plan.get("think_time_s", 0.0)),
        max_rate_ops_s=float(plan.get("max_rate_ops_s", 0.0)),
        open_loop=frozenset(phase["name"] for phase in phases if phase.get("arrival", "closed") != "closed"),
        measured=frozenset(phase["name"] for phase in phases if phase.get("measured", True)) if phases else None,
        cpus=int(machine.get("cpus") or machine.get("cores") or 0),
        client=dict(workload.get("client") or {}) if isinstance(workload, Mapping) else {},
        takes_turns=bool(manifest.get("takes_turns_with")),
        warnings=tuple(manifest.get("warnings") or ()),
    )


def _position(target: Mapping[str, Any], manifest: Mapping[str, Any]) -> int:
    """The target's place among its command's, for manifests that do not say it."""
    command = list(manifest.get("command") or ())
    named = [text for option, text in pairwise(command) if option == "--target"]
    return named.index(target["text"]) if target.get("text") in named else 0
