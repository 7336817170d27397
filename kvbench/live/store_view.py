"""The store's half of the live view: the measured load's health, and the members with their roles."""

from collections.abc import Sequence

import numpy as np

from kvbench.faults.injector import Injector
from kvbench.live.controls import CLUSTER, Offer
from kvbench.live.health import WINDOW_S, Counts, Health, count_outcomes
from kvbench.live.polling import Endpoints, stop_all
from kvbench.live.probes import Canary, RoleProbe
from kvbench.live.state import Node, Service
from kvbench.load.engine import FastEngine
from kvbench.load.plan import Plan
from kvbench.load.unanswered import count_unanswered
from kvbench.run.request import PhaseView
from kvbench.stats.outages import Seen
from kvbench.targets.kubernetes import LocalKubernetes
from kvbench.targets.running import Member


class StoreView:
    """Writes to the store, through the canary, only if kvbench started it."""

    def __init__(self, plan: Plan, injector: Injector) -> None:
        target = injector.target
        self._injector = injector
        self._store = store = target.store if isinstance(target, LocalKubernetes) else target
        self.endpoints = Endpoints(store.spec.kind, [each.address for each in store.members], store.spec.credentials)
        self.health = Health(plan.rules.deadline_s)
        self._canary = Canary(self.endpoints)
        self._probes: dict[str, RoleProbe] = {}
        self._seen: list[Seen] = []
        self._moved_s = 0.0

    def start(self) -> None:
        """Begin to follow the load."""
        self._injector.on_seen = self._seen.append
        if self._injector.testbed is not None:
            self._canary.start()

    def update(self, now_s: float, view: PhaseView, offers: Sequence[Offer]) -> Service:
        """Take in what happened since the last call."""
        health, engine = self.health, self._injector.engine
        counts = count_outcomes(np.concatenate(self._seen), health.deadline_s) if self._seen else Counts()
        self._seen.clear()
        if isinstance(engine, FastEngine):
            overdue = count_unanswered(engine, health.deadline_s, health.deadline_s + WINDOW_S)
        else:
            # The other engines do not tell the age of a request, so only a standstill shows.
            if any(counts) or view.rate_ops_s or not view.in_flight:
                self._moved_s = now_s
            overdue = view.in_flight if now_s > self._moved_s + health.deadline_s else 0
        health.update(now_s, counts, overdue, self._canary.loss)
        unit, rate = ("pods/s", view.rate_ops_s) if view.pods else ("requests/s", health.rate)
        p99_ms = view.p99_ns / 1e6 if view.p99_ns is not None and rate else None
        nodes = [self._node(place, member, offers) for place, member in enumerate(list(self._store.members))]
        buttons = [offer.button for offer in offers if offer.owner == CLUSTER]
        return Service(
            "Store", unit, rate, p99_ms, health.is_healthy, health.reason, nodes, buttons,
            list(health.chart),
        )  # fmt: skip

    def role_of(self, name: str) -> str:
        """What a member last said that it is."""
        return self._probes[name].role if name in self._probes else ""

    def close(self) -> None:
        """Stop asking the store."""
        stop_all([self._canary, *self._probes.values()])

    def _node(self, place: int, member: Member, offers: Sequence[Offer]) -> Node:
        if member.name not in self._probes:
            self._probes[member.name] = RoleProbe(self.endpoints._replace(addresses=[member.address]))
            self._probes[member.name].start()
        probe, schedule = self._probes[member.name], self._injector.schedule
        faults = [
            each.fault.action.title("").partition("(")[0].strip()
            for each in (schedule.active if schedule else ())
            if each.fault.action.lasts and each.fault.action.controls and place in each.injection.members
        ]
        # The built-in store reports the version of etcd whose API it serves.
        version = self._store.version if self._store.spec.store_kind.built_in else probe.version
        buttons = tuple(offer.button for offer in offers if offer.owner == member.name)
        role = probe.role if probe.is_connected else "down"
        return Node(member.name, role, probe.is_connected and not faults, ", ".join(faults) or version, buttons)
