"""What comes out, in words: no more than was measured."""

import numpy as np
import pytest

from kvbench.compare.answer import answer
from kvbench.compare.comparison import of_summary
from kvbench.compare.pairs import ratio_of_pairs
from tests.compare.entries import entry


def found(*runs: dict[str, object]) -> tuple[str, str]:
    said = answer(of_summary({"runs": list(runs)}))
    return said.text, said.sure


def side(kind: str, rate: float, spread: float = 0.01, pairs: int = 5) -> list[dict[str, object]]:
    return [entry(kind, pair, rate * (1 + spread * (pair % 3 - 1))) for pair in range(1, pairs + 1)]


def test_a_sure_difference_has_its_interval() -> None:
    text, sure = found(*side("etcd", 100), *side("raft", 200, 0.0))
    assert text.startswith("raft") and "answered the most put requests: 200 per second, 2.0" in text
    assert "(1.98 to 2.02)" in text and "No difference" not in text
    assert sure == "5 pairs, 90 % intervals."


def test_no_difference_says_which_one_would_have_been_seen() -> None:
    text, _ = found(*side("etcd", 100, 0.04), *side("raft", 100.5, -0.04))
    assert text.startswith("No difference was seen between") and text.endswith(
        "% would have been detected. Requests failed: 1.9 % on etcd (1.2.3) and 2.0 % on raft (1.2.3)."
    )
    assert "answered the most" not in text


def test_one_pair_is_too_few() -> None:
    text, sure = found(*side("etcd", 100, pairs=1), *side("raft", 150, pairs=1))
    assert "1.50 times as many as etcd" in text and " to " not in text
    assert sure == "1 pair: too few for a confidence interval."


def test_of_many_targets_the_nearest_and_the_last_are_named() -> None:
    runs = [run for place, kind in enumerate("abcdef") for run in side(kind, 100 * (place + 1))]
    text, _ = found(*runs)
    assert text.count("times as many as") == 2


def test_runs_with_a_fault_are_about_what_it_cost() -> None:
    runs = [
        entry(kind, 1, 100.0, faults=[{"what": f"leader {kind} killed", "title": "leader killed", "operations": {
            "put": {"unavailable_s": seconds, "failed": failed}}}])
        for kind, seconds, failed in (("etcd", 1.64, 1568), ("raft", 0.363, 8))
    ]  # fmt: skip
    text, sure = found(*runs)
    assert text.startswith("After “leader killed” no put succeeded for 363 ms on raft (1.2.3) and 1.64 s on etcd")
    assert text.endswith("; 8 and 1,568 failed.")
    assert sure == "One run: another may differ."


def test_a_result_without_a_success_says_so() -> None:
    run = entry("etcd", 1, 0.0)
    run["operations"]["put"]["completed"] = 0
    assert found(run)[0] == "No request succeeded, so there is nothing to compare."


@pytest.mark.parametrize("pairs", [5, 8, 12])
def test_a_difference_called_detectable_is_found_four_times_in_five(pairs: int) -> None:
    rng = np.random.default_rng(pairs)
    ones = np.ones(pairs)
    seen = 0
    for _ in range(300):
        interval = ratio_of_pairs(ones, np.exp(rng.normal(0, 0.05, pairs))).interval
        assert interval is not None
        there = (1 + interval.detectable) * np.exp(rng.normal(0, 0.05, pairs))
        again = ratio_of_pairs(ones, there).interval
        seen += again is not None and again.shows_difference
    assert seen > 0.8 * 300


def test_a_fault_is_not_blamed_for_what_began_before_it() -> None:
    cost = {"unavailable_s": 27.8, "unavailable_from_s": 2.2, "failed": 9}
    fault = {"what": "leader killed", "title": "leader killed", "at_s": 10.0, "operations": {"put": cost}}
    text, _ = found(entry("etcd", 1, 100.0, faults=[fault]))
    assert "The outage began before the fault, by 7.80 s on etcd" in text and "so it had another cause." in text
    text, _ = found(entry("etcd", 1, 100.0, faults=[{**fault, "at_s": 2.3}]))
    assert "began before" not in text


def test_every_answer_says_when_kvbench_was_the_limit() -> None:
    cost = {"unavailable_s": 1, "failed": 9}
    fault = {"what": "leader killed", "title": "leader killed", "operations": {"put": cost}}
    text, _ = found(entry("etcd", 1, 100.0, faults=[fault], verdict="generator-bound"))
    assert text.endswith("kvbench itself was the limit for etcd (1.2.3): the store may do more.")
