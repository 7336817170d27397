"""The command: gates on stored runs, on real servers, and what is refused."""

import json
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from xml.etree import ElementTree

import pytest

from kvbench.artifact.reader import read_result
from kvbench.cli import main
from kvbench.cli.gate_options import GateOptions
from kvbench.cli.gating import exit_code
from kvbench.control import memory
from kvbench.gate.verdict import Verdict
from kvbench.run.request import ExitCode
from tests.report import results

FAIL = ("--fail", "throughput:5%")


def gate(*arguments: str | Path) -> int:
    return main(["gate", *map(str, arguments)])


def test_stored_runs_get_the_same_verdict_each_time(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    folder = results.write(tmp_path / "runs", repeats=6, seconds=2)
    sides = ("--baseline", folder, "--candidate", folder)
    assert gate(*sides, *FAIL, "--json") == ExitCode.REGRESSED
    first = capsys.readouterr().out
    assert gate(*sides, *FAIL, "--json") == ExitCode.REGRESSED
    assert capsys.readouterr().out == first
    found = json.loads(first)
    assert (found["baseline"], found["candidate"], found["pairs"]) == ("etcd (3.7.3)", "zookeeper (3.9.5)", 6)
    turned = ("--baseline", f"{folder}/zookeeper-*", "--candidate", f"{folder}/etcd-*")
    assert gate(*turned, *FAIL, "--junit", tmp_path / "new" / "junit.xml") == ExitCode.OK
    assert "passed: " in capsys.readouterr().out and "testcase" in (tmp_path / "new" / "junit.xml").read_text()


def test_runs_of_two_commands_are_no_pairs(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    folders = [results.write(tmp_path / name, repeats=5, seconds=1, kinds=("etcd",)) for name in ("a", "b")]
    sides = ("--baseline", folders[0], "--candidate", folders[1], *FAIL)
    monkeypatch.setenv("GITHUB_STEP_SUMMARY", str(tmp_path / "summary.md"))
    assert gate(*sides) == ExitCode.INCONCLUSIVE
    assert "not made in pairs" in capsys.readouterr().out
    assert "inconclusive" in (tmp_path / "summary.md").read_text()
    assert gate(*sides, "--inconclusive", "pass") == ExitCode.OK
    assert gate(*sides, "--bisect") == 125


@pytest.mark.parametrize(
    ("file", "change", "said"),
    [
        ("manifest.json", lambda text: text[: len(text) // 2], "is not valid JSON"),
        ("manifest.json", lambda text: text.replace(b'"schema": 1', b'"schema": 99'), "reads up to 1"),
        ("manifest.json", lambda text: text.replace(b'"name": "put"', b'"name": "get"'), "workload: get and put"),
        ("manifest.json", lambda text: text.replace(b'"repeat": 1', b'"repeat": "a"'), "not in kvbench's format"),
        ("intervals.parquet", lambda text: text[: len(text) // 2], "intervals.parquet"),
        ("events.jsonl", lambda text: b"", "belongs to no phase of this run"),
    ],
)
def test_stored_runs_that_are_damaged_or_unlike_are_refused(
    file: str, change: Callable[[bytes], bytes], said: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    folder = results.write(tmp_path / "runs", repeats=2, seconds=2)
    path = folder / "etcd-1" / file
    changed = change(path.read_bytes())
    assert changed != path.read_bytes()
    path.write_bytes(changed)
    is_intact = said in ("reads up to 1", "workload: get and put")
    code = gate("--baseline", folder, "--candidate", folder, *FAIL)
    assert code == (ExitCode.BAD_CONFIGURATION if is_intact else ExitCode.INVALID_RUN)
    assert said in capsys.readouterr().err


def test_one_replicate_is_too_few_and_names_stay_text(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    folder = results.write(tmp_path / "runs", repeats=1, seconds=2)
    path = folder / "etcd-1" / "manifest.json"
    path.write_text(path.read_text().replace('"version": "3.7.3"', '"version": "\\u001b[31m=1+1|<b>`"'))
    page = tmp_path / "page.md"
    assert gate("--baseline", folder, "--candidate", folder, *FAIL, "--markdown", page) == ExitCode.INCONCLUSIVE
    said = capsys.readouterr().out
    assert "there is 1 pair" in said and "run 5 pairs or more" in said and "\x1b" not in said
    assert "\x1b" not in page.read_text() and "<b>" not in page.read_text()
    assert main(["compare", str(folder)]) == ExitCode.OK
    assert "\x1b" not in capsys.readouterr().out


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (("put", "--baseline", "etcd", "--candidate", "etcd", "--fail", "p99:5"), "a percentage is needed"),
        (("--baseline", "etcd", "--candidate", "etcd", *FAIL), "a workload is needed"),
        (("put", "--baseline", "etcd", "--candidate", "etcd", *FAIL, "--junit", f"{__file__}/a"), "Not a directory"),
        (("put", "--baseline", "etcd", "--candidate", "etcd", *FAIL, "--markdown", "."), "a directory"),
        (("put", "--baseline", "etcd", *FAIL), "missing --candidate"),
        (("put", "--baseline", "etcd", "--candidate", "etcd"), "missing --fail: give it, or write it into"),
        (("put", "--baseline", "etcd", "--candidate", "etcd", *FAIL, "--max-pairs", "7"), "after 6, 8, 10, 12, 16, 20"),
        (("put", "--baseline", "etdc", "--candidate", "etcd", *FAIL), "--baseline etdc: unknown target"),
        (
            ("put", "--baseline", "etcd", "--candidate", "etcd", "--fail", "get.p99:5%"),
            "put has no such operation: put",
        ),
        (("put", "--baseline", "etcd", "--candidate", "etcd", "--fail", "stall:1s"), "stall needs whole runs"),
        (("put", "--baseline", "etcd", "--candidate", "etcd", *FAIL, "--budget", "soon"), "write a time such as 10m"),
        (("load-ramp", "--baseline", "etcd", "--candidate", "etcd", *FAIL), "has 6 measured phases: add --whole-runs"),
        (
            ("put", "--baseline", "etcd", "--candidate", "etcd", *FAIL, "--whole-runs", "--self-test"),
            "alternating load",
        ),
        (("--baseline", "no/such", "--candidate", "no/such", *FAIL), "there is no folder no/such"),
        (("--baseline", "no/such", "--candidate", "etcd", *FAIL), "give two targets, two folders"),
        (
            ("put", "--baseline", "no/a", "--candidate", "no/b", *FAIL),
            "a workload: applies only to targets",
        ),
    ],
)
def test_what_cannot_be_meant_is_refused(
    arguments: tuple[str, ...], message: str, capsys: pytest.CaptureFixture[str], tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:  # fmt: skip
    monkeypatch.chdir(tmp_path)
    assert gate(*arguments) == ExitCode.BAD_CONFIGURATION
    said = capsys.readouterr()
    assert message in said.err and said.out == "" and not any(tmp_path.iterdir())


def test_a_file_says_what_options_do_not(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    folder = results.write(tmp_path / "runs", repeats=6, seconds=2)
    file = tmp_path / "gate.toml"
    file.write_text(f'[gate]\nbaseline = "{folder}"\ncandidate = "{folder}"\nfail = ["throughput:5%", "errors:0.1%"]\n')
    assert gate(file, "--json") == ExitCode.REGRESSED
    found = json.loads(capsys.readouterr().out)
    assert [each["fail"] for each in found["thresholds"]] == ["throughput:5%", "errors:0.1%"]
    assert gate(file, "--fail", "throughput:900%") == ExitCode.OK
    assert gate(file, "--set", 'gate.fail="throughput:900%"') == ExitCode.OK


@pytest.mark.parametrize(
    ("keys", "said"),
    [
        ('fail = ["thruput:5%"]', 'gate.toml:4: gate.fail thruput:5%: unknown figure "thruput"'),
        ("fail = [5]", "gate.toml:4: gate.fail has to be a list of strings, but contains 5"),
        ('fail = "p99:5%"\nbudget = "soon"', "gate.toml:5: gate.budget soon: write a time"),
        ('fail = "p99:5%"\nmax_pairs = 7', "gate.toml:5: gate.max_pairs 7: a gate evaluates after 6, 8"),
        ('fail = "p99:5%"\nfails = 7', 'gate.toml:5: unknown key "gate.fails"; did you mean "fail"?'),
        ('fail = "p99:5%"\nbaseline = "etdc"', "gate.toml:5: gate.baseline etdc: unknown target"),
        ('fail = "get.p99:5%"', "gate.toml:4: gate.fail get.p99:5%: put has no such operation"),
    ],
)
def test_what_is_wrong_in_a_file_is_named_with_its_line(
    keys: str, said: str, tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    baseline = "" if "baseline" in keys else 'baseline = "etcd"'
    Path("gate.toml").write_text(f'[gate]\nworkload = "put"\ncandidate = "etcd"\n{keys}\n{baseline}\n')
    assert gate("gate.toml") == ExitCode.BAD_CONFIGURATION
    assert said in capsys.readouterr().err


def test_a_commit_that_cannot_be_built_is_an_error_and_skipped_by_a_bisection(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    broken = "etcd?build='echo undefined: foo; false',command=./server {port}"
    sides = ("put", "--baseline", "etcd", "--candidate", broken, *FAIL, "--junit", "gate.xml", "--markdown", "gate.md")
    assert gate(*sides) == ExitCode.TARGET_FAILED
    said = capsys.readouterr()
    page = Path("gate.md").read_text()
    assert page.startswith("### 🛑 no verdict: building ") and "\n    undefined: foo\n" in page
    (suite,) = ElementTree.parse("gate.xml").getroot()
    assert suite[0][0].tag == "error" and "undefined: foo" in str(suite[0][0].text)
    assert "undefined: foo" in said.err and "exit code 1" in said.err and said.out == ""
    assert gate(*sides, "--bisect") == 125


def test_a_side_that_does_not_start_is_an_error_and_no_regression(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    sides = ("put", "--baseline", "etcd?version=3.7.99", "--candidate", "etcd", *FAIL)
    assert gate(*sides) == ExitCode.TARGET_FAILED
    assert gate(*sides, "--bisect") == 128 + ExitCode.TARGET_FAILED
    assert "etcd 3.7.99 is not on this machine" in capsys.readouterr().err


@pytest.mark.slow
def test_a_baseline_that_ends_at_once_is_an_error_with_its_last_words(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    broken = "etcd?name=mine,command=sh -c 'printf \"\\033[31mbad flag\"; exit 4' {port}"
    assert gate("put", "--baseline", broken, "--candidate", "etcd", *FAIL) == ExitCode.TARGET_FAILED
    said = capsys.readouterr()
    assert "mine: member m1 exited while starting (exit code 4)" in said.err
    assert "\nbad flag\n" in said.err and "\x1b" not in said.err
    assert said.out == ""


@pytest.mark.slow
def test_load_that_alternates_between_real_servers(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    out = tmp_path / "out"
    load = ("--set", "load.clients=50", "--set", "load.connections=5", "--set", "keys.count=1000")
    sides = ("put", "--baseline", "etcd", "--candidate", "etcd", "--seconds", "2", "--budget", "1s")
    assert gate(*sides, *FAIL, "--fail", "server-cpu:5%", "--out", out, "--json", *load) == ExitCode.INCONCLUSIVE
    found = json.loads(capsys.readouterr().out)
    assert (found["pairs"], found["method"]) == (1, "alternating load") and "--budget" in found["ended_by"]
    assert json.loads((out / "gate.json").read_text()) == found
    runs = json.loads((out / "summary.json").read_text())["runs"]
    assert [run["target"]["label"] for run in runs] == ["etcd", "etcd-2"]
    for run in runs:
        put = run["operations"]["put"]
        assert 2.0 <= run["duration_s"] < 4.0 and put["zero_throughput_s"] == 0
        assert put["completed"] == put["response_time_ns"]["count"] > 0 and put["errors"] == {}
        assert run["load_s"] == pytest.approx(2.0)
        assert run["machine"]["other_cpu_share"] is None
        # Two servers share the machine's time, each in its own turns.
        assert 0 < sum(member["cpu_s"] for member in run["members"]) < run["duration_s"] * run["machine"]["cpus"]
    assert gate("--baseline", out, "--candidate", out, *FAIL, "--json") == ExitCode.INCONCLUSIVE
    assert json.loads(capsys.readouterr().out)["thresholds"][0] == found["thresholds"][0]


@pytest.mark.slow
def test_a_limit_that_the_first_whole_run_breaks_ends_the_gate(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    # By count: on a machine that is busy a second may pass without a request.
    short = ("--set", "phases.measure.duration_s=0", "--set", "phases.measure.count=200", "--set", "load.clients=20",
             "--set", "load.connections=5", "--set", "phases.warm-up.duration_s=0")  # fmt: skip
    sides = ("put", "--baseline", "etcd", "--candidate", "etcd", "--whole-runs", "--fail", "stall:1ns")
    assert gate(*sides, "--out", tmp_path / "out", *short) == ExitCode.REGRESSED
    assert "stall:1ns: regressed" in capsys.readouterr().out
    assert len(list((tmp_path / "out").glob("r*/manifest.json"))) == 2


def test_a_self_test_that_is_not_clear_never_passes() -> None:
    lenient = GateOptions(inconclusive="pass")
    assert exit_code(lenient, Verdict.INCONCLUSIVE) == ExitCode.OK
    assert exit_code(replace(lenient, self_test=True), Verdict.INCONCLUSIVE) == ExitCode.INCONCLUSIVE
    assert exit_code(replace(lenient, self_test=True), Verdict.REGRESSED) == ExitCode.OK
    assert exit_code(replace(lenient, self_test=True), Verdict.PASSED) == ExitCode.REGRESSED


def test_workloads_that_place_pods_are_run_whole(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(memory, "DECIDING_NS_MIN", 1)
    (tmp_path / "pods.toml").write_text("[[nodes]]\ncount = 5\n[[pods]]\ncount = 40\n")
    sides = ("--baseline", "memory", "--candidate", "memory?name=the other", "--out", tmp_path / "out")
    assert gate(tmp_path / "pods.toml", *sides, "--fail", "errors:0", "--json") == ExitCode.OK
    found = json.loads(capsys.readouterr().out)
    assert (found["verdict"], found["pairs"]) == ("passed", 6)
    placed = [run["scheduling"]["bound"] for run in read_result(tmp_path / "out").summary["runs"]]
    assert placed == [40] * 12


def test_a_file_without_a_workload_says_so(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "gate.toml").write_text('[gate]\nbaseline = "etcd"\ncandidate = "etcd"\nfail = ["p99:5%"]\n')
    assert gate(tmp_path / "gate.toml") == ExitCode.BAD_CONFIGURATION
    assert 'gate.workload is missing: add a line such as workload = "put"' in capsys.readouterr().err


def test_a_stored_run_with_an_undecided_check_cannot_pass(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    folder = results.write(tmp_path / "runs", repeats=1, seconds=2)
    path = folder / "etcd-1" / "manifest.json"
    path.write_text(json.dumps(json.loads(path.read_text()) | {"exit_code": 5}))
    assert gate("--baseline", folder, "--candidate", folder, *FAIL, "--inconclusive=pass") == ExitCode.INCONCLUSIVE
    assert "the check of etcd-1 could not decide" in capsys.readouterr().err
