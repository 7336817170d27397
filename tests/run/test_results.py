"""What `kvbench run` prints of a summary."""

import io
import re
from typing import Any

import pytest
from rich.console import Console

from kvbench.compare.comparison import of_summary
from kvbench.run import results
from tests.compare.entries import entry, with_p99
from tests.compare.test_fault_costs import cost, met


def shown(entries: list[dict[str, Any]], width: int = 160) -> str:
    stream = io.StringIO()
    results.show({"workload": "put", "runs": entries}, Console(file=stream, width=width))
    return stream.getvalue()


def test_the_table_has_a_line_per_target_and_says_what_limited_it() -> None:
    text = shown([entry("zookeeper", 1, 1000.0), entry("etcd", 1, 2000.0)])
    lines = [line.split() for line in text.splitlines()]
    row = next(line for line in lines if line[:2] == ["etcd", "(1.2.3)"])
    assert row[2:] == ["put", "2,000", "1", "ms", "4", "ms", "5", "ms", "2", "4.32", "µs", "8", "MiB", "server-bound"]
    assert "etcd (1.2.3), measure: server-bound: each load thread waited" in text
    assert "put: etcd (1.2.3) has 2.00 times the throughput and 1.00 times the p99 response time of zookeeper" in text
    assert "of zookeeper (1.2.3) (1 pair: too few for a confidence interval)" in text
    assert text.count("warning: ") == 1 and "warning: all 2 results: 2 failed" in text


def test_targets_stand_in_the_order_in_which_they_were_given() -> None:
    text = shown([entry(name, 1, 1000.0) for name in ("zookeeper", "raft", "etcd")])
    assert text.index("zookeeper") < text.index("raft") < text.index("etcd")


def test_repeats_are_paired_and_get_an_interval() -> None:
    rates = [(1000.0, 2000.0), (900.0, 1900.0), (1100.0, 2100.0), (500.0, 1000.0), (700.0, 1400.0)]
    runs = [entry(name, n, pair[i]) for n, pair in enumerate(rates, 1) for i, name in enumerate(("etcd", "zookeeper"))]
    text = shown(runs)
    assert "medians of 5" in text and "5 pairs, 90 % intervals" in text
    low, high = re.search(r"2\.00 times \((1\.\d\d) to (2\.\d\d)\) the throughput", text).groups()  # type: ignore[union-attr]
    assert (low, high) == ("1.91", "2.11")


@pytest.mark.parametrize("width", [80, 100, 120, 160])
def test_no_console_is_too_narrow_for_the_numbers(width: int) -> None:
    runs = [entry("etcd", 1, 1_234_567.0), entry("zookeeper://first.example:2181,second.example:2181", 1, 1000.0)]
    text = shown(runs, width)
    table = text[: text.index("etcd (1.2.3), measure")]
    assert all(len(line.rstrip()) <= width for line in table.splitlines())
    for whole in ("1,234,567", "8 MiB", "4.32 µs", "server-bound", "p99.9"):
        assert whole in table
    assert "…" not in table and ("verdict" in table.splitlines()[2]) == (width >= 120)


def test_percentiles_with_too_few_values_beyond_them_are_marked_and_not_compared() -> None:
    thin = with_p99(entry("etcd", 1, 2000.0), 4_000_000, ("p99", "p999"))
    text = shown([thin, entry("zookeeper", 1, 1000.0)])
    assert "1 ms   4 ms ?   5 ms ?" in re.sub(r"  +", "   ", text)
    assert "zookeeper (1.2.3) has 0.50 times the throughput of etcd" in text and "p99 response time" not in text


def test_warnings_that_differ_in_numbers_only_stand_once() -> None:
    busy = ["the machine was 97 % busy", "the machine was 99.5 % busy", "2 of 5 seconds had no success"]
    runs = [entry("etcd", n, 9.0, warnings=[warning]) for n, warning in enumerate(busy, 1)]
    assert results.warnings(of_summary({"workload": "put", "runs": runs})) == [
        "etcd (1.2.3) (2 of 3 results): the machine was 97 to 99.5 % busy",
        "etcd (1.2.3), measure, run 3: 2 of 5 seconds had no success",
    ]


def test_phases_are_told_in_the_order_they_had() -> None:
    runs = [entry("etcd", 1, 9.0, phase=phase) for phase in ("rate-1000", "rate-2000", "rate-16000")]
    said = results.limits(of_summary({"workload": "put", "runs": runs}))
    assert [line.split(":")[0] for line in said] == [
        "etcd (1.2.3), rate-1000", "etcd (1.2.3), rate-2000", "etcd (1.2.3), rate-16000"
    ]  # fmt: skip


def test_what_belongs_to_the_whole_run_stands_once_beside_its_operations() -> None:
    run = entry("etcd", 1, 2000.0)
    run["operations"]["get"] = {**run["operations"]["put"], "throughput_ops_s": 3000.0}
    lines = [line.split() for line in shown([run]).splitlines() if "ms" in line]
    assert [line[0] for line in lines] == ["etcd", "get"]
    assert "server-bound" in lines[0] and "server-bound" not in lines[1] and "3,000" in lines[1]


def test_reads_that_found_no_key_have_a_column_where_there_are_any() -> None:
    run = entry("etcd", 1, 2000.0)
    assert results.NOT_FOUND not in shown([run])
    run["operations"]["get"] = {**run["operations"]["put"], "missing": 1234}
    put, get = (line.split() for line in shown([run]).splitlines() if " ms " in line)
    assert results.NOT_FOUND in shown([run])
    assert "1,234" in get and "1,234" not in put


def test_each_target_is_compared_with_the_first_and_nothing_answered_gets_dashes() -> None:
    silent = entry("raft", 1, 0.0, members=[], client={"cpu_ns_per_request": None})
    silent["operations"]["put"]["response_time_ns"] = {"count": 0, "p50": 0, "p99": 0, "p999": 0}
    text = shown([entry("etcd", 1, 5.0), entry("zookeeper", 1, 6.0), silent])
    assert text.count(" of etcd (1.2.3) (") == 1 and "zookeeper (1.2.3) has 1.20 times the throughput" in text
    row = next(line.split() for line in text.splitlines() if line.split()[:1] == ["raft"])
    assert row[2:] == ["put", "0", "-", "-", "-", "2", "-", "-", "server-bound"]


def test_markup_in_a_name_stays_text() -> None:
    assert "[red]etcd[/red] (1.2.3)" in shown([entry("[red]etcd[/red]", 1, 5.0)])


def test_a_fault_run_ends_with_its_answer() -> None:
    text = shown([met("etcd", 1, cost(1.4, 12))])
    assert "leader killed: 1.40 s without writes" in text.splitlines()[-1]
    for note in ("does not measure the server's capacity", '"its clients" is'):
        assert note in text and note not in shown([entry("etcd", 1, 1000.0)])
