"""The buttons that break and mend members: which ones are on offer now, and what pressing one does."""

from collections.abc import Callable, Sequence
from functools import partial
from typing import NamedTuple

from kvbench.faults.action import MEMBER, Action
from kvbench.faults.actions.backup import Backup, DeleteAll, Restore
from kvbench.faults.actions.disk import DiskFull
from kvbench.faults.actions.hand_over import HandOver
from kvbench.faults.actions.kill import Kill, Stop
from kvbench.faults.actions.network import Cut
from kvbench.faults.actions.pause import Pause
from kvbench.faults.checks import why_not
from kvbench.faults.injection import Testbed
from kvbench.faults.plan import Fault
from kvbench.faults.schedule import Schedule
from kvbench.live.state import Button
from kvbench.maintenance.journal import Journal

CLUSTER = ""
"""The owner of the buttons that belong to no single member."""


class Offer(NamedTuple):
    """A button that can be pressed now."""

    owner: str
    """A member's name, or CLUSTER."""
    button: Button
    press: Callable[[], object]
    """Raises NotInjectedError."""


class Controls:
    """The buttons of a cluster that kvbench started."""

    def __init__(self, testbed: Testbed, planned: Sequence[Fault]) -> None:
        self._testbed = testbed
        spec = testbed.cluster.spec
        own = [fault.action for fault in planned if fault.action.lasts and MEMBER in fault.action.whom]
        self._member_actions: dict[str, Action] = {}
        for action in (Kill(), Stop(), Pause(), Cut(), DiskFull(), *own):
            # A relay or a disk supervisor cannot be added to members that are already running.
            if action.intercepts <= spec.intercept and not action.why_not(spec):
                self._member_actions.setdefault(action.name, action)
        self._cluster_actions: list[Action] = []
        for action in (HandOver(), Backup(), DeleteAll(), Restore()):
            steps = [Fault("", 0, each, each.whom[0]) for each in (*self._cluster_actions, action)]
            if not why_not(steps, spec):
                self._cluster_actions.append(action)

    def offers(self, schedule: Schedule, phase: str) -> list[Offer]:
        """No new fault is offered during maintenance, and no maintenance during a fault."""
        active = schedule.active
        is_maintained = any(not each.fault.action.lasts for each in active)
        offers = []
        for place, member in enumerate(list(self._testbed.cluster.members)):
            broken = [each for each in active if each.fault.action.lasts and place in each.injection.members]
            if broken:
                offers.append(Offer(member.name, Button(f"mend:{member.name}", "Mend"), broken[-1].injection.release))
            elif not is_maintained:
                for action in self._member_actions.values():
                    fault = Fault(phase, 0, action, MEMBER, int(member.name.removeprefix("m")))
                    button = Button(f"{action.name}:{member.name}", _label(action))
                    offers.append(Offer(member.name, button, partial(schedule.inject, fault)))
        for action in () if active else self._cluster_actions:
            if not isinstance(action, Restore) or self._testbed.state(Journal).backup is not None:
                fault = Fault(phase, 0, action, action.whom[0])
                offers.append(Offer(CLUSTER, Button(action.name, _label(action)), partial(schedule.inject, fault)))
        return offers


def _label(action: Action) -> str:
    return action.name.replace("-", " ").capitalize()
