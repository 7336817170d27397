"""Studies of workloads that place pods: through stores, in memory, and with others beside them."""

import json
from pathlib import Path

import pytest

from kvbench.cli import main
from kvbench.compare.comparison import Comparison, Side
from kvbench.config.source import ConfigError
from kvbench.config.study import load_study
from kvbench.control import memory
from kvbench.run.request import ExitCode
from kvbench.stats.verdict import POD
from kvbench.study import estimates, why
from kvbench.study.findings import Findings, Group
from kvbench.study.plan import StudyPlan, make_plan
from tests.compare.entries import entry

WORKLOAD = """
question = "Where do they go?"
[[nodes]]
count = 9
[[pods]]
count = 70
requests = {cpu = {least = "50m", most = "300m"}}
"""
ENGINES = """
[[variants]]
name = "rescan"
set = ["scheduler.engine=rescan"]
[[variants]]
name = "kvbench"
set = ["scheduler.engine=kvbench"]
"""


def plan(folder: Path, text: str) -> StudyPlan:
    (folder / "pods.toml").write_text(WORKLOAD)
    (folder / "study.toml").write_text(f'question = "What?"\nworkloads = ["./pods.toml"]\n{text}')
    return make_plan(load_study(str(folder)), is_quick=False)


def test_pods_are_what_is_counted(tmp_path: Path) -> None:
    found = plan(tmp_path, f'targets = ["memory", "raft"]\n[main]\nfigure = "p99"\n{ENGINES}')
    main_figure = found.study.main
    assert main_figure is not None and (main_figure.operation, main_figure.compare) == (POD, "variants")
    assert {"decision", "requests", "conflicts", "pod-cpu"} <= {metric.name for metric in found.study.figures}
    engines = [part.workload.placing.options.engine.name for part in found.parts if part.workload.placing]
    assert engines == ["RESCAN", "KVBENCH"] and found.runs == 20
    assert 0 < estimates.run_s(found.cells[0]) < 20 and estimates.disk_bytes(found.cells[0]) == 0


def test_what_stands_beside_the_others_is_run_once(tmp_path: Path) -> None:
    text = f'targets = ["memory"]\nbeside = ["raft", "raft?members=3"]\n[main]\nfigure = "p99"\n{ENGINES}'
    found = plan(tmp_path, text)
    called = [[found.called(cell) for cell in cells] for _, cells in found.blocks(1)]
    engines = ["memory, kvbench", "memory, rescan"]
    assert sorted(called[0]) == [*engines, "raft", "raft?members=3"] and found.runs == 12
    assert all(sorted(block) == engines for block in called[1:])
    assert found.left_out == ()


def test_it_is_left_out_where_it_is_not_installed(tmp_path: Path) -> None:
    found = plan(tmp_path, 'targets = ["memory"]\nbeside = ["etcd?version=3.0.1"]\n[main]\nfigure = "throughput"')
    (why,) = found.left_out
    assert why.startswith("etcd?version=3.0.1 is left out because") and "servers install" in why
    assert [found.called(cell) for cell in found.cells] == ["memory"]


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ('targets = ["raft"]\nbeside = ["raft"]\n[main]\nfigure = "p99"', "among the targets already"),
        ('targets = ["raft"]\nbeside = ["rafft"]\n[main]\nfigure = "p99"', "did you mean 'raft'?"),
        ('targets = ["raft"]\n[main]\nfigure = "p99"\noperation = "put"', 'cannot be "put"'),
        ('targets = ["raft"]\nagainst_itself = true', "cannot take turns"),
    ],
)
def test_what_cannot_be_meant_is_refused(tmp_path: Path, text: str, message: str) -> None:
    with pytest.raises(ConfigError, match=message.replace("?", r"\?")):
        plan(tmp_path, text)


def placed(name: str, rate: float, decision_ns: float, verdict: str) -> Side:
    """Five runs of a side."""
    scheduling = {"decision_ns": decision_ns}
    runs = [entry(name, number, rate, scheduling=scheduling, verdict=verdict) for number in range(1, 6)]
    return Side(name, name, tuple({**run, "operations": {POD: run["operations"]["put"]}} for run in runs))


def test_how_much_shorter_decisions_explain(tmp_path: Path) -> None:
    """1 ms for a pod, of which decisions take half a millisecond less: twice as fast, whatever came of it."""
    found = plan(tmp_path, f'targets = ["raft", "memory"]\n[main]\nfigure = "throughput"\n{ENGINES}')
    sides = placed("rescan", 1000.0, 600_000.0, "scheduler-bound"), placed("kvbench", 1900.0, 100_000.0, "server-bound")
    groups = [
        Group(place, Comparison(sides), tuple(cell for cell in found.cells if cell.target == target))
        for place, target in (("on raft", "raft"), ("in memory", "memory"))
    ]
    findings = Findings(found, "measure", POD, tuple(groups), Comparison(sides), (), (), ())
    (said,) = why.sentences(findings)
    assert said == (
        "On raft a pod took 1.00 ms with rescan. kvbench decides 500 µs sooner, which alone makes that up to 2.00 times"
        " as fast; measured: 1.90 times (1.90 to 1.90)."
    )
    assert why.pace(findings, groups[0]) == [["limited by", "decisions", "the store"]]


def test_engines_in_memory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    monkeypatch.setattr(memory, "DECIDING_NS_MIN", 1)
    plan(tmp_path, f'targets = ["memory"]\n[main]\nfigure = "throughput"\n{ENGINES}')
    folder = tmp_path / "out"
    assert main(["study", str(tmp_path / "study.toml"), "--out", str(folder), "--json"]) == ExitCode.OK
    found = json.loads(capsys.readouterr().out)
    assert found["answer"].startswith(
        ("Compared with rescan, throughput ", "No difference in throughput was seen between rescan ")
    )
    figures = {(each["variant"], each["figure"]): each for each in found["figures"]}
    assert figures["kvbench", "throughput"]["pairs"] == 5 and figures["rescan", "decision"]["median"] > 0
    page = (folder / "study.md").read_text()
    assert "| throughput (pods / s) |" in page and "| limited by | decisions | decisions |" in page
    # Runs that differ in nothing but who decides can be compared.
    assert main(["compare", *(str(folder / name) for name in ("rescan", "kvbench"))]) == ExitCode.OK
    assert "decision time per pod" in capsys.readouterr().out
