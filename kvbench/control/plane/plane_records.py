"""What a thread of the control plane knows and does, as arrays."""

from enum import IntEnum
from typing import NamedTuple, TypedDict

import numpy as np
import numpy.typing as npt

from kvbench.control.api.api_records import Api
from kvbench.jit import bundle
from kvbench.jit.records import Buffer, Int32, Int64, Numbers, Table
from kvbench.load.load_records import CommonPhase
from kvbench.load.recorder import Recorder
from kvbench.sched.state import State

Indexes = npt.NDArray[np.int32]


class PodState(IntEnum):
    """What the cache knows of a pod."""

    FREE = 0
    """Nobody's place."""
    PENDING = 1
    """In the scheduler's queue."""
    BINDING = 2
    """On its way to a node: victims are deleted, or the binding is under way."""
    BOUND = 3
    UNFIT = 4
    """Fits nowhere as things are."""
    STALE = 5
    """A binding was refused because the pod had changed; how, the watch will tell."""
    FAILED = 6
    """Refused by its node's kubelet."""


FREE, PENDING, BINDING, BOUND, UNFIT, STALE, FAILED = (int(state) for state in PodState)


class Entry(TypedDict):
    """A pod in a thread's cache. Its position is the pod's number for the scheduler."""

    hash: Int64  # of its key
    revision: Int64  # of the object as it was seen last
    created_ns: Int64  # as the object says
    bound_ns: Int64
    key_bytes: Int32  # the key lies at keys[entry * key_room:]
    value_bytes: Int32  # length of its object
    state: Int32  # PodState
    node: Int32  # -1: none
    buffer: Int32  # a copy of the object, for who will write it next; -1: none
    next: Int32  # in the queue
    queued: Int32  # 1: it is in the queue
    awaits: Int32  # pods to be deleted before it can be bound
    reports: Int32  # by its kubelet, so far
    accepted: Int32  # 1: its node's kubelet runs it
    settled: Int32  # 1: counted as running
    requests: Int32  # under way for it
    gone: Int32  # 1: deleted in the store
    living: Int32  # 1: its end is planned
    seen: Int32  # the number of the last list that had it
    fate: Int32  # Fate
    restored: Int32  # 1: a restore brought it back, so its age says nothing about latency


class Fate(IntEnum):
    """What its node's leaving means for a pod."""

    NONE = 0
    WAITING = 1
    """It was given to a node that does not answer: nobody runs it."""
    ENDING = 2
    """It is being evicted, or marked for deletion."""
    MARKED = 3
    """It is to be deleted, which its node would do if it were there. Another pod takes its place already."""


NONE, WAITING_FOR_NODE, ENDING, MARKED = (int(fate) for fate in Fate)


class Action(IntEnum):
    """What a request does."""

    CREATE = 0
    BIND = 1
    REPORT = 2
    """A kubelet's word on a pod."""
    REFUSE = 3
    """A kubelet does not take a pod."""
    LEASE = 4
    NODE = 5
    """A node's status."""
    DELETE = 6
    EVICT = 7
    """A pod gives way to one of higher priority."""
    EVENT = 8
    LIST = 9
    """All pods, as an API server reads them when it starts."""
    DRAIN = 10
    """A pod has to leave a node that is cordoned."""
    MARK = 11
    """A pod whose node does not answer is marked for deletion."""
    READ = 12
    """A kubelet gets a pod."""


CREATE, BIND, REPORT, REFUSE, LEASE, NODE, DELETE, EVICT, EVENT, LIST, DRAIN, MARK, READ = map(int, Action)
OPERATION_NAMES = (
    "create", "bind", "status", "refuse", "lease", "node_status", "delete", "evict", "event", "list", "drain", "mark",
    "get",
)  # fmt: skip
POD = "pod"
"""Not a request: a pod from its creation until it is bound."""


class Request(TypedDict):
    """A request that is queued or in flight."""

    scheduled_ns: Int64
    sent_ns: Int64
    queued_ns: Int64  # since when it waits for a connection, rounded up to a tick
    expected: Int64  # revision of the object that it changes; 0: it is new; -1: whatever there is
    state: Int32  # WAITING or SENT; 0: free
    kind: Int32  # Action
    entry: Int32  # the pod, or of LEASE and NODE the node
    buffer: Int32
    connection: Int32
    for_entry: Int32  # EVICT: the pod that waits for it; CREATE: the pod, if it is written with its node
    key_bytes: Int32
    value_bytes: Int32
    tries: Int32
    heartbeat: Int32  # 1: a periodic LEASE or NODE, which does not keep a phase from ending


WAITING, SENT = 1, 2


class Level(TypedDict):
    """Pods of one priority in the queue, oldest first."""

    head: Int64
    tail: Int64


class Spec(TypedDict):
    """One kind of pod."""

    text_at: Int64  # what all pods of this kind have in their objects, in ``texts``
    text_bytes: Int64
    level: Int64


class Group(TypedDict):
    """Pods of one table of the workload."""

    end: Int64  # pods before this one belong to this group or an earlier one
    first: Int64
    key_at: Int64  # the beginning of their keys, in ``texts``
    key_bytes: Int64
    numbered: Int64  # 1: a dash and a number follow
    wave: Int64


class Kubelet(TypedDict):
    """What a node's kubelet knows of it."""

    lease_revision: Int64
    status_revision: Int64
    pods: Int64
    name_at: Int64  # in ``texts``
    name_bytes: Int64
    object_at: Int64  # the node's object but for what fills it up
    object_bytes: Int64
    tainted: Int64  # 1: taints of its own stand behind those that it gets
    state: Int64  # NodeState
    event: Int64  # the event that changed it last, + 1; 0: none
    dirty: Int64  # DIRTY: its object has to be written anew, FLUSHING: it is being written
    renewing: Int64  # 1: its lease is being written
    writing: Int64  # 1: its object is being written, one write after the other
    closed: Int64  # 1: this thread's scheduler gives it no pods


class NodeState(IntEnum):
    """Whether a node is there, and what has followed from its death."""

    HERE = 0
    ABSENT = 1
    """It has yet to join."""
    SILENT = 2
    """It has died, which nobody knows."""
    UNREACHABLE = 3
    """It has the NoExecute taint, which its pods tolerate for a while."""
    EMPTIED = 4
    """Its pods are marked for deletion."""
    DRAINED = 5
    """It is cordoned, and its pods are evicted."""
    NOT_READY = 6
    """Between SILENT and UNREACHABLE: it has the NoSchedule taint and waits for its turn in its zone."""


HERE, ABSENT, SILENT, UNREACHABLE, EMPTIED, DRAINED, NOT_READY = (int(state) for state in NodeState)
DIRTY, FLUSHING = 1, 2


class Sweep(IntEnum):
    """Whether all pods have to be gone through, because nodes have changed."""

    DONE = 0
    UNDER_WAY = 1
    WANTED = 2
    """Something has changed since the last one began."""
    HELD = 3
    """Disruption budgets keep pods where they are, and nothing is under way that would change that."""


DONE, UNDER_WAY, WANTED, HELD = (int(sweep) for sweep in Sweep)


class Step(TypedDict):
    """A node's change. All of a phase are known before it begins."""

    at_ns: Int64  # since the phase began
    node: Int64
    state: Int64  # the node's from then on
    event: Int64


class Incident(TypedDict):
    """What came of an event."""

    begun_ns: Int64
    pods: Int64  # that had to be replaced
    bound: Int64  # those whose replacements run
    late: Int64  # pods given to its nodes when these were gone
    held: Int64  # pods that disruption budgets keep where they are
    first_ns: Int64  # when the first pod came to a node that has joined, or is back
    last_ns: Int64  # when the last replacement ran


class Replacement(TypedDict):
    """A pod made in place of another one, by the number in its name."""

    hash: Int64  # of its key
    event: Int64  # which event made it necessary; -1: its kubelet refused the pod before it
    bound_ns: Int64  # when it ran; 0: it does not yet
    open: Int64  # 1: it stands for a pod that ran before, and does not run yet


WIDE = 512
"""Node objects that can be written at once: they are larger than pods, and have buffers of their own."""
HEARTBEATS_MAX = 2048
"""With this many heartbeats in flight leases wait, so that pods and node statuses always find free slots."""


class Pulse(TypedDict):
    """The schedule of one kind of heartbeat."""

    every_ns: Int64  # each node's interval; 0: none are sent
    next: Int64  # the number of the next one, counted over all nodes


class PhaseState(CommonPhase):
    """A thread's phase. One record."""

    # What it does
    leads: Int64  # 1: the others end when this thread does
    creates: Int64  # roles: 1 or 0
    schedules: Int64
    nodes: Int64  # 1: it writes nodes and leases, no pods
    kubelets: Int64
    scheduler: Int64  # which one of ``schedulers``
    schedulers: Int64
    count: Int64  # pods, or nodes, to be created
    first: Int64  # the number of the phase's first pod
    keep: Int64  # pods that run at most: beyond them the oldest is deleted; 0: no limit
    endless: Int64  # 1: begin anew behind the last one, until the time is over
    at_once: Int64  # pods under way at most
    steps: Int64  # changes of nodes
    changes_nodes: Int64  # 1: nodes come and go, and are watched like pods
    reserve: Int64  # requests that the scheduler leaves free, for pods that give way to others
    pace_ns: Int64  # least time between two requests (--max-rate); 0: no cap
    gap_ns: Int64  # open loop: between two pods
    object_bytes: Int64
    head_bytes: Int64  # length of the part of an object that changes
    key_room: Int64
    buffer_bytes: Int64
    node_bytes: Int64  # size of a node's object
    resources: Int64
    reports: Int64  # by the kubelet, about each pod
    events: Int64  # about each pod
    reads: Int64  # of each pod
    lifetime_ns: Int64  # 0: pods stay
    spare_nodes: Int64  # in a growing cluster, the last nodes, which do not exist yet
    leases: Pulse
    statuses: Pulse
    prefills: Int64  # 1: pods are written once, already running on their nodes
    restores: Int64  # 1: the store may go back to a backup
    seed: Int64
    # How far it is
    next: Int64  # the next pod to be created
    group: Int64
    issued: Int64  # creations begun
    created: Int64  # pods that are there, replacements left out
    skipped: Int64  # pods that could not be created: somebody else's object has their key
    wave: Int64
    settled: Int64  # pods that run
    unfit: Int64
    pending: Int64  # in the queue
    placed: Int64  # pods that their nodes have accepted
    synced: Int64  # 1: the first list is complete, so that the scheduler knows of all pods
    conflicts: Int64
    refused: Int64
    replaced: Int64
    evicted: Int64
    foreign: Int64  # objects that kvbench did not write
    left_out: Int64  # pods for which there was no room
    freed: Int64  # pods taken off nodes
    freed_seen: Int64  # when pods that fit nowhere were last tried again
    retry_unfit_ns: Int64
    unfit_head: Int64
    progress_ns: Int64  # when a request last succeeded
    deleted_up_to_ns: Int64  # creation time of the youngest pod seen deleted
    listing_ns: Int64  # since when the reader lists; 0: it does not
    heartbeats: Int64  # in flight
    living_head: Int64  # pods whose end is near: a ring
    living_tail: Int64
    decisions: Int64
    deciding_ns: Int64
    first_bind_ns: Int64
    entries: Int64  # free ones on the stack
    buffers: Int64
    wide: Int64  # buffers for nodes
    slots: Int64
    unsent_head: Int64
    unsent_tail: Int64
    requests: Int64  # answered
    cursor: Int64  # the connection to be tried next
    pause_ns: Int64  # nothing is sent before this time: the store was not ready, or ``pace_ns``
    full: Int64  # 1: the store has no room left
    step: Int64  # the next change of a node
    dirty: Int64  # nodes whose objects have to be written
    dirty_at: Int64  # the node to be looked at next for that
    sweep: Int64  # Sweep
    sweep_at: Int64  # the pod to be looked at next
    sweep_ns: Int64  # not before this time
    sweep_quiet: Int64  # 1: nothing was under way when the sweep began
    held: Int64  # pods that disruption budgets have kept in this sweep
    opened_ns: Int64  # when a node was last seen that takes pods again
    ending: Int64  # pods being evicted or marked
    missing: Int64  # pods that ran, are to be replaced and are not yet
    ringed: Int64  # pods in ``living`` that have been replaced


SHARED_CREATED, SHARED_BOUND, SHARED_ERRORS, SHARED_CONNECTED, SHARED_REVISION, SHARED_UNFIT = 1, 2, 3, 4, 5, 6
"""Positions in Plane.shared, after load_records.SHARED_STOP."""
COMMON_OVER, COMMON_UNFIT, COMMON_SLOTS = 0, 1, 8
STOP_KILL = 3
"""A further value of the stop flag: end at once and record nothing."""


@bundle
class Plane(NamedTuple):
    """Everything a control-plane thread works on."""

    sched: State
    """Its scheduler's view of the nodes and pods"""
    api: Api
    record: Recorder
    starts: Recorder
    """One operation: pods from creation until reported as running. Both recorders are replaced for each phase"""
    phase: Table[PhaseState]
    """[1]"""
    shared: Numbers
    """[SHARED_SLOTS]: counters for Python, and its stop flag; through rt.atomics only"""
    common: Numbers
    """[COMMON_SLOTS]: between the threads"""
    operation_of: Numbers
    """the recorder's operation of each Action; the last one is that of POD"""
    requests: Table[Request]
    """[slots]"""
    free_slots: Indexes
    unsent: Indexes
    """[slots]: a ring"""
    arena: Buffer
    """[buffers * buffer_bytes]: a key, and at key_room its object"""
    free_buffers: Indexes
    free_wide: Indexes
    entries: Table[Entry]
    """[pods]"""
    free_entries: Indexes
    keys: Buffer
    """[pods * key_room]"""
    by_key: Indexes
    """by hash, a pod's entry + 1"""
    living: Indexes
    """a ring of pods in the order in which they were bound"""
    levels: Table[Level]
    """from the highest priority on"""
    specs: Table[Spec]
    groups: Table[Group]
    waves: Numbers
    """by wave, the end of its pods"""
    spec_of: Indexes
    """by pod of the workload; for creators only"""
    spec_index: Numbers
    """[2 * n]: hash of a spec's text and the spec + 1"""
    node_index: Numbers
    """[2 * n]: hash of a node's name and the node + 1"""
    kubelets: Table[Kubelet]
    """[nodes]"""
    used: Numbers
    """[nodes * resources]: what a kubelet's pods request"""
    texts: Buffer
    """text that objects are made of"""
    filler: Buffer
    refusals: Numbers
    """[resources + 2]: by resource, what kubelets lacked; then places; then pods on nodes that are cordoned"""
    steps: Table[Step]
    """in the order of time"""
    incidents: Table[Incident]
    """by event"""
    replacements: Table[Replacement]
    """a ring"""
    scratch: Buffer
    """[64]"""
