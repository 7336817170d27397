"""``[application]`` of a workload: the service that the live view runs beside the store."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

from kvbench.config.table import Key, KeyTable, Table
from kvbench.config.workload_keys import NUMBER, TEXT, WHOLE
from kvbench.load.plan import Phase

SCALE_UP, DRAIN, FREEZE = "scale-up", "drain", "freeze"
REPLICAS_MAX = 8

APPLICATION: KeyTable = {
    "replicas": Key(WHOLE, "Replicas of an application that `--live` runs and registers in the store. 0: none.", 0, "",
                    0, REPLICAS_MAX),
    "rate_ops_s": Key(NUMBER, "Rate at which the application's client sends requests to the replicas.",
                      6000.0, "1/s", 10, 100_000),
}  # fmt: skip
APPLICATION_EVENT: KeyTable = {
    "at_s": Key(NUMBER, "Time of the event, from the start of the last measured phase.", None, "s", 0, 1e6,
                default_said="required", example=10),
    "what": Key(
        TEXT, "`scale-up`: a new replica starts. `drain`: the oldest is deregistered, and ends once it has no clients."
        " `freeze`: the oldest stops answering without warning.", SCALE_UP, choices=(SCALE_UP, DRAIN, FREEZE),
    ),
}  # fmt: skip


class ApplicationEvent(NamedTuple):
    """One change to the replicas."""

    at_s: float
    what: str


@dataclass(frozen=True)
class ApplicationPlan:
    """A validated ``[application]`` with its ``[[application_events]]``."""

    replicas: int
    rate_ops_s: float
    phase: str
    """The phase of the events."""
    events: tuple[ApplicationEvent, ...]


def application_of(top: Table, phases: Sequence[Phase]) -> ApplicationPlan | None:
    """None if the workload has no application. Raises ConfigError."""
    table = top.table("application", APPLICATION)
    phase = [phase for phase in phases if phase.measured][-1]
    events = []
    for entry in top.tables("application_events", APPLICATION_EVENT):
        if "replicas" not in table.values:
            entry.fail("what", "needs an application: set application.replicas")
        at_s = entry.number("at_s") if "at_s" in entry.values else entry.fail("at_s", "is missing")
        if 0 < phase.duration_s <= at_s:
            entry.fail("at_s", f'is {at_s:g}, but the phase "{phase.name}" ends after {phase.duration_s:g} s')
        events.append(ApplicationEvent(at_s, entry.text("what")))
    events.sort(key=lambda event: event.at_s)
    plan = ApplicationPlan(table.integer("replicas"), table.number("rate_ops_s"), phase.name, tuple(events))
    return plan if plan.replicas else None
