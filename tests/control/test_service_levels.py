"""Service levels are held against the worst minute, not against the whole phase."""

import numpy as np
import pytest

from kvbench.control.service_levels import ServiceLevels
from kvbench.ops.errors import ErrorCode
from kvbench.ops.results import HISTOGRAM_COUNT, RESPONSE, WAIT, PhaseResult
from kvbench.run.scheduling import service_levels
from kvbench.stats.buckets import bucket_of


def part(second: int, operation: str, times_s: list[float], time: int = RESPONSE) -> PhaseResult:
    names = ("create", "lease", "pod start")
    rows = np.zeros(len(times_s), HISTOGRAM_COUNT)
    rows["second"], rows["operation"], rows["time"], rows["count"] = second, names.index(operation), time, 1
    rows["bucket"] = [bucket_of(int(each * 1e9)) for each in times_s]
    none = np.zeros((1, 3), np.int64)
    return PhaseResult("measure", names, 0, 0, none, none, none, np.zeros((1, 3, 64), np.int64), rows)


def test_one_bad_minute_is_one_too_many() -> None:
    levels = ServiceLevels()
    for second in range(0, 180, 10):
        levels.add(part(second, "create", [0.01] * 100))
        levels.add(part(second, "pod start", [0.02] * 100))
    levels.add(part(70, "create", [2.0] * 20))
    levels.add(part(70, "create", [90.0] * 500, WAIT))
    found = levels.figures()
    assert found["one object"]["minute"] == 2 and not found["one object"]["kept"]
    assert found["one object"]["p99_s"] == pytest.approx(2.0, rel=0.01)
    assert found["pod start"]["kept"] and "list" not in found
    assert service_levels(found).startswith("no, not within")
    assert service_levels({"pod start": found["pod start"]}).startswith("yes, within")


def test_a_phase_without_requests_has_no_levels() -> None:
    assert ServiceLevels().figures() == {}


def test_fast_leases_do_not_hide_slow_creations() -> None:
    levels = ServiceLevels()
    levels.add(part(0, "lease", [0.005] * 6000))
    levels.add(part(0, "create", [0.005] * 95 + [3.0] * 5))
    found = levels.figures()["one object"]
    assert not found["kept"] and found["worst"] == "POST pods" and found["calls_by_name"]["PUT leases"]["kept"]


@pytest.mark.parametrize(("late", "kept"), [(3, True), (70, False)])
def test_the_last_minute_is_the_last_60_seconds(late: int, kept: bool) -> None:
    levels = ServiceLevels()
    for second in range(120):
        levels.add(part(second, "create", [0.01] * 100))
    levels.add(part(120, "create", [2.0] * late))
    assert levels.figures()["one object"]["kept"] == kept


@pytest.mark.parametrize("successes", [0, 90])
def test_failures_count_against_a_level_and_conflicts_do_not(successes: int) -> None:
    levels, some = ServiceLevels(), part(0, "create", [0.01] * successes)
    some.errors[0, 0, [ErrorCode.TIMEOUT, ErrorCode.COMPARE_FAILED]] = 10, 50
    levels.add(some)
    answer = service_levels(levels.figures())
    assert answer.startswith("no,") and f"10 of {successes + 10} failed" in answer


def test_the_answer_is_no_when_not_one_pod_started() -> None:
    assert not ServiceLevels().figures(not_started=40)["pod start"]["kept"]


def test_levels_of_older_results_are_still_shown() -> None:
    old = {"list": {"limit_s": 30.0, "p99_s": 0.5, "minute": 1, "kept": True}}
    assert service_levels(old).endswith("list 0.5 s (at most 30 s)")
