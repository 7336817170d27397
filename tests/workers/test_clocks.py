"""The stated bound holds whatever the delays are."""

from hypothesis import given
from hypothesis import strategies as st

from kvbench.workers.clocks import Exchange, Offset, error_bound_ns, offset_of

DELAYS = st.integers(0, 10**9)


@given(st.integers(-(10**15), 10**15), st.lists(st.tuples(DELAYS, DELAYS), min_size=1, max_size=8))
def test_the_true_offset_is_within_the_bound(true_ns: int, delays: list[tuple[int, int]]) -> None:
    found = offset_of([Exchange(7, 7 + there + true_ns, 7 + there + back) for there, back in delays])
    assert abs(found.ns - true_ns) <= found.bound_ns <= (min(map(sum, delays)) + 1) // 2


def test_drift_widens_the_bound() -> None:
    assert error_bound_ns(Offset(1000, 10), Offset(900, 20)) == 120
