"""What --fail takes, as people type it, and what it says of the rest."""

import pytest

from kvbench.config.workload import ConfigError
from kvbench.gate.thresholds import parse_threshold, parse_thresholds


@pytest.mark.parametrize(
    ("typed", "text", "limit"),
    [
        ("throughput:5%", "throughput:5%", 0.05),
        ("Throughput = 5 %", "throughput:5%", 0.05),
        ("p999:12.5%", "p99.9:12.5%", 0.125),
        ("p99.9:10%", "p99.9:10%", 0.1),
        ("get.p99.9:2,5%", "get.p99.9:2,5%", 0.025),
        ("server-cpu:3%", "server-cpu:3%", 0.03),
        ("errors:0", "errors:0", 0.0),
        ("errors:0.1%", "errors:0.1%", 0.001),
        ("stall:500ms", "stall:500ms", 5e8),
        ("stall:2 s", "stall:2s", 2e9),
    ],
)
def test_thresholds_as_people_type_them(typed: str, text: str, limit: float) -> None:
    found = parse_threshold(typed)
    assert found.text == text and found.limit == pytest.approx(limit)


@pytest.mark.parametrize(
    ("typed", "said"),
    [
        ("thruput:5%", 'unknown figure "thruput": did you mean "throughput"?'),
        ("latency:5%", "the figures are throughput, p50"),
        ("p99", "the limit is missing; write p99:5%"),
        ("p99:5", "a percentage is needed, such as p99:5%"),
        ("p99:0%", "has to be above 0"),
        ("p99:-5%", "a percentage is needed"),
        ("p99:5000%", "at most 1,000"),
        ("stall:500", "a time with its unit is needed, such as stall:500ms"),
        ("errors:3", "a percentage is needed, such as errors:0.1%"),
        ("", 'unknown figure ""'),
    ],
)
def test_what_makes_no_sense_is_refused_with_an_example(typed: str, said: str) -> None:
    with pytest.raises(ConfigError) as refused:
        parse_threshold(typed)
    assert said in str(refused.value)


def test_one_limit_for_each_figure_and_five_in_all() -> None:
    with pytest.raises(ConfigError, match="has a limit already: p99:5%"):
        parse_thresholds(("p99:5%", "p99:10%"))
    assert len(parse_thresholds(("put.p99:5%", "get.p99:10%"))) == 2
    five = ("throughput:5%", "p50:5%", "p90:5%", "p99:5%", "p99.9:5%")
    assert len(parse_thresholds((*five, "errors:0"))) == 6
    with pytest.raises(ConfigError, match="at most 5 figures"):
        parse_thresholds((*five, "server-cpu:5%"))
