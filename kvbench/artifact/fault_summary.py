"""What faults and marks cost the clients of a phase: a summary's "faults", computed from events and timeline."""

from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np

from kvbench.artifact import schema
from kvbench.artifact.schema import SECOND_NS
from kvbench.artifact.timeline import Timeline
from kvbench.ops.errors import outcome_is_unknown
from kvbench.ops.results import PhaseResult
from kvbench.stats.outages import STEP_NS, UNDER_WAY_NS, Cost, Seen, Span, cost_of, rate_before

Event = Mapping[str, Any]
MARKED_LATE_NS = 5_000_000_000
"""A mark is made by hand: what began so long before it belongs to it."""


def faults_of(result: PhaseResult, events: Sequence[Event], timeline: Timeline | None) -> list[dict[str, Any]]:
    """An entry for each fault and mark of a phase, in the order in which they began."""
    began = [event for event in events if event.get("phase") == result.phase and _begins(event)]
    began.sort(key=lambda event: int(event["t_ns"]))
    if not began or timeline is None:
        return []
    ended = {event["fault"]: event["t_ns"] for event in events if event.get("kind") == schema.FAULT_FINISHED}
    outcomes = {event["fault"]: {"outcome": event["outcome"]} for event in events if _has_outcome(event)}
    load_ns = result.load_ns or result.duration_ns
    starts = [_start_ns(event, result) for event in began]
    found = []
    for place, event in enumerate(began):
        undone_ns = ended.get(event.get("fault"))
        span = Span(
            start_ns=max(starts[place], starts[place - 1] if place else 0),
            undone_ns=None if undone_ns is None else int(undone_ns) - result.start_ns,
            limit_ns=min(load_ns, starts[place + 1]) if place + 1 < len(began) else load_ns,
            is_last=place + 1 == len(began),
            is_first=place == 0,
            marked_ns=int(event["t_ns"]) - result.start_ns if event["kind"] == schema.MARK else None,
        )
        if span.start_ns < span.limit_ns:
            is_cut = event["kind"] == schema.FAULT_STARTED and not span.is_last and (
                span.undone_ns is None or span.undone_ns > span.limit_ns
            )  # fmt: skip
            overlapped_by = str(began[place + 1]["what"]) if is_cut else None
            entry = _entry(event, span, starts[0], result, timeline) | {"overlapped_by": overlapped_by}
            found.append(entry | outcomes.get(event.get("fault"), {}))
    return found


def _has_outcome(event: Event) -> bool:
    return event.get("kind") == schema.FAULT_FINISHED and "outcome" in event


def _begins(event: Event) -> bool:
    return event.get("kind") in (schema.FAULT_STARTED, schema.MARK)


def _start_ns(event: Event, result: PhaseResult) -> int:
    """Since the phase began; of a mark as early as what it stands for may have been."""
    at_ns = int(event["t_ns"]) - result.start_ns
    return max(0, at_ns - (MARKED_LATE_NS if event["kind"] == schema.MARK else 0))


def _entry(event: Event, span: Span, first_ns: int, result: PhaseResult, timeline: Timeline) -> dict[str, Any]:
    lost = [timeline.members.index(name) for name in event.get("members", ()) if name in timeline.members]
    operations = {}
    for place, name in enumerate(result.operations):
        rows = timeline.rows[timeline.rows["operation"] == place]
        before = rate_before(rows, first_ns)
        if not (rows["code"] == 0).any() or name == "watch":
            continue
        of_lost = np.isin(rows["member"], lost)
        operations[name] = {
            **_costs(cost_of(rows, span, before, first_ns)),
            "clients_of_lost": _part(rows[of_lost], span) if lost else None,
            "other_clients": _part(rows[~of_lost], span) if lost else None,
        }
    return {
        "fault": event.get("fault"),
        "what": event["what"],
        "title": event.get("title", event["what"]),
        "repeated": bool(event.get("repeated")),
        "members": list(event.get("members", ())),
        "at_s": (int(event["t_ns"]) - result.start_ns) / SECOND_NS,
        "until_s": None if span.undone_ns is None else span.undone_ns / SECOND_NS,
        "operations": operations,
        **({"helper_cores": event["helper_cores"]} if "helper_cores" in event else {}),
    }


def _costs(cost: Cost) -> dict[str, Any]:
    errors = {schema.error_name(code): count for code, count in cost.errors.items()}
    unknown = sum(count for code, count in cost.errors.items() if outcome_is_unknown(code))
    return {
        "unavailable_s": cost.unavailable_ns / SECOND_NS,
        "unavailable_from_s": cost.from_ns / SECOND_NS,
        "unavailable_to_s": None if cost.to_ns is None else cost.to_ns / SECOND_NS,
        "unavailable_before_s": cost.usual_ns / SECOND_NS,
        "recovery_s": None if cost.recovery_ns is None else cost.recovery_ns / SECOND_NS,
        "goodput_share": cost.goodput,
        "failed": sum(cost.errors.values()),
        "errors": errors,
        "unknown_outcomes": unknown,
    }


def _part(rows: Seen, span: Span) -> dict[str, Any] | None:
    """The same of some of the clients; None when there are none."""
    # Clients move between members, so rows from the time of other faults do not show that there are any now.
    first, last = span.start_ns // STEP_NS, span.limit_ns // STEP_NS
    steps = np.where(rows["code"] == 0, rows["step"], rows["due"])
    if not ((rows["step"] > first) & (span.is_last | (steps < last))).any():
        return None
    cost = cost_of(rows, span, None)
    unavailable_ns = cost.unavailable_ns
    if not span.is_first and cost.from_ns < span.start_ns - UNDER_WAY_NS:
        unavailable_ns -= span.start_ns - cost.from_ns
    return {"unavailable_s": unavailable_ns / SECOND_NS, "failed": sum(cost.errors.values())}
