"""Pages of what a CI leaves: a gate, two gates, a history."""

from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from kvbench.cli import main
from kvbench.compare.folders import read_folders
from kvbench.report import series
from kvbench.report.blocks import Picture
from kvbench.report.charts import resources
from kvbench.report.figure import CLIENT, Figure
from kvbench.report.page import page_of
from kvbench.report.trend import page_of_trend
from kvbench.report.views import open_results
from tests.compare import histories


def test_a_gates_page_begins_with_its_verdict(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (folder,) = histories.write(tmp_path, 1, slower_from=1)
    main(["gate", "--baseline", str(folder), "--candidate", str(folder), "--fail", "p50:10%", "--json"])
    (folder / "gate.json").write_text(capsys.readouterr().out)
    page = page_of(open_results([folder]))
    assert page.question == "Is change (011aaaaaaa) worse than main (010aaaaaaa)?"
    assert page.answer.startswith("Inconclusive: p50 2.")
    assert "up to +10 %" in str(page.sections[0]) and histories.commit(1, 1) in str(page.sections[0])
    (folder / "gate.json").write_text("{}")
    assert "gate.json is damaged" in page_of(open_results([folder])).notes[0]


def test_two_folders_called_gate_are_told_apart_and_not_paired(tmp_path: Path) -> None:
    view = open_results(histories.write(tmp_path, 2, slower_from=2))
    assert [target.label for target in view.targets][::2] == [f"main (0{day}0aaaaaaa) ({day}/gate)" for day in (1, 2)]
    assert "ratios between results are not paired" in page_of(view).sure


def test_under_alternating_load_the_clients_cpu_is_that_of_its_own_turns(tmp_path: Path) -> None:
    run = histories.write(tmp_path, 1, slower_from=9)[0] / "r01-main"
    histories.edit(run, takes_turns_with="change")
    view = open_results([run])
    chart, entry = resources(view), view.phases()[0].entry
    assert chart is not None
    (client,) = [trace for panel in chart.panels for trace in panel.traces if trace.place == CLIENT]
    cores = entry["client"]["cpu_ns_per_request"] * entry["operations"]["put"]["throughput_ops_s"] / 1e9
    assert client.ys.tolist() == pytest.approx([cores] * 2)


def test_turns_that_outlast_their_second_are_drawn_as_rates(tmp_path: Path) -> None:
    folder = histories.write(tmp_path, 1, slower_from=9)[0] / "r01-main"
    histories.edit(folder, takes_turns_with="change")
    (run,) = open_results([folder]).targets[0].runs
    result = replace(run.phases[0].result, completed=np.array([[900], [600]]), duration_ns=3 * 10**9)
    assert series.successes(run, replace(run.phases[0], result=result)).tolist() == [600, 400]


def test_many_results_are_a_line_per_target(tmp_path: Path) -> None:
    folders = histories.write(tmp_path, 6, slower_from=5)
    histories.edit(folders[2] / "r01-change", None, **histories.REFUSED)
    histories.edit(folders[3] / "r01-main", machine={"cpus": 64})
    page = page_of_trend(read_folders(folders[::-1]))
    (picture,) = page.sections[0].blocks
    assert isinstance(picture, Picture) and isinstance(picture.chart, Figure)
    panel = picture.chart.panels[0]
    assert panel.x.labels[-1] == "2026-01-06\n061aaaaaaa"
    assert [(trace.name, int((trace.ys > 0).sum())) for trace in panel.traces] == [("main", 6), ("change", 5)]
    assert "3/gate/r01-change does not count" in page.notes[0] and "(cores: 2 and 64): 4/gate" in page.notes[1]
    assert "main 2,940 → 2,940 requests/s (0.0 %); change 2,940 → 970 requests/s" in page.answer
