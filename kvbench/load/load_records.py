"""Records of the load loop."""

from enum import IntEnum
from typing import TypedDict

from kvbench.jit.records import Int32, Int64, dtype_of


class Slot(IntEnum):
    """What the request of a slot is doing."""

    FREE = 0
    """Nobody's (open loop), or its client thinks (closed loop)."""
    WAITING = 1
    """In the waiting line of its connection."""
    SENT = 2
    """In the connection's write buffer, in the kernel, or at the server."""
    WATCHING = 3
    """A watch that stands."""
    RESTING = 4
    """Failed, and to be sent again when its pause is over."""


NEVER_NS = 1 << 62
"""A time that no clock reaches."""
FREE, WAITING, SENT, WATCHING, RESTING = (int(slot) for slot in Slot)


class Request(TypedDict):
    """A slot of the request table. Closed loop: slot = client. Watchers have slots behind all others."""

    scheduled_ns: Int64
    sent_ns: Int64  # 0: not sent yet
    queued_ns: Int64  # WAITING: since when; RESTING: until when
    index: Int64
    key_index: Int64
    expected: Int64
    lease_id: Int64  # the lease that this client holds, 0: none
    stamp: Int64  # load.history: what tells the value written from all others, 0: none is under way
    seen: Int64  # load.history: the value that a compare-and-swap read first
    state: Int32  # Slot
    operation: Int32  # position in the phase's mix, which is the recorder's operation
    kind: Int32  # ops.kinds.Kind
    step: Int32
    connection: Int32
    members: Int32  # load.history: writes of a transaction
    next: Int32  # the next slot in the same waiting line, -1: none


REQUEST = dtype_of(Request)


class Line(TypedDict):
    """What the loop notes of a connection."""

    head: Int32  # first and last slot of its waiting line, -1: empty
    tail: Int32
    member: Int32  # load.history: the address that it goes to
    session: Int64  # load.history: another one each time that it is ready


LINE = dtype_of(Line)


class CommonPhase(TypedDict):
    """The fields that the phase records of the load loop and of the control plane's loop have in common."""

    start_ns: Int64
    end_ns: Int64  # nothing is scheduled at or after this time
    timeout_ns: Int64
    opening: Int64  # 1: the phase ends when every connection is ready and every watch is established
    closing: Int64  # 1: sessions are ended; the phase ends when the servers have closed every connection
    stopping: Int64  # not 0: nothing new is issued
    end_reason: Int64  # END_*
    in_flight: Int64  # requests that are WAITING or SENT
    in_flight_max: Int64
    connected: Int64
    reconnects: Int64
    tick_ns: Int64  # when to ping and publish counters next
    retry_ns: Int64  # when to look for connections to open next
    last_ns: Int64  # when the last outcome arrived
    waited_ns: Int64  # wall time spent waiting for events and due times
    send_lag_ns_max: Int64


class PhaseState(CommonPhase):
    """A thread's phase: what it has to do and how far it is. One record."""

    count: Int64  # requests of the phase over all shares; a share stops before the first index beyond
    index: Int64  # the next request's index
    due_index: Int64  # open loop: the request whose due time is ``due_ns``; -1: none yet
    due_ns: Int64  # open loop: when request ``index`` is due
    shares: Int64
    share: Int64
    think_ns: Int64
    pace_ns: Int64  # closed loop under a rate cap: the least interval between this thread's requests
    paced_ns: Int64  # the earliest due time that no client has taken yet
    last_slot: Int64  # the slot whose request was issued last
    used: Int64  # slots from this one on were never used in this phase
    free: Int64  # open loop: how many slots are free
    ready_head: Int64  # closed loop with think time: ring of thinking clients
    ready_tail: Int64
    inserted: Int64  # INSERTs issued by this share
    insert_base: Int64  # the first key that this phase's INSERTs write
    newest: Int64  # the newest key whose INSERT was answered; keys before ``insert_base`` count as such
    touched: Int64  # keys that no request of this run had written before
    sweep_ns: Int64  # when to look for time-outs next
    round_robin: Int64
    silence_ns: Int64  # this and the next: plan.Rules in ns
    retry_pause_ns: Int64
    resting: Int64  # slots that are RESTING
    rested_ns: Int64  # when the first of them is to be sent again
    cap_hit_ns: Int64  # open loop: when requests were last due with no slot free
    stamp: Int64  # load.history: the last value's, and the least distance between two of this share's
    stamp_step: Int64
    keys: Int64  # load.history: of the key space
    offered: Int64
    completed: Int64
    second_tries: Int64
    standing: Int64  # watches that stand
    cap_reached: Int64
    pause_ns: Int64  # load.coalescing: the least interval between two turns of the loop
    fastest_ns: Int64  # the shortest service time since the last tick
    completed_at_tick: Int64
    coalesces: Int32  # 1: the loop may pause
    closed_loop: Int32
    protocol: Int32
    load_connections: Int32  # connections before the watchers' own
    clients: Int32  # slots before the watchers'
    watch_operation: Int32  # the recorder's operation of watch events
    checked: Int32  # 1: a history is kept
    defers: Int32  # 1: answers may be read when the next request is due, see load.loop.may_defer
    retries: Int32  # position in plan.RETRIES
    lease_per_connection: Int32  # 1: a lease is the connection's session, and is lost with it


PHASE = dtype_of(PhaseState)

END_COUNT, END_DURATION, END_STOPPED, END_FAILED = 0, 1, 2, 3
END_REASONS = ("count", "duration", "interrupted", "failed")
"""From the least to the most telling."""

SHARED_STOP, SHARED_OFFERED, SHARED_COMPLETED, SHARED_ERRORS, SHARED_IN_FLIGHT = 0, 1, 2, 3, 4
SHARED_CONNECTED, SHARED_WATCHING, SHARED_SLOTS = 5, 6, 16
STOP_NONE, STOP_DRAIN, STOP_NOW = 0, 1, 2
