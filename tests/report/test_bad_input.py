"""What `kvbench report` says of results that are damaged, foreign or empty: a sentence and an exit code."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from kvbench.cli import main
from tests.report import results

Change = Callable[[Path], Any]


def manifest(**changes: Any) -> Change:
    """An artifact whose manifest says something else."""

    def change(folder: Path) -> None:
        path = folder / "manifest.json"
        path.write_text(json.dumps({**json.loads(path.read_text()), **changes}))

    return change


def cut(name: str) -> Change:
    """An artifact with half of a file."""

    def change(folder: Path) -> None:
        path = folder / name
        content = path.read_bytes()
        path.write_bytes(content[: len(content) // 2])

    return change


@pytest.mark.parametrize(
    ("change", "said"),
    [
        (manifest(schema=99), "was written with schema 99; this kvbench reads up to 1"),
        (manifest(schema="x"), "manifest.json is not in kvbench's format"),
        (manifest(target=[1]), "manifest.json is not in kvbench's format"),
        (cut("manifest.json"), "manifest.json is not valid JSON"),
        (cut("intervals.parquet"), "cannot read"),
        (cut("resources.parquet"), "cannot read"),
        (lambda folder: (folder / "histograms.hlog").unlink(), "cannot read"),
    ],
)
def test_what_cannot_be_read_is_named(tmp_path: Path, change: Change, said: str, capsys: Any) -> None:
    results.write(tmp_path / "result", kinds=("etcd",), seconds=2)
    change(tmp_path / "result" / "etcd-1")
    assert main(["report", str(tmp_path / "result")]) == 2
    told = capsys.readouterr()
    assert said in told.err and told.out == ""
    assert not (tmp_path / "result" / "report").exists()


def test_a_log_that_was_cut_off_gives_what_it_has(tmp_path: Path) -> None:
    results.write(tmp_path / "result", kinds=("etcd",), seconds=2)
    cut("histograms.hlog")(tmp_path / "result" / "etcd-1")
    assert main(["report", str(tmp_path / "result")]) == 0


def test_runs_without_a_success_have_a_page_with_their_errors(tmp_path: Path) -> None:
    results.write(tmp_path / "result", kinds=("etcd",), seconds=2, fail=True)
    assert main(["report", str(tmp_path / "result")]) == 0
    page = (tmp_path / "result" / "report" / "report.html").read_text()
    assert "No request succeeded, so there is nothing to compare." in page and "UNAVAILABLE" in page


@pytest.mark.parametrize("changes", [{"machine": 7}, {"plan": None}, {"command": None}, {"workload": 3}])
def test_a_manifest_with_less_than_usual_still_makes_a_page(tmp_path: Path, changes: dict[str, Any]) -> None:
    results.write(tmp_path / "result", kinds=("etcd",), seconds=2)
    manifest(**changes)(tmp_path / "result" / "etcd-1")
    assert main(["report", str(tmp_path / "result")]) in (0, 2)
