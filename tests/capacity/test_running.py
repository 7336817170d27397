"""Ctrl-C between two stores."""

import signal
from pathlib import Path

import pytest

from kvbench.capacity import running
from kvbench.capacity.result import Search
from kvbench.capacity.search import QUICK
from kvbench.capacity.traffic import load_traffic
from kvbench.run.checks import parse_targets
from kvbench.run.display import make_display
from kvbench.run.interrupt import Interruption


def test_ctrl_c_during_the_cleanup_ends_the_search_after_it(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(*_: object) -> None:
        raise OSError("the store did not start")

    monkeypatch.setattr(running.launch, "start", fail)
    monkeypatch.setattr(running, "_keep_logs", lambda *_: signal.raise_signal(signal.SIGTERM))
    subject = running.Subject(parse_targets(["raft"])[0], load_traffic(1, ()), tmp_path, tmp_path)
    with Interruption() as interruption, pytest.raises(KeyboardInterrupt):
        running.Runner(make_display(), interruption, lambda: None).run(Search("raft", QUICK), subject)
    assert not list(tmp_path.iterdir())
