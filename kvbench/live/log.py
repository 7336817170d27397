"""What happened in a live run: as lines to show, and as occurrences to replay."""

import threading
import time
from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Any

from kvbench.artifact import schema
from kvbench.faults.injector import Injector
from kvbench.live.replay import Occurrence
from kvbench.live.state import Entry


class Log:
    """Listens to the injector's events, which come from the faults' own threads."""

    def __init__(self, injector: Injector, role_of: Callable[[str], str]) -> None:
        self.entries: list[Entry] = []
        self.occurrences: list[Occurrence] = []
        self._injector, self._role_of = injector, role_of
        self._open: dict[int, tuple[int, Occurrence]] = {}
        """By the fault's number: the position of its entry, and its occurrence."""
        self._lock = threading.Lock()
        self._began = time.monotonic()

    def start(self) -> None:
        """Time counts from now."""
        self._began = time.monotonic()
        self._injector.on_event = self._take

    @property
    def now_s(self) -> float:
        """Time since ``start``."""
        return time.monotonic() - self._began

    def note(self, text: str) -> None:
        """Add something that has no duration."""
        with self._lock:
            self.entries.append(Entry(self.now_s, self.now_s, text))

    def _take(self, kind: str, event: Mapping[str, Any]) -> None:
        if kind == schema.MARK:
            self.note(event["what"])
        elif kind == schema.FAULT_STARTED:
            self._begin(event)
        elif kind == schema.FAULT_FINISHED and event["fault"] in self._open:
            place, occurrence = self._open.pop(event["fault"])
            entry = self.entries[place]
            occurrence.end_s = occurrence.start_s + self.now_s - entry.start_s
            text = f"{entry.text}: {event['outcome']}" if event.get("outcome") else entry.text
            self.entries[place] = replace(entry, end_s=self.now_s, text=text)

    def _begin(self, event: Mapping[str, Any]) -> None:
        schedule = self._injector.schedule
        if schedule is None:
            return
        (fault,) = (each.fault for each in schedule.active if each.injection.number == event["fault"])
        name = next(iter(event["members"]), "")
        occurrence = Occurrence(fault, name, self._role_of(name), schedule.elapsed_s)
        with self._lock:
            self._open[event["fault"]] = len(self.entries), occurrence
            self.entries.append(Entry(self.now_s, None, event["what"]))
            self.occurrences.append(occurrence)
