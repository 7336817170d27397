"""State of a gRPC server's end: connections, calls, and the one arena that all their bytes lie in.

The arena begins with the buffer that every connection is read into, one after the other, and a little room for control
frames; the rest is a pool. A connection holds memory of the pool only while it has something that cannot be done yet:
part of a frame, part of a request, a response that waits for the peer. An idle one costs its records.
"""

from enum import IntEnum
from typing import Annotated, NamedTuple, TypedDict

import numpy as np
import numpy.typing as npt

from kvbench.grpc_server.memory import reserve, reserve_table
from kvbench.jit import bundle
from kvbench.jit.records import Buffer, Int32, Int64, Numbers, Table, new_table
from kvbench.net.net_records import EVENT_BYTES
from kvbench.tls.sessions import OpenSsl, new_openssl
from kvbench.wire import etcd_methods, grpc, grpc_pool, http2_records
from kvbench.wire.http2_records import FRAME_BYTES_MAX, FRAME_HEADER_BYTES

RECV_BYTES = 1 << 17
"""Most bytes read from a connection before another one's turn."""
UNREAD_BYTES_MAX = RECV_BYTES + FRAME_BYTES_MAX + FRAME_HEADER_BYTES
CONTROL_AT = UNREAD_BYTES_MAX + RECV_BYTES
"""Where in the arena the frames that answer control frames are written first."""
CONTROL_BYTES = 2048
POOL_AT = (CONTROL_AT + CONTROL_BYTES + 4095) // 4096 * 4096
TX_BYTES_MAX = 1 << 17
"""Most unsent bytes of a connection. Responses leave the upper half to control frames and trailers."""
TX_RESPONSES_MAX = 1 << 16
BLOCK_BYTES_MAX = 64
TOKEN_BYTES_MAX = 40
NAME_BYTES_MAX = 256
"""Room for the common name of a certificate: 64 characters of UTF-8."""
TEXT_BYTES_MAX = 1024
"""Longest text of a refusal."""
STATUSES = grpc.STATUS_MAX + 1
METHODS_COUNTED = etcd_methods.METHODS + 1
"""The last one stands for all that are not known."""

DURATION_BOUNDS_NS = np.array([5, 10, 25, 50, 100, 250, 500, 1000, 2500, 5000, 10000], np.int64) * 1_000_000
"""The buckets of etcd's histogram of calls (Prometheus' default ones)."""
DURATIONS = len(DURATION_BOUNDS_NS) + 2

RING_FIRST = 64
"""Places for streams that a connection begins with; it gets more when they are full."""

CALL_BITS = 24
"""A call's handle is its number, and above it how often the number was used before."""


class Kind(IntEnum):
    """What a connection turned out to be, by its first bytes."""

    UNKNOWN = 0
    GRPC = 1
    HTTP1 = 2
    PEER = 3


class LinkState(IntEnum):
    """Where a connection is in its life."""

    FREE = 0
    OPEN = 1
    ENDING = 2
    """Nothing is read any more; closed once all is sent."""


class Leaving(IntEnum):
    """How far a client is that is told to go elsewhere (``draining``)."""

    NOT = 0
    NOTIFIED = 1
    AWARE = 2
    """It has answered: it begins no more calls here."""
    DONE = 3
    """All its calls are over."""


class EndError(IntEnum):
    """Why a connection is broken off by this end."""

    GONE = -1400
    """The peer closed it, or it broke."""
    CALM = -1401
    """A flood of resets or of frames that carry nothing."""
    NO_MEMORY = -1402
    """The pool has no room for what was read of it."""
    STALLED = -1403
    """The greeting, a frame or a request began and did not come to its end in time."""
    NOT_HTTP = -1404
    """Its first bytes are no protocol that is spoken here."""
    UNSENT = -1405
    """The peer does not read what it is owed."""


GONE, CALM, NO_MEMORY, STALLED, NOT_HTTP, UNSENT = (int(code) for code in EndError)
UNKNOWN, GRPC, HTTP1, PEER = (int(kind) for kind in Kind)
NOTIFIED, AWARE, DONE = int(Leaving.NOTIFIED), int(Leaving.AWARE), int(Leaving.DONE)
FREE, OPEN, ENDING = (int(state) for state in LinkState)


class Link(TypedDict):
    """A connection; its HTTP/2 state is apart.

    Writing to it marks it ``dirty``: it is flushed at the end of the loop's turn, and its epoll mask is updated. A
    change to what that mask depends on (``state``, ``blocked``, ``broken``) marks it too. A flush that makes room ends
    ``blocked``, and what was left unread is dealt with ``again``.
    """

    fd: Int32
    state: Int32  # LinkState
    kind: Int32  # Kind
    mask: Int32  # what epoll watches it for
    dirty: Int32  # 1: in the list of connections to flush
    blocked: Int32  # 1: not read, because what it is owed for control frames is not sent
    kept: Int32  # its place is kept for members: 1: whether it is one is to be seen, 2: it is
    again: Int32  # 1: in the list of connections that have unread bytes to go on with
    leaving: Int32  # Leaving: whether the client knows that it is to go elsewhere
    next: Int32  # of the free list, or of those without a call (idle)
    before: Int32
    owed: Int32  # first call whose response waits for the windows; -1: none
    owed_last: Int32
    calls: Int32
    tag: Int64  # PEER: the member's position; HTTP1: what its request is called, -1: none came yet
    unread_at: Int64  # bytes read and not dealt with, in the pool; -1: none
    unread_bytes: Int64
    tx_at: Int64  # unsent bytes: arena[tx_at + tx_start : tx_at + tx_end]; -1: none
    tx_room: Int64
    tx_start: Int64
    tx_end: Int64
    held_bytes: Int64  # of the pool, by its calls
    opened_ns: Int64
    left_ns: Int64  # when the client was last told to go elsewhere
    received_ns: Int64
    sent_ns: Int64  # when it last took something, or was owed nothing when swept
    resets: Int64  # streams given up by the peer since the last sweep
    idle_frames: Int64  # HTTP2's count at the last sweep
    broken: Int64  # not 0: an EndError, with which it is to be dropped
    bytes_received: Int64
    bytes_sent: Int64
    context: Int64  # address of the TLS context that it was accepted with, and of its session; 0: plain text
    session: Int64
    name_bytes: Int64  # length of the common name in its verified client certificate; 0: none
    name: Annotated[Buffer, np.uint8, NAME_BYTES_MAX]


class Call(grpc.Assembly):
    """A call on a stream, with its message under way."""

    generation: Int64
    link: Int64  # its connection, -1: free
    stream: Int64
    method: Int64
    next: Int64  # of the free list, of the connection's list of calls that are owed something
    asked: Int64  # requests handed out
    greeted: Int64  # 1: the response's headers are sent
    half_closed: Int64  # 1: the peer sends nothing more
    owed_at: Int64  # a response that waits for the windows, in the pool; -1: none
    owed_room: Int64
    owed_size: Int64
    owed_first: Int64  # bytes of the first response in it; small ones may have been put behind that
    owed_sent: Int64
    owed_ends: Int64  # 1: trailers follow it
    tag: Int64  # of a Watch: its stream in the store; -1: none yet
    waits: Int64  # 1: the user wants to know when nothing is owed any more
    listed: Int64  # 1: in the list of calls that nothing is owed any more
    count: Int64  # LeaseKeepAlive: requests not answered yet; Watch: requests put off
    needs_leader: Int64  # 1: the client wants to know when there is no leader
    begun_ns: Int64
    kept_at: Int64  # its request, in the pool, where it may have to be offered again; -1: not kept
    kept_bytes: Int64
    user: Int64  # who is calling, as the store determined; 0: not known
    token_bytes: Int64  # length of the token in its metadata, of which TOKEN_BYTES_MAX are kept; 0: none
    token: Annotated[Buffer, np.uint8, TOKEN_BYTES_MAX]


class SharedState(TypedDict):
    """What all connections share."""

    # limits
    places_kept: Int64  # of ``links``, for other members only
    held_bytes_max: Int64  # of a connection's calls
    greeting_ns: Int64  # time for a connection's greeting
    stall_ns: Int64  # time without a byte, inside a frame or a request
    resets_max: Int64  # streams that a peer may give up between two sweeps of a connection
    idle_frames_max: Int64  # frames without content between two sweeps
    # lists
    link_free: Int64
    call_free: Int64
    idle_first: Int64  # connections without a call; -1: none
    idle_last: Int64
    link_used: Int64  # places of ``links`` ever used
    call_used: Int64
    swept: Int64
    # the connection being read
    link: Int64
    at: Int64
    stop: Int64
    part_call: Int64  # the frame being cut into messages: its call; -1: none
    part_at: Int64
    part_end: Int64
    part_ends: Int64
    # what next_request found
    call: Int64
    request_at: Int64
    request_end: Int64
    # the response being written
    open_at: Int64
    open_room: Int64
    open_way: Int64
    now_ns: Int64  # when this turn of the user's loop began
    # the buffer for one response that is too large for the pool
    large_at: Int64
    large_room: Int64
    large_call: Int64  # the call whose response it holds; -1: it is free
    # counters
    http_asked: Int64  # HTTP/1.1 requests passed on
    links_open: Int64
    members_kept: Int64  # those of them that are members in places kept for them
    calls_open: Int64
    accepted: Int64
    turned_away: Int64  # connections closed at once for lack of a place
    displaced: Int64  # idle connections whose place a newcomer got
    dropped: Int64  # connections broken off by this end
    refused_streams: Int64
    tls_failures: Int64
    tls_reason: Int64  # of the last of them, for tls.library.reason_text
    bytes_received: Int64
    bytes_sent: Int64
    # shared state
    pool: grpc_pool.Pool
    message: grpc.Message
    headers_bytes: Int64
    trailers_bytes: Int64
    headers: Annotated[Buffer, np.uint8, BLOCK_BYTES_MAX]
    trailers: Annotated[Buffer, np.uint8, BLOCK_BYTES_MAX]
    text: Annotated[Buffer, np.uint8, TEXT_BYTES_MAX]
    http2: http2_records.Http2Shared
    settings: http2_records.Http2  # of a new connection


@bundle
class Connections(NamedTuple):
    """A gRPC server's connections and calls."""

    links: Table[Link]
    """n rows"""
    http2: Table[http2_records.Http2]
    """One row per link"""
    calls: Table[Call]
    """m rows"""
    state: Table[SharedState]
    """One row"""
    arena: Buffer
    """All bytes."""
    started: Numbers
    """int64[METHODS_COUNTED]: calls begun, by method"""
    handled: Numbers
    """int64[METHODS_COUNTED * STATUSES]: calls ended, by method and status"""
    durations: Numbers
    """int64[METHODS_COUNTED * DURATIONS]: how many calls lasted up to each of DURATION_BOUNDS_NS; longer; ns of all"""
    dirty: npt.NDArray[np.int32]
    """int32[n + 1]: how many connections have something to send, then which"""
    again: npt.NDArray[np.int32]
    """int32[n + 1]: how many connections have unread bytes that can be dealt with now, then which"""
    writable: npt.NDArray[np.int32]
    """int32[m + 1]: how many calls, of those whose user waits for it, are owed nothing any more, then which"""
    ssl: Table[OpenSsl]
    """One row"""
    events: Buffer
    scratch: Buffer
    epoll: npt.NDArray[np.int32]
    """These three as net.records.Net has them."""


def new_connections(
    connections: int,
    calls: int,
    arena_bytes: int = 1 << 30,
    message_bytes_max: int = 2 << 20,
    held_bytes_max: int = 128 << 20,
    streams: int = 1024,
    places_kept: int = 0,
    large_bytes: int = 0,
    tls: bool = False,
) -> Connections:
    """State for so many connections and calls at a time. Memory is address space until it is used.

    ``message_bytes_max``: largest request; ``held_bytes_max``: what the calls of one connection may hold of the arena;
    ``streams``: a power of two, twice as many as a peer may have on one connection; ``places_kept``: for so many more
    connections, of other members; ``large_bytes``: room for one response outside the pool, in whole pages.
    """
    places = connections + places_kept
    state = new_table(SharedState, 1)
    # Every connection has these settings when it is accepted: to write them into each record now would touch them all.
    http2_records.set_up(state["settings"], state["http2"], http2_records.SERVER, streams, min(streams, RING_FIRST))
    for name, block in zip(("headers", "trailers"), grpc.response_blocks(), strict=True):
        state[f"{name}_bytes"] = len(block)
        state[name][0, : len(block)] = np.frombuffer(block, np.uint8)
    marks_bytes = (arena_bytes >> grpc_pool.SMALLEST_BITS) + 4095 & ~4095
    state["pool"]["marks"] = POOL_AT
    state["pool"]["base"] = state["pool"]["front"] = POOL_AT + marks_bytes + large_bytes
    state["large_at"], state["large_room"] = POOL_AT + marks_bytes, large_bytes
    state["pool"]["lists"] = -1
    state["pool"]["message_bytes_max"] = message_bytes_max
    state["held_bytes_max"] = held_bytes_max
    state["places_kept"] = places_kept
    state["greeting_ns"] = 20_000_000_000 if tls else 5_000_000_000  # Handshakes wait their turn.
    state["stall_ns"] = 30_000_000_000
    state["resets_max"] = 5_000
    state["idle_frames_max"] = 50_000
    for name in ("link_free", "call_free", "idle_first", "idle_last", "part_call", "large_call"):
        state[name] = -1
    return Connections(
        links=reserve_table(Link, places),
        http2=reserve_table(http2_records.Http2, places),
        calls=reserve_table(Call, calls),
        state=state,
        arena=reserve(POOL_AT + marks_bytes + large_bytes + arena_bytes),
        started=np.zeros(METHODS_COUNTED, np.int64),
        handled=np.zeros(METHODS_COUNTED * STATUSES, np.int64),
        durations=np.zeros(METHODS_COUNTED * DURATIONS, np.int64),
        dirty=np.zeros(places + 1, np.int32),
        again=np.zeros(places + 1, np.int32),
        writable=np.zeros(calls + 1, np.int32),
        ssl=new_openssl(load=tls),
        events=np.zeros(EVENT_BYTES * 512, np.uint8),
        scratch=np.zeros(64, np.uint8),
        epoll=np.full(1, -1, np.int32),
    )
