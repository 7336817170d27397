"""The live view of one run against one target: its probes, its application, its log and its buttons."""

import math
from collections import deque
from collections.abc import Callable

from kvbench.artifact.schema import HEALTH_CHANGED
from kvbench.config.application import ApplicationEvent
from kvbench.config.workload import Workload
from kvbench.faults.injector import Injector
from kvbench.faults.schedule import NotInjectedError
from kvbench.live import replay
from kvbench.live.application import BUTTONS, Application
from kvbench.live.controls import Controls, Offer
from kvbench.live.log import Log
from kvbench.live.state import Service, State
from kvbench.live.store_view import StoreView
from kvbench.run.display import clock
from kvbench.run.request import PhaseView

LOG_ENTRIES = 50
HEADLINE_S = 3.0
"""A step that takes only a moment stays in the headline this long."""


class Scene:
    """One thread at a time may call its methods."""

    def __init__(self, workload: Workload, label: str, injector: Injector) -> None:
        self._workload, self._label, self._injector = workload, label, injector
        self._store = StoreView(workload.plan, injector)
        self._controls = Controls(injector.testbed, injector.faults) if injector.testbed else None
        self._application: Application | None = None
        self._planned = deque(workload.application.events if workload.application else ())
        self._events: list[ApplicationEvent] = []
        self._log = Log(injector, self._store.role_of)
        self._healthy: dict[str, bool] = {}
        self._view = PhaseView(label, "", 0.0, 0)
        self._was_pressed = False

    def start(self) -> None:
        """Start the probes and the application. Raises TargetError; ``close`` is due either way."""
        self._store.start()
        plan, injector = self._workload.application, self._injector
        if plan is not None and injector.testbed is None:
            injector.warnings.append("left out: the application registers only in a cluster that kvbench started")
        elif plan is not None and injector.testbed is not None:
            deadline_s, folder = self._workload.plan.rules.deadline_s, injector.testbed.cluster.folder
            store = self._store.endpoints._replace(addresses=injector.target.addresses_for_load())
            self._application = Application(plan, deadline_s, store, folder)
            self._application.start()
        self._log.start()

    def update(self, view: PhaseView) -> State:
        """Called about ten times a second while a phase runs."""
        self._view, now_s = view, self._log.now_s
        self._follow_application_plan()
        services = [self._store.update(now_s, view, self._offers())]
        if self._application is not None:
            services.append(self._application.update(now_s))
        for service in services:
            self._record_health(service)
        log = self._log.entries[-LOG_ENTRIES:]
        current = [entry.text for entry in log if entry.end_s is None or now_s < entry.start_s + HEADLINE_S]
        calm = "no fault in progress" if all(service.healthy for service in services) or not log else "recovering"
        return State(
            self._workload.name, self._label, " + ".join(current) or calm, "fault" if current else "calm",
            f"{self._next_step()}{view.phase}, {clock(view.left_s)} left", now_s, services, log,
            list(self._injector.warnings),
        )  # fmt: skip

    def press(self, button: str) -> Callable[[], object]:
        """Accept a button. Returns the rest of the work, which may wait for an election. Raises NotInjectedError."""
        if self._application is not None and any(each.id == button for each in BUTTONS):
            if self._view.phase != self._application.plan.phase or self._view.left_s == 0:
                raise NotInjectedError(f'this button works during the phase "{self._application.plan.phase}"')
            self._change_application(self._application, button)
            self._was_pressed = True
            return lambda: None
        for offer in self._offers():
            if offer.button.id == button:
                self._was_pressed = True
                return offer.press
        raise NotInjectedError("this button is not available now")

    def close(self) -> list[str]:
        """Stop everything, and save the replay if a button was pressed. Returns lines for the user."""
        healths = {"store": self._store.health}
        lines = []
        if (application := self._application) is not None:
            application.close()
            healths["application"] = application.health
            lines.append(f"application: {application.answered:,} requests answered, {application.failed:,} failed")
        self._store.close()
        for name, health in healths.items():
            if health.observed_s:
                healthy_s = health.observed_s - health.unhealthy_s
                lines.append(f"{name}: healthy for {healthy_s:.1f} of {health.observed_s:.1f} s")
        if self._was_pressed:
            path = self._injector.writer.folder / replay.FILE
            replay.save_replay(path, self._workload, self._log.occurrences, self._events)
            lines.append(f"to replay this session, use this workload: {path}")
        return lines

    def _offers(self) -> list[Offer]:
        """Only what a workload could repeat: not while keys are preloaded, or in a phase's first second."""
        schedule, view = self._injector.schedule, self._view
        is_own = any(phase.name == view.phase for phase in self._workload.plan.phases)
        if self._controls is None or schedule is None or not is_own:
            return []
        is_open = replay.EARLIEST_S <= schedule.elapsed_s < (view.duration_s or math.inf)
        return self._controls.offers(schedule, view.phase) if is_open else []

    def _follow_application_plan(self) -> None:
        application, view = self._application, self._view
        if application is None or view.phase != application.plan.phase:
            return
        while self._planned and self._planned[0].at_s <= view.elapsed_s:
            event = self._planned.popleft()
            try:
                self._change_application(application, event.what)
            except NotInjectedError as error:
                self._injector.warnings.append(f"{event.what} at {event.at_s:g} s: {error}")

    def _change_application(self, application: Application, what: str) -> None:
        self._log.note(application.apply(what))
        self._events.append(ApplicationEvent(math.floor(100 * self._view.elapsed_s) / 100, what))

    def _record_health(self, service: Service) -> None:
        if self._healthy.get(service.name, True) != service.healthy:
            self._healthy[service.name] = service.healthy
            self._injector.writer.event(
                HEALTH_CHANGED, service=service.name.lower(), healthy=service.healthy, reason=service.reason
            )

    def _next_step(self) -> str:
        view = self._view
        steps = [(fault.at_s, fault.title) for fault in self._injector.faults if fault.phase == view.phase]
        if self._application is not None and self._application.plan.phase == view.phase:
            steps += [(event.at_s, f"replica {event.what}") for event in self._planned]
        at_s, title = min((step for step in steps if step[0] > view.elapsed_s), default=(0.0, ""))
        return title and f"in {math.ceil(at_s - view.elapsed_s)} s: {title} | "
