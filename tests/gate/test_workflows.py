"""The workflows of docs/ci.md do what the page says."""

from pathlib import Path
from xml.etree import ElementTree

import pytest

from tests.gate import workflows
from tests.gate.workflows import Job, repository


def shortened(folder: Path, options: str = "") -> Path:
    """A folder with a kvbench whose gates make short pairs."""
    short = folder / "bin" / "kvbench"
    short.parent.mkdir()
    options += " --seconds 2 --set load.clients=40 --set load.connections=4"
    short.write_text(f'#!/bin/sh\n[ "$1" = gate ] && set -- "$@" {options}\nexec {workflows.BIN}/kvbench "$@"\n')
    short.chmod(0o755)
    return short.parent


@pytest.mark.slow
def test_a_short_gate_goes_through_every_step(tmp_path: Path) -> None:
    clone = repository(tmp_path)
    # One pair, which is never clear.
    job = Job(clone, shortened(tmp_path, "--budget 1s"))
    assert job.github() == 0, job.said
    assert "inconclusive: change" in (clone / "step-summary.md").read_text()
    assert workflows.git(clone, "rev-parse", "HEAD") in (clone / "gate" / "report" / "report.html").read_text()
    assert list((clone / ".kvbench" / "builds").iterdir()) == []


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize(("speed", "fail_every", "limit"), [(0.85, 0, "throughput"), (1.0, 20, "errors")])
def test_the_workflow_for_github_fails_on_a_planted_regression(
    tmp_path: Path, speed: float, fail_every: int, limit: str
) -> None:
    clone = repository(tmp_path, speed, fail_every)
    job = Job(clone, shortened(tmp_path))
    assert job.github() == 1, job.said
    assert f"❌ regressed | {limit}" in (clone / "step-summary.md").read_text()


@pytest.mark.slow
@pytest.mark.long
def test_the_workflow_for_gitlab_passes_without_one(tmp_path: Path) -> None:
    clone = repository(tmp_path)
    job = Job(clone, shortened(tmp_path))
    code = job.gitlab()
    # On a machine where pairs scatter widely it may not be clear, which is a warning there.
    assert code in (0, *workflows.GITLAB["gate"]["allow_failure"]["exit_codes"]), job.said
    (suite,) = ElementTree.parse(clone / "gate.xml").getroot()
    assert suite.get("failures") == "0" and len(suite) == 1
