"""Figures and ratios of sides, and that everybody who shows them shows the same."""

import io
from pathlib import Path

import pytest
from rich.console import Console

from kvbench.artifact.reader import read_result
from kvbench.compare import metrics, ratio_text
from kvbench.compare.comparison import Comparison, of_summary
from kvbench.report import tables, views
from kvbench.run import results as terminal
from tests.compare.entries import entry, with_p99
from tests.report import results


def comparison_of(*entries: dict[str, object]) -> Comparison:
    return of_summary({"workload": "put", "runs": list(entries)})


def test_a_repeat_whose_p99_is_no_fact_counts_in_no_ratio() -> None:
    runs = [
        with_p99(entry("etcd", 1, 100.0), 10), with_p99(entry("raft", 1, 100.0), 20),
        with_p99(entry("etcd", 2, 100.0), 10), with_p99(entry("raft", 2, 100.0), 900, ("p99",)),
        with_p99(entry("etcd", 3, 100.0), 10), with_p99(entry("raft", 3, 100.0), 20),
    ]  # fmt: skip
    found = comparison_of(*runs)
    ratio = found.compared(found.sides[1], "measure", "put", metrics.P99).ratio
    assert ratio is not None and ratio.estimate == pytest.approx(2.0) and ratio.pairs == 2
    figure = found.figure(found.sides[1], "measure", "put", metrics.P99)
    assert figure is not None and (figure.runs, figure.is_doubtful) == (3, True)
    assert "(3 pairs: too few for a confidence interval; p99: 2 pairs: too few" in ratio_text.sentences(found)[0]


def test_memory_is_the_sum_of_all_members_and_unknown_when_one_is() -> None:
    known, remote = entry("etcd", 1, 100.0), entry("raft", 1, 100.0, members=[{"rss_bytes_max": 5}, {"name": "m2"}])
    found = comparison_of(known, remote)
    figures = [found.figure(side, "measure", "put", metrics.MEMORY) for side in found.sides]
    assert figures[0] is not None and figures[0].median == 8 << 20 and figures[1] is None


def test_server_cpu_is_per_request_and_events_of_watches_are_none() -> None:
    run = entry("etcd", 1, 1000.0)
    run["operations"]["watch"] = {**run["operations"]["put"], "completed": 10**6}
    assert metrics.SERVER_CPU.read(run, "put") == pytest.approx(0.03e9 / 1000)


def test_of_two_zeros_there_is_no_ratio_and_nothing_to_explain() -> None:
    scheduling = {"conflicts": 0, "decision_ns": 1500.0}
    found = comparison_of(*(entry(name, 1, 100.0, scheduling=scheduling) for name in ("etcd", "raft")))
    conflicts = found.compared(found.sides[1], "measure", "put", metrics.CONFLICTS)
    assert (conflicts.ratio, conflicts.why_not, ratio_text.cell(conflicts)) == (None, "", "–")  # noqa: RUF001
    ratio = found.compared(found.sides[1], "measure", "put", metrics.DECISION).ratio
    assert ratio is not None and ratio.estimate == 1.0 and metrics.DECISION.shown(1500.0) == "1.50"


def test_pods_have_titles_of_their_own() -> None:
    assert metrics.THROUGHPUT.titled("pod") == "throughput (pods / s)"
    assert metrics.P99.titled("pod") == "creation to bound p99 (ms)"
    assert metrics.P99.titled("put") == "response time p99 (ms)"
    assert metrics.MEMORY.titled("pod") == metrics.MEMORY.title


def test_runs_that_were_not_made_in_pairs_have_a_ratio_without_an_interval() -> None:
    first = [entry("etcd", n, 100.0) for n in range(1, 8)]
    found = comparison_of(*first, *(entry("raft", n, 150.0) for n in range(11, 18)))
    compared = found.compared(found.sides[1], "measure", "put", metrics.THROUGHPUT)
    assert compared.ratio is not None and (compared.ratio.estimate, compared.ratio.interval) == (1.5, None)
    assert ratio_text.cell(compared) == "1.50 x (not in pairs)"


def test_terminal_and_page_say_the_same(tmp_path: Path) -> None:
    results.write(tmp_path / "result", repeats=5, seconds=4)
    result = read_result(tmp_path / "result")
    stream = io.StringIO()
    terminal.show(result.summary, Console(file=stream, width=1000))
    table = tables.side_by_side(views.open_results([tmp_path / "result"]))
    assert table is not None
    names = [column.name for column in table.columns]
    for name in ("throughput", "p99"):
        ratio = table.rows[1][names.index(name)].lines[-1]
        assert " to " in ratio and ratio.replace(" x (", " times (") in stream.getvalue()
