"""A run survives its terminal and its standard streams."""

import json
import os
import pty
import shlex
import signal
import subprocess
import sys
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import pytest

from kvbench.admin.connect import connect
from kvbench.run.interrupt import Interruption
from kvbench.targets.running import RunningTarget

KVBENCH = [sys.executable, "-m", "kvbench"]
PACED = ["run", "paced", "--yes", "--set", "phases.warm-up.duration_s=0", "--set", "phases.measure.rate_ops_s=100"]
LONG = (pytest.mark.slow, pytest.mark.long)


def in_shell(arguments: list[str], redirection: str) -> "subprocess.CompletedProcess[str]":
    command = f"{shlex.join([*KVBENCH, *arguments])} {redirection}"
    return subprocess.run(["bash", "-o", "pipefail", "-c", command], capture_output=True, text=True, check=False)


def recorded_exit_code(out: Path) -> int:
    assert json.loads((out / "summary.json").read_text())["runs"]
    return int(json.loads(next(out.glob("*/manifest.json")).read_text())["exit_code"])


@pytest.mark.slow
@pytest.mark.parametrize(("hangup", "seconds", "code"), [("-", 60, 130), pytest.param("''", 3, 0, marks=LONG)])
def test_a_closed_terminal_interrupts_unless_hangups_are_ignored(
    cluster: Callable[[str], RunningTarget], tmp_path: Path, hangup: str, seconds: int, code: int
) -> None:
    address = cluster("etcd").members[0].address
    command = [*KVBENCH, *PACED, "--target", f"etcd://{address}", "--out", str(tmp_path / "out")]
    script = f"trap {hangup} HUP; exec {shlex.join(command)} --set phases.measure.duration_s={seconds}"
    window, terminal = pty.openpty()
    with subprocess.Popen(
        ["env", "--default-signal=HUP", "TERM=xterm", "setsid", "--ctty", "sh", "-c", script],
        stdin=terminal, stdout=terminal, stderr=terminal,
    ) as process:  # fmt: skip
        os.close(terminal)
        shown = b""
        while b"left" not in shown:
            shown += os.read(window, 4096)
        os.close(window)
    assert process.returncode == recorded_exit_code(tmp_path / "out") == code
    with closing(connect("etcd", [address])) as admin:
        assert admin.revision() > 1
        assert admin.count_keys("kvbench/") == 0


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize("redirection", ["<&- >&- 2>&-", ">/dev/full 2>&1", "2>&1 | head -1"])
def test_a_run_finishes_without_its_streams(tmp_path: Path, redirection: str) -> None:
    arguments = [*PACED, "--target", "etcd", "--set", "phases.measure.duration_s=1", "--out", str(tmp_path)]
    assert in_shell(arguments, redirection).returncode == recorded_exit_code(tmp_path) == 0


def test_a_failure_keeps_its_exit_code_when_nobody_reads() -> None:
    assert in_shell(["list", "--show", "nothing"], "2>&1 | true").returncode == 2


def test_a_command_that_only_prints_fails_on_a_full_disk() -> None:
    done = in_shell(["list", "--show", "put"], ">/dev/full")
    assert (done.returncode, done.stderr) == (2, "kvbench: cannot write to standard output: No space left on device\n")


def test_repeated_hangups_are_one_interruption() -> None:
    before = signal.signal(signal.SIGHUP, signal.SIG_DFL)
    with Interruption() as interruption, interruption.shielded():
        signal.raise_signal(signal.SIGHUP)
        signal.raise_signal(signal.SIGHUP)
    signal.signal(signal.SIGHUP, before)
    assert interruption.count == 1
