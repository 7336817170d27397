"""An application whose client finds its replicas in the store, and carries on with what it last heard."""

import itertools
import time
from dataclasses import dataclass
from pathlib import Path

import numpy as np

from kvbench.config.application import DRAIN, FREEZE, REPLICAS_MAX, SCALE_UP, ApplicationPlan
from kvbench.faults.schedule import NotInjectedError
from kvbench.live.discovery import Registrar, Watcher
from kvbench.live.health import WINDOW_S, Health, count_outcomes
from kvbench.live.polling import Endpoints, stop_all
from kvbench.live.replica import DRAINING, EXITED, READY, STARTING, Replica
from kvbench.live.state import Button, Node, Service
from kvbench.load.engine import FastEngine
from kvbench.load.plan import Keys, Operation, Phase, Plan, Rules
from kvbench.load.unanswered import count_unanswered
from kvbench.ops.errors import ErrorCode
from kvbench.ops.kinds import Kind
from kvbench.ops.results import RESPONSE
from kvbench.stats import histograms, percentiles
from kvbench.targets.process import tail_of
from kvbench.targets.running import TargetError

START_TIMEOUT_S = 600.0
"""The first start on a machine compiles the replicas' server."""
ENDLESS = 1 << 40
IN_FLIGHT_MAX = 1 << 16
BUTTONS = [Button(SCALE_UP, "Scale up"), Button(DRAIN, "Drain a replica"), Button(FREEZE, "Freeze a replica")]


@dataclass(frozen=True)
class Pool:
    """Connections to one set of replicas. A new set gets a new pool while the old one finishes its requests."""

    addresses: frozenset[str]
    engine: FastEngine


class Application:
    """One thread at a time may call its methods."""

    def __init__(self, plan: ApplicationPlan, deadline_s: float, store: Endpoints, folder: Path) -> None:
        self.plan = plan
        self.health = Health(deadline_s)
        self.answered = self.failed = 0
        self._p99_ms: float | None = None
        self._folder = folder
        self._numbers = itertools.count(1)
        self._replicas: list[Replica] = []
        self._pools: list[Pool] = []
        self._registrar, self._watcher = Registrar(store, self._ready), Watcher(store)

    def start(self) -> None:
        """Start the replicas, and the load once the watch has reported all of them. Raises TargetError."""
        for _ in range(self.plan.replicas):
            self.apply(SCALE_UP)
        self._registrar.start()
        self._watcher.start()
        deadline = time.monotonic() + START_TIMEOUT_S
        while len(self._watcher.addresses) < self.plan.replicas:
            for replica in self._replicas:
                replica.poll()
                if replica.status == EXITED or time.monotonic() > deadline:
                    log = "\n".join(tail_of(replica.process.log_path, 20))
                    raise TargetError(f"the application's replica {replica.name} did not start", "see its log", log)
            time.sleep(0.05)
        self._follow_watch()

    def apply(self, what: str) -> str:
        """Change the replicas. Returns what was done; raises NotInjectedError."""
        if what == SCALE_UP:
            if len(self._replicas) >= REPLICAS_MAX:
                raise NotInjectedError(f"the application has at most {REPLICAS_MAX} replicas")
            self._replicas.append(Replica(f"app{next(self._numbers)}", self._folder))
            return f"application scaled up with {self._replicas[-1].name}"
        ready = [replica for replica in self._replicas if replica.status == READY]
        if len(ready) < 2:
            raise NotInjectedError("the application has no other replica: scale up first")
        if what == DRAIN:
            ready[0].status = DRAINING
            return f"replica {ready[0].name} drained"
        ready[0].freeze()
        return f"replica {ready[0].name} frozen"

    def update(self, now_s: float) -> Service:
        """Take in what happened since the last call, and act on what the watch reported."""
        finished = [pool for pool in self._pools[:-1] if not pool.engine.running()]
        self._measure(now_s)
        for pool in finished:
            self._pools.remove(pool)
            pool.engine.close()
        self._follow_watch()
        self._reap_replicas()
        in_use = self._watcher.addresses
        nodes = [
            Node(each.name, each.status, each.status in (STARTING, READY, DRAINING),
                 "gets traffic" if each.address in in_use else "no traffic")
            for each in self._replicas
        ]  # fmt: skip
        health = self.health
        reason = health.reason + ("" if self._watcher.is_connected else "; using the last known replicas")
        return Service(
            "Application", "requests/s", health.rate, self._p99_ms if health.rate else None, health.is_healthy, reason,
            nodes, BUTTONS, list(health.chart),
        )  # fmt: skip

    def close(self) -> None:
        """End the load and the replicas."""
        for pool in self._pools:
            pool.engine.close()
        for replica in self._replicas:
            replica.process.kill()
        stop_all([self._registrar, self._watcher])

    def _ready(self) -> dict[str, str]:
        return {replica.name: replica.address for replica in list(self._replicas) if replica.status == READY}

    def _measure(self, now_s: float) -> None:
        engines, deadline_s = [pool.engine for pool in self._pools], self.health.deadline_s
        seconds = [part.histograms for engine in engines if (part := engine.poll()[1]) is not None]
        if seconds:
            buckets, counts = histograms.of(np.concatenate(seconds), RESPONSE, None)
            self._p99_ms = percentiles.value_at(buckets, counts, 990_000) / 1e6 if len(buckets) else self._p99_ms
        rows = np.concatenate([engine.seen() for engine in engines])
        # What an old pool had not sent when it was stopped is the new pool's to send.
        rows = rows[rows["code"] != ErrorCode.NOT_SENT]
        self.answered += int(rows["count"][rows["code"] == 0].sum())
        self.failed += int(rows["count"][rows["code"] != 0].sum())
        overdue = sum(count_unanswered(engine, deadline_s, deadline_s + WINDOW_S) for engine in engines)
        self.health.update(now_s, count_outcomes(rows, deadline_s), overdue)

    def _follow_watch(self) -> None:
        addresses = self._watcher.addresses
        if self._pools and self._pools[-1].addresses == addresses:
            return
        phase = Phase("application", count=ENDLESS, arrival="constant", rates_ops_s=(self.plan.rate_ops_s,))
        timeout_s = self.health.deadline_s + 2 * WINDOW_S
        plan = Plan(
            (Operation(Kind.GET, 1.0),), (phase,), Keys(count=1000, size_bytes=32), connections=len(addresses),
            timeout_s=timeout_s, rules=Rules(deadline_s=self.health.deadline_s),
            in_flight_max=min(round(self.plan.rate_ops_s * timeout_s), IN_FLIGHT_MAX),
        )  # fmt: skip
        engine = FastEngine(plan, "etcd", sorted(addresses))
        self._pools.append(Pool(addresses, engine))
        # Not opened first: that would wait for every address, and the registry may list a replica that is gone.
        engine.start_phase(phase)
        if len(self._pools) > 1:
            self._pools[-2].engine.stop_phase()

    def _reap_replicas(self) -> None:
        """End the replicas that are out of service and that no connection uses any more."""
        in_use = {address for pool in self._pools for address in pool.addresses}
        for replica in list(self._replicas):
            replica.poll()
            if replica.status not in (STARTING, READY) and replica.address not in in_use:
                replica.process.kill()
                self._replicas.remove(replica)
