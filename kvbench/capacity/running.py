"""Carries out searches: starts and stops the stores, and saves every step as soon as it is measured."""

import shutil
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, replace
from itertools import count
from pathlib import Path

from kvbench.capacity import text
from kvbench.capacity.meters import free_bytes
from kvbench.capacity.result import Search
from kvbench.capacity.search import Procedure, next_step, rounded
from kvbench.capacity.steps import DISK, MEMORY, QUOTA
from kvbench.capacity.testbed import Testbed
from kvbench.capacity.traffic import HISTORY_S, bytes_per_node
from kvbench.compare import numbers
from kvbench.config.pods import PodsWorkload
from kvbench.config.source import ConfigError
from kvbench.control.growing import GrowingEngine
from kvbench.run.interrupt import Interruption
from kvbench.run.rehearsal import load_snapshot
from kvbench.run.request import Display, Target
from kvbench.targets import launch

OWN_PODS = "/registry/pods/default/pod-"
PODS_MAX = 6_000_000
OVERHEAD_MAX = 4
"""Until a step has measured it, a store is assumed to need this many times the size of its objects."""


@dataclass(frozen=True)
class Subject:
    """What one search measures."""

    target: Target
    traffic: PodsWorkload
    data_dir: Path
    log_dir: Path
    backup: Path | None = None


def fit_to_machine(procedure: Procedure, subject: Subject) -> Procedure:
    """Lower the first size to what surely fits, and the largest to what might. Raises ConfigError if nothing does."""
    spec, traffic = subject.target.spec, subject.traffic
    room = {name: free // spec.members for name, free in free_bytes(subject.data_dir).items()}
    if spec.store_kind.has_alarms and not spec.command:
        room[QUOTA] = spec.quota_bytes
    node_bytes = bytes_per_node(traffic, HISTORY_S)
    scarcest = min(room, key=lambda name: room[name])
    if room[scarcest] < OVERHEAD_MAX * node_bytes:
        remedy = {QUOTA: "raise quota=", DISK: "use another --data-dir", MEMORY: "free some memory"}[scarcest]
        raise ConfigError(
            f"--target {subject.target.text}: {text.SPACES[scarcest]} leaves {numbers.size(room[scarcest])} per member,"
            f" too little for one node: {remedy}"
        )
    # The client reserves its tables for the largest size. A store may keep more than fits into memory.
    stored = min(size for name, size in room.items() if name != MEMORY)
    most = min(int(1.1 * stored / node_bytes), PODS_MAX * len(traffic.nodes) // len(traffic.spec_of))
    return replace(
        procedure,
        start_nodes=min(procedure.start_nodes, rounded(room[scarcest] / (OVERHEAD_MAX * node_bytes))),
        max_nodes=min(procedure.max_nodes, most),
    )


@dataclass
class Runner:
    """Runs searches one after the other. ``save`` is called after every step."""

    display: Display
    interruption: Interruption
    save: Callable[[], None]

    def run(self, search: Search, subject: Subject) -> None:
        """Add steps to ``search`` until it is finished. Raises TargetError, AdminError or EngineError."""
        start_s, stores = time.monotonic(), count(1)
        plan = next_step(search.steps, search.procedure)
        while plan is not None:
            self.display.say(f"{search.name}: starting a new store")
            with self._testbed(search, subject, subject.log_dir / f"store-{next(stores)}") as testbed:
                while plan is not None and testbed.can_measure(plan):
                    action = "confirming" if plan.confirms else "trying"
                    self.display.say(f"  {action} {plan.nodes:,} nodes for {plan.duration_s:.0f} s")
                    search.steps.append(testbed.measure(plan, search.procedure, start_s))
                    plan = next_step(search.steps, search.procedure)
                    search.finished = plan is None
                    self.save()
                    self.display.say(f"    {text.step_line(search.steps[-1])}")

    @contextmanager
    def _testbed(self, search: Search, subject: Subject, log_dir: Path) -> Iterator[Testbed]:
        cleanup = ExitStack()
        try:
            folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="kvbench-", dir=subject.data_dir)))
            cleanup.callback(_keep_logs, folder, log_dir)
            target = launch.start(subject.target.spec, folder)
            cleanup.callback(target.stop)
            for warning in target.warnings:
                self.display.say(f"warning: {warning}")
            if subject.backup is not None:
                load_snapshot(subject.backup, target, OWN_PODS, self.display.say)
            spec, addresses = target.spec, target.addresses_for_load()
            engine = GrowingEngine(subject.traffic, search.procedure.max_nodes, spec.kind, addresses, spec.credentials)
            cleanup.callback(engine.close)
            engine.open()
            yield Testbed(target, engine, folder, self.display)
        finally:
            with self.interruption.shielded():
                cleanup.close()
            if self.interruption.count:
                # A signal during the cleanup was only counted.
                raise KeyboardInterrupt


def _keep_logs(folder: Path, log_dir: Path) -> None:
    log_dir.mkdir(parents=True, exist_ok=True)
    for log in folder.glob("*.log"):
        shutil.move(log, log_dir)
