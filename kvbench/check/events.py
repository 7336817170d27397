"""Whether watches told of every write to their key, each once and in order.

Each watch is on one key. etcd's watches tell of every write with its revision. ZooKeeper's only say that a node
changed, and the client then reads it: several changes may be seen as one, but never an older one after a newer one, and
the last one is always seen.
"""

from collections.abc import Iterator
from itertools import pairwise

import numpy as np
import numpy.typing as npt

from kvbench.check.findings import VIOLATIONS_MAX, Violation
from kvbench.ops.history import ABSENT, CAS, DELETE, EVENT, OK, UNKNOWN, WATCH, WRITE

History = npt.NDArray[np.void]
Int64s = npt.NDArray[np.int64]
RECONNECT = 1 << 32
"""The load engine adds this to a connection's ``session`` each time that it connects."""


class Watched:
    """The part of a history that concerns watched keys; rows are positions in the whole."""

    def __init__(self, history: History) -> None:
        acts = history["act"]
        self.history = history
        received = np.flatnonzero((acts == WATCH) | (acts == EVENT))
        self.received = received[np.argsort(history["client"][received], kind="stable")]
        """Watches and their events, by watch, in the order in which they came."""
        writes = np.flatnonzero((acts == WRITE) | (acts == CAS) | (acts == DELETE))
        writes = writes[np.isin(history["key"][writes], np.unique(history["key"][received]))]
        self.unknown = writes[history["seen"][writes] == UNKNOWN]
        answered = writes[(history["seen"][writes] == OK) & (history["revision"][writes] > 0)]
        order = np.lexsort((history["revision"][answered], history["key"][answered]))
        self.answered = answered[order]
        """Writes by key and revision."""
        keys = history["key"][self.answered]
        self._firsts = {int(key): int(first) for key, first in zip(*np.unique(keys, return_index=True), strict=True)}
        self._counts = dict(zip(*(each.tolist() for each in np.unique(keys, return_counts=True)), strict=True))

    def writes_of(self, key: int) -> Int64s:
        """The answered writes of a key, by revision."""
        first = self._firsts.get(key, 0)
        writes: Int64s = self.answered[first : first + self._counts.get(key, 0)]
        return writes

    def spans(self) -> Iterator[tuple[int, Int64s, bool]]:
        """Each stretch that a watch stood: its WATCH, its EVENTs, and whether it stood until the end."""
        history, received = self.history, self.received
        clients = history["client"][received]
        begins = np.flatnonzero(history["act"][received] == WATCH)
        for number, begin in enumerate(begins):
            end = begins[number + 1] if number + 1 < len(begins) else len(received)
            is_last = number + 1 == len(begins) or clients[end] != clients[begin]
            yield int(received[begin]), received[begin + 1 : end], bool(is_last)


def check_events(history: History, is_complete: bool = True) -> list[Violation]:
    """What etcd's watches got wrong; empty: nothing. A watch that was lost need only have told of what came before."""
    watched = Watched(history)
    revisions = history["revision"]
    violations = []
    for watch, events, is_last in watched.spans():
        key = int(history["key"][watch])
        found = history["found_revision"][events]
        at = f"key {key}: a watch"
        wrong = np.flatnonzero(np.diff(found) <= 0)
        if len(wrong):
            one, other = events[wrong[0]], events[wrong[0] + 1]
            what = f"reported revision {found[wrong[0] + 1]} after revision {found[wrong[0]]}"
            if found[wrong[0]] == found[wrong[0] + 1]:
                what = f"twice reported revision {found[wrong[0]]}"
            violations.append(Violation(f"{at} {what}", (int(one), int(other))))
            continue
        writes = watched.writes_of(key)
        due = writes[revisions[writes] > revisions[watch]]
        if not (is_last and is_complete):
            due = due[revisions[due] <= (found[-1] if len(found) else 0)]
        missing = due[~np.isin(revisions[due], found)]
        if len(missing):
            what = f"{at} did not report revision {revisions[missing[0]]}"
            violations.append(Violation(what, (watch, int(missing[0]))))
        if len(violations) >= VIOLATIONS_MAX:
            break
    return violations + check_asked(watched)


def check_asked(watched: Watched) -> list[Violation]:
    """Events of values that nobody wrote."""
    history = watched.history
    events = watched.received[history["act"][watched.received] == EVENT]
    events = events[history["value"][events] != ABSENT]
    written = history["value"][np.concatenate([watched.answered, watched.unknown])]
    return [
        Violation(f"key {int(history['key'][event])}: a watch reported a value that nobody wrote", (int(event),))
        for event in events[~np.isin(history["value"][events], written)][:VIOLATIONS_MAX]
    ]


def shared_watches(history: History, received: Int64s) -> Iterator[tuple[Int64s, Int64s, bool]]:
    """ZooKeeper: watchers of one key share a watch within their session. Their WATCHes, its EVENTs, and whether some of
    them have no later session.
    """
    # The client sets its watches again after it reconnects, so they belong to the connection in all its lives.
    sessions, keys = history["session"][received] % RECONNECT, history["key"][received]
    order = np.lexsort((received, keys, sessions))
    received, sessions, keys = received[order], sessions[order], keys[order]
    if len(received) == 0:
        return
    is_watch = history["act"][received] == WATCH
    # A client's later session has a higher number.
    clients, places = np.unique(history["client"][received], return_inverse=True)
    latest = np.full(len(clients), np.iinfo(np.int64).min)
    np.maximum.at(latest, places[is_watch], sessions[is_watch])
    is_latest = is_watch & (latest[places] == sessions)
    starts = np.flatnonzero((np.diff(sessions, prepend=sessions[0] - 1) != 0) | (np.diff(keys, prepend=keys[0]) != 0))
    for first, end in pairwise([*starts.tolist(), len(received)]):
        part, watches = received[first:end], is_watch[first:end]
        yield part[watches], part[~watches], bool(is_latest[first:end].any())


def check_notifications(history: History, is_complete: bool = True) -> list[Violation]:
    """What ZooKeeper's watches got wrong; empty: nothing."""
    watched = Watched(history)
    revisions, values = history["revision"], history["value"]
    by_value = watched.answered[np.argsort(values[watched.answered], kind="stable")]
    violations = []
    for watches, events, is_last in shared_watches(history, watched.received):
        key = int(history["key"][watches[0] if len(watches) else events[0]])
        places = np.minimum(np.searchsorted(values[by_value], values[events]), max(len(by_value) - 1, 0))
        is_known = values[by_value[places]] == values[events] if len(by_value) else np.zeros(len(events), np.bool_)
        known, writes = events[is_known], by_value[places[is_known]]
        wrong = np.flatnonzero(np.diff(revisions[writes]) < 0)
        if len(wrong):
            rows = (int(known[wrong[0]]), int(known[wrong[0] + 1]))
            violations.append(Violation(f"key {key}: a watch reported an older value after a newer one", rows))
        every = watched.writes_of(key)
        is_sure = is_last and is_complete and key not in history["key"][watched.unknown]
        if len(every) == 0 or not is_sure or (history["act"][every] == DELETE).any():
            continue
        last = int(every[-1])
        if revisions[last] > revisions[watches].min() and values[last] not in values[events[-1:]]:
            rows = (int(watches[0]), last)
            violations.append(Violation(f"key {key}: a watch did not report the last write", rows))
        if len(violations) >= VIOLATIONS_MAX:
            break
    return violations + check_asked(watched)
