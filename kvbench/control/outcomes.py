"""What came of a workload's events: the "events" of the summary's "scheduling"."""

from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np

from kvbench.config.pods import PodsWorkload
from kvbench.config.pods_events import KILL, Event
from kvbench.control.shares import Share
from kvbench.stats.outages import Seen


class Placings:
    """When pods were placed: the first and the last time in each step of the timeline."""

    def __init__(self, times_ns: Sequence[int] = ()) -> None:
        self._times_ns = [np.array(times_ns, np.int64)]

    def add(self, rows: Seen) -> None:
        """Take in rows of the timeline."""
        placed = rows[rows["code"] == 0]
        self._times_ns += [placed["first_ns"], placed["last_ns"]]

    def longest_gap_s(self, from_s: float, to_s: float) -> float:
        """The longest time between two moments of the phase in which no pod was placed."""
        times_s = np.sort(np.concatenate(self._times_ns)) / 1e9
        return float(np.diff([from_s, *times_s[(from_s < times_s) & (times_s < to_s)], to_s]).max())


def outcomes(
    workload: PodsWorkload, leading: Share, followers: Mapping[int, Share], placings: Placings
) -> list[dict[str, Any]]:
    """An entry for each event. ``followers``: by event, the scheduler that was started after it."""
    start_ns = int(leading.row["start_ns"])
    end_s = int(min(leading.row["end_ns"], leading.row["last_ns"]) - start_ns) / 1e9
    entries = [
        {"what": event.what, "title": event.title}
        | (of_scheduler(event, followers.get(each)) if event.what == KILL else of_nodes(event, leading, each, start_ns))
        for each, event in enumerate(workload.events)
    ]
    return with_gaps(workload, entries, placings, end_s)


def with_gaps(
    workload: PodsWorkload, entries: list[dict[str, Any]], placings: Placings, end_s: float
) -> list[dict[str, Any]]:
    """Add to each event's entry the longest time without a placed pod, up to the next event or fault."""
    store = workload.store
    starts_s = [event.at_s for event in workload.events] + [fault.at_s for fault in workload.faults]
    for event, entry in zip(workload.events, entries, strict=True):
        # A gap means something only while pods keep arriving.
        if store.pods_s and store.duration_s and event.at_s < end_s:
            until_s = min(each for each in (*starts_s, end_s) if each > event.at_s)
            entry["unavailable_s"] = placings.longest_gap_s(event.at_s, until_s)
    return entries


def of_scheduler(event: Event, follower: Share | None) -> dict[str, Any]:
    """Seconds from the next scheduler's start until it had placed a pod, and its bindings that came too late."""
    if follower is None:
        return {"at_s": None, "for_s": event.for_s, "placing_s": None, "conflicts": 0}
    first_ns = int(follower.row["first_bind_ns"])
    return {
        "at_s": event.at_s,
        "for_s": event.for_s,
        "placing_s": (first_ns - follower.begun_ns) / 1e9 if first_ns > follower.begun_ns else None,
        "conflicts": int(follower.row["conflicts"]),
    }


def of_nodes(event: Event, leading: Share, number: int, start_ns: int) -> dict[str, Any]:
    """Pods that had to be replaced, and how long that took; times count from the event's beginning."""
    incident, replacements = leading.plane.incidents[number], leading.plane.replacements
    begun_ns = start_ns + int(event.at_s * 1e9) if incident["begun_ns"] else 0
    own = replacements["bound_ns"][(replacements["event"] == number) & (replacements["bound_ns"] > 0)]
    return {
        "at_s": (begun_ns - start_ns) / 1e9 if begun_ns else None,
        "for_s": event.for_s,
        "nodes": len(event.nodes),
        "pods": int(incident["pods"]),
        "replaced": int(incident["bound"]),
        "median_s": float(np.median(own) - begun_ns) / 1e9 if len(own) else None,
        "last_s": (int(incident["last_ns"]) - begun_ns) / 1e9 if incident["last_ns"] else None,
        "late": int(incident["late"]),
        "held": int(incident["held"]),
        "first_pod_s": (int(incident["first_ns"]) - begun_ns) / 1e9 if incident["first_ns"] else None,
    }
