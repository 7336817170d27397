"""What a store holds once the load of a checked run is over: keys, leases, and whether its members agree."""

import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from functools import partial

import numpy as np
import numpy.typing as npt

from kvbench.admin.connect import connect
from kvbench.admin.contract import AdminError
from kvbench.admin.etcd import EtcdAdmin
from kvbench.admin.zookeeper import ZooKeeperAdmin
from kvbench.check.promises import LAST_LOOK, is_last_look
from kvbench.load.engine import FastEngine
from kvbench.load.history import HELD, LEASES
from kvbench.load.interface import EngineError, Progress
from kvbench.load.plan import Operation, Phase, Plan
from kvbench.ops.history import ABSENT, HISTORY, OK, READ
from kvbench.ops.kinds import Kind
from kvbench.ops.results import PhaseResult
from kvbench.run.request import Display, ExitCode, PhaseView, RunFailure
from kvbench.run.stop_rules import STOP_REMEDY, StopMonitor, StopRule
from kvbench.targets.spec import TargetSpec

TRIES = 3
"""To read a key back."""
HASH_TIMEOUT_S = 60.0
POLL_S = 0.02
READ_BACK = "read-back"
CLIENTS, CONNECTIONS = 256, 16
LEASE_POLL_S = 0.5

History = npt.NDArray[np.void]


@dataclass
class LastLook:
    """Asks the members of one target, whose servers are still up."""

    plan: Plan
    spec: TargetSpec
    addresses: list[str]
    """Of every member."""
    label: str
    """The target, for people."""
    display: Display
    undecided: list[str] = field(default_factory=list)
    """What could not be found out, in sentences."""
    stop_rules: Sequence[StopRule] = ()
    last_session: int = 0
    """Each connection that reads has a number of its own, below 0 and descending."""
    differing: str = ""
    """How members differ; empty: they do not, as far as is known."""

    def at_keys(self, keys: npt.NDArray[np.int64]) -> list[History]:
        """What every key holds now: HISTORY records. ZooKeeper is asked at each member, etcd at any."""
        groups = [self.addresses] if self.spec.store_kind.linearizable_reads else [[each] for each in self.addresses]
        found = []
        for number, addresses in enumerate(groups):
            left = keys
            for _ in range(TRIES):
                rows = self._read(left, addresses)
                rows["member"] = number
                found.append(rows)
                left = np.setdiff1d(left, rows["key"])
                if len(left) == 0:
                    break
            else:
                self.undecided.append(f"{len(left):,} keys could not be read back from {', '.join(addresses)}")
        return found

    def _read(self, keys: npt.NDArray[np.int64], addresses: list[str]) -> History:
        """One read of each key, as far as it is answered."""
        connections = min(CONNECTIONS, len(keys))
        phase = Phase(READ_BACK, count=len(keys))
        plan = replace(
            self.plan, operations=(Operation(Kind.GET, 1.0),), phases=(phase,), clients=min(CLIENTS, len(keys)),
            connections=connections, watchers=0, watch_connections=0, threads=1, think_time_s=0.0, cpus=(),
        )  # fmt: skip
        engine = FastEngine(plan, self.spec.kind, addresses, keys, credentials=self.spec.credentials)
        try:
            engine.open()
            view = PhaseView(self.label, phase.name, 0.0, phase.count)
            run_phase(engine, phase, partial(self._follow, view, StopMonitor(self.stop_rules)))
            self.display.phase_done(view)
            rows: History = engine.history.rows().copy()
        except EngineError as error:
            self.display.say(f"{self.label}: reading keys back: {error}")
            return np.zeros(0, HISTORY)
        finally:
            engine.close()
        rows["client"] = LAST_LOOK
        rows["session"] = self.last_session - 1 - rows["session"]
        self.last_session = int(rows["session"].min(initial=self.last_session))
        reads: History = rows[rows["act"] == READ]
        return reads

    def _follow(self, view: PhaseView, monitor: StopMonitor, progress: Progress, part: PhaseResult | None) -> None:
        """Show how reading back is getting on. Raises RunFailure once a limit of ``--stop-if`` is exceeded."""
        if breach := monitor.poll(progress, part):
            self.display.phase_done(view)
            what = f"{self.label}: stopped while reading keys back, so nothing was checked: {breach}"
            raise RunFailure(ExitCode.INVALID_RUN, what, STOP_REMEDY, ends_all=True)
        view.elapsed_s, view.completed, view.errors = progress.elapsed_s, progress.completed, progress.errors
        view.in_flight, view.rate_ops_s = progress.in_flight, progress.completed / max(progress.elapsed_s, 1e-9)
        self.display.update(view)

    def at_leases(self, leases: npt.NDArray[np.int64], patience_s: float) -> History:
        """Which ``leases`` stand now (their numbers in the history): READ records.

        With ``patience_s`` they are looked at until all have run out, or for so long.
        """
        rows = np.zeros(len(leases), HISTORY)
        rows["key"], rows["act"], rows["seen"], rows["client"] = leases, READ, OK, LAST_LOOK
        admin = connect(self.spec.kind, self.addresses, self.spec.credentials)
        give_up = time.monotonic() + patience_s
        try:
            while True:
                rows["invoked"] = time.monotonic_ns()
                if isinstance(admin, ZooKeeperAdmin):
                    standing = admin.leases(self.plan.keys.prefix, is_nested=self.plan.keys.fanout > 0)
                else:
                    assert isinstance(admin, EtcdAdmin)
                    standing = admin.leases()
                rows["returned"] = time.monotonic_ns()
                numbers = -LEASES - (np.array(standing, np.int64) & (LEASES - 1))
                rows["value"] = np.where(np.isin(leases, numbers), HELD, ABSENT)
                if not rows["value"].any() or time.monotonic() > give_up:
                    return rows
                time.sleep(LEASE_POLL_S)
        except AdminError as error:
            self.undecided.append(f"could not determine which leases exist: {error.what}")
            return rows[:0]
        finally:
            admin.close()

    def at_members(self, looks: list[History]) -> bool | None:
        """Whether all members hold the same: by etcd's hashes of their contents, by what ZooKeeper's answered.

        None: there is one only, or it could not be found out.
        """
        if len(self.addresses) == 1:
            return None
        if not self.spec.store_kind.has_content_hashes:
            every = np.concatenate(looks) if looks else np.zeros(0, HISTORY)
            different = np.unique(every[is_last_look(every)][["key", "value"]])["key"]
            keys = different[1:][different[1:] == different[:-1]]
            if len(keys):
                self.differing = f"the members hold different data: {len(keys):,} keys differ, key {keys[0]} among them"
            return len(keys) == 0
        try:
            admin = EtcdAdmin(self.addresses, self.spec.credentials, HASH_TIMEOUT_S)
            try:
                contents = admin.contents()
            finally:
                admin.close()
        except AdminError as error:
            self.undecided.append(f"could not compare the members' data: {error.what}")
            return None
        if len({each.revision for each in contents.values()}) > 1:
            said = ", ".join(f"{address}: {each.revision:,}" for address, each in contents.items())
            self.differing = (
                "the members hold different data: all have applied the same log, but are at different revisions"
                f" ({said})"
            )
            return False
        if len({each.compacted for each in contents.values()}) > 1:
            self.undecided.append("could not compare the members' data: they are compacting")
            return None
        if len({each.hash for each in contents.values()}) == 1:
            return True
        said = ", ".join(f"{address}: {each.hash:08x}" for address, each in contents.items())
        self.differing = f"the members hold different data; hashes of their contents: {said}"
        return False


def run_phase(
    engine: FastEngine, phase: Phase, on_poll: Callable[[Progress, PhaseResult | None], None] = lambda *_: None
) -> None:
    """A phase from start to end. ``on_poll`` gets its progress and the seconds that became final."""
    engine.start_phase(phase)
    running = True
    while running:
        time.sleep(POLL_S)
        running = engine.running()
        on_poll(*engine.poll())
    engine.finish_phase()
