"""What each request did and saw, for ``check``: a load thread writes it into a ring, and Python takes it from there.

Requests are told apart by the values that they write: with ``PHASE.checked`` the send time at the beginning of every
value is one that no other value of the run has. Begins and ends are recorded no later and no earlier than they were.

Two things have numbers below 0 for a key. A range is a READ of key -1 - k, where k is the key that it began with:
``value`` is what all values found add up to, and ``found_revision`` how many keys there were. A lease is a register of
its own (``key_of_lease``): written by the grant, read by each keep-alive, deleted by the revocation.
"""

import os
import tempfile
import time
from pathlib import Path
from typing import Any

import numpy as np
import numpy.typing as npt

from kvbench.client.dispatch import ETCD
from kvbench.jit import kernel
from kvbench.jit.records import Numbers, Table, new_table
from kvbench.load.load_records import Request
from kvbench.load.state import Loop
from kvbench.ops import kinds
from kvbench.ops.errors import ERROR_CODES, ErrorCode, outcome_is_unknown
from kvbench.ops.history import (
    ABSENT,
    CAS,
    DELETE,
    EVENT,
    FAILED,
    HISTORY,
    NEVER,
    OK,
    OLD_READ,
    READ,
    REFUSED,
    UNKNOWN,
    WATCH,
    WRITE,
    HistoryRow,
)
from kvbench.ops.request_records import Outcome
from kvbench.rt import atomics

RING = 1 << 19
"""Records that the ring has room for (a power of two): at 300,000 requests/s Python may be late by 1.7 s."""
WRITTEN, TAKEN, LOST, COUNTERS = 0, 8, 16, 24
"""Positions of the ring's counters, a cache line each: records written, taken by Python, and without room."""
SESSIONS = 1 << 32
"""Each time that a connection is ready it has a new session: its number, and so much more."""
BYTES_IN_MEMORY = 256 << 20
"""A longer history goes to a file."""
REHEARSED = 100_000
"""Records that the cost of one is measured with."""
RECORDS_MAX = 50_000_000
"""Longest history: 4 GB. What comes later is not kept, and then nobody can say that nothing was lost."""

IS_UNKNOWN = np.array([outcome_is_unknown(code) for code in range(ERROR_CODES)])
COMPARE_FAILED = int(ErrorCode.COMPARE_FAILED)
NOT_FOUND, LEASE_EXPIRED = int(ErrorCode.NOT_FOUND), int(ErrorCode.LEASE_EXPIRED)
LEASES = 1 << 62
"""Leases have the keys from -LEASES down."""
HELD = 1
"""The value of a lease that stands."""


@kernel
def identity(loop: Loop, slot: int, now: int) -> int:
    """A send time for the next value of a slot's request that no other value has, hardly later than ``now``."""
    phase = loop.phase[0]
    step = int(phase["stamp_step"])
    stamp = max(now - now % step + int(phase["share"]), int(phase["stamp"]) + step)
    phase["stamp"] = stamp
    loop.requests[slot]["stamp"] = stamp
    return stamp


@kernel
def note(
    loop: Loop, slot: int, act: int, seen: int, key: int, value: int, begun: int, ended: int, revision: int, found: int
) -> None:
    """Write a record of a slot's request, if there is room."""
    counters = loop.noted
    written = counters[WRITTEN]
    if written - atomics.load(counters, TAKEN) >= len(loop.history):
        counters[LOST] += 1
        return
    phase = loop.phase[0]
    request = loop.requests[slot]
    line = loop.lines[request["connection"]]
    row = loop.history[written & (len(loop.history) - 1)]
    row["invoked"] = begun
    row["returned"] = ended
    row["key"] = key
    row["value"] = value
    # Of a write: the lease that the key goes with.
    row["expected"] = request["seen"] if act == CAS else request["lease_id"] if act == WRITE else 0
    row["revision"] = revision
    row["found_revision"] = found
    row["act"] = act
    row["seen"] = seen
    row["client"] = slot * phase["shares"] + phase["share"]
    row["member"] = line["member"]
    row["session"] = line["session"]
    atomics.store(counters, WRITTEN, written + 1)


@kernel
def begin_of(request: Request) -> int:
    """When a step of a request was sent, or a little before."""
    return int(request["queued_ns"] if request["step"] > 0 else request["sent_ns"])


@kernel
def note_read(loop: Loop, slot: int, act: int, outcome: Outcome, now: int) -> None:
    """What a read of one key found."""
    request = loop.requests[slot]
    value, found = ABSENT, 0
    if outcome["count"] > 0:
        value = int(outcome["sent_ns"])
        if loop.phase[0]["protocol"] == ETCD:
            found = int(outcome["revision"])
    revision = int(outcome["store_revision"])
    note(loop, slot, act, OK, int(request["key_index"]), value, begin_of(request), now, revision, found)


@kernel
def key_of_lease(lease_id: int) -> int:
    """The number that a lease has for a key."""
    return -LEASES - (lease_id & (LEASES - 1))


@kernel
def note_lease(loop: Loop, slot: int, kind: int, outcome: Outcome, begun: int, now: int) -> None:
    """A lease was granted, refreshed or revoked."""
    if kind == kinds.LEASE_GRANT:
        note(loop, slot, WRITE, OK, key_of_lease(int(outcome["lease_id"])), HELD, begun, now, 0, 0)
        return
    key = key_of_lease(int(loop.requests[slot]["lease_id"]))
    if kind == kinds.LEASE_KEEP_ALIVE:
        note(loop, slot, READ, OK, key, HELD, begun, now, 0, 0)
    else:
        note(loop, slot, DELETE, OK, key, ABSENT, begun, now, 0, 0)


@kernel
def answered(loop: Loop, slot: int, outcome: Outcome, now: int) -> None:
    """A request succeeded."""
    request = loop.requests[slot]
    kind, key = int(request["kind"]), int(request["key_index"])
    stamp, begun, revision = int(request["stamp"]), begin_of(request), int(outcome["store_revision"])
    if kind == kinds.GET:
        note_read(loop, slot, READ, outcome, now)
    elif kind == kinds.GET_SERIALIZABLE:
        note_read(loop, slot, OLD_READ, outcome, now)
    elif kind == kinds.PUT or kind == kinds.INSERT or kind == kinds.READ_MODIFY_WRITE:
        note(loop, slot, WRITE, OK, key, stamp, begun, now, revision, 0)
    elif kind == kinds.CAS:
        note(loop, slot, CAS, OK, key, stamp, begun, now, revision, 0)
    elif kind == kinds.DELETE:
        note(loop, slot, DELETE if outcome["count"] > 0 else READ, OK, key, ABSENT, begun, now, revision, 0)
    elif kind == kinds.TXN:
        note_transaction(loop, slot, OK, begun, now, revision)
    elif kind == kinds.RANGE:
        note(loop, slot, READ, OK, -1 - key, int(outcome["sent_ns"]), begun, now, revision, int(outcome["count"]))
    elif kinds.LEASE_GRANT <= kind <= kinds.LEASE_REVOKE:
        note_lease(loop, slot, kind, outcome, begun, now)


@kernel
def note_transaction(loop: Loop, slot: int, seen: int, begun: int, ended: int, revision: int) -> None:
    """The writes of a transaction, whose keys and values stand side by side."""
    phase = loop.phase[0]
    request = loop.requests[slot]
    for member in range(request["members"]):
        key = (int(request["key_index"]) + member) % int(phase["keys"])
        value = int(request["stamp"]) + member * int(phase["stamp_step"])
        note(loop, slot, WRITE, seen, key, value, begun, ended, revision, 0)


@kernel
def went_on(loop: Loop, slot: int, outcome: Outcome, now: int) -> None:
    """A request needs another step. The first one of a compare-and-swap or read-modify-write was a read."""
    request = loop.requests[slot]
    kind = int(request["kind"])
    if request["step"] == 0 and (kind == kinds.CAS or kind == kinds.READ_MODIFY_WRITE):
        note_read(loop, slot, READ, outcome, now)
        request["seen"] = outcome["sent_ns"]


@kernel
def failed(loop: Loop, slot: int, code: int, revision: int, now: int) -> None:
    """An attempt to write failed, or nobody knows: recorded once, whether or not it is tried again."""
    request = loop.requests[slot]
    stamp, kind = int(request["stamp"]), int(request["kind"])
    if stamp == 0 or request["sent_ns"] == 0:
        return
    request["stamp"] = 0
    if (kind == kinds.CAS or kind == kinds.READ_MODIFY_WRITE) and request["step"] == 0:
        return
    seen, ended = FAILED, now
    if IS_UNKNOWN[code]:
        seen, ended = UNKNOWN, NEVER
    elif code == COMPARE_FAILED:
        seen = REFUSED
    begun, key = begin_of(request), int(request["key_index"])
    if kind == kinds.TXN:
        request["stamp"] = stamp
        note_transaction(loop, slot, seen, begun, ended, revision)
        request["stamp"] = 0
    elif kind == kinds.PUT or kind == kinds.INSERT or kind == kinds.READ_MODIFY_WRITE:
        note(loop, slot, WRITE, seen, key, stamp, begun, ended, revision, 0)
    elif kind == kinds.CAS:
        note(loop, slot, CAS, seen, key, stamp, begun, ended, revision, 0)
    elif kind == kinds.DELETE:
        note(loop, slot, DELETE, seen, key, ABSENT, begun, ended, revision, 0)
    elif kind == kinds.LEASE_KEEP_ALIVE or kind == kinds.LEASE_REVOKE:
        lease = key_of_lease(int(request["lease_id"]))
        if code == LEASE_EXPIRED or code == NOT_FOUND:
            note(loop, slot, READ, OK, lease, ABSENT, begun, now, 0, 0)
        elif kind == kinds.LEASE_REVOKE:
            note(loop, slot, DELETE, seen, lease, ABSENT, begun, ended, 0, 0)


@kernel
def ended(loop: Loop, slot: int, outcome: Outcome, now: int) -> None:
    """A request, or a step of it, has its outcome."""
    if outcome["code"] != 0:
        failed(loop, slot, int(outcome["code"]), int(outcome["store_revision"]), now)
    elif outcome["next_step"] != 0:
        went_on(loop, slot, outcome, now)
    else:
        answered(loop, slot, outcome, now)


@kernel
def watch_created(loop: Loop, slot: int, outcome: Outcome, now: int) -> None:
    """A watch is established."""
    key, revision = int(loop.requests[slot]["key_index"]), int(outcome["store_revision"])
    note(loop, slot, WATCH, OK, key, ABSENT, now, now, revision, 0)


@kernel
def watch_event(loop: Loop, outcome: Outcome, now: int) -> None:
    """A watch reported a write."""
    slot = int(outcome["watcher"])
    if slot < 0 or outcome["code"] != 0:
        return
    found = int(outcome["revision"]) if loop.phase[0]["protocol"] == ETCD else 0
    note(loop, slot, EVENT, OK, int(loop.requests[slot]["key_index"]), int(outcome["sent_ns"]), now, now, 0, found)


@kernel
def rehearse(loop: Loop, records: int) -> None:
    """Write so many records, for ``cost_ns``."""
    for number in range(records):
        note(loop, 0, WRITE, OK, number, number, number, number, number, 0)


def cost_ns(loop: Loop) -> float:
    """CPU time that a load thread takes to write a record, measured now; no thread may be running."""
    count = min(len(loop.history), REHEARSED)
    loop.noted[TAKEN] = loop.noted[WRITTEN]
    start = time.thread_time_ns()
    rehearse(loop, count)
    spent = time.thread_time_ns() - start
    loop.noted[TAKEN] = loop.noted[WRITTEN]
    return spent / count


def take(ring: npt.NDArray[np.void], noted: Numbers) -> npt.NDArray[np.void]:
    """The records written to a ring since the last call; their places are free again."""
    taken, written = int(noted[TAKEN]), int(atomics.load(noted, WRITTEN))
    first = taken % len(ring)
    end = first + written - taken
    rows = np.concatenate([ring[first:end], ring[: max(0, end - len(ring))]])
    atomics.store(noted, TAKEN, written)
    return rows


class History:
    """The records of a run: in memory, or in a file without a name when there are many."""

    def __init__(self, folder: Path | None = None) -> None:
        """``folder``: where the file is to be; None: where temporary files are."""
        self.folder = folder
        self.lost = 0
        """Records that are not in it: more than RECORDS_MAX, or than the disk has room for."""
        self.overrun = 0
        """Records that Python was too late to take."""
        self.records = 0
        self.cpu_ns = 0
        """What it took Python to keep them."""
        self._parts: list[npt.NDArray[np.void]] = []
        self._file: Any = None

    @property
    def bytes(self) -> int:
        """What it takes."""
        return self.records * HISTORY.itemsize

    def add(self, rows: npt.NDArray[np.void]) -> None:
        """Take in further records."""
        if len(rows) == 0:
            return
        if self.lost or self.records + len(rows) > RECORDS_MAX:
            self.lost += len(rows)
            return
        self._parts.append(rows)
        self.records += len(rows)
        if self._file is not None or self.bytes > BYTES_IN_MEMORY:
            self._write()

    def _write(self) -> None:
        try:
            if self._file is None:
                self._file = tempfile.TemporaryFile(dir=self.folder, buffering=0)  # noqa: SIM115
            for part in self._parts:
                left = memoryview(part.tobytes())
                while left:
                    left = left[os.write(self._file.fileno(), left) :]
        except OSError:
            self.lost += sum(map(len, self._parts))
            self.records -= sum(map(len, self._parts))
        self._parts.clear()

    def rows(self) -> npt.NDArray[np.void]:
        """All of it: HISTORY[n]."""
        if self._file is None:
            return np.concatenate(self._parts) if self._parts else new_table(HistoryRow, 0)
        if self.records == 0:
            return new_table(HistoryRow, 0)
        return np.memmap(self._file, HISTORY, "r", shape=(self.records,))

    def close(self) -> None:
        """Give up memory and file."""
        self._parts.clear()
        if self._file is not None:
            self._file.close()


def new_ring(is_kept: bool) -> tuple[Table[HistoryRow], Numbers]:
    """The arrays Loop.history and Loop.noted; without a history as small as can be."""
    ring = new_table(HistoryRow, RING if is_kept else 1)
    ring["act"] = READ  # in memory from now on
    return ring, np.zeros(COUNTERS, np.int64)
