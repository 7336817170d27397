"""How long a phase lasted, and its load."""

import pytest

from kvbench.load.duration import durations
from kvbench.load.load_records import END_REASONS
from kvbench.load.plan import Phase

S = 1_000_000_000
START = 100 * S


@pytest.mark.parametrize(
    ("reason", "sent", "answered", "stopped", "expected"),
    [
        # The last request of 30 s timed out 10 s later; clients that only wait at the end are load too.
        ("duration", 130, 140, 0, (40, 30)),
        ("duration", 112, 140, 0, (40, 30)),
        ("duration", 129, 129, 0, (30, 30)),
        ("count", 105, 115, 0, (15, 5)),
        ("count", 0, 110, 0, (10, 10)),
        ("interrupted", 105, 117, 107, (17, 7)),
    ],
)
def test_load_ends_before_the_last_answers(
    reason: str, sent: int, answered: int, stopped: int, expected: tuple[int, int]
) -> None:
    phase = Phase("measure", duration_s=30.0)
    found = durations(phase, START, END_REASONS.index(reason), sent * S, answered * S, stopped * S)
    assert found == (expected[0] * S, expected[1] * S)
