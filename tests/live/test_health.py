"""When "Healthy" turns False, and True again."""

import numpy as np
import pytest

from kvbench.live.health import Counts, Health, count_outcomes
from kvbench.ops.errors import ErrorCode
from kvbench.stats.outages import SEEN


@pytest.mark.parametrize(
    ("counts", "overdue", "loss", "healthy"),
    [
        (Counts(990, 5, 5), 0, "", True),
        (Counts(989, 11, 0), 0, "", False),
        (Counts(989, 0, 11), 0, "", False),
        (Counts(989), 11, "", False),
        (Counts(1000), 0, "keys are missing", False),
    ],
)
def test_99_percent_in_time_and_nothing_lost(counts: Counts, overdue: int, loss: str, healthy: bool) -> None:
    health = Health(0.5)
    health.update(1.0, counts, overdue, loss)
    assert health.is_healthy is healthy


def test_only_the_last_second_counts() -> None:
    health, verdicts = Health(0.5), []
    for step, counts in enumerate([Counts(50, 0, 50), Counts(100), Counts(100)], 1):
        health.update(step / 2, counts, 0)
        verdicts.append(health.is_healthy)
    assert (verdicts, health.rate, health.unhealthy_s) == ([False, False, True], 200, 1.0)


def test_silence_is_no_recovery() -> None:
    health = Health(0.5)
    health.update(1.0, Counts(), overdue=8)
    health.update(5.0, Counts(), overdue=0)
    assert not health.is_healthy


def test_a_refused_swap_is_an_answer_and_an_old_failure_is_not_counted_again() -> None:
    rows = np.zeros(4, SEEN)
    rows["step"], rows["due"], rows["count"], rows["late"] = 900, [900, 899, 899, 200], [10, 3, 4, 50], [2, 0, 0, 0]
    rows["code"] = [0, ErrorCode.COMPARE_FAILED, ErrorCode.CONNECTION_LOST, ErrorCode.CONNECTION_LOST]
    assert count_outcomes(rows, 0.5) == Counts(in_time=11, late=2, failed=4)
