"""What slows servers down beside the load is said."""

from pathlib import Path

import pytest

from kvbench.measure.machine import Memory
from kvbench.run import checks
from kvbench.run.disturbance import costly_answers, held_back
from tests.run.test_parts import make_request

GIB = 1 << 30


def test_answers_that_cost_a_member_much() -> None:
    assert costly_answers({"m1": 9_000_000, "m2": 0}, 1.0) == []
    (warning,) = costly_answers({"m1": 9_000_000, "m2": 400_000_000}, 1.0)
    assert warning.startswith("reporting its counters takes m2 400 ms of CPU time")
    assert len(costly_answers({"m1": 9_000_000, "m2": 0}, 0.1)) == 1


def test_a_limit_that_holds_servers_back() -> None:
    assert held_back(0.0, 0.5, 30.0) == held_back(0.2, 0.5, 30.0) == []
    (warning,) = held_back(12.0, 0.5, 30.0)
    assert "limit of 0.5 cores throttled servers and client for 12.0 s" in warning


def test_memory_that_is_too_small_for_the_keys(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    targets = ("etcd?members=3", "zookeeper?heap=512m", "etcd://h:1")
    for free, said in (
        (Memory(16 * GIB, 12 * GIB, 0), ["its heap has 0.5 GiB"]),
        (Memory(GIB, GIB, GIB), ["1.0 GiB are free (a control group's limit)"] * 2),
    ):
        monkeypatch.setattr(checks.machine, "memory", lambda free=free: free)
        found = checks.check_memory(make_request(tmp_path, "put-2m", targets))
        assert len(found) == len(said) and all(part in warning for part, warning in zip(said, found, strict=True))
    assert checks.check_memory(make_request(tmp_path)) == []
