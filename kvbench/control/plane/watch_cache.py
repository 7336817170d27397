"""The loop of one of an API server's watch caches: it watches one resource and lists it again after each restart.

It shares nothing with the schedulers, so a long list delays pods only by the load that it puts on the store. Objects
are received and counted, not kept.
"""

from typing import NamedTuple

from kvbench.control.api import calls
from kvbench.control.api.api_records import LISTING, WATCHING, Api
from kvbench.control.plane.plane_records import COMMON_OVER, SHARED_ERRORS, SHARED_REVISION
from kvbench.jit import bundle, kernel
from kvbench.jit.records import Int64, Numbers, Table
from kvbench.load import connections, recorder
from kvbench.load.connections import BROKEN, CONNECTED, RECEIVED, TICK_NS
from kvbench.load.load_records import NEVER_NS, SHARED_STOP, STOP_NONE, CommonPhase
from kvbench.net import table
from kvbench.net.net_records import OPEN, TIMER_TAG
from kvbench.ops.errors import ErrorCode
from kvbench.rt import atomics

CONNECTION_LOST, TIMEOUT, CANCELLED = int(ErrorCode.CONNECTION_LOST), int(ErrorCode.TIMEOUT), int(ErrorCode.CANCELLED)
RELIST_NS = 1_000_000_000
"""Pause after a failed list."""


class CachePhase(CommonPhase):
    """A watch cache's phase. ``timeout_ns`` is the age up to which a list is still awaited at the end."""

    operation: Int64  # the recorder's operation for its lists
    restart_ns: Int64  # interval between restarts
    restart_at_ns: Int64
    listing_ns: Int64  # when the current list was due; 0: there is none
    listed: Int64  # objects in the latest list
    events: Int64  # changes received from the watch


@bundle
class WatchCache(NamedTuple):
    """Everything its thread works on. The Api has a single connection, the reader's."""

    api: Api
    record: recorder.Recorder
    phase: Table[CachePhase]
    shared: Numbers
    common: Numbers
    """Both as in Plane"""


@kernel
def call(cache: WatchCache, what: int, now: int) -> int:
    """``calls.call`` on the reader's connection."""
    return calls.call(cache.api, what, 0, 0, cache.api.text, now)


@kernel
def begin_list(cache: WatchCache, now: int) -> None:
    """Start timing a list."""
    phase = cache.phase[0]
    phase["listing_ns"] = now
    phase["listed"] = 0
    recorder.offered(cache.record, int(phase["operation"]), now)
    recorder.sent(cache.record, int(phase["operation"]))


@kernel
def end_list(cache: WatchCache, code: int, now: int) -> None:
    """Record the current list as complete (``code`` 0) or as failed with an ErrorCode."""
    phase = cache.phase[0]
    operation, since = int(phase["operation"]), int(phase["listing_ns"])
    if code == 0:
        recorder.record(cache.record, operation, since, since, now)
    else:
        recorder.record_error(cache.record, operation, code, since, now)
    phase["listing_ns"] = 0
    phase["last_ns"] = now


@kernel
def receive(cache: WatchCache, now: int) -> int:
    """Count the objects that have arrived. Returns 0, or a negative code if the connection must be dropped."""
    phase, reader, net = cache.phase[0], cache.api.reader[0], cache.api.net
    was_ready = net.connections[0]["ready"]
    while True:
        count = call(cache, calls.TAKE, now)
        if phase["listing_ns"] > 0:
            phase["listed"] += max(count, 0)
            if reader["stage"] == WATCHING:
                end_list(cache, 0, now)
        elif reader["stage"] == LISTING:
            begin_list(cache, now)
        else:
            phase["events"] += max(count, 0)
        if count <= 0:
            break
    if was_ready == 0 and net.connections[0]["ready"] == 1:
        connections.count_ready(net, phase, 0)
    return count


@kernel
def react(cache: WatchCache, what: int, now: int) -> None:
    """Act on what ``load.connections`` reports. A list fails with its connection."""
    phase, reader, net = cache.phase[0], cache.api.reader[0], cache.api.net
    result = 0
    if what == CONNECTED:
        result = call(cache, calls.OPENED, now)
    elif what == RECEIVED:
        result = receive(cache, now)
    if what != BROKEN and result >= 0:
        return
    call(cache, calls.LOST, now)
    connections.drop(net, phase, 0, False, now)
    if phase["listing_ns"] > 0:
        end_list(cache, int(reader["error"]) if reader["error"] != 0 else CONNECTION_LOST, now)
        net.connections[0]["retry_at_ns"] = now + RELIST_NS


@kernel
def restart(cache: WatchCache, now: int) -> None:
    """The API server restarts: reconnect and list from the beginning. This is not counted as a broken connection."""
    phase = cache.phase[0]
    phase["restart_at_ns"] = now + phase["restart_ns"] - (now - phase["start_ns"]) % phase["restart_ns"]
    reconnects = int(phase["reconnects"])
    call(cache, calls.LOST, now)
    connections.drop(cache.api.net, phase, 0, True, now)
    phase["reconnects"] = reconnects
    cache.api.reader[0]["resume"] = 0
    begin_list(cache, now)


@kernel
def tick(cache: WatchCache, now: int) -> None:
    """Restart when that is due, ping, and publish counters."""
    phase = cache.phase[0]
    phase["tick_ns"] = now + TICK_NS
    if phase["listing_ns"] == 0 and phase["restart_at_ns"] <= now < phase["end_ns"]:
        restart(cache, now)
    if cache.api.net.connections[0]["state"] == OPEN and call(cache, calls.TICK, now) < 0:
        react(cache, BROKEN, now)
    # Compaction must not overtake a list.
    needed = int(cache.api.reader[0]["revision"]) if phase["listing_ns"] > 0 else NEVER_NS
    atomics.store(cache.shared, SHARED_REVISION, needed)
    atomics.store(cache.shared, SHARED_ERRORS, int(cache.record.state[recorder.FAILED]))


@kernel
def run(cache: WatchCache) -> None:
    """Run until the phase is over and the last list is either complete or too late."""
    phase, net = cache.phase[0], cache.api.net
    now = connections.begin(net, phase)
    code = CANCELLED
    while atomics.load(cache.shared, SHARED_STOP) == STOP_NONE:
        awaits_list = phase["listing_ns"] > 0 and now - phase["listing_ns"] <= phase["timeout_ns"]
        if atomics.load(cache.common, COMMON_OVER) == 1 and not awaits_list:
            code = TIMEOUT
            break
        if phase["tick_ns"] <= now:
            tick(cache, now)
        if phase["retry_ns"] <= now:
            connections.connect_due(net, phase, now)
        while net.dirty[0] > 0:
            react(cache, connections.flush_next(net, now)[1], now)
        count, now = connections.wait(net, phase, min(phase["tick_ns"], phase["retry_ns"]), now)
        recorder.roll(cache.record, now)
        for event in range(count):
            if table.event_tag(net, event) != TIMER_TAG:
                react(cache, connections.handle_event(net, phase, 0, table.event_mask(net, event), False, now), now)
    if phase["listing_ns"] > 0:
        end_list(cache, code, now)
    if net.connections[0]["state"] == OPEN and call(cache, calls.CLOSE, now) == 1:
        table.flush(net, 0, now)
    table.close_all(net)
    recorder.finish(cache.record, now)
