"""Several faults in one phase: whose time is whose, from events and timeline."""

from typing import Any

import numpy as np

from kvbench.artifact.fault_summary import faults_of
from kvbench.artifact.timeline import Timeline
from kvbench.ops.errors import ErrorCode
from kvbench.ops.results import HISTOGRAM_COUNT, PhaseResult
from kvbench.stats.outages import SEEN, STEP_NS

S = 1_000_000_000
START_NS = 70 * S


def begun(number: int, at_s: float) -> dict[str, Any]:
    return {
        "kind": "fault_started", "phase": "measure", "fault": number, "t_ns": START_NS + round(at_s * S),
        "what": f"m{number} killed", "title": "leader killed", "members": [f"m{number}"],
    }  # fmt: skip


def undone(number: int, at_s: float) -> dict[str, Any]:
    return {"kind": "fault_finished", "fault": number, "t_ns": START_NS + round(at_s * S)}


def timeline(*failures: tuple[float, float]) -> Timeline:
    """An answer every 10 ms for 30 s, and failures: (when it was due, when it failed)."""
    rows = np.zeros(3000 + len(failures), SEEN)
    rows["count"] = 1
    rows["step"][:3000] = rows["due"][:3000] = np.arange(3000)
    rows["first_ns"][:3000] = rows["last_ns"][:3000] = STEP_NS * np.arange(3000)
    for row, (due_s, failed_s) in zip(rows[3000:], failures, strict=True):
        row["due"], row["step"] = round(due_s * S) // STEP_NS, round(failed_s * S) // STEP_NS
        row["code"] = ErrorCode.UNAVAILABLE
    return Timeline(("m1", "m2"), rows)


def result() -> PhaseResult:
    counts = np.zeros((30, 1), np.int64)
    return PhaseResult(
        phase="measure", operations=("put",), start_ns=START_NS, duration_ns=37 * S, load_ns=30 * S, first_second=0,
        offered=counts, sent=counts, completed=counts, errors=np.zeros((30, 1, 64), np.int64),
        histograms=np.zeros(0, HISTOGRAM_COUNT),
    )  # fmt: skip


def test_failures_count_for_the_fault_that_they_are_due_to() -> None:
    """The second fault begins while the store still keeps requests of the first one, which it refuses later."""
    events = [begun(1, 5), undone(1, 8), begun(2, 10), undone(2, 12)]
    seen = timeline((5.5, 12.5), (6, 13), (9.995, 10.02), (11, 18), (29, 36))
    first, second = faults_of(result(), events, seen)
    assert (first["operations"]["put"]["failed"], second["operations"]["put"]["failed"]) == (2, 3)
    assert (first["overlapped_by"], second["overlapped_by"]) == (None, None)


def test_a_fault_that_begins_before_the_last_one_was_undone_is_named() -> None:
    first, second = faults_of(result(), [begun(1, 5), begun(2, 10), undone(1, 12), undone(2, 15)], timeline())
    assert (first["overlapped_by"], second["overlapped_by"]) == ("m2 killed", None)


def test_a_member_has_an_outage_of_its_own_only_while_it_has_clients() -> None:
    """All clients are on m2 from 10 s to 20 s, and on m1 before and after."""
    seen = timeline()
    seen.rows["member"][1000:2000] = 1
    events = [begun(number, at_s) | {"members": ["m1"]} for number, at_s in enumerate((5, 10, 20), 1)]
    _, without, returned = (fault["operations"]["put"] for fault in faults_of(result(), events, seen))
    assert without["clients_of_lost"] is None
    assert returned["clients_of_lost"]["unavailable_s"] <= 0.01
