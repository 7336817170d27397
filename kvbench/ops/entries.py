"""What a log entry is: a fixed prefix, chosen by the leader, and behind it a request's bytes as they came.

The prefix has ENTRY_PREFIX's fields, little-endian. The log stores an entry without looking into it; the store applies
it; the member finds by origin, boot and request who waits for its answer.
"""

from enum import IntEnum
from typing import TypedDict

from kvbench.jit import kernel
from kvbench.jit.records import Buffer, Int64, UInt8, UInt16, UInt32, dtype_of
from kvbench.rt.buffer import load_le32, load_le64, store_le32, store_le64


class EntryKind(IntEnum):
    """What the bytes behind the prefix are."""

    NOOP = 0
    """Nothing: a new leader's first entry."""
    PUT = 1
    DELETE_RANGE = 2
    TXN = 3
    COMPACT = 4
    LEASE_GRANT = 5
    LEASE_REVOKE = 6
    ALARM = 7
    AUTH = 8
    """The next version of the table of users and roles."""


NOOP, PUT, DELETE_RANGE, TXN, COMPACT, LEASE_GRANT, LEASE_REVOKE, ALARM, AUTH = (int(kind) for kind in EntryKind)
USER_SHIFT, KIND_MASK = 16, 0xFFFF
"""A request's kind travels together with the id of its user, as ``kind | user << USER_SHIFT``."""


class EntryPrefix(TypedDict):
    kind: UInt8  # EntryKind
    origin: UInt8  # position of the member whose client waits for the answer, or NO_ORIGIN
    user: UInt16  # id of the user who made the request, 0: anonymous
    boot: UInt32  # which start of the origin
    request: Int64  # the origin's number of the request since that start
    time_ns: Int64  # the leader's wall clock when it proposed
    lease_id: Int64  # LEASE_GRANT without an id: the one that the leader chose


ENTRY_PREFIX = dtype_of(EntryPrefix)
PREFIX_BYTES = 32
NO_ORIGIN = 255


@kernel
def write_prefix(
    buf: Buffer, at: int, kind: int, origin: int, boot: int, request: int, time_ns: int, lease_id: int
) -> int:
    """Write PREFIX_BYTES; returns the position behind them. ``kind`` may include a user (USER_SHIFT)."""
    store_le32(buf, at, kind | origin << 8)
    store_le32(buf, at + 4, boot)
    store_le64(buf, at + 8, request)
    store_le64(buf, at + 16, time_ns)
    store_le64(buf, at + 24, lease_id)
    return at + PREFIX_BYTES


@kernel
def kind_of(buf: Buffer, at: int) -> int:
    """EntryKind of the entry whose prefix is at ``at``."""
    return int(buf[at])


@kernel
def origin_of(buf: Buffer, at: int) -> int:
    """Position of the member whose client waits, or NO_ORIGIN."""
    return int(buf[at + 1])


@kernel
def user_of(buf: Buffer, at: int) -> int:
    """Id of the user who made the request, 0: anonymous."""
    return load_le32(buf, at) >> USER_SHIFT


@kernel
def boot_of(buf: Buffer, at: int) -> int:
    """Which start of the origin, 0 .. 2**32 - 1."""
    return load_le32(buf, at + 4)


@kernel
def request_of(buf: Buffer, at: int) -> int:
    """The origin's number of the request."""
    return load_le64(buf, at + 8)


@kernel
def time_of(buf: Buffer, at: int) -> int:
    """The leader's wall clock in ns when it proposed the entry."""
    return load_le64(buf, at + 16)


@kernel
def lease_of(buf: Buffer, at: int) -> int:
    """The lease id that the leader chose, 0 if none."""
    return load_le64(buf, at + 24)
