"""What happened in a live run, saved as a workload that repeats it."""

import math
from collections.abc import Sequence
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Any

import tomli_w

from kvbench.config.application import ApplicationEvent
from kvbench.config.source import Document
from kvbench.config.workload import Workload
from kvbench.faults.action import FOLLOWER, LEADER, MEMBER, SINGLE
from kvbench.faults.plan import Fault

FILE = "replay.toml"
EARLIEST_S = 1.0
"""A workload's faults cannot start earlier in their phase."""
TICK_S = 0.01


@dataclass
class Occurrence:
    """A fault as it really happened, planned or by a button. Times are since the start of its phase."""

    fault: Fault
    member: str
    """The name of the first member that it affected."""
    role: str
    """That member's role at the time."""
    start_s: float
    end_s: float = math.inf


def save_replay(
    path: Path, workload: Workload, occurrences: Sequence[Occurrence], events: Sequence[ApplicationEvent]
) -> None:
    """Write the workload, with its ``--set`` options applied and its faults replaced. Raises OSError, ConfigError."""
    document = Document.read(workload.path, str(workload.path))
    for setting in workload.settings:
        document.override(setting)
    values = document.values
    if workload.plan.replay:
        values["recording"] = workload.plan.replay.path
    lengths = {phase.name: phase.duration_s or math.inf for phase in workload.plan.phases}
    values["faults"] = [
        _table(_as_planned(each, occurrences, lengths[each.fault.phase]))
        for each in occurrences
        if each.start_s + 2 * TICK_S < lengths[each.fault.phase]
    ]
    if workload.application is not None:
        values["live"] = True  # The application runs only there.
        values["application_events"] = [event._asdict() for event in events]
    path.write_text(tomli_w.dumps(values, multiline_strings=True), encoding="utf-8")


def _as_planned(occurrence: Occurrence, everything: Sequence[Occurrence], phase_s: float) -> Fault:
    """A member is named by its role, since the next run may elect another leader. Overlapping faults need numbers."""
    fault, start_s = occurrence.fault, max(EARLIEST_S, round(occurrence.start_s, 2))
    # One tick shorter, so that rounding cannot make it overlap the next fault or reach the end of the phase.
    for_s = max(TICK_S, round(min(occurrence.end_s, phase_s) - start_s - TICK_S, 2)) if fault.action.lasts else 0.0
    fault = replace(fault, at_s=start_s, for_s=for_s)
    if fault.whom not in SINGLE or MEMBER not in fault.action.whom:
        return fault
    overlaps = any(
        other is not occurrence and other.fault.phase == fault.phase
        and other.start_s < occurrence.end_s and occurrence.start_s < other.end_s
        for other in everything
    )  # fmt: skip
    role = fault.whom if fault.whom in (LEADER, FOLLOWER) else occurrence.role
    if role in (LEADER, FOLLOWER) and not overlaps:
        return replace(fault, whom=role)
    return replace(fault, whom=MEMBER, member=int(occurrence.member.removeprefix("m")))


def _table(fault: Fault) -> dict[str, Any]:
    options = fault.action.options()
    return {
        "phase": fault.phase,
        "at_s": fault.at_s,
        **({"for_s": fault.for_s} if fault.for_s else {}),
        "what": fault.action.name,
        "whom": f"member {fault.member}" if fault.whom == MEMBER else fault.whom,
        **{name: value for name, value in asdict(fault.action).items() if value != options[name].default},
    }
