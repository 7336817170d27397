"""scheduler_perf's rule for pods a second."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kvbench.kubernetes.throughput import SECOND_NS, collection_end, scheduling_throughput
from tests.naive import scheduling_throughput as naive

START_NS = 7 * SECOND_NS + 123


def of(bound_s: list[float], seconds: float) -> dict[str, float] | None:
    return scheduling_throughput(
        [START_NS + round(each * 1e9) for each in bound_s], START_NS, START_NS + round(seconds * 1e9)
    )


@given(bound=st.lists(st.integers(0, 12_000).map(lambda ms: ms / 1000), max_size=60), seconds=st.integers(0, 13))
def test_rates_are_those_of_a_stopwatch(bound, seconds) -> None:
    expected = sorted(naive.rates(bound, seconds))
    found = of(bound, seconds)
    if not expected:
        assert found is None
        return
    assert found is not None
    assert found["Average"] == pytest.approx(sum(expected) / len(expected))
    assert found["Perc50"] == expected[(len(expected) + 1) // 2 - 1]
    assert found["Perc99"] == expected[-1]


def test_a_pause_counts_once_for_each_second_that_it_lasted() -> None:
    # 10 pods start the measurement, 3 seconds bring 30 more, one second 40.
    bound = [0.5] * 10 + [3.5] * 30 + [4.5] * 40
    found = of(bound, 5.9)
    assert found is not None
    assert found["Average"] == (10 + 10 + 10 + 40) / 4
    assert found["Perc50"] == 10


def test_short_runs_say_nothing() -> None:
    assert of([0.1, 0.2, 1.1], 1.9) is None


def test_collection_goes_on_until_the_next_poll() -> None:
    end_s = collection_end(SECOND_NS // 10, 22 * SECOND_NS // 10) / SECOND_NS
    found = of([0.5] * 100 + [1.5] * 100 + [2.2] * 20, end_s)
    assert end_s == 3.1 and found is not None and found["Average"] == 60
