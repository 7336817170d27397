"""Stored results side by side: what can be compared, and what is refused."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from kvbench.artifact.errors import ArtifactError
from kvbench.cli import main
from kvbench.compare import metrics
from kvbench.compare.comparison import Comparison
from kvbench.compare.folders import check_alike, check_success, of_runs, read_folders
from tests.report import results


def comparison_of(folders: list[Path]) -> Comparison:
    runs = read_folders(folders)
    check_success(runs)
    check_alike(runs)
    return of_runs(runs)


def change(folder: Path, edit: Callable[[dict[str, Any]], object]) -> Path:
    for path in folder.glob("*/manifest.json"):
        manifest = json.loads(path.read_text())
        edit(manifest)
        path.write_text(json.dumps(manifest))
    return folder


def test_runs_of_one_command_are_pairs_and_those_of_two_are_not(tmp_path: Path) -> None:
    first = results.write(tmp_path / "a", repeats=5, seconds=3)
    second = results.write(tmp_path / "b", repeats=5, seconds=3, kinds=("etcd",))
    found = comparison_of([first, second])
    assert [side.name for side in found.sides] == ["a: etcd (3.7.3)", "a: zookeeper (3.9.5)", "b: etcd (3.7.3)"]
    ratios = [found.compared(side, "measure", "put", metrics.THROUGHPUT).ratio for side in found.sides[1:]]
    assert ratios[0] is not None and ratios[0].pairs == 5 and ratios[0].interval is not None
    assert ratios[1] is not None and (ratios[1].pairs, ratios[1].interval) == (0, None)
    assert ratios[1].estimate == pytest.approx(1.0)


def test_single_runs_of_one_command_stay_pairs_and_count_once(tmp_path: Path) -> None:
    folder = results.write(tmp_path / "a", seconds=3)
    found = comparison_of([folder / "zookeeper-1", folder / "etcd-1", folder])
    assert [len(side.runs) for side in found.sides] == [1, 1]
    ratio = found.compared(found.sides[1], "measure", "put", metrics.THROUGHPUT).ratio
    assert ratio is not None and ratio.pairs == 1


@pytest.mark.parametrize(
    ("edit", "difference"),
    [
        (lambda m: m["machine"].update(cpu_model="Other CPU"), "processor: Example CPU and Other CPU"),
        (lambda m: m["machine"].update(cpus=64), "cores: 2 and 64"),
        (lambda m: m["machine"].update(memory_bytes=4 << 30), "memory: 24.0 and 4.0 GiB"),
        (lambda m: m["plan"].update(clients=7), "clients: 1000 and 7"),
        (lambda m: m["plan"]["keys"].update(count=5), "keys.count: 1000000 and 5"),
        (lambda m: m["workload"].update(name="get"), "workload: put and get"),
    ],
)
def test_unlike_results_are_refused_with_the_difference(
    tmp_path: Path, edit: Callable[[dict[str, Any]], object], difference: str
) -> None:
    first = results.write(tmp_path / "a", seconds=1, kinds=("etcd",))
    second = change(results.write(tmp_path / "b", seconds=1, kinds=("etcd",)), edit)
    with pytest.raises(ArtifactError, match="cannot be compared: ") as refused:
        comparison_of([first, second])
    assert str(refused.value).endswith(difference)


def test_seeds_and_slightly_less_memory_make_no_difference(tmp_path: Path) -> None:
    first = results.write(tmp_path / "a", seconds=1, kinds=("etcd",))
    second = results.write(tmp_path / "b", seconds=1, kinds=("etcd",))
    change(second, lambda m: (m["plan"].update(seed=9), m["machine"].update(memory_bytes=(24 << 30) - 5)))
    assert len(comparison_of([first, second]).sides) == 2


def test_the_command_prints_tables_or_json_and_refuses_what_is_none(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    folder = results.write(tmp_path / "a", repeats=5, seconds=3)
    assert main(["compare", str(folder)]) == 0
    shown = capsys.readouterr().out
    assert "1 (reference)" in shown and "5 pairs, 90 % intervals" in shown
    assert main(["compare", str(folder), "--json"]) == 0
    figures = json.loads(capsys.readouterr().out)["figures"]
    ratios = {each["metric"]: each["ratio"] for each in figures if each["side"].startswith("zookeeper")}
    assert ratios["throughput"]["low"] < ratios["throughput"]["estimate"] < 1
    (folder / "etcd-1" / "manifest.json").write_text('{"schema": 99}')
    assert main(["compare", str(folder)]) == 2
    assert "was written with schema 99; this kvbench reads up to 1" in capsys.readouterr().err
    assert main(["compare", str(tmp_path)]) == 2
    assert "holds no kvbench results" in capsys.readouterr().err


def test_a_run_without_a_success_is_nothing_to_compare(tmp_path: Path) -> None:
    folder = results.write(tmp_path / "a", seconds=1, kinds=("etcd",), phases=())
    with pytest.raises(ArtifactError, match="no run with a request that succeeded"):
        comparison_of([folder])
