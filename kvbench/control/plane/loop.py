"""The control plane's loop: one call of ``run`` is one thread's phase.

Whatever the thread's roles are, everything goes in batches: what the store has answered, what the watch has brought,
then what creators, scheduler and kubelets make of it, then one system call for each connection that has to send.
"""

from kvbench.client.outcomes import NOT_TAKEN
from kvbench.control.api import calls
from kvbench.control.api.api_records import LISTING, WATCHING
from kvbench.control.api.calls import CLOSE, LOST, OPENED, RECEIVE, TAKE, TICK
from kvbench.control.plane import answers, creating, heartbeats, informer, kubelets, leaving, nodes, placing, requests
from kvbench.control.plane.plane_records import (
    COMMON_OVER,
    COMMON_UNFIT,
    DONE,
    HELD,
    LEASE,
    LIST,
    NODE,
    SENT,
    SHARED_BOUND,
    SHARED_CONNECTED,
    SHARED_CREATED,
    SHARED_ERRORS,
    SHARED_REVISION,
    SHARED_UNFIT,
    STOP_KILL,
    PhaseState,
    Plane,
)
from kvbench.jit import kernel
from kvbench.load import connections, recorder
from kvbench.load.connections import BROKEN, CONNECTED, RECEIVED, TICK_NS
from kvbench.load.load_records import END_DURATION, END_STOPPED, NEVER_NS, SHARED_STOP, STOP_NONE, STOP_NOW
from kvbench.net import table
from kvbench.net.net_records import OPEN, TIMER_TAG
from kvbench.rt import atomics, clock

OVERDUE_NS = 1_000_000_000
"""At the end of a phase, what has been due for this long without being issued counts as failed."""


@kernel
def break_connection(plane: Plane, connection: int, now: int) -> None:
    """A connection is gone: what was on it failed; connect again later, to the next address."""
    phase, net = plane.phase[0], plane.api.net
    row = net.connections[connection]
    while True:
        count = calls.call(plane.api, LOST, connection, 0, plane.arena, now)
        handle_outcomes(plane, count, now)
        if row["more"] == 0 or count == 0:
            break
    connections.drop(net, phase, connection, False, now)


@kernel
def handle_outcomes(plane: Plane, count: int, now: int) -> None:
    """Answers to writes."""
    for position in range(count):
        outcome = plane.api.outcomes[position]
        slot = int(outcome["slot"])
        if slot < 0 or plane.requests[slot]["state"] != SENT:
            continue
        is_in_time = now - plane.requests[slot]["scheduled_ns"] < plane.phase[0]["timeout_ns"]
        if outcome["code"] != 0 and outcome["count"] == NOT_TAKEN and is_in_time:
            # Turned away for its token or by GOAWAY: etcd's own client resends these without reporting an error.
            requests.wait(plane, slot)
        else:
            answers.handle(plane, slot, int(outcome["code"]), int(outcome["revision"]), now)


@kernel
def receive(plane: Plane, connection: int, now: int) -> int:
    """Decode what was read. Returns 0, or a negative code: break the connection."""
    row = plane.api.net.connections[connection]
    was_ready = row["ready"]
    is_reader = connection == plane.api.reader[0]["connection"]
    while True:
        if is_reader:
            result = calls.call(plane.api, TAKE, connection, 0, plane.arena, now)
            for position in range(result):
                informer.observe(plane, plane.api.found[position], now)
            track_list(plane, now)
        else:
            result = calls.call(plane.api, RECEIVE, connection, 0, plane.arena, now)
            handle_outcomes(plane, result, now)
        if result <= 0 or (not is_reader and row["more"] == 0):
            break
    if was_ready == 0 and row["ready"] == 1:
        connections.count_ready(plane.api.net, plane.phase[0], connection)
    return min(result, 0)


@kernel
def react(plane: Plane, connection: int, what: int, now: int) -> None:
    """Act on what ``load.connections`` reports of a connection."""
    result = 0
    if what == CONNECTED:
        result = calls.call(plane.api, OPENED, connection, 0, plane.arena, now)
    elif what == RECEIVED:
        result = receive(plane, connection, now)
    if what == BROKEN or result < 0:
        break_connection(plane, connection, now)


@kernel
def handle_events(plane: Plane, count: int, now: int) -> None:
    """Handle what epoll reported."""
    phase, net = plane.phase[0], plane.api.net
    for event in range(count):
        connection = table.event_tag(net, event)
        if connection != TIMER_TAG:
            what = connections.handle_event(net, phase, connection, table.event_mask(net, event), False, now)
            react(plane, connection, what, now)


@kernel
def flush(plane: Plane, now: int) -> None:
    """Send every write buffer that has new bytes."""
    net = plane.api.net
    while net.dirty[0] > 0:
        connection, what = connections.flush_next(net, now)
        react(plane, connection, what, now)


@kernel
def work(plane: Plane, now: int) -> int:
    """What the thread's roles have to do now. Returns when the next of it is due."""
    phase = plane.phase[0]
    due = NEVER_NS
    if phase["opening"] == 1 or phase["closing"] == 1:
        return due
    if phase["schedules"] == 1 and phase["synced"] == 1 and phase["stopping"] < 2:
        placing.place_pending(plane, now)
    issues = phase["stopping"] == 0 and now < phase["end_ns"]
    if phase["creates"] == 1 and issues:
        due = min(due, creating.create_due(plane, now))
    if phase["nodes"] == 1 and issues:
        creating.write_nodes(plane, now)
    if phase["kubelets"] == 1 and issues:
        due = min(due, nodes.take_steps(plane, now))
        kubelets.write_changes(plane, now)
        due = min(due, leaving.look(plane, now))
        due = min(due, heartbeats.send_due(plane, phase["leases"], LEASE, now))
        due = min(due, heartbeats.send_due(plane, phase["statuses"], NODE, now))
    # Pods that start after the time is up still displace the oldest.
    if phase["kubelets"] == 1 and (issues or (phase["stopping"] < 2 and phase["lifetime_ns"] == 0)):
        due = min(due, creating.delete_due(plane, now))
    send(plane, now)
    wind_down(plane, now)
    return min(due, int(phase["pause_ns"])) if phase["pause_ns"] > now else due


@kernel
def send(plane: Plane, now: int) -> None:
    """Send what is prepared; what cannot be sent has its answer."""
    while True:
        slot, code = requests.send(plane, now)
        if slot < 0:
            return
        answers.handle(plane, slot, code, 0, now)


@kernel
def publish(plane: Plane) -> None:
    """Counters for Python and for the other threads."""
    phase, shared = plane.phase[0], plane.shared
    atomics.store(shared, SHARED_CREATED, int(phase["created"]))
    atomics.store(shared, SHARED_BOUND, int(phase["placed"]))
    atomics.store(shared, SHARED_ERRORS, int(plane.record.state[recorder.FAILED]))
    atomics.store(shared, SHARED_CONNECTED, int(phase["connected"]))
    atomics.store(shared, SHARED_REVISION, int(plane.api.reader[0]["revision"]))
    atomics.store(shared, SHARED_UNFIT, int(phase["unfit"]))
    if phase["schedules"] == 1 and phase["scheduler"] == 0:
        atomics.store(plane.common, COMMON_UNFIT, int(phase["unfit"]))
    elif phase["leads"] == 1:
        phase["unfit"] = atomics.load(plane.common, COMMON_UNFIT)


@kernel
def track_list(plane: Plane, now: int) -> None:
    """Time the reader's lists. When one is complete, drop the pods that it did not have."""
    phase, reader, operation = plane.phase[0], plane.api.reader[0], int(plane.operation_of[LIST])
    since = int(phase["listing_ns"])
    if reader["stage"] == LISTING and since == 0:
        phase["listing_ns"] = now
        if operation >= 0:
            recorder.offered(plane.record, operation, now)
            recorder.sent(plane.record, operation)
    elif reader["stage"] == WATCHING and since > 0:
        if operation >= 0:
            recorder.record(plane.record, operation, since, since, now)
        phase["listing_ns"] = 0
        phase["synced"] = 1
        informer.sweep(plane, int(reader["lists"]))


@kernel
def housekeeping(plane: Plane, now: int) -> None:
    """What is done now and then: seconds, counters, connects, time-outs, pings."""
    phase, net = plane.phase[0], plane.api.net
    recorder.roll(plane.record, now)
    if phase["retry_ns"] <= now:
        connections.connect_due(net, phase, now)
    if phase["tick_ns"] > now:
        return
    phase["tick_ns"] = now + TICK_NS
    publish(plane)
    slot = requests.next_late(plane, 0, now)
    while slot >= 0:
        answers.handle(plane, slot, requests.TIMEOUT, 0, now)
        slot = requests.next_late(plane, slot + 1, now)
    for connection in range(len(net.connections)):
        if net.connections[connection]["state"] != OPEN:
            continue
        if calls.call(plane.api, TICK, connection, 0, plane.arena, now) < 0:
            break_connection(plane, connection, now)
        elif net.connections[connection]["more"] == 1:
            table.mark_dirty(net, connection)


@kernel
def observe_stop(plane: Plane, now: int) -> None:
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
                answers.handle(plane, slot, answers.CANCELLED, 0, now)
        phase["unsent_head"] = phase["unsent_tail"]


@kernel
def has_settled(phase: PhaseState, now: int) -> bool:
    """Whether all nodes have changed that were to, and nothing is left to follow from that."""
    if phase["step"] < phase["steps"] or phase["dirty"] > 0:
        return False
    if phase["unfit"] > 0 and now - phase["opened_ns"] < 2 * placing.RETRY_UNFIT_NS:
        # Pods that fitted nowhere may do so now.
        return False
    return bool(phase["sweep"] == DONE or phase["sweep"] == HELD)


@kernel
def has_placed_all(phase: PhaseState, now: int) -> bool:
    """Whether a phase that ends by count has nothing left to do but heartbeats, which never cease."""
    if phase["creates"] == 0 or phase["endless"] == 1 or phase["next"] < phase["count"]:
        return False
    return phase["in_flight"] == phase["heartbeats"] and creating.under_way(phase) <= 0 and has_settled(phase, now)


@kernel
def stop_issuing(plane: Plane, now: int) -> None:
    """Create no more pods and heartbeats; count those that are overdue."""
    phase = plane.phase[0]
    phase["stopping"] = 1
    phase["end_ns"] = min(int(phase["end_ns"]), now)
    if phase["creates"] == 1:
        until_ns = int(phase["end_ns"]) - OVERDUE_NS
        creating.abandon(plane, until_ns, now)
        heartbeats.abandon(plane, phase["leases"], LEASE, until_ns, now)
        heartbeats.abandon(plane, phase["statuses"], NODE, until_ns, now)


@kernel
def wind_down(plane: Plane, now: int) -> None:
    """Move towards the end of the phase when its time is up or its work is done."""
    phase = plane.phase[0]
    if phase["stopping"] == 0 and now >= phase["end_ns"]:
        phase["end_reason"] = max(int(phase["end_reason"]), END_DURATION)
        stop_issuing(plane, now)
    elif phase["stopping"] == 0 and has_placed_all(phase, now):
        stop_issuing(plane, now)
    elif phase["stopping"] == 1 and now - max(phase["end_ns"], phase["progress_ns"]) > phase["timeout_ns"]:
        # The store, the watch or the scheduler is gone: give up on the remaining pods.
        phase["stopping"] = 2


@kernel
def is_over(plane: Plane, now: int) -> bool:
    """Whether the phase is done."""
    phase, net = plane.phase[0], plane.api.net
    if phase["opening"] == 1:
        ready = phase["connected"] == len(net.connections) and plane.api.reader[0]["stage"] == WATCHING
        return bool(ready or phase["stopping"] > 0 or now >= phase["end_ns"])
    if phase["closing"] == 1:
        return connections.closing_is_over(net, phase, now)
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
    return bool(phase["stopping"] == 1 and creating.under_way(phase) <= 0)


@kernel
def close_sessions(plane: Plane, now: int) -> None:
    """The run is over: end every session. A connection without one is closed at once."""
    net = plane.api.net
    for connection in range(len(net.connections)):
        left = 0
        if net.connections[connection]["state"] == OPEN:
            left = calls.call(plane.api, CLOSE, connection, 0, plane.arena, now)
        if left == 0:
            table.disconnect(net, connection)


@kernel
def run(plane: Plane) -> int:
    """Run one phase to its end. Returns the time it ended, CLOCK_MONOTONIC in ns."""
    phase, net, scratch = plane.phase[0], plane.api.net, plane.scratch
    now = connections.begin(net, phase)
    if phase["closing"] == 1:
        close_sessions(plane, now)
    while True:
        observe_stop(plane, now)
        due = work(plane, now)
        flush(plane, now)
        if is_over(plane, now):
            break
        wake = min(int(phase["tick_ns"]), int(phase["retry_ns"]), due, int(plane.record.state[recorder.NEXT_NS]))
        if phase["end_ns"] > now:
            wake = min(wake, int(phase["end_ns"]))
        count, now = connections.wait(net, phase, wake, now)
        recorder.roll(plane.record, now)
        recorder.roll(plane.starts, now)
        handle_events(plane, count, now)
        now = clock.monotonic_ns(scratch)
        housekeeping(plane, now)
    if phase["leads"] == 1:
        atomics.store(plane.common, COMMON_OVER, 1)
    publish(plane)
    recorder.finish(plane.record, now)
    recorder.finish(plane.starts, now)
    return now
