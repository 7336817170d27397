"""Runs that do not count: gate refuses them, export leaves them out, compare and report mark them."""

import json
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from kvbench.cli import main
from kvbench.report.page import page_of
from kvbench.report.views import open_results
from tests.compare.histories import REFUSED, edit
from tests.report import results
from tests.report.test_bad_input import cut

Capture = pytest.CaptureFixture[str]


def gate(folder: Path) -> int:
    return main(["gate", "--baseline", str(folder), "--candidate", str(folder), "--fail", "memory:5%"])


def only_errors(run: Path) -> None:
    shutil.rmtree(run)
    results.write(run.parent, kinds=("etcd",), seconds=2, fail=True)


@pytest.mark.parametrize(
    ("spoil", "reason", "has_figures"),
    [
        (lambda run: edit(run, None, **REFUSED), "NOSPACE", True),
        (lambda run: edit(run, exit_code=3), "exit code 3", True),
        (only_errors, "no request succeeded", True),
        (cut("histograms.hlog"), "files are damaged", True),
        (cut("intervals.parquet"), "cannot read", False),
        (lambda run: (run / "manifest.json").unlink(), "no manifest.json", False),
    ],
)
def test_every_command_follows_the_same_rule(
    spoil: Callable[[Path], None], reason: str, has_figures: bool, tmp_path: Path, capsys: Capture
) -> None:
    folder = results.write(tmp_path / "runs", seconds=2)
    spoil(folder / "etcd-1")

    assert gate(folder) == 4
    assert reason in capsys.readouterr().err

    assert main(["export", str(folder), "--format", "benchfmt", "--out", "-"]) == 0
    out, err = capsys.readouterr()
    assert "target=zookeeper" in out and "target=etcd" not in out and "etcd-1 does not count" in err and reason in err

    assert main(["compare", str(folder), "--json"]) == 0
    found = json.loads(capsys.readouterr().out)
    assert reason in found["invalid_runs"][0]["reason"] and not any(each["ratio"] for each in found["figures"])
    assert all(each["counts"] == each["side"].startswith("zookeeper") for each in found["figures"])

    page = page_of(open_results([folder]))
    assert reason in page.notes[0] and page.answer.startswith("zookeeper")
    assert ("etcd 3.7.3 does not count" in page.answer) == has_figures


def test_compare_marks_each_figure_and_repeats_the_warnings(tmp_path: Path, capsys: Capture) -> None:
    folder = results.write(tmp_path / "runs", repeats=2, seconds=3)
    edit(folder / "etcd-2", None, **REFUSED)
    assert main(["compare", str(folder)]) == 0
    out = capsys.readouterr().out
    assert out.count("etcd (3.7.3) (1 of 2 runs not counted)") == 9 and "(1 pair: too few" in out
    assert "warning: zookeeper (3.9.5): put: " in out and "failed requests" in out


def test_a_gate_leaves_out_the_pair_that_was_interrupted(tmp_path: Path, capsys: Capture) -> None:
    folder = results.write(tmp_path / "runs", repeats=2, seconds=3)
    edit(folder / "etcd-2", exit_code=130)
    assert gate(folder) == 5
    out = capsys.readouterr().out
    assert "there is 1 pair" in out and "interrupted: etcd-2" in out and "warning: candidate: put: " in out
