"""Exports of several results, and of one target given twice."""

import csv
import io
import json
import subprocess
import sys
from pathlib import Path

import pytest

from kvbench.cli import main
from kvbench.compare.history import Result
from kvbench.compare.identity import server_commit
from kvbench.export.formats import FORMATS
from kvbench.export.runs import open_history
from tests.compare import histories

OTAVA = "apache-otava==0.8.0"


@pytest.fixture(scope="module")
def history(tmp_path_factory: pytest.TempPathFactory) -> list[Result]:
    return open_history(histories.write(tmp_path_factory.mktemp("days"), 3, slower_from=3)[::-1], pytest.fail)


def rows_of(text: str) -> list[dict[str, str]]:
    return list(csv.DictReader(io.StringIO(text)))


def test_rows_are_in_order_of_time_and_name_both_commits(history: list[Result]) -> None:
    rows = rows_of(FORMATS["csv"](history)["runs.csv"])
    expected = [(f"{day}/gate", histories.commit(day, side)) for day in (1, 2, 3) for side in (0, 1)]
    assert [(row["result"], row["commit"]) for row in rows] == expected
    assert {row["kvbench_commit"] for row in rows} == {"0123456789abcdef"}


@pytest.mark.parametrize(
    ("target", "commit"),
    [
        ({"kind": "raft"}, "own"),
        ({"kind": "raft", "source": "binary="}, ""),
        ({"kind": "raft", "local": False}, ""),
        ({"kind": "etcd", "version": "3.7.3-0123456789"}, "0123456789"),
        ({"kind": "etcd", "build": ["Git SHA: 507c0de"]}, "507c0de"),
        ({"kind": "etcd", "build": ["Git SHA: Not provided"]}, ""),
    ],
)
def test_only_the_built_in_store_has_the_commit_of_kvbench(target: dict[str, object], commit: str) -> None:
    assert server_commit({"commit": "own", "target": target}) == commit


def test_a_series_keeps_its_name_from_commit_to_commit(history: list[Result]) -> None:
    files = FORMATS["github-action-benchmark"](history)
    names = [[each["name"] for each in json.loads(text)] for name, text in files.items() if "bigger" in name]
    assert names == [["put measure put throughput (main)", "put measure put throughput (change)"]] * 3


def test_the_same_target_on_both_sides_makes_two_series(tmp_path: Path) -> None:
    folders = histories.write(tmp_path, 2, slower_from=9)
    for run in tmp_path.glob("*/gate/*"):
        histories.edit(run, {"text": "etcd"})
    history = open_history(folders, pytest.fail)
    lines = FORMATS["openmetrics"](history)["metrics.prom"].splitlines()
    series = [line.rpartition(" ")[0] for line in lines if line.startswith("kvbench_throughput")]
    assert len(set(series)) == 4
    assert "target=etcd_#2/" in FORMATS["benchfmt"](history)["benchmark.txt"]
    for text in FORMATS["pytest-benchmark"](history).values():
        names = [each["fullname"] for each in json.loads(text)["benchmarks"]]
        assert len(set(names)) == len(names)


def test_files_for_otava_have_no_gaps(history: list[Result]) -> None:
    tables = {name: rows_of(text) for name, text in FORMATS["otava"](history).items() if name.endswith(".csv")}
    assert {name: len(rows) for name, rows in tables.items()} == {
        "put.main.measure.csv": 3, "put.change.measure.csv": 3, "put.change.measure.put_response_time_p99_ns.csv": 2,
    }  # fmt: skip
    assert all(all(row.values()) for rows in tables.values() for row in rows)


@pytest.mark.slow
@pytest.mark.long
def test_otava_finds_the_commit_that_was_slower(tmp_path: Path) -> None:
    """Apache Otava wants another NumPy than kvbench, so it gets an environment of its own."""
    subprocess.run([sys.executable, "-m", "venv", str(tmp_path / "venv")], check=True)
    install = [str(tmp_path / "venv/bin/pip"), "install", "--quiet", "--no-compile", OTAVA]
    got = subprocess.run(install, capture_output=True, text=True)
    if got.returncode:
        pytest.skip(f"{OTAVA} cannot be installed here: {got.stderr.strip().splitlines()[-1]}")
    folders = histories.write(tmp_path, 30, slower_from=20)
    assert main(["export", *map(str, folders), "--format", "otava", "--out", str(tmp_path)]) == 0
    command = ["venv/bin/otava", "analyze", "all", "--since", "2020-01-01", "--output", "json"]
    done = subprocess.run([*command, "--config-file", "otava.yaml"], cwd=tmp_path, capture_output=True, text=True)
    assert done.returncode == 0 and "ERROR" not in done.stderr, done.stderr
    found = {name: changes for line in done.stdout.splitlines() for name, changes in json.loads(line).items()}
    assert [each["attributes"]["commit"] for each in found["put.change.measure"]] == [histories.commit(20, 1)]
    assert found["put.main.measure"] == []
