"""Warnings of many runs as few lines, with the range of their numbers and the runs that they are of."""

import pytest

from kvbench.compare.comparison import of_summary
from kvbench.compare.warnings import masked, merged, warnings_of, where
from tests.compare.entries import entry


@pytest.mark.parametrize(
    ("texts", "said"),
    [
        (["97 % busy", "99.5 % busy", "98 % busy"], "97 to 99.5 % busy"),
        (["1,200 of 5 s failed", "900 of 5 s failed"], "900 to 1,200 of 5 s failed"),
        (["put p99.9 after 3 s."], "put p99.9 after 3 s."),
        (["etcd 3.5.1 at 10.0.0.1:2379 broke 2 times", "etcd 3.5.1 at 10.0.0.1:2379 broke 11 times"],
         "etcd 3.5.1 at 10.0.0.1:2379 broke 2 to 11 times"),
    ],
)  # fmt: skip
def test_sentences_that_differ_in_numbers_become_one(texts: list[str], said: str) -> None:
    assert len({masked(text) for text in texts}) == 1
    assert merged(texts) == said


def test_names_with_numbers_stay_apart() -> None:
    texts = ("put p99", "put p99.9", "m1 died", "m2 died", "etcd 3.5.1", "etcd 3.5.2")
    assert len({masked(text) for text in texts}) == len(texts)


def test_eighteen_warnings_are_two() -> None:
    """Nine results of three targets, each with the same two."""
    runs = [
        entry(target, repeat, 9.0, warnings=[f"the machine was {90 + repeat} % busy", "steal"])
        for repeat in (1, 2, 3)
        for target in ("etcd", "raft", "zookeeper")
    ]
    comparison = of_summary({"runs": runs})
    said = [(where(each, comparison), each.text) for each in warnings_of(comparison)]
    assert said == [("all 9 results", "the machine was 91 to 93 % busy"), ("all 9 results", "steal")]


def test_who_has_a_warning_is_told_as_short_as_can_be() -> None:
    having = {("etcd", 1), ("etcd", 2), ("etcd", 3), ("raft", 1), ("raft", 3), ("zookeeper", 2)}
    runs = [
        entry(target, repeat, 9.0, warnings=["steal"] if (target, repeat) in having else [])
        for repeat in (1, 2, 3)
        for target in ("etcd", "raft", "zookeeper")
    ]
    comparison = of_summary({"runs": runs})
    (warning,) = warnings_of(comparison)
    assert where(warning, comparison) == (
        "etcd (1.2.3); raft (1.2.3) (2 of 3 results); zookeeper (1.2.3), measure, run 2"
    )
    assert where(warning, comparison, ("a", "b", "c")) == "a; b (2 of 3 results); c, measure, run 2"


def test_a_long_list_of_sides_becomes_a_count() -> None:
    runs = [entry(f"etcd?name=v{side}", 1, 9.0, warnings=["steal"] if side else []) for side in range(10)]
    comparison = of_summary({"runs": runs})
    assert [where(each, comparison) for each in warnings_of(comparison)] == ["9 of 10 results"]
