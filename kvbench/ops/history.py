"""What clients did and saw, in a form that checkers read: one record an operation."""

from enum import IntEnum
from typing import TypedDict

from kvbench.jit.records import Int32, Int64, dtype_of


class Seen(IntEnum):
    """How an operation of a history ended."""

    OK = 0
    """It was answered with success."""
    FAILED = 1
    """It certainly had no effect, and said nothing of the state: as if it had never been."""
    UNKNOWN = 2
    """It may have had its effect at any time after its invocation, or never."""
    REFUSED = 3
    """A compare-and-swap was answered: the key is not as expected."""


class Act(IntEnum):
    """What an operation of a history does to its key."""

    READ = 1
    WRITE = 2
    DELETE = 3
    CAS = 4
    OLD_READ = 5
    """A read that may be old: what the member asked held when it was at the answer's revision."""
    WATCH = 6
    """A watch stands: it is to tell of all that is written to its key from now on."""
    EVENT = 7
    """A watch told of a write."""


READ, WRITE, DELETE, CAS, OLD_READ, WATCH, EVENT = (int(act) for act in Act)
OK, FAILED, UNKNOWN, REFUSED = (int(seen) for seen in Seen)

NEVER = (1 << 63) - 1
"""The return time of an operation whose outcome is unknown."""
ABSENT = 0
"""The value of a key that does not exist; every write of a history has a value of its own, from 1 on."""


class HistoryRow(TypedDict):
    """An operation. Intervals are closed: operations that share an instant may be in either order."""

    invoked: Int64  # when the client began, any clock that all clients share
    returned: Int64  # when the answer came; NEVER with an unknown outcome
    key: Int64
    value: Int64  # READ, EVENT: what was found; WRITE, CAS: what is written
    expected: Int64  # CAS: the value compared with
    revision: Int64  # of the answer's header, 0: not told
    found_revision: Int64  # READ, EVENT: of what was found, 0: not told
    act: Int32  # Act
    seen: Int32  # Seen
    client: Int32
    member: Int32  # which member was asked
    session: Int64  # who is never to see an older state than before: one connection to one member


HISTORY = dtype_of(HistoryRow)


class Extent(IntEnum):
    """What a watch is on."""

    ONE_KEY = 0
    REGISTERS = 1
    """All keys of the history, and no others."""
    EVERYTHING = 2


ONE_KEY, REGISTERS, EVERYTHING = (int(extent) for extent in Extent)
OTHER_KEYS = 1000
"""Keys in no history have numbers from here on."""


class Watched(TypedDict):
    """An event, as a watching client saw it; a span's events are in the order in which they came."""

    span: Int64  # position of its SPAN
    revision: Int64
    key: Int64
    value: Int64  # ABSENT: it was deleted


WATCHED = dtype_of(Watched)


class Span(TypedDict):
    """A stretch of revisions that a client watched without a gap, at one member or at several one after another."""

    extent: Int64  # Extent
    key: Int64  # ONE_KEY: which
    begin: Int64  # the client was to have all events of revisions begin .. end
    end: Int64


SPAN = dtype_of(Span)
