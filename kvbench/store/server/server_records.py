"""State of a member's server beside its connections: clock, requests that wait, ways to the other members."""

from enum import IntEnum
from typing import Annotated, NamedTuple, TypedDict

import numpy as np
import numpy.typing as npt

from kvbench.grpc_server.memory import reserve
from kvbench.jit import bundle
from kvbench.jit.records import Buffer, Int64, Numbers, Table, dtype_of, new_table
from kvbench.net.net_records import ADDRESS_BYTES
from kvbench.net.table import socket_address
from kvbench.store.member.member_records import MEMBERS_MAX
from kvbench.store.server.identity import Proofs

BUSY_NUMBERS = 4
"""handle, place in the arena, bytes, when it came"""

LARGE_WAITING_MAX = 256
OUT_TAG = 1 << 33
"""epoll's tag of the way to member n is OUT_TAG + n."""
DISK_TAG, PYTHON_TAG = 1 << 34, 1 << 35

IDLE, CONNECTING, CONNECTED, HANDSHAKING = 0, 1, 2, 3
"""States of the way to another member."""


class Way(TypedDict):
    """The connection to another member, which this one only sends on."""

    fd: Int64
    state: Int64
    mask: Int64
    failures: Int64
    retry_at_ns: Int64
    begun_ns: Int64
    address_bytes: Int64
    bytes_sent: Int64
    bytes_received: Int64  # on the connection that it made
    lost: Int64  # connections that broke, or could not be made
    context: Int64  # address and server name of its tls.contexts.ClientContext; 0: plain text
    server_name: Int64
    session: Int64
    features: Int64  # wire.peer.FEATURES of its latest HELLO
    proof: Annotated[Numbers, np.int64, 2]  # what this member's HELLO to it has to hold
    expected: Annotated[Numbers, np.int64, 2]  # what its HELLO has to hold


WAY = dtype_of(Way)


class Figure(IntEnum):
    """What the loop tells Python of its member once a tick, by position in ``figures``."""

    TERM = 0
    LEADER = 1
    """Its position, -1: none."""
    ROLE = 2
    COMMIT = 3
    APPLIED = 4
    LAST_INDEX = 5
    BASE_INDEX = 6
    DURABLE_INDEX = 7
    REVISION = 8
    COMPACTED = 9
    USED_BYTES = 10
    EXTENT_BYTES = 11
    KEYS = 12
    LEASES = 13
    WATCHERS = 14
    STREAMS = 15
    ALARMS = 16
    """Bits: 1 NOSPACE, 2 CORRUPT."""
    FAILED = 17
    LOADING = 18
    SNAPSHOT_INDEX = 19
    SNAPSHOT_BYTES = 20
    LINKS = 21
    CALLS = 22
    ACCEPTED = 23
    TURNED_AWAY = 24
    DROPPED = 25
    BYTES_RECEIVED = 26
    BYTES_SENT = 27
    POOL_BYTES = 28
    TURNS = 29
    WATCH_EVENTS = 30
    """Responses sent to watchers."""
    FAILED_FILE = 31
    FAILED_NUMBER = 32
    FAILED_OFFSET = 33
    FAILED_ERRNO = 34
    READY = 35
    """1: the member has a leader and has applied what was committed when it started."""
    STRANGERS = 36
    """Connections of what said that it was a member, and was refused."""
    STRANGER_CODE = 37
    """Why the last one was: a PeerError."""
    DISPLACED = 38
    """Idle connections whose place a newcomer got."""
    AUTH_VERSION = 39
    """Of the table of users and roles; 0: there has never been one."""
    TLS_FAILURES = 40
    TLS_REASON = 41
    """Of the last failure, for tls.library.reason_text."""
    TLS_MISMATCHES = 42
    """Connections in plain text where TLS is required, or the reverse."""


FIGURES = 64


class ServerState(TypedDict):
    now_ns: Int64
    tick_ns: Int64
    tick_at_ns: Int64
    progress_at_ns: Int64
    progress_ns: Int64  # between two notifications of an idle watch that asked for them
    listener: Int64
    disk_fd: Int64
    client_context: Int64  # address of the TLS context for clients, and for other members; 0: plain text
    peer_context: Int64
    handshakes_left: Int64  # in this turn of the loop
    mismatches: Int64  # connections in plain text where TLS is required, or the reverse
    serving: Int64  # 1: clients are greeted
    accepting: Int64  # 0: the listener is not watched, for lack of descriptors
    busy_head: Int64
    busy_tail: Int64
    busy_bytes: Int64  # of the requests that wait
    busy_rest_ns: Int64  # none of them is offered before
    large_head: Int64
    large_tail: Int64
    large_due_ns: Int64  # when the large response that is being sent must make way for the next
    leaderless_ns: Int64  # since when there is no leader, or when streams were last ended for it; 0: never
    stop_handle: Int64  # of the command to stop, which waits for clients to leave; 0: none
    leave_by_ns: Int64  # when they are waited for no longer
    more: Int64  # 1: the member has work left that waits for no event
    watching: Int64  # 1: watchers are pending that had no turn yet
    answers_wait: Int64  # 1: an answer of Python's waits for a window
    turns: Int64
    watch_events: Int64
    area_bytes: Int64
    area_link: Annotated[Numbers, np.int64, MEMBERS_MAX]  # the connection that another member made, -1: none
    area_start: Annotated[Numbers, np.int64, MEMBERS_MAX]
    area_end: Annotated[Numbers, np.int64, MEMBERS_MAX]
    trimmed_ns: Int64
    strangers: Int64  # connections of what said it was a member, and was refused
    stranger_code: Int64  # why the last one was: a PeerError


SERVER = dtype_of(ServerState)


@bundle
class Server(NamedTuple):
    """A member's server."""

    state: Table[ServerState]
    """One row"""
    busy: Numbers
    """Requests that the member had no room for yet: a ring of BUSY_NUMBERS each"""
    large: Numbers
    """Handles of the calls that wait for the large response buffer: a ring"""
    ways: Table[Way]
    """MEMBERS_MAX rows"""
    addresses: Buffer
    """uint8[MEMBERS_MAX * ADDRESS_BYTES]"""
    areas: Buffer
    """uint8[MEMBERS_MAX * area_bytes]: what was read from each other member"""
    waiting: npt.NDArray[np.int32]
    """int32[3 * watchers]: watchers that wait for their stream's window: the next one, the one before (-1: none), and
    the stream in whose list the watcher is, plus 1 (0: in none)"""
    waiting_first: npt.NDArray[np.int32]
    """int32[streams]: first one of the list, plus 1"""
    waiting_last: npt.NDArray[np.int32]
    """int32[streams]: last one of the list, where there is a first one"""
    figures: Numbers
    """int64[FIGURES]"""
    stop: Numbers
    """int64[1]: another thread asks the loop to end when it is not 0"""


def new_server(
    listener: int,
    disk_fd: int,
    addresses: list[tuple[str, int]],
    proofs: Proofs,
    frame_bytes_max: int,
    watchers: int,
    streams: int,
    tick_ns: int = 10_000_000,
    progress_s: float = 600.0,
    busy: int = 1 << 16,
) -> Server:
    """State of a server. ``addresses``: of all members in their order. Raises OSError for one that is no address.

    ``proofs``: by position, what HELLO has to hold when this member greets that one, and when that one greets this one.
    """
    state = new_table(ServerState, 1)
    state["listener"], state["disk_fd"], state["tick_ns"] = listener, disk_fd, tick_ns
    state["progress_ns"] = int(progress_s * 1e9)
    state["accepting"] = 1
    state["area_link"] = -1
    state["area_bytes"] = max(2 * frame_bytes_max, 1 << 20)
    ways = new_table(Way, MEMBERS_MAX)
    ways["fd"] = -1
    flat = np.zeros(MEMBERS_MAX * ADDRESS_BYTES, np.uint8)
    for position, (host, port) in enumerate(addresses):
        packed = socket_address(host, port)
        flat[position * ADDRESS_BYTES :][: len(packed)] = np.frombuffer(packed, np.uint8)
        ways["address_bytes"][position] = len(packed)
        ways["proof"][position], ways["expected"][position] = proofs[position]
    return Server(
        state=state,
        busy=np.zeros(busy * BUSY_NUMBERS, np.int64),
        large=np.zeros(LARGE_WAITING_MAX, np.int64),
        ways=ways,
        addresses=flat,
        areas=reserve(MEMBERS_MAX * int(state["area_bytes"][0])),
        waiting=reserve(12 * watchers).view(np.int32),
        waiting_first=reserve(4 * streams).view(np.int32),
        waiting_last=reserve(4 * streams).view(np.int32),
        figures=np.zeros(FIGURES, np.int64),
        stop=np.zeros(1, np.int64),
    )
