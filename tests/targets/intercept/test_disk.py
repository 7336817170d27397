"""The disk supervisor, with a real process that syncs real files."""

import errno
import os
import select
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from kvbench.targets.intercept import seccomp
from kvbench.targets.intercept.disk import DiskSupervisor

pytestmark = pytest.mark.skipif(bool(seccomp.why_unavailable()), reason="syncs cannot be intercepted here")

SYNCER = """
import os, sys
for call, path in map(str.split, sys.stdin):
    try:
        getattr(os, call)(os.open(path, os.O_WRONLY | os.O_CREAT))
        print(0, flush=True)
    except OSError as error:
        print(error.errno, flush=True)
"""


class Syncer:
    """Member 0, whose data is in the folder m1."""

    def __init__(self, disks: DiskSupervisor, folder: Path) -> None:
        (folder / "m1").mkdir()
        self.disks = disks
        command, pipe = [sys.executable, "-S", "-c", SYNCER], subprocess.PIPE
        self.process = disks.spawn(
            0, folder / "m1", lambda: subprocess.Popen(command, cwd=folder, stdin=pipe, stdout=pipe, text=True)
        )

    def ask(self, request: str, timeout_s: float = 60) -> int | None:
        print(request, file=self.process.stdin, flush=True)
        return self.answer(timeout_s)

    def answer(self, timeout_s: float = 60) -> int | None:
        output = self.process.stdout
        assert output is not None
        return int(output.readline()) if select.select([output], [], [], timeout_s)[0] else None


@pytest.fixture
def syncer(tmp_path: Path) -> Iterator[Syncer]:
    with closing(DiskSupervisor()) as disks:
        syncer = Syncer(disks, tmp_path)
        yield syncer
    syncer.process.communicate()


def test_only_the_members_own_data_fails_and_only_until_the_repair(syncer: Syncer, tmp_path: Path) -> None:
    syncer.disks.impair(1, error=errno.EIO)
    assert syncer.ask("fsync m1/wal") == 0
    syncer.disks.impair(0, error=errno.ENOSPC)
    assert syncer.ask("fsync m1/wal") == syncer.ask("fdatasync m1/wal") == errno.ENOSPC
    assert syncer.ask("fsync m1.log") == 0
    with (tmp_path / "m1" / "wal").open("w") as ours:
        os.fsync(ours)
    assert syncer.disks.repair(0) == 2
    assert syncer.ask("fsync m1/wal") == 0


def test_a_delayed_sync_proceeds_when_it_is_due_or_at_the_repair(syncer: Syncer) -> None:
    syncer.disks.impair(0, delay_s=0.01)
    assert syncer.ask("fsync m1/wal") == 0
    syncer.disks.impair(0, delay_s=3600)
    assert syncer.ask("fsync m1/wal", timeout_s=0.1) is None
    syncer.disks.repair(0)
    assert syncer.answer() == 0


def test_syncs_fail_rather_than_hang_without_the_supervisor(syncer: Syncer) -> None:
    syncer.disks.close()
    assert syncer.ask("fsync m1/wal") == errno.ENOSYS


def test_a_container_with_a_listener_of_its_own_is_recognized() -> None:
    assert seccomp.run_filtered(lambda _: seccomp.why_unavailable()) == "another seccomp listener is installed"
