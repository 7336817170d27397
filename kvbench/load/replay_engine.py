"""The fast engine, sending a recording."""

from collections import deque
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import replace
from functools import partial
from pathlib import Path

from kvbench.admin.contract import AdminError
from kvbench.admin.credentials import Credentials
from kvbench.admin.etcd_maintenance import EtcdMaintenance
from kvbench.client.dispatch import ETCD, PROTOCOLS
from kvbench.load.arrivals import listed_arrival
from kvbench.load.engine import FastEngine
from kvbench.load.interface import EngineError, Progress
from kvbench.load.plan import RECORDED, Keys, Phase, Plan, Values
from kvbench.load.recording import KEY_BYTES_MAX, read_recording
from kvbench.load.scripts import Scripts, due_offsets_ns
from kvbench.load.state import Choices
from kvbench.ops.kinds import CAS
from kvbench.ops.results import PhaseResult

LIST_BUFFER_BYTES = 1 << 19
"""Buffers are sized by the largest value. A recording with lists asks for at least this."""
COMPACTION_TIMEOUT_S = 60.0


class ReplayEngine(FastEngine):
    """Carries out a plan that has a ``replay``. It compacts only a store that ``is_local``."""

    def __init__(
        self, plan: Plan, kind: str, addresses: list[str], credentials: Credentials, is_local: bool,
        warn: Callable[[str], None],
    ) -> None:  # fmt: skip
        assert plan.replay is not None
        try:
            recording = read_recording(Path(plan.replay.path))
        except ValueError as error:
            raise EngineError(f"{plan.replay.path} {error}") from None
        self._scripts = Scripts(recording, plan.keys.prefix)
        self._requests = self._scripts.requests(plan.operations)
        self._arrival = listed_arrival(due_offsets_ns(recording, plan.replay.speed, plan.pace_ns))
        self._compactions_s = deque(recording.select("compact")["time_s"] / plan.replay.speed)
        self._compact_to = 0
        self._compactor = ThreadPoolExecutor(1, "compactor")
        self._connect = partial(EtcdMaintenance, addresses, credentials, COMPACTION_TIMEOUT_S)
        self._warn = warn
        if PROTOCOLS[kind] != ETCD:
            if plan.watchers:
                warn("watches are not replayed on ZooKeeper, so it does less work than etcd")
            plan = replace(plan, watchers=0)
            self._compactions_s.clear()
        elif self._compactions_s and not is_local:
            warn("compactions are not replayed on an existing cluster: they would drop other clients' history")
            self._compactions_s.clear()
        largest = int(recording.rows["value_bytes"].max())
        values = Values((largest if recording.select("list").empty else max(largest, LIST_BUFFER_BYTES),))
        keys = Keys(len(self._scripts.idle.revisions), len(plan.keys.prefix) + KEY_BYTES_MAX)
        super().__init__(replace(plan, keys=keys, values=values), kind, addresses, credentials=credentials)

    def _choices(self, phase: Phase) -> Choices:
        choices = super()._choices(replace(phase, arrival="closed"))
        if phase.arrival == RECORDED:
            self._compact_to = self._revision()
            return choices._replace(script=self._requests, arrival=self._arrival)
        prepare = {"parents": self._scripts.parents, "preload": self._scripts.preload}.get(phase.name)
        return choices._replace(script=prepare() if prepare else self._scripts.idle)

    def _revision(self) -> int:
        return int(self._requests.revisions.max())

    def poll(self) -> tuple[Progress, PhaseResult | None]:
        """Also starts compactions. Like kube-apiserver's, each goes up to the revision at the time of the last."""
        if self.phase.arrival == RECORDED and self._compactions_s and self._compactions_s[0] <= self._elapsed_s():
            self._compactions_s.popleft()
            if self._compact_to > 0:
                self._compactor.submit(self._compact, self._compact_to)
            self._compact_to = self._revision()
        return super().poll()

    def finish_phase(self) -> PhaseResult:
        """A recorded conflict writes no key, but must not count as "not found"."""
        self._join()
        for share in self.shares:
            share.loop.record.missing[(share.loop.choices.mix.kinds == CAS).nonzero()] = 0
        return super().finish_phase()

    def _compact(self, revision: int) -> None:
        try:
            with closing(self._connect()) as admin:
                admin.compact(revision)
        except AdminError as error:
            self._warn(f"a recorded compaction failed: {error.what}")

    def close(self) -> None:
        """Also waits for a compaction in progress."""
        super().close()
        self._compactor.shutdown(cancel_futures=True)
