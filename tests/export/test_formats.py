"""What other tools get: each format read by its own tool where that is at hand, else by its rules."""

import csv
import io
import json
import os
import shutil
import subprocess
import sys
from datetime import datetime
from pathlib import Path
from typing import Any

import pytest

from kvbench.artifact.errors import ArtifactError
from kvbench.artifact.reader import read
from kvbench.cli import main
from kvbench.compare import metrics
from kvbench.compare.comparison import of_summary
from kvbench.export.formats import FORMATS, only
from kvbench.export.runs import open_history
from kvbench.export.table import csv_of
from kvbench.ops.results import RESPONSE
from kvbench.stats import histograms, percentiles
from tests.report import results
from tests.report.test_pods import placed

BENCHSTAT = "golang.org/x/perf/cmd/benchstat@v0.0.0-20260929162123-406019bb8b68"


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return results.write(tmp_path_factory.mktemp("results") / "result", repeats=6, seconds=2, operations=("put", "get"))


def export(folder: Path, name: str) -> dict[str, str]:
    return FORMATS[name](open_history([folder], pytest.fail))


def median(folder: Path, kind: str, operation: str, metric: metrics.Metric) -> float:
    """What `kvbench compare` would show."""
    comparison = of_summary(json.loads((folder / "summary.json").read_text()))
    (side,) = [side for side in comparison.sides if kind in side.key]
    figure = comparison.figure(side, "measure", operation, metric)
    assert figure is not None
    return figure.median


def test_csv_has_a_row_per_run(folder: Path) -> None:
    rows = list(csv.DictReader(io.StringIO(only(export(folder, "csv"), "csv"))))
    assert [(row["target"], row["repeat"]) for row in rows][:3] == [("etcd", "1"), ("zookeeper", "1"), ("etcd", "2")]
    rates = sorted(float(row["put_throughput_ops_s"]) for row in rows if row["target"] == "etcd")
    assert (rates[2] + rates[3]) / 2 == pytest.approx(median(folder, "etcd", "put", metrics.THROUGHPUT), rel=1e-6)
    assert all(datetime.fromisoformat(row["time"]).tzinfo and row["kvbench_commit"] for row in rows)
    assert all(float(row[name]) > 0 for row in rows for name in ("put_throughput_ops_s", "get_response_time_p50_ns"))


def test_pods_have_a_row_per_moment(folder: Path, tmp_path: Path) -> None:
    assert main(["export", str(placed(tmp_path / "pods")), "--format", "pods-csv"]) == 0
    rows = list(csv.DictReader(io.StringIO((tmp_path / "pods" / "export" / "pods.csv").read_text())))
    assert [(row["artifact"], row["time_s"], row["bound"]) for row in rows[:2]] == [
        ("etcd-1", "0.0", "0"), ("etcd-1", "1.0", "200"),
    ]  # fmt: skip
    assert rows[1]["cpu_requested_p25"] == "0.08" and rows[-1]["target"] == "zookeeper"
    with pytest.raises(ArtifactError, match="recorded any pods"):
        export(folder, "pods-csv")


def test_what_a_pod_costs_is_exported(tmp_path: Path) -> None:
    folder = placed(tmp_path / "pods")
    texts = {
        "benchfmt": " pod-cpu-ns", "openmetrics": "kvbench_pod_cpu_seconds{",
        "github-action-benchmark": "measure pod-cpu (etcd",
    }  # fmt: skip
    for name, text in texts.items():
        assert any(text in content for content in export(folder, name).values()), name


@pytest.mark.parametrize("text", ["=1+1", "+cmd", "-2", "@SUM(A1)", "\t=1", "\r\n=1", " =1", '="a",b'])
def test_texts_of_users_never_become_formulas(folder: Path, text: str) -> None:
    history = open_history([folder / "etcd-1"], pytest.fail)
    history[0].manifest["workload"] = {"name": text}
    row = next(iter(csv.DictReader(io.StringIO(csv_of(history)))))
    assert row["workload"][0] == "'" and not any(each < " " for each in row["workload"])


def test_hgrm_has_the_same_steps_in_all_files(folder: Path) -> None:
    files = export(folder, "hgrm")
    assert len(files) == 6 * 2 * 2 and "etcd-1-measure-put.hgrm" in files
    tables = {name: [line.split() for line in text.splitlines()[2:] if line[0] != "#"] for name, text in files.items()}
    steps = [row[1] for row in tables["etcd-1-measure-put.hgrm"]]
    assert all([row[1] for row in table] == steps for table in tables.values())
    lines = files["etcd-1-measure-put.hgrm"].splitlines()
    assert lines[0].split() == ["Value", "Percentile", "TotalCount", "1/(1-Percentile)"] and lines[1] == ""
    assert steps[-1] == "1.000000000000" and len(tables["etcd-1-measure-put.hgrm"][-1]) == 3
    result = read(folder / "etcd-1").phases["measure"]
    numbers, counts = histograms.of(result.histograms, RESPONSE, 0)
    half = next(row for row in tables["etcd-1-measure-put.hgrm"] if row[1] == "0.500000000000")
    assert float(half[0]) == pytest.approx(percentiles.value_at(numbers, counts, 500_000) / 1e6, abs=1e-3)
    assert int(tables["etcd-1-measure-put.hgrm"][-1][2]) == counts.sum()


def test_benchfmt_keeps_to_its_grammar(folder: Path) -> None:
    lines = only(export(folder, "benchfmt"), "benchfmt").splitlines()
    assert "Unit p99-ns better=lower" in lines and "Unit ops/s better=higher" in lines
    found = [line.split() for line in lines if line.startswith("Benchmark")]
    assert len(found) == 6 * 2 * 2
    assert found[0][0] == "BenchmarkPut/target=etcd@3.7.3/phase=measure/operation=put"
    # Name and iterations, then pairs of value and unit.
    assert all(len(line) % 2 == 0 and line[1] == "1" and float(line[2]) > 0 for line in found)


@pytest.mark.slow
@pytest.mark.skipif(shutil.which("go") is None, reason="benchstat is built with Go, which is not on PATH")
def test_benchstat_reads_it(folder: Path, tmp_path: Path) -> None:
    path = tmp_path / "benchmark.txt"
    path.write_text(only(export(folder, "benchfmt"), "benchfmt"))
    built = subprocess.run(
        ["go", "install", BENCHSTAT], env={**os.environ, "GOBIN": str(tmp_path)}, capture_output=True, text=True
    )
    if built.returncode:
        pytest.skip(f"benchstat cannot be built here: {built.stderr.splitlines()[-1]}")
    command = [str(tmp_path / "benchstat"), "-row", "/operation", "-col", "/target", str(path)]
    found = subprocess.run(command, capture_output=True, text=True, check=True)
    assert "etcd@3.7.3" in found.stdout and "vs base" in found.stdout and "ops/s" in found.stdout
    assert found.stderr == ""


def test_pytest_benchmark_compares_it(folder: Path, tmp_path: Path) -> None:
    path = tmp_path / "0001_kvbench.json"
    path.write_text(only(export(folder, "pytest-benchmark"), "pytest-benchmark"))
    shown = ["--group-by=group", "--columns=median,ops"]
    command = [sys.executable, "-m", "pytest_benchmark", "compare", str(path), *shown]
    found = subprocess.run(command, capture_output=True, text=True, check=True, cwd=tmp_path)
    assert "measure put time per request" in found.stdout and "etcd (3.7.3)" in found.stdout
    (benchmark,) = [
        each for each in json.loads(path.read_text())["benchmarks"]
        if each["name"] == "measure put time per request[etcd (3.7.3)]"
    ]  # fmt: skip
    assert benchmark["stats"]["rounds"] == 6
    rate = median(folder, "etcd", "put", metrics.THROUGHPUT)
    assert 1 / benchmark["stats"]["median"] == pytest.approx(rate, rel=1e-3)


def test_github_action_benchmark_gets_two_files(folder: Path) -> None:
    files = {name: json.loads(text) for name, text in export(folder, "github-action-benchmark").items()}
    assert list(files) == ["smaller-is-better.json", "bigger-is-better.json"]
    for entries in files.values():
        assert entries and len({each["name"] for each in entries}) == len(entries)
        for each in entries:
            assert set(each) <= {"name", "value", "unit", "range", "extra"}
            assert isinstance(each.pop("value"), float) and all(isinstance(text, str) for text in each.values())
    assert all("throughput" in each["name"] for each in files["bigger-is-better.json"])


def test_openmetrics_is_read_by_prometheus(folder: Path) -> None:
    parser = pytest.importorskip("prometheus_client.openmetrics.parser", reason="prometheus-client is not installed")
    families = list(parser.text_string_to_metric_families(only(export(folder, "openmetrics"), "openmetrics")))
    assert {family.type for family in families} == {"gauge"}
    wanted = {"target": "etcd (3.7.3)", "operation": "put", "percentile": "p99"}
    samples = [sample for family in families for sample in family.samples]
    (p99,) = [sample.value for sample in samples if wanted.items() <= sample.labels.items()]
    assert p99 * 1e9 == pytest.approx(median(folder, "etcd", "put", metrics.P99), rel=1e-6)


@pytest.mark.parametrize("name", [name for name in FORMATS if name != "pods-csv"])
def test_each_format_is_written_by_the_command(folder: Path, tmp_path: Path, name: str, capsys: Any) -> None:
    assert main(["export", str(folder), "--format", name, "--out", str(tmp_path / "out")]) == 0
    written = [Path(line) for line in capsys.readouterr().out.splitlines()]
    assert written and all(path.parent == tmp_path / "out" and path.stat().st_size for path in written)


def test_the_text_itself_goes_to_standard_output(folder: Path, capsys: Any) -> None:
    assert main(["export", str(folder), "--format", "benchfmt", "--out", "-"]) == 0
    assert capsys.readouterr().out.startswith("workload: put\n")
    assert main(["export", str(folder), "--format", "hgrm", "--out", "-"]) == 2
    assert "which standard output cannot keep apart" in capsys.readouterr().err


def test_runs_without_a_success_are_refused(tmp_path: Path) -> None:
    results.write(tmp_path / "result", kinds=("etcd",), phases=(), seconds=2)
    with pytest.raises(ArtifactError, match="holds no run with a request that succeeded"):
        export(tmp_path / "result", "csv")
