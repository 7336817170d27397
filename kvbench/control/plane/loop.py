"""The control plane's loop: one call of ``run`` is one thread's phase.

Whatever the thread's roles are, everything goes in batches: what the store has answered, what the watch has brought,
then what creators, scheduler and kubelets make of it, then one system call for each connection that has to send.
"""

from typing import Any

from kvbench.control.api import calls
from kvbench.control.api.api_records import WATCHING
from kvbench.control.api.calls import CLOSE, LOST, OPENED, RECEIVE, TAKE, TICK
from kvbench.control.plane import answers, creating, informer, kubelets, leaving, nodes, placing, requests
from kvbench.control.plane.plane_records import (
    COMMON_OVER,
    COMMON_UNFIT,
    DONE,
    HELD,
    LIST,
    SENT,
    SHARED_BOUND,
    SHARED_CONNECTED,
    SHARED_CREATED,
    SHARED_ERRORS,
    SHARED_IN_FLIGHT,
    SHARED_PENDING,
    SHARED_REVISION,
    SHARED_STOP,
    SHARED_UNFIT,
    STOP_KILL,
    STOP_NONE,
    STOP_NOW,
)
from kvbench.jit import kernel
from kvbench.load import recorder
from kvbench.load.load_records import END_DURATION, END_STOPPED
from kvbench.net import table
from kvbench.net.net_records import CLOSED, CONNECTING, OPEN, TIMER_TAG
from kvbench.rt import atomics, clock, libc

TICK_NS = 100_000_000
RETRY_IDLE_NS = 1_000_000_000
HANGUP = libc.EPOLLERR | libc.EPOLLHUP


@kernel
def connect_due(phase: Any, net: Any, now: int) -> None:
    """Connect what is closed and due, and give up on connects that take too long."""
    earliest = now + RETRY_IDLE_NS
    for connection in range(len(net.connections)):
        row = net.connections[connection]
        if row["state"] == CONNECTING and now - row["opened_ns"] > table.CONNECT_TIMEOUT_NS:
            table.disconnect(net, connection)
            table.schedule_retry(net, connection, now)
        if row["state"] == CLOSED and row["retry_at_ns"] <= now:
            table.start_connect(net, connection, now)
        if row["state"] == CLOSED:
            earliest = min(earliest, int(row["retry_at_ns"]))
    phase["retry_ns"] = earliest


@kernel
def break_connection(plane: Any, state: Any, api: Any, record: Any, connection: int, now: int) -> None:
    """A connection is gone: what was on it failed; connect again later, to the next address."""
    phase, net = plane.phase[0], api.net
    row = net.connections[connection]
    was_ready = row["ready"] == 1
    while True:
        count = calls.call(api, LOST, connection, 0, plane.arena, now)
        handle_outcomes(plane, state, api, record, count, now)
        if row["more"] == 0 or count == 0:
            break
    table.disconnect(net, connection)
    table.schedule_retry(net, connection, now)
    row["endpoint"] = (row["endpoint"] + 1) % len(net.address_bytes)
    if was_ready:
        phase["connected"] -= 1
        phase["reconnects"] += 1
    phase["retry_ns"] = min(int(phase["retry_ns"]), int(row["retry_at_ns"]))


@kernel
def handle_outcomes(plane: Any, state: Any, api: Any, record: Any, count: int, now: int) -> None:
    """Answers to writes."""
    for position in range(count):
        outcome = api.outcomes[position]
        slot = int(outcome["slot"])
        if slot >= 0 and plane.requests[slot]["state"] == SENT:
            answers.handle(plane, state, record, slot, int(outcome["code"]), int(outcome["revision"]), now)


@kernel
def receive(plane: Any, state: Any, api: Any, record: Any, connection: int, now: int) -> int:
    """Decode what was read. Returns 0, or a negative code: break the connection."""
    row = api.net.connections[connection]
    was_ready = row["ready"]
    is_reader = connection == api.reader[0]["connection"]
    while True:
        if is_reader:
            result = calls.call(api, TAKE, connection, 0, plane.arena, now)
            for position in range(result):
                informer.observe(plane, state, api, record, api.found[position], now)
        else:
            result = calls.call(api, RECEIVE, connection, 0, plane.arena, now)
            handle_outcomes(plane, state, api, record, result, now)
        if result <= 0 or (not is_reader and row["more"] == 0):
            break
    if was_ready == 0 and row["ready"] == 1:
        plane.phase[0]["connected"] += 1
        row["failures"] = 0
    return min(result, 0)


@kernel
def handle_readable(plane: Any, state: Any, api: Any, record: Any, connection: int, now: int) -> None:
    """Read once, and take in what came."""
    net = api.net
    status = table.read(net, connection, now)
    result = 0
    if status == table.READ_SOME:
        result = receive(plane, state, api, record, connection, now)
    elif status == table.READ_FULL and net.connections[connection]["more"] == 1:
        table.pause(net, connection)
    elif status != table.READ_NONE:
        result = status
    if result < 0:
        break_connection(plane, state, api, record, connection, now)


@kernel
def handle_connected(plane: Any, state: Any, api: Any, record: Any, connection: int, now: int) -> None:
    """connect() came to an end: greet, or try the next address later."""
    phase, net = plane.phase[0], api.net
    row = net.connections[connection]
    if table.finish_connect(net, connection, now) != OPEN:
        row["endpoint"] = (row["endpoint"] + 1) % len(net.address_bytes)
        phase["retry_ns"] = min(int(phase["retry_ns"]), int(row["retry_at_ns"]))
    elif calls.call(api, OPENED, connection, 0, plane.arena, now) < 0:
        break_connection(plane, state, api, record, connection, now)


@kernel
def handle_events(plane: Any, state: Any, api: Any, record: Any, count: int, now: int) -> None:
    """What epoll reported."""
    net = api.net
    for event in range(count):
        connection = table.event_tag(net, event)
        if connection == TIMER_TAG:
            continue
        mask = table.event_mask(net, event)
        row = net.connections[connection]
        if row["state"] == CONNECTING:
            handle_connected(plane, state, api, record, connection, now)
        elif row["state"] == OPEN:
            if mask & libc.EPOLLOUT:
                table.mark_dirty(net, connection)
            if mask & (libc.EPOLLIN | HANGUP):
                handle_readable(plane, state, api, record, connection, now)


@kernel
def flush(plane: Any, state: Any, api: Any, record: Any, now: int) -> None:
    """Send every write buffer that got something."""
    net = api.net
    while net.dirty[0] > 0:
        connection = int(net.dirty[net.dirty[0]])
        net.dirty[0] -= 1
        row = net.connections[connection]
        row["dirty"] = 0
        if row["state"] != OPEN:
            continue
        result = table.flush(net, connection, now)
        if result >= 0 and row["more"] == 1 and row["wants_write"] == 0:
            result = receive(plane, state, api, record, connection, now)
        if result < 0:
            break_connection(plane, state, api, record, connection, now)


@kernel
def work(plane: Any, state: Any, api: Any, record: Any, now: int) -> int:
    """What the thread's roles have to do now. Returns when the next of it is due."""
    phase = plane.phase[0]
    due = creating.FAR_NS
    if phase["opening"] == 1 or phase["closing"] == 1:
        return due
    if phase["stopping"] == 0 and now >= phase["end_ns"]:
        phase["stopping"] = 1
        phase["end_reason"] = max(int(phase["end_reason"]), END_DURATION)
    if phase["schedules"] == 1 and phase["synced"] == 1 and phase["stopping"] < 2:
        placing.place_pending(plane, state, record, now)
    if phase["creates"] == 1 and phase["stopping"] == 0:
        due = min(due, creating.create_due(plane, record, now))
    if phase["nodes"] == 1 and phase["stopping"] == 0:
        creating.write_nodes(plane, record, now)
    if phase["kubelets"] == 1 and phase["stopping"] == 0:
        due = min(due, nodes.take_steps(plane, now))
        kubelets.say_changes(plane, record, now)
        due = min(due, leaving.look(plane, state, record, now))
        due = min(due, kubelets.keep_alive(plane, record, now))
        due = min(due, creating.delete_due(plane, record, now))
    send(plane, state, api, record, now)
    return due


@kernel
def send(plane: Any, state: Any, api: Any, record: Any, now: int) -> None:
    """Send what is prepared; what cannot be sent has its answer."""
    while True:
        slot = requests.send(plane, api, record, now)
        if slot < 0:
            return
        answers.handle(plane, state, record, slot, -int(plane.requests[slot]["tries"]), 0, now)


@kernel
def publish(plane: Any, api: Any, record: Any) -> None:
    """Counters for Python and for the other threads."""
    phase, shared = plane.phase[0], plane.shared
    atomics.store(shared, SHARED_CREATED, int(phase["created"]))
    atomics.store(shared, SHARED_BOUND, int(phase["placed"]))
    atomics.store(shared, SHARED_ERRORS, int(record.state[recorder.FAILED]))
    atomics.store(shared, SHARED_PENDING, int(phase["pending"]))
    atomics.store(shared, SHARED_CONNECTED, int(phase["connected"]))
    atomics.store(shared, SHARED_REVISION, int(api.reader[0]["revision"]))
    atomics.store(shared, SHARED_UNFIT, int(phase["unfit"]))
    atomics.store(shared, SHARED_IN_FLIGHT, int(phase["in_flight"]))
    if phase["schedules"] == 1 and phase["scheduler"] == 0:
        atomics.store(plane.common, COMMON_UNFIT, int(phase["unfit"]))
    elif phase["leads"] == 1:
        phase["unfit"] = atomics.load(plane.common, COMMON_UNFIT)


@kernel
def keep_watch(plane: Any, state: Any, api: Any, record: Any, now: int) -> None:
    """Time the reader's lists, and have it begin anew where that is asked for, as after an API server's restart."""
    phase, reader, operation = plane.phase[0], api.reader[0], int(plane.operation_of[LIST])
    if phase["opening"] == 1 or phase["closing"] == 1:
        return
    if reader["stage"] != WATCHING:
        if phase["listing_ns"] == 0:
            phase["listing_ns"] = now
            if operation >= 0:
                recorder.offered(record, operation, now)
                recorder.sent(record, operation)
        return
    phase["synced"] = 1
    if phase["listing_ns"] > 0:
        since = int(phase["listing_ns"])
        if operation >= 0:
            recorder.record(record, operation, since, since, now)
        phase["listing_ns"] = 0
        informer.sweep(plane, state, int(reader["lists"]))
    elif phase["restart_ns"] > 0 and now >= phase["restart_at_ns"] and phase["stopping"] == 0:
        phase["restart_at_ns"] += phase["restart_ns"]
        before = int(phase["reconnects"])
        break_connection(plane, state, api, record, int(reader["connection"]), now)
        # It was meant to.
        phase["reconnects"] = before


@kernel
def housekeeping(plane: Any, state: Any, api: Any, record: Any, now: int) -> None:
    """What is done now and then: seconds, counters, connects, time-outs, pings."""
    phase, net = plane.phase[0], api.net
    recorder.roll(record, now)
    keep_watch(plane, state, api, record, now)
    if phase["retry_ns"] <= now and phase["closing"] == 0:
        connect_due(phase, net, now)
    if phase["tick_ns"] > now:
        return
    phase["tick_ns"] = now + TICK_NS
    publish(plane, api, record)
    slot = requests.next_late(plane, api, 0, now)
    while slot >= 0:
        answers.handle(plane, state, record, slot, requests.TIMEOUT, 0, now)
        slot = requests.next_late(plane, api, slot + 1, now)
    for connection in range(len(net.connections)):
        if net.connections[connection]["state"] != OPEN:
            continue
        if calls.call(api, TICK, connection, 0, plane.arena, now) < 0:
            break_connection(plane, state, api, record, connection, now)
        elif net.connections[connection]["more"] == 1:
            table.mark_dirty(net, connection)


@kernel
def observe_stop(plane: Any, state: Any, api: Any, record: Any, now: int) -> None:
    """Take notice of Python's stop flag. The second time nothing under way is awaited; a kill is noticed by nobody."""
    phase = plane.phase[0]
    stop = atomics.load(plane.shared, SHARED_STOP)
    if stop == STOP_NONE or phase["stopping"] == stop + 1:
        return
    if stop != STOP_KILL:
        phase["end_reason"] = max(int(phase["end_reason"]), END_STOPPED)
    # 1: the time is over; 2: so is the user's patience with what is pending, 3: and with answers.
    phase["stopping"] = stop + 1
    if stop == STOP_NOW:
        for slot in range(len(plane.requests)):
            if plane.requests[slot]["state"] == SENT:
                answers.handle(plane, state, record, slot, answers.CANCELLED, 0, now)
        phase["unsent_head"] = phase["unsent_tail"]


@kernel
def has_settled(phase: Any, now: int) -> bool:
    """Whether all nodes have changed that were to, and nothing is left to follow from that."""
    if phase["step"] < phase["steps"] or phase["unsaid"] > 0:
        return False
    if phase["unfit"] > 0 and now - phase["opened_ns"] < 2 * placing.RETRY_UNFIT_NS:
        # Pods that fitted nowhere may do so now.
        return False
    return bool(phase["sweep"] == DONE or phase["sweep"] == HELD)


@kernel
def is_over(plane: Any, api: Any, now: int) -> bool:
    """Whether the phase is done."""
    phase, net = plane.phase[0], api.net
    if phase["opening"] == 1:
        ready = phase["connected"] == len(net.connections) and api.reader[0]["stage"] == WATCHING
        return bool(ready or phase["stopping"] > 0 or now >= phase["end_ns"])
    if phase["closing"] == 1:
        for connection in range(len(net.connections)):
            if net.connections[connection]["state"] == OPEN and now < phase["end_ns"]:
                return False
        return True
    if phase["stopping"] >= 3:
        return True
    if phase["in_flight"] > 0:
        return False
    if phase["stopping"] == 2:
        return True
    if phase["nodes"] == 1:
        return bool(phase["created"] >= phase["count"] or phase["stopping"] > 0)
    if phase["creates"] == 0:
        return atomics.load(plane.common, COMMON_OVER) == 1
    all_created = phase["stopping"] > 0 or (
        phase["endless"] == 0 and phase["next"] == phase["count"] and has_settled(phase, now)
    )
    if all_created and (creating.under_way(phase) <= 0 or phase["full"] == 1):
        return True
    # Pods that nobody decides about: the watch or the scheduler is gone.
    return bool(phase["stopping"] > 0 and now - max(phase["end_ns"], phase["last_ns"]) > phase["timeout_ns"])


@kernel
def say_goodbye(plane: Any, api: Any, now: int) -> None:
    """The run is over: end every session. A connection without one is closed at once."""
    net = api.net
    for connection in range(len(net.connections)):
        left = 0
        if net.connections[connection]["state"] == OPEN:
            left = calls.call(api, CLOSE, connection, 0, plane.arena, now)
        if left == 0:
            table.disconnect(net, connection)


@kernel
def run(plane: Any, state: Any, api: Any, record: Any) -> int:
    """Run one phase to its end. Returns the time it ended, CLOCK_MONOTONIC in ns."""
    phase, net, scratch = plane.phase[0], api.net, plane.scratch
    libc.prctl(libc.PR_SET_TIMERSLACK, 1, 0, 0, 0)
    if net.epoll[0] < 0:
        table.open_epoll(net)
        table.open_timer(net)
    now = clock.monotonic_ns(scratch)
    phase["tick_ns"] = now
    phase["retry_ns"] = now
    phase["last_ns"] = now
    if phase["closing"] == 1:
        say_goodbye(plane, api, now)
    while True:
        observe_stop(plane, state, api, record, now)
        due = work(plane, state, api, record, now)
        flush(plane, state, api, record, now)
        if is_over(plane, api, now):
            break
        wake = min(min(int(phase["tick_ns"]), int(phase["retry_ns"])), min(due, int(record.state[recorder.NEXT_NS])))
        if phase["end_ns"] > now:
            wake = min(wake, int(phase["end_ns"]))
        before = clock.monotonic_ns(scratch)
        count = table.wait_until(net, wake, now)
        now = clock.monotonic_ns(scratch)
        phase["waited_ns"] += now - before
        recorder.roll(record, now)
        handle_events(plane, state, api, record, count, now)
        now = clock.monotonic_ns(scratch)
        housekeeping(plane, state, api, record, now)
    if phase["leads"] == 1:
        atomics.store(plane.common, COMMON_OVER, 1)
    publish(plane, api, record)
    recorder.finish(record, now)
    return now
