"""Connection handling shared by the load loop and the control plane's loop: connect, wait, read, flush, drop.

Kernels cannot take callbacks, so these functions return what happened and each loop reacts to it in its own way.
``net.table.schedule_retry`` alone decides when, and to which member, a closed connection is opened again.
"""

from kvbench.jit import kernel
from kvbench.load.load_records import CommonPhase
from kvbench.net import table
from kvbench.net.net_records import CLOSED, CONNECTING, OPEN, Net
from kvbench.rt import clock, libc

TICK_NS = 100_000_000
"""Interval of pings, and of publishing counters to Python."""
RETRY_IDLE_NS = 1_000_000_000
READABLE = libc.EPOLLIN | libc.EPOLLERR | libc.EPOLLHUP

NOTHING = 0
CONNECTED = 1
"""The connection is up: send the protocol's greeting."""
RECEIVED = 2
"""The read buffer has bytes to decode."""
BROKEN = 3
"""Fail the connection's requests, then ``drop`` it."""


@kernel
def begin(net: Net, phase: CommonPhase) -> int:
    """Prepare the calling thread for a phase. Returns the current time."""
    libc.prctl(libc.PR_SET_TIMERSLACK, 1, 0, 0, 0)
    if net.epoll[0] < 0:
        table.open_epoll(net)
        table.open_timer(net)
    now = clock.monotonic_ns(net.scratch)
    phase["tick_ns"] = now
    phase["retry_ns"] = now
    phase["last_ns"] = now
    return now


@kernel
def connect_due(net: Net, phase: CommonPhase, now: int) -> None:
    """Open the closed connections whose back-off is over, and abandon attempts that take too long."""
    phase["retry_ns"] = now + RETRY_IDLE_NS
    if phase["closing"] == 1:
        return
    for connection in range(len(net.connections)):
        row = net.connections[connection]
        if row["state"] == CONNECTING and now - row["opened_ns"] > table.CONNECT_TIMEOUT_NS:
            drop(net, phase, connection, False, now)
        if row["state"] == CLOSED and row["retry_at_ns"] <= now:
            table.start_connect(net, connection, now)
        if row["state"] == CLOSED:
            phase["retry_ns"] = min(phase["retry_ns"], row["retry_at_ns"])


@kernel
def wait(net: Net, phase: CommonPhase, wake_ns: int, now: int) -> tuple[int, int]:
    """Wait for events until ``wake_ns`` at the latest. Returns (number of events, current time).

    The wait is timed here rather than taken from the thread's statistics: a thread that stalls for another reason
    (memory, its host) is not waiting for the server.
    """
    before = clock.monotonic_ns(net.scratch)
    count = table.wait_until(net, wake_ns, now)
    woken = clock.monotonic_ns(net.scratch)
    phase["waited_ns"] += woken - before
    return count, woken


@kernel
def handle_event(net: Net, phase: CommonPhase, connection: int, mask: int, stamped: bool, now: int) -> int:
    """Act on one epoll event; returns what happened. With ``stamped``, a read also sets ``arrived_ns``."""
    row = net.connections[connection]
    if row["state"] == CONNECTING:
        state = table.finish_connect(net, connection, now)
        if state == CLOSED:
            phase["retry_ns"] = min(phase["retry_ns"], row["retry_at_ns"])
        return CONNECTED if state == OPEN else NOTHING
    if row["state"] != OPEN:
        return NOTHING
    if mask & libc.EPOLLOUT:
        table.mark_dirty(net, connection)
    if mask & READABLE == 0:
        return NOTHING
    status = table.read_stamped(net, connection, now) if stamped else table.read(net, connection, now)
    if status == table.READ_SOME:
        return RECEIVED
    if status == table.READ_FULL and row["more"] == 1:
        table.pause(net, connection)
        return NOTHING
    return NOTHING if status == table.READ_NONE else BROKEN


@kernel
def flush_next(net: Net, now: int) -> tuple[int, int]:
    """Send the write buffer of the next dirty connection; there must be one. Returns (connection, what happened).

    RECEIVED means that the protocol had stopped decoding for lack of room to write, and can continue now.
    """
    connection = int(net.dirty[net.dirty[0]])
    net.dirty[0] -= 1
    row = net.connections[connection]
    row["dirty"] = 0
    if row["state"] != OPEN:
        return connection, NOTHING
    if table.flush(net, connection, now) < 0:
        return connection, BROKEN
    return connection, RECEIVED if row["more"] == 1 and row["wants_write"] == 0 else NOTHING


@kernel
def count_ready(net: Net, phase: CommonPhase, connection: int) -> None:
    """The protocol's greeting is complete: count the connection and reset its back-off."""
    phase["connected"] += 1
    net.connections[connection]["failures"] = 0


@kernel
def drop(net: Net, phase: CommonPhase, connection: int, at_once: bool, now: int) -> None:
    """Close a connection and schedule the next attempt: after a back-off, or ``at_once`` to the same member."""
    row = net.connections[connection]
    if row["ready"] == 1:
        phase["connected"] -= 1
        phase["reconnects"] += 1
    table.disconnect(net, connection)
    if at_once:
        row["retry_at_ns"] = now
    else:
        table.schedule_retry(net, connection, now)
    phase["retry_ns"] = min(phase["retry_ns"], row["retry_at_ns"])


@kernel
def closing_is_over(net: Net, phase: CommonPhase, now: int) -> bool:
    """Whether the servers have closed every connection, or the time allowed for that has passed."""
    for connection in range(len(net.connections)):
        if net.connections[connection]["state"] == OPEN:
            return now >= phase["end_ns"]
    return True
