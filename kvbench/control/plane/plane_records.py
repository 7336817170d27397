"""What a thread of the control plane knows and does, as arrays."""

from enum import IntEnum
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt

from kvbench.jit import bundle

Column = npt.NDArray[Any]


class Entry(IntEnum):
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


FREE, PENDING, BINDING, BOUND, UNFIT, STALE, FAILED = (int(state) for state in Entry)

ENTRY = np.dtype(
    [
        ("hash", np.int64),  # of its key
        ("revision", np.int64),  # of the object as it was seen last
        ("created_ns", np.int64),  # as the object says
        ("bound_ns", np.int64),
        ("key_bytes", np.int32),  # the key lies at keys[entry * key_room:]
        ("value_bytes", np.int32),  # length of its object
        ("state", np.int32),  # Entry
        ("node", np.int32),  # -1: none
        ("buffer", np.int32),  # a copy of the object, for who will write it next; -1: none
        ("next", np.int32),  # in the queue
        ("queued", np.int32),  # 1: it is in the queue
        ("awaits", np.int32),  # pods to be deleted before it can be bound
        ("reports", np.int32),  # by its kubelet, so far
        ("accepted", np.int32),  # 1: its node's kubelet runs it
        ("settled", np.int32),  # 1: counted as running
        ("requests", np.int32),  # under way for it
        ("gone", np.int32),  # 1: deleted in the store
        ("living", np.int32),  # 1: its end is planned
        ("seen", np.int32),  # the number of the last list that had it
        ("fate", np.int32),  # Fate
    ],
    align=True,
)
"""A pod in a thread's cache. Its position is the pod's number for the scheduler."""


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


class Kind(IntEnum):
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


CREATE, BIND, REPORT, REFUSE, LEASE, NODE, DELETE, EVICT, EVENT, LIST, DRAIN, MARK = (int(kind) for kind in Kind)
OPERATION_NAMES = (
    "create", "bind", "status", "refuse", "lease", "node_status", "delete", "evict", "event", "list", "drain", "mark",
)  # fmt: skip
POD = "pod"
"""Not a request: a pod from its creation until it is bound."""

REQUEST = np.dtype(
    [
        ("scheduled_ns", np.int64),
        ("sent_ns", np.int64),
        ("expected", np.int64),  # revision of the object that it changes; 0: it is new; -1: whatever there is
        ("state", np.int32),  # WAITING or SENT; 0: free
        ("kind", np.int32),  # Kind
        ("entry", np.int32),  # the pod, or of LEASE and NODE the node
        ("buffer", np.int32),
        ("connection", np.int32),
        ("for_entry", np.int32),  # EVICT: who waits for it
        ("key_bytes", np.int32),
        ("value_bytes", np.int32),
        ("tries", np.int32),
    ],
    align=True,
)
WAITING, SENT = 1, 2

LEVEL = np.dtype([("head", np.int64), ("tail", np.int64)], align=True)
"""Pods of one priority in the queue, oldest first."""

SPEC = np.dtype(
    [
        ("text_at", np.int64),  # what all pods of this kind have in their objects, in ``texts``
        ("text_bytes", np.int64),
        ("level", np.int64),
    ],
    align=True,
)

GROUP = np.dtype(
    [
        ("end", np.int64),  # pods before this one belong to this group or an earlier one
        ("first", np.int64),
        ("key_at", np.int64),  # the beginning of their keys, in ``texts``
        ("key_bytes", np.int64),
        ("numbered", np.int64),  # 1: a dash and a number follow
        ("wave", np.int64),
    ],
    align=True,
)
"""Pods of one table of the workload."""

KUBELET = np.dtype(
    [
        ("lease_revision", np.int64),
        ("status_revision", np.int64),
        ("pods", np.int64),
        ("name_at", np.int64),  # in ``texts``
        ("name_bytes", np.int64),
        ("object_at", np.int64),  # the node's object but for what fills it up
        ("object_bytes", np.int64),
        ("tainted", np.int64),  # 1: taints of its own stand behind those that it gets
        ("state", np.int64),  # NodeState
        ("event", np.int64),  # the event that changed it last, + 1; 0: none
        ("unsaid", np.int64),  # UNSAID: its object has to be written anew, SAYING: it is being written
        ("writing", np.int64),  # 1: its object is being written, one write after the other
        ("closed", np.int64),  # 1: this thread's scheduler gives it no pods
    ],
    align=True,
)
"""What a node's kubelet knows of it."""


class NodeState(IntEnum):
    """Whether a node is there, and what has followed from its death."""

    HERE = 0
    ABSENT = 1
    """It has yet to join."""
    SILENT = 2
    """It has died, which nobody knows."""
    UNREACHABLE = 3
    """Everybody does."""
    EMPTIED = 4
    """Its pods are marked for deletion."""
    DRAINED = 5
    """It is cordoned, and its pods are evicted."""


HERE, ABSENT, SILENT, UNREACHABLE, EMPTIED, DRAINED = (int(state) for state in NodeState)
UNSAID, SAYING = 1, 2


class Sweep(IntEnum):
    """Whether all pods have to be gone through, because nodes have changed."""

    DONE = 0
    UNDER_WAY = 1
    WANTED = 2
    """Something has changed since the last one began."""
    HELD = 3
    """Disruption budgets keep pods where they are, and nothing is under way that would change that."""


DONE, UNDER_WAY, WANTED, HELD = (int(sweep) for sweep in Sweep)

STEP = np.dtype(
    [
        ("at_ns", np.int64),  # since the phase began
        ("node", np.int64),
        ("state", np.int64),  # the node's from then on
        ("event", np.int64),
    ],
    align=True,
)
"""A node's change. All of a phase are known before it begins."""

INCIDENT = np.dtype(
    [
        ("begun_ns", np.int64),
        ("pods", np.int64),  # that had to be replaced
        ("bound", np.int64),  # those whose replacements run
        ("late", np.int64),  # pods given to its nodes when these were gone
        ("held", np.int64),  # pods that disruption budgets keep where they are
        ("first_ns", np.int64),  # when the first pod came to a node that has joined, or is back
        ("last_ns", np.int64),  # when the last replacement ran
    ],
    align=True,
)
"""What came of an event."""

REPLACEMENT = np.dtype(
    [
        ("hash", np.int64),  # of its key
        ("event", np.int64),  # which event made it necessary; -1: its kubelet refused the pod before it
        ("bound_ns", np.int64),  # when it ran; 0: it does not yet
        ("open", np.int64),  # 1: it stands for a pod that ran before, and does not run yet
    ],
    align=True,
)
"""A pod made in place of another one, by the number in its name."""
WIDE = 64
"""Node objects that can be written at once: they are larger than pods, and have buffers of their own."""

PHASE = np.dtype(
    [
        # What it does
        ("start_ns", np.int64),
        ("end_ns", np.int64),  # nothing is created from then on
        ("opening", np.int64),  # 1: only until everything is connected and watched
        ("closing", np.int64),  # 1: sessions are ended
        ("leads", np.int64),  # 1: the others end when this thread does
        ("creates", np.int64),  # roles: 1 or 0
        ("schedules", np.int64),
        ("nodes", np.int64),  # 1: it writes nodes and leases, no pods
        ("kubelets", np.int64),
        ("scheduler", np.int64),  # which one of ``schedulers``
        ("schedulers", np.int64),
        ("count", np.int64),  # pods, or nodes, to be created
        ("first", np.int64),  # the number of the phase's first pod
        ("keep", np.int64),  # pods that run at most: beyond them the oldest is deleted; 0: no limit
        ("endless", np.int64),  # 1: begin anew behind the last one, until the time is over
        ("at_once", np.int64),  # pods under way at most
        ("steps", np.int64),  # changes of nodes
        ("changes_nodes", np.int64),  # 1: nodes come and go, and are watched like pods
        ("reserve", np.int64),  # requests that the scheduler leaves free, for pods that give way to others
        ("gap_ns", np.int64),  # open loop: between two pods
        ("timeout_ns", np.int64),
        ("object_bytes", np.int64),
        ("head_bytes", np.int64),  # length of the part of an object that changes
        ("key_room", np.int64),
        ("buffer_bytes", np.int64),
        ("node_bytes", np.int64),  # size of a node's object
        ("resources", np.int64),
        ("reports", np.int64),  # by the kubelet, about each pod
        ("events", np.int64),  # about each pod
        ("lifetime_ns", np.int64),  # 0: pods stay
        ("lease_ns", np.int64),  # 0: no leases
        ("status_ns", np.int64),
        ("restart_ns", np.int64),  # the reader begins anew so often; 0: never
        ("seed", np.int64),
        # How far it is
        ("next", np.int64),  # the next pod to be created
        ("group", np.int64),
        ("issued", np.int64),  # creations begun
        ("created", np.int64),  # pods that are there, replacements left out
        ("skipped", np.int64),  # pods that could not be created: somebody else's object has their key
        ("wave", np.int64),
        ("settled", np.int64),  # pods that run
        ("unfit", np.int64),
        ("pending", np.int64),  # in the queue
        ("placed", np.int64),  # pods that their nodes have accepted
        ("synced", np.int64),  # 1: the first list is complete, so that the scheduler knows of all pods
        ("conflicts", np.int64),
        ("refused", np.int64),
        ("replaced", np.int64),
        ("evicted", np.int64),
        ("foreign", np.int64),  # objects that kvbench did not write
        ("left_out", np.int64),  # pods for which there was no room
        ("freed", np.int64),  # pods taken off nodes
        ("freed_seen", np.int64),  # when pods that fit nowhere were last tried again
        ("retry_unfit_ns", np.int64),
        ("unfit_head", np.int64),
        ("restart_at_ns", np.int64),
        ("listing_ns", np.int64),  # since when the reader lists; 0: it does not
        ("leases", np.int64),  # renewed so far
        ("statuses", np.int64),
        ("living_head", np.int64),  # pods whose end is near: a ring
        ("living_tail", np.int64),
        ("decisions", np.int64),
        ("deciding_ns", np.int64),
        ("first_bind_ns", np.int64),
        ("entries", np.int64),  # free ones on the stack
        ("buffers", np.int64),
        ("wide", np.int64),  # buffers for nodes
        ("slots", np.int64),
        ("unsent_head", np.int64),
        ("unsent_tail", np.int64),
        ("in_flight", np.int64),
        ("in_flight_max", np.int64),
        ("requests", np.int64),  # answered
        ("cursor", np.int64),  # the connection to be tried next
        ("connected", np.int64),
        ("reconnects", np.int64),
        ("pause_ns", np.int64),  # nothing is sent before this time: the store was not ready
        ("stopping", np.int64),
        ("end_reason", np.int64),
        ("waited_ns", np.int64),
        ("tick_ns", np.int64),
        ("retry_ns", np.int64),
        ("last_ns", np.int64),
        ("send_lag_ns_max", np.int64),
        ("full", np.int64),  # 1: the store has no room left
        ("step", np.int64),  # the next change of a node
        ("unsaid", np.int64),  # nodes whose objects have to be written
        ("unsaid_at", np.int64),  # the node to be looked at next for that
        ("sweep", np.int64),  # Sweep
        ("sweep_at", np.int64),  # the pod to be looked at next
        ("sweep_ns", np.int64),  # not before this time
        ("sweep_quiet", np.int64),  # 1: nothing was under way when the sweep began
        ("held", np.int64),  # pods that disruption budgets have kept in this sweep
        ("opened_ns", np.int64),  # when a node was last seen that takes pods again
        ("ending", np.int64),  # pods being evicted or marked
        ("missing", np.int64),  # pods that ran, are to be replaced and are not yet
        ("ringed", np.int64),  # pods in ``living`` that have been replaced
    ],
    align=True,
)
"""A thread's phase. One record."""

SHARED_STOP, SHARED_CREATED, SHARED_BOUND, SHARED_ERRORS, SHARED_PENDING = 0, 1, 2, 3, 4
SHARED_CONNECTED, SHARED_REVISION, SHARED_UNFIT, SHARED_IN_FLIGHT, SHARED_SLOTS = 5, 6, 7, 8, 16
COMMON_OVER, COMMON_UNFIT, COMMON_SLOTS = 0, 1, 8
STOP_NONE, STOP_DRAIN, STOP_NOW, STOP_KILL = 0, 1, 2, 3


@bundle
class Plane(NamedTuple):
    """One thread's arrays."""

    phase: Column
    """PHASE[1]"""
    shared: Column
    """int64[SHARED_SLOTS]: counters for Python, and its stop flag; through rt.atomics only"""
    common: Column
    """int64[COMMON_SLOTS]: between the threads"""
    operation_of: Column
    """int64[]: the recorder's operation of each Kind; the last one is that of POD"""
    requests: Column
    """REQUEST[slots]"""
    free_slots: Column
    unsent: Column
    """int32[slots]: a ring"""
    arena: Column
    """uint8[buffers * buffer_bytes]: a key, and at key_room its object"""
    free_buffers: Column
    free_wide: Column
    entries: Column
    """ENTRY[pods]"""
    free_entries: Column
    keys: Column
    """uint8[pods * key_room]"""
    by_key: Column
    """int32[]: by hash, a pod's entry + 1"""
    living: Column
    """int32[]: a ring of pods in the order in which they were bound"""
    levels: Column
    """LEVEL[]: from the highest priority on"""
    specs: Column
    """SPEC[]"""
    groups: Column
    """GROUP[]"""
    waves: Column
    """int64[]: by wave, the end of its pods"""
    spec_of: Column
    """int32[]: by pod of the workload; for creators only"""
    spec_index: Column
    """int64[2 * n]: hash of a spec's text and the spec + 1"""
    node_index: Column
    """int64[2 * n]: hash of a node's name and the node + 1"""
    kubelets: Column
    """KUBELET[nodes]"""
    used: Column
    """int64[nodes * resources]: what a kubelet's pods request"""
    texts: Column
    """uint8[]: text that objects are made of"""
    filler: Column
    """uint8[]"""
    refusals: Column
    """int64[resources + 2]: by resource, what kubelets lacked; then places; then pods on nodes that are cordoned"""
    steps: Column
    """STEP[]: in the order of time"""
    incidents: Column
    """INCIDENT[]: by event"""
    replacements: Column
    """REPLACEMENT[]: a ring"""
    scratch: Column
    """uint8[64]"""
