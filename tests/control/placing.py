"""Runs a workload's pods through a store, and counts what it finds there by itself."""

import json
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np

from kvbench.admin.credentials import Credentials
from kvbench.client.dispatch import ETCD
from kvbench.config.pods import PodsWorkload, load_pods
from kvbench.config.pods_run import plan_of
from kvbench.control import reading
from kvbench.control.engine import ControlEngine
from kvbench.control.plane.plane_records import Action, Plane
from kvbench.control.shares import new_share, set_phase
from kvbench.control.tables import Store, new_common
from kvbench.load.threads import WORKING
from kvbench.ops.results import PhaseResult
from kvbench.targets.running import RunningTarget

Start = Callable[[str], RunningTarget]
PATIENCE_S = 60.0


def workload(folder: Path, text: str, *settings: str) -> PodsWorkload:
    """A workload from its text."""
    path = folder / "pods.toml"
    path.write_text(text)
    return load_pods(str(path), settings)


def idle_plane(pods: PodsWorkload) -> Plane:
    """A thread's state at time 0, never connected. All its requests are recorded as one operation."""
    share = new_share(pods, Store(ETCD, (("127.0.0.1", 1),), Credentials()), new_common(), 0)
    plan = plan_of(pods)
    set_phase(share, pods, plan, plan.phases[-1], WORKING, 0)
    return share.plane._replace(operation_of=np.zeros(len(Action) + 1, np.int64))


def place(pods: PodsWorkload, target: RunningTarget) -> tuple[PhaseResult, dict[str, Any]]:
    """The measured phase's result and its figures."""
    plan, addresses = plan_of(pods), [member.address for member in target.members]
    engine = ControlEngine(pods, plan, target.spec.kind, addresses)
    try:
        engine.open()
        for phase in plan.phases:
            engine.start_phase(phase)
            deadline = time.monotonic() + PATIENCE_S
            while engine.running():
                assert time.monotonic() < deadline, engine.poll()[0]
                time.sleep(0.02)
                engine.poll()
            result = engine.finish_phase()
            assert result.errors.sum(axis=(0, 1))[45:].sum() == 0
        return result, engine.figures() or {}
    finally:
        engine.close()


def found_in(target: RunningTarget) -> dict[str, tuple[dict[str, Any], int]]:
    """Every pod in the store by its key: the object, and how often it was written."""
    addresses = [member.address for member in target.members]
    listed = list(reading.objects(target.spec.kind, addresses, reading.PODS))
    found = {key: (json.loads(value), writes) for key, value, writes, *_ in listed}
    assert len(found) == len(listed)
    return found


def wrong_with(target: RunningTarget, writes: int = 2, alone: bool = True) -> list[str]:
    """What the checker finds."""
    return reading.judge(target.spec.kind, [member.address for member in target.members], writes, alone)[1]
