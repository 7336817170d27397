"""How long a phase lasted, and how long there was load in it: the same for both engines."""

from kvbench.load.load_records import END_REASONS
from kvbench.load.plan import Phase


def durations(
    phase: Phase, start_ns: int, end_reason: int, last_sent_ns: int, last_answer_ns: int, stopped_ns: int
) -> tuple[int, int]:
    """(``duration_ns``, ``load_ns``) of a PhaseResult; all arguments but the reason are CLOCK_MONOTONIC.

    ``end_reason`` is the position in END_REASONS, ``last_sent_ns`` 0 when nothing was sent, ``stopped_ns`` when the
    phase was told to end early. The load of a phase that ended by its duration lasted that long, also when clients only
    waited at the end; one that ended by its count ended with its last request.
    """
    answered_ns = last_answer_ns - start_ns
    reason = END_REASONS[end_reason]
    if reason == "duration":
        schedule_ns = round(phase.duration_s * 1e9)
        return max(answered_ns, schedule_ns), schedule_ns
    load_end_ns = (last_sent_ns if reason == "count" else stopped_ns) or last_answer_ns
    return max(answered_ns, 1), max(load_end_ns - start_ns, 1)
