"""Kernels that send recorded requests instead of drawing them from a mix.

Writes to one key are sent in their recorded order, one at a time, because each compares the revision that the previous
one returned. A write that is due too early is *blocked*: WAITING, but in no connection's queue.
"""

from typing import NamedTuple, TypedDict

import numpy as np

from kvbench.jit import bundle, kernel
from kvbench.jit.records import Buffer, Int32, Numbers, Table, new_table
from kvbench.load import send_queues, values
from kvbench.load.load_records import WAITING, Line, Request
from kvbench.ops.errors import ErrorCode
from kvbench.ops.kinds import CAS, DELETE, GET, RANGE, WATCH
from kvbench.ops.request_records import Operation
from kvbench.rt import rng
from kvbench.rt.buffer import copy

COMPARE_FAILED = int(ErrorCode.COMPARE_FAILED)
UNCONDITIONAL, CURRENT, STALE = 0, 1, 2
"""The revision that a write compares. STALE repeats a conflict."""
UNKNOWN_REVISION = -1
STALE_REVISION = (1 << 31) - 1
"""The largest that ZooKeeper accepts."""
IDLE, BLOCKED, ACTIVE, SKIPPED = 0, 1, 2, 3
"""SKIPPED: failed while blocked. The row holds back its successor until its predecessor has finished."""


class Row(TypedDict):
    """One request of a script."""

    kind: Int32  # ops.kinds.Kind
    operation: Int32  # position of the kind in the phase's mix
    key: Int32
    value_bytes: Int32
    limit: Int32  # RANGE: most keys to return; 0: all
    condition: Int32
    previous: Int32  # the row that has to finish first; -1: none
    next: Int32  # the row whose ``previous`` this is; -1: none
    state: Int32  # IDLE, BLOCKED, ACTIVE or SKIPPED
    slot: Int32  # valid while BLOCKED or ACTIVE


@bundle
class Script(NamedTuple):
    """The requests of one phase. Watcher n watches key n, which is a prefix."""

    rows: Table[Row]
    key_bytes: Buffer
    key_offsets: Numbers
    """int64[keys + 1]"""
    revisions: Numbers
    """int64[keys], kept between phases; 0: the key does not exist"""


def no_script() -> Script:
    """The script of a workload that is not a replay."""
    return Script(new_table(Row, 0), np.zeros(0, np.uint8), np.zeros(1, np.int64), np.zeros(0, np.int64))


@kernel
def is_active(script: Script) -> bool:
    """Whether the workload is a replay."""
    return len(script.revisions) > 0


@kernel
def activate(script: Script, request: Request) -> None:
    """Give a request its expected revision. The key's revision is unknown until the write succeeds."""
    row = script.rows[request["index"]]
    row["state"] = ACTIVE
    revision = STALE_REVISION if row["condition"] == STALE else int(script.revisions[row["key"]])
    request["expected"] = 0 if row["condition"] == UNCONDITIONAL else max(revision, 0)
    # Step 0 of a CAS reads the revision.
    request["step"] = 1 if row["kind"] == CAS and revision != UNKNOWN_REVISION else 0
    if changes_key(row):
        script.revisions[row["key"]] = UNKNOWN_REVISION


@kernel
def changes_key(row: Row) -> bool:
    """Whether the request gives its key a new revision."""
    return bool(row["kind"] != GET and row["kind"] != RANGE and row["condition"] != STALE)


@kernel
def choose(script: Script, request: Request, index: int) -> None:
    """Fill a request from row ``index``."""
    row = script.rows[index]
    request["operation"] = row["operation"]
    request["kind"] = row["kind"]
    request["key_index"] = row["key"]


@kernel
def admit(script: Script, request: Request, slot: int, now: int) -> bool:
    """Whether a chosen request may be sent now. Otherwise it is blocked until ``release``."""
    row = script.rows[request["index"]]
    row["slot"] = slot
    if row["previous"] < 0 or script.rows[row["previous"]]["state"] == IDLE:
        activate(script, request)
        return True
    row["state"] = BLOCKED
    request["state"] = WAITING
    request["queued_ns"] = now
    return False


@kernel
def is_blocked(script: Script, request: Request) -> bool:
    """Whether a WAITING request waits for an earlier write, not for its connection."""
    return bool(is_active(script) and script.rows[request["index"]]["state"] == BLOCKED)


@kernel
def answered(script: Script, request: Request, code: int, revision: int) -> int:
    """Note the answer to a request's last step. Returns its error code: a recorded conflict is no error."""
    row = script.rows[request["index"]]
    if code == 0 and changes_key(row):
        script.revisions[row["key"]] = 0 if row["kind"] == DELETE else revision
    return 0 if row["condition"] == STALE and code == COMPARE_FAILED else code


@kernel
def release(script: Script, lines: Table[Line], requests: Table[Request], slot: int) -> None:
    """A request has finished: queue the one that it blocked on the same connection, which the loop serves next."""
    row = script.rows[requests[slot]["index"]]
    if row["state"] == BLOCKED:
        row["state"] = SKIPPED
        return
    row["state"] = IDLE
    following = int(row["next"])
    while following >= 0 and script.rows[following]["state"] == SKIPPED:
        script.rows[following]["state"] = IDLE
        following = int(script.rows[following]["next"])
    if following < 0 or script.rows[following]["state"] != BLOCKED:
        return
    successor, connection = int(script.rows[following]["slot"]), int(requests[slot]["connection"])
    activate(script, requests[successor])
    requests[successor]["connection"] = connection
    send_queues.push(lines, requests, connection, successor)


@kernel
def build(script: Script, request: Request, operation: Operation, payload: Buffer, seed: int, now: int) -> None:
    """Write the key, and the range end or a random value of the recorded size."""
    key = int(request["key_index"])
    start = int(script.key_offsets[key])
    length = int(script.key_offsets[key + 1]) - start
    copy(payload, 0, script.key_bytes, start, length)
    operation["key_index"] = key
    operation["key_at"] = 0
    operation["key_bytes"] = length
    operation["end_at"] = operation["value_at"] = length
    operation["end_bytes"] = operation["value_bytes"] = 0
    if request["kind"] == RANGE or request["kind"] == WATCH:
        copy(payload, length, script.key_bytes, start, length)
        payload[2 * length - 1] += 1
        operation["end_bytes"] = length
        if request["kind"] == RANGE:
            operation["limit"] = script.rows[request["index"]]["limit"]
        return
    size = int(script.rows[request["index"]]["value_bytes"])
    operation["limit"] = 1  # read the key if the comparison fails
    operation["value_bytes"] = size
    rng.fill(payload, length, size, rng.mix(seed, int(request["index"])))
    if size >= values.STAMP_BYTES:
        values.stamp(payload, length, now)
