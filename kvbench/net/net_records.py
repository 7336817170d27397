"""Records and arrays of the connection table."""

import platform
from enum import IntEnum
from typing import NamedTuple, Protocol, TypedDict

import numpy as np
import numpy.typing as npt

from kvbench.jit import bundle
from kvbench.jit.records import Buffer, Int32, Int64, Numbers, Table
from kvbench.rt import libc
from kvbench.tls.sessions import OpenSsl


class State(IntEnum):
    """Where a connection is in its life."""

    CLOSED = 0
    """No descriptor; ``retry_at_ns`` says when to connect again."""
    CONNECTING = 1
    """connect() or the TLS handshake is under way."""
    OPEN = 2
    """TCP is up; ``ready`` says whether the protocol's greeting is done too."""


CLOSED, CONNECTING, OPEN = int(State.CLOSED), int(State.CONNECTING), int(State.OPEN)


class Connection(TypedDict):
    fd: Int32  # -1: none
    state: Int32  # State
    ready: Int32  # 1: the protocol may submit requests
    endpoint: Int32  # which address
    rx_start: Int32  # unread bytes: rx[base + rx_start : base + rx_end], base = connection * rx_bytes
    rx_end: Int32
    tx_start: Int32  # unsent bytes: tx[base + tx_start : base + tx_end], base = connection * tx_bytes
    tx_end: Int32
    wants_write: Int32  # 1: EPOLLOUT is armed; 2: and nothing else (``table.pause``)
    more: Int32  # 1: the protocol stopped for lack of outcome space or room in tx; call receive again
    eof: Int32  # 1: the peer closed its side
    dirty: Int32  # 1: in the list of connections to flush
    failures: Int32  # connects that failed in a row
    stamped: Int32  # 1: the kernel was asked to note when it receives something; 2: and did
    retry_at_ns: Int64
    opened_ns: Int64
    last_sent_ns: Int64
    last_received_ns: Int64
    arrived_ns: Int64  # when the kernel received the last that ``table.read_stamped`` read
    bytes_sent: Int64
    bytes_received: Int64
    reconnects: Int64
    session: Int64  # TLS: tls.sessions; 0: plain text
    held: Int64  # TLS: 1 when input waits inside OpenSSL, where epoll cannot see it


class Endpoint(TypedDict):
    """What connections to one address share."""

    context: Int64  # ``address`` of a tls.contexts.ClientContext; 0: plain text
    server_name: Int64  # its ``server_name``
    connecting: Int64  # connections in the state CONNECTING
    reason: Int64  # OpenSSL's, for the last failure since data last arrived; 0: none


ADDRESS_BYTES = 28
"""Size of the larger socket address (sockaddr_in6)."""


class Poller(Protocol):
    """What the epoll functions need of a bundle. Net has it, and so do a server's connections."""

    @property
    def events(self) -> Buffer:
        """Room for the events of one wait."""

    @property
    def scratch(self) -> Buffer:
        """Room for the arguments of a system call."""

    @property
    def epoll(self) -> npt.NDArray[np.int32]:
        """The descriptor."""


@bundle
class Net(NamedTuple):
    """A thread's connections and their buffers."""

    connections: Table[Connection]
    """CONNECTION[n]"""
    rx: Buffer
    """uint8[n * rx_bytes]"""
    tx: Buffer
    """uint8[n * tx_bytes]"""
    rx_bytes: int
    tx_bytes: int
    addresses: Buffer
    """uint8[endpoints * ADDRESS_BYTES]: socket addresses as the kernel wants them"""
    address_bytes: Numbers
    """int64[endpoints]: length of each"""
    events: Buffer
    """uint8[EVENT_BYTES * most events]: what epoll reports"""
    dirty: npt.NDArray[np.int32]
    """int32[n + 1]: how many connections have something to send, then which"""
    scratch: Buffer
    """uint8[64] for small call arguments"""
    epoll: npt.NDArray[np.int32]
    """int32[1]: the epoll descriptor"""
    message: Buffer
    """uint8[MESSAGE_BYTES]: what recvmsg is called with"""
    timer: Numbers
    """int64[2]: descriptor of the timer (-1: none), and the CLOCK_MONOTONIC time in ns that it was set to last"""
    reconnect_ns: int
    """Delay before the first attempt to reconnect."""
    address_step: int
    """How many addresses further a failed connection tries next; 0: it stays with its member."""
    endpoints: Table[Endpoint]
    openssl: Table[OpenSsl]
    held: Numbers
    """int64[1]: how many connections are ``held``"""


def event_layout(machine: str) -> tuple[int, int]:
    """(size of an epoll_event, where its data begins) on a 64-bit ``machine`` as platform.machine() calls it.

    Only on x86-64 the kernel packs it (linux/eventpoll.h, EPOLL_PACKED).
    """
    return (12, 4) if machine == "x86_64" else (16, 8)


EVENT_BYTES, EVENT_DATA_AT = event_layout(platform.machine())
IOVEC_AT, CONTROL_AT, CONTROL_BYTES = 56, 72, 64
MESSAGE_BYTES = CONTROL_AT + CONTROL_BYTES
"""A msghdr of 56 bytes, the one iovec that it points to, and room for a control message (socket(7), 64-bit Linux)."""
TIMER_TAG = 1 << 33
"""epoll tag of the timer, beyond all connection numbers."""
WATCHED = libc.EPOLLIN | libc.EPOLLRDHUP
