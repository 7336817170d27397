"""What is broken, on which members, and when: a workload's ``[[faults]]`` as plain values."""

import math
from collections.abc import Iterator
from dataclasses import asdict, dataclass, replace
from typing import Any

from kvbench.faults.action import ALL, LEADER, MAJORITY, MEMBER, RANDOM, Action

_ALWAYS_DESCRIBED = {"folder": "same", "share": 0.5}
"""Stored manifests have these keys for every fault, and runs are comparable only if their plans are equal."""


@dataclass(frozen=True)
class Fault:
    """One fault of a phase."""

    phase: str
    at_s: float
    """Since the phase began."""
    action: Action
    whom: str = LEADER
    """One of ``action.whom``."""
    member: int = 0
    """With MEMBER: which one, from 1."""
    for_s: float = 0.0
    """Undone after this time; 0: when the phase ends."""
    every_s: float = 0.0
    """The period at which it repeats; 0: once."""
    optional: bool = False
    """Whether a target that cannot do it runs without it."""

    def times(self, phase_s: float) -> Iterator["Fault"]:
        """Each occurrence in a phase of this length. The last one is undone before the end."""
        yield self
        count = int((phase_s - self.for_s - self.at_s) // self.every_s) if self.every_s else 0
        for number in range(1, count + 1):
            yield replace(self, at_s=self.at_s + number * self.every_s)

    @property
    def until_s(self) -> float:
        """When the first occurrence is undone; infinite: at the end of the phase."""
        return self.at_s + self.for_s if self.for_s or not self.action.lasts else math.inf

    @property
    def title(self) -> str:
        """Its label, whichever member it selects: "leader killed"."""
        named = {MEMBER: f"member {self.member}", RANDOM: "a member", ALL: "all members", MAJORITY: "a majority"}
        return self.action.title(named.get(self.whom, self.whom))

    def count(self, members: int) -> int:
        """How many members it selects in a cluster of this size."""
        return {ALL: members, MAJORITY: members // 2 + 1}.get(self.whom, 1)

    def may_conflict(self, other: "Fault") -> bool:
        """Whether both may control the same part of the same member at the same time.

        Two faults that select a member when they begin (the leader, a follower, any one) select different ones.
        """
        first_s, second_s = (math.inf if each.every_s else each.until_s for each in (self, other))
        if not (self.action.controls & other.action.controls and self.at_s < second_s and other.at_s < first_s):
            return False
        if self.whom == other.whom == MEMBER:
            return self.member == other.member
        return bool({MEMBER, ALL, MAJORITY} & {self.whom, other.whom})

    def describe(self) -> dict[str, Any]:
        """Its entry in the manifest."""
        return {
            "phase": self.phase, "at_s": self.at_s, "what": self.action.name, "whom": self.whom, "member": self.member,
            "for_s": self.for_s, **_ALWAYS_DESCRIBED, **asdict(self.action),
            **({"every_s": self.every_s} if self.every_s else {}),
        }  # fmt: skip
