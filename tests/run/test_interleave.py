"""Many runs in turn: which are made after one has failed, and how the end tells of it."""

from collections.abc import Callable
from pathlib import Path

import pytest

from kvbench.cli.running import tell_failures
from kvbench.config.workload import load_workload
from kvbench.run import interleave
from kvbench.run.checks import parse_targets
from kvbench.run.display import PlainDisplay
from kvbench.run.interleave import RunOutcome, run_all
from kvbench.run.request import ExitCode, RunFailure, RunRequest
from kvbench.run.single import SingleRun

Runner = Callable[[dict[tuple[str, int], RunFailure]], RunOutcome]
DIED = RunFailure(
    ExitCode.TARGET_FAILED, "zookeeper: member m1 exited unexpectedly", "see its log below", "out of memory"
)
SILENT = RunFailure(ExitCode.INVALID_RUN, "etcd: not one request succeeded")


@pytest.fixture
def request_of_two(tmp_path: Path) -> RunRequest:
    return RunRequest(load_workload("put"), parse_targets(["zookeeper", "etcd"]), tmp_path / "out", repeat=3)


@pytest.fixture
def made() -> list[tuple[str, int]]:
    """The runs that were made, in their order."""
    return []


@pytest.fixture
def run(request_of_two: RunRequest, made: list[tuple[str, int]], monkeypatch: pytest.MonkeyPatch) -> Runner:
    """All runs without servers: those that ``endings`` names fail so."""

    def run(endings: dict[tuple[str, int], RunFailure]) -> RunOutcome:
        def carry_out(single: SingleRun) -> RunFailure | None:
            made.append((single.target.text, single.repeat))
            return endings.get(made[-1])

        monkeypatch.setattr(SingleRun, "carry_out", carry_out)
        return run_all(request_of_two, PlainDisplay())

    monkeypatch.setattr(interleave, "compile_kernels", lambda *arguments: None)
    monkeypatch.setattr(interleave, "check_all", lambda request, progress: request.out.mkdir() or [])
    return run


def test_a_failed_run_keeps_no_other_from_being_made(
    run: Runner, made: list[tuple[str, int]], request_of_two: RunRequest, capsys: pytest.CaptureFixture[str]
) -> None:
    outcome = run({("zookeeper", 1): DIED, ("zookeeper", 3): DIED, ("etcd", 2): SILENT})
    assert sorted(made) == [(target, repeat) for target in ("etcd", "zookeeper") for repeat in (1, 2, 3)]
    assert outcome.exit_code == ExitCode.TARGET_FAILED
    assert "failed: etcd: not one request succeeded; " in capsys.readouterr().err
    tell_failures(request_of_two, outcome)
    said = capsys.readouterr().err
    assert said.count("member m1 exited unexpectedly") == said.count("out of memory") == 1
    assert said.splitlines()[-1] == "3 of 6 runs failed: zookeeper (repeat 1, 3), etcd (repeat 2)"


def test_a_run_that_is_only_invalid_has_its_own_code(run: Runner) -> None:
    assert run({("etcd", 2): SILENT}).exit_code == ExitCode.INVALID_RUN
    assert run({}).exit_code == ExitCode.OK


def test_an_interruption_ends_all(run: Runner, made: list[tuple[str, int]]) -> None:
    stopped = RunFailure(ExitCode.INTERRUPTED, "interrupted in phase measure")
    outcome = run({(target, 1): stopped for target in ("etcd", "zookeeper")})
    assert len(made) == 1 and outcome.exit_code == ExitCode.INTERRUPTED and outcome.failed == ()


def test_a_full_disk_ends_all(run: Runner, made: list[tuple[str, int]], monkeypatch: pytest.MonkeyPatch) -> None:
    def full(request: RunRequest) -> list[str]:
        raise RunFailure(ExitCode.BAD_CONFIGURATION, "only 0.1 GiB free")

    monkeypatch.setattr(interleave, "check_disk", full)
    outcome = run({(target, 1): DIED for target in ("etcd", "zookeeper")})
    assert len(made) == 1 and len(outcome.failed) == 1
    assert outcome.exit_code == ExitCode.TARGET_FAILED
    assert outcome.ended_by is not None and outcome.ended_by.what == "only 0.1 GiB free"
