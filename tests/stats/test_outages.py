"""Time without service, recovery and goodput, of answers whose times are known."""

import numpy as np
import pytest

from kvbench.stats.outages import SEEN, STEP_NS, Seen, Span, cost_of, rate_before

S = 1_000_000_000
LOST = 41


def answered(times_ns: list[int], late: int = 0, code: int = 0, member: int = 0, waited_ns: int = 0) -> Seen:
    """Rows of answers at these times, of which ``late`` in each step came after the deadline."""
    steps: dict[int, list[int]] = {}
    for time in times_ns:
        steps.setdefault(time // STEP_NS, []).append(time)
    rows = np.zeros(len(steps), SEEN)
    for row, (step, own) in zip(rows, sorted(steps.items()), strict=True):
        row["step"], row["count"], row["code"], row["member"] = step, len(own), code, member
        row["late"], row["due"] = min(late, len(own)), step - waited_ns // STEP_NS
        if code == 0:
            row["first_ns"], row["last_ns"] = min(own), max(own)
    return rows


def every(interval_ns: int, *spans_s: tuple[float, float]) -> list[int]:
    """Times from begin to end of each span."""
    return [time for begin, end in spans_s for time in range(round(begin * S), round(end * S), interval_ns)]


def test_a_gap_counts_from_the_last_answer_to_the_next() -> None:
    rows = answered(every(S // 1000, (0, 10.0), (11.4, 30)))
    cost = cost_of(rows, Span(10 * S, 20 * S, 30 * S), rate_before(rows, 10 * S), 10 * S)
    assert cost.usual_ns <= 2 * STEP_NS
    assert (cost.from_ns, cost.to_ns) == (round(9.999 * S), round(11.4 * S))
    assert cost.unavailable_ns == round(1.401 * S)
    assert cost.recovery_ns == round(1.4 * S)
    assert cost.goodput == pytest.approx(0.86, abs=0.002)
    assert cost.errors == {}


def test_a_burst_of_late_answers_is_no_recovery() -> None:
    """2 s without an answer, then all that waited at once, 2 more slow seconds, and all is well."""
    times = every(S // 1000, (0, 10), (14, 30)) + [12 * S] * 2000 + every(S // 100, (12.01, 14))
    rows = answered(sorted(times))
    cost = cost_of(rows, Span(10 * S, None, 30 * S), rate_before(rows, 10 * S))
    assert cost.unavailable_ns == pytest.approx(2.001 * S, abs=S // 100)
    assert cost.recovery_ns == pytest.approx(3.9 * S, abs=0.15 * S)


def test_nothing_lost_is_no_time_without_service() -> None:
    rows = answered(every(S // 1000, (0, 30)))
    cost = cost_of(rows, Span(10 * S, 20 * S, 30 * S), rate_before(rows, 10 * S))
    assert cost.unavailable_ns <= 2 * STEP_NS and cost.recovery_ns == 0 and cost.goodput == pytest.approx(1.0, abs=0.01)


def test_what_never_came_back_has_no_end() -> None:
    rows = answered(every(S // 1000, (0, 10)))
    cost = cost_of(rows, Span(10 * S, None, 25 * S), rate_before(rows, 10 * S))
    assert cost.to_ns is None and cost.recovery_ns is None
    assert cost.unavailable_ns == pytest.approx(15 * S, abs=S // 100)


def test_only_time_with_load_counts() -> None:
    """The last answers come 7 s after the load's end: nobody asked meanwhile."""
    rows = answered([*every(S // 1000, (0, 20)), 27 * S])
    cost = cost_of(rows, Span(10 * S, 15 * S, 20 * S), rate_before(rows, 10 * S))
    assert cost.unavailable_ns <= 2 * STEP_NS


@pytest.mark.parametrize("last_s", [[], [20.4]])
def test_the_end_of_the_load_is_no_outage(last_s: list[float]) -> None:
    """Nor is one what the machine held up until just after the last request was due."""
    rows = answered([*every(S // 1000, (0, 20 if not last_s else 19.8)), *(round(time * S) for time in last_s)])
    cost = cost_of(rows, Span(10 * S, 15 * S, round(20.05 * S), is_last=True), rate_before(rows, 10 * S))
    assert cost.to_ns is not None and cost.recovery_ns == 0
    assert cost.unavailable_ns <= 0.26 * S


def test_failures_belong_to_the_fault_before_them() -> None:
    rows = np.concatenate([
        answered(every(S // 1000, (0, 30))), answered([5 * S], code=LOST), answered([11 * S, 12 * S], code=LOST),
        answered([21 * S], code=40),
    ])  # fmt: skip
    assert cost_of(rows, Span(10 * S, 15 * S, 20 * S), None).errors == {LOST: 2}
    assert cost_of(rows, Span(20 * S, 25 * S, 30 * S), None).errors == {40: 1}
    # A store may refuse only long after the last request was due.
    assert cost_of(rows, Span(10 * S, 15 * S, 20 * S, is_last=True), None).errors == {LOST: 2, 40: 1}


def test_a_failure_belongs_to_the_fault_in_whose_time_the_request_was_due() -> None:
    """A store refuses after 7 s what it took before the second fault began."""
    refused = answered([16 * S, 19 * S], code=14, waited_ns=7 * S)
    broken = answered([18 * S + S // 100], code=LOST, waited_ns=S // 50)  # under way when the second one began
    rows = np.concatenate([answered(every(S // 1000, (0, 30))), refused, broken])
    first = Span(10 * S, 12 * S, 18 * S)
    second = Span(18 * S, 20 * S, 30 * S, is_first=False, is_last=True)
    assert cost_of(rows, first, None).errors == {14: 2}
    assert cost_of(rows, second, None).errors == {LOST: 1}


def test_late_answers_are_no_goodput_and_no_rate() -> None:
    rows = answered(every(S // 1000, (0, 30)), late=5)
    assert rate_before(rows, 10 * S) == pytest.approx(500 / S)
    assert rate_before(rows, S // 4) is None


def test_without_a_single_answer_nothing_is_known() -> None:
    rows = np.zeros(0, SEEN)
    cost = cost_of(rows, Span(10 * S, None, 30 * S), rate_before(rows, 10 * S))
    assert cost.to_ns is None and cost.recovery_ns is None and cost.goodput is None


@pytest.mark.parametrize(
    ("span", "recovery_s"),
    [
        (Span(10 * S, 20 * S, 30 * S), 5),
        (Span(9 * S, None, 30 * S, marked_ns=14 * S), 3),
        (Span(5 * S, None, 30 * S, marked_ns=10 * S), 5),
    ],
)
def test_good_seconds_before_the_outage_are_no_recovery(span: Span, recovery_s: int) -> None:
    rows = answered(every(S // 1000, (0, 12), (15, 30)))
    assert cost_of(rows, span, rate_before(rows, 5 * S)).recovery_ns == pytest.approx(recovery_s * S, abs=S // 10)


@pytest.mark.parametrize(
    ("usual_s", "gap_s", "recovery_s"), [(0, 0.665, 5.665), (0, 0.15, 0), (0.4, 0.665, 0), (0.8, 1, 6)]
)
def test_a_short_late_outage_counts_if_it_is_unusual(usual_s: float, gap_s: float, recovery_s: float) -> None:
    rows = answered(every(S // 1000, (0, 5), (5 + usual_s, 15), (15 + gap_s, 30)))
    cost = cost_of(rows, Span(10 * S, 20 * S, 30 * S), rate_before(rows, 10 * S), 10 * S)
    assert cost.recovery_ns == pytest.approx(recovery_s * S, abs=S // 10)


@pytest.mark.parametrize("limit_s", [6, 8, 10.5])
def test_a_harmless_mark_needs_no_second_after_it(limit_s: float) -> None:
    rows = answered(every(S // 1000, (0, 11)))
    span = Span(5 * S, None, round(limit_s * S), marked_ns=10 * S)
    assert cost_of(rows, span, rate_before(rows, 5 * S), 5 * S).recovery_ns == 0
