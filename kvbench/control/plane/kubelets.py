"""What nodes do, in place of their kubelets: accept pods or refuse them, report on them, renew leases.

A kubelet keeps its own books of the pods that it was given. Two schedulers that do not know of each other can give it
more than it has room for; it then refuses the pod, as the real one does (OutOfcpu), and the pod is replaced.
"""

import numpy as np

from kvbench.control.plane import cache, nodes, objects, replacements, requests
from kvbench.control.plane.nodes import NODES
from kvbench.control.plane.plane_records import (
    DIRTY,
    DRAINED,
    EMPTIED,
    EVENT,
    FLUSHING,
    HERE,
    LEASE,
    NODE,
    NONE,
    READ,
    REFUSE,
    REPORT,
    WAITING_FOR_NODE,
    WANTED,
    Plane,
)
from kvbench.jit import kernel
from kvbench.jit.records import Buffer
from kvbench.load import recorder, timeline
from kvbench.rt.buffer import copy

LEASES, EVENTS = b"/registry/leases/kube-node-lease/", b"/registry/events/"
PODS = b"/registry/pods/"
_LEASES, _NODES, _EVENTS = (np.frombuffer(prefix, np.uint8) for prefix in (LEASES, NODES, EVENTS))
_LEASES_BYTES, _NODES_BYTES, _EVENTS_BYTES, _PODS_BYTES = len(LEASES), len(NODES), len(EVENTS), len(PODS)

RENEWED = b'{"renewedNs":"'
LEASE_REST = (
    b'","spec":{"leaseDurationSeconds":40},"kind":"Lease","apiVersion":"coordination.k8s.io/v1","metadata":'
    b'{"namespace":"kube-node-lease","name":"'
)
CLOSING = b'"}}'
_RENEWED, _LEASE_REST = np.frombuffer(RENEWED, np.uint8), np.frombuffer(LEASE_REST, np.uint8)
_CLOSING = np.frombuffer(CLOSING, np.uint8)
_RENEWED_BYTES, _LEASE_REST_BYTES, _CLOSING_BYTES = len(RENEWED), len(LEASE_REST), len(CLOSING)
EVENT_TEXT = b'{"kind":"Event","apiVersion":"v1","reason":"Scheduled","metadata":{"filler":"'
_EVENT_TEXT, _EVENT_TEXT_BYTES = np.frombuffer(EVENT_TEXT, np.uint8), len(EVENT_TEXT)
FILLER = b'","filler":"'
_FILLER, _FILLER_BYTES = np.frombuffer(FILLER, np.uint8), len(FILLER)
LEASE_BYTES = 500
EVENT_BYTES = 700
"""Kubernetes' events have 500 to 1,000."""


@kernel
def lacks(plane: Plane, entry: int) -> int:
    """The resource of which a pod's node has too little, their number when it has no place left, one more when it is
    cordoned; -1: the pod fits.
    """
    phase = plane.phase[0]
    node, spec = int(plane.entries[entry]["node"]), int(plane.sched.pods.spec[entry])
    resources, count = int(phase["resources"]), len(plane.kubelets)
    if plane.kubelets[node]["state"] == DRAINED:
        return resources + 1
    for resource in range(resources):
        request = plane.sched.specs.request[spec * resources + resource]
        used = plane.used[node * resources + resource]
        if request > 0 and used + request > plane.sched.nodes.allocatable[resource * count + node]:
            return resource
    return resources if plane.kubelets[node]["pods"] >= plane.sched.nodes.pods_max[node] else -1


@kernel
def count(plane: Plane, entry: int, sign: int) -> None:
    """Add a pod to its node's books, or take it out."""
    node, spec = int(plane.entries[entry]["node"]), int(plane.sched.pods.spec[entry])
    resources = int(plane.phase[0]["resources"])
    for resource in range(resources):
        plane.used[node * resources + resource] += sign * plane.sched.specs.request[spec * resources + resource]
    plane.kubelets[node]["pods"] += sign


@kernel
def drop(plane: Plane, entry: int) -> None:
    """A pod has ended or was deleted."""
    known = plane.entries[entry]
    if known["accepted"] == 1:
        count(plane, entry, -1)
        known["accepted"] = 0


@kernel
def on_bound(plane: Plane, entry: int, values: Buffer, at: int, size: int, now: int) -> None:
    """A pod was given to its node, or its object has changed there."""
    phase, known = plane.phase[0], plane.entries[entry]
    kubelet = plane.kubelets[int(known["node"])]
    if not nodes.is_alive(plane, int(known["node"])):
        if known["accepted"] == 0 and known["fate"] == NONE:
            known["fate"] = WAITING_FOR_NODE
            plane.incidents[int(kubelet["event"]) - 1]["late"] += 1
            if kubelet["state"] == EMPTIED:
                phase["sweep"] = WANTED
        return
    if known["fate"] != NONE:
        return
    if known["accepted"] == 0:
        lacking = lacks(plane, entry)
        if lacking >= 0:
            plane.refusals[lacking] += 1
            if kubelet["state"] == DRAINED:
                plane.incidents[int(kubelet["event"]) - 1]["late"] += 1
            write(plane, REFUSE, objects.FAILED, entry, values, at, size, now)
            return
        known["accepted"] = 1
        count(plane, entry, 1)
        if known["restored"] == 0:
            count_placed(plane, entry, now)
    if known["settled"] == 0 and known["restored"] == 0 and known["reports"] < phase["reports"]:
        known["reports"] += 1
        if write(plane, REPORT, objects.RUNNING, entry, values, at, size, now):
            return
        requests.count_not_sent(plane, REPORT, now, now)
    settle(plane, entry, now)


@kernel
def count_placed(plane: Plane, entry: int, now: int) -> None:
    """A node has accepted a pod: record how long that took, write the pod's events, and read it."""
    phase, known = plane.phase[0], plane.entries[entry]
    kubelet = plane.kubelets[int(known["node"])]
    phase["placed"] += 1
    if kubelet["event"] > 0 and kubelet["state"] == HERE:
        incident = plane.incidents[int(kubelet["event"]) - 1]
        incident["first_ns"] = now if incident["first_ns"] == 0 else incident["first_ns"]
    whole, created = int(plane.operation_of[len(plane.operation_of) - 1]), int(known["created_ns"])
    recorder.record(plane.record, whole, created, created, max(now, created))
    timeline.succeeded(plane.record.seen, 0, 0, created, now)
    for number in range(int(phase["events"])):
        write_event(plane, entry, number, now)
    for _ in range(int(phase["reads"])):
        read_pod(plane, entry, now)


@kernel
def read_pod(plane: Plane, entry: int, now: int) -> None:
    """Get a pod from the store, as a kubelet does for each status update."""
    if plane.phase[0]["slots"] == 0 or plane.phase[0]["buffers"] == 0:
        requests.count_not_sent(plane, READ, now, now)
        return
    buffer = cache.take_buffer(plane)
    requests.prepare(plane, READ, -1, buffer, requests.key_of(plane, entry, buffer), 0, 0, now)


@kernel
def settle(plane: Plane, entry: int, now: int) -> None:
    """The pod runs: its creator may make another one."""
    phase, known = plane.phase[0], plane.entries[entry]
    if known["settled"] == 1:
        return
    known["settled"] = 1
    known["bound_ns"] = now
    phase["settled"] += 1
    replacements.close(plane, entry, now)
    if known["restored"] == 0:
        created = int(known["created_ns"])
        recorder.record(plane.starts, 0, created, created, max(now, created))
    if known["living"] == 0 and (phase["lifetime_ns"] > 0 or phase["keep"] > 0):
        known["living"] = 1
        plane.living[phase["living_tail"] % len(plane.living)] = entry
        phase["living_tail"] += 1


@kernel
def write(plane: Plane, kind: int, status: int, entry: int, values: Buffer, at: int, size: int, now: int) -> bool:
    """Write a pod's object back with another phase. Returns whether there was room for that."""
    phase, known = plane.phase[0], plane.entries[entry]
    buffer = cache.take_buffer(plane)
    if buffer < 0:
        return False
    if phase["slots"] == 0 or size > phase["buffer_bytes"] - phase["key_room"]:
        cache.give_buffer(plane, buffer)
        return False
    key_bytes = requests.key_of(plane, entry, buffer)
    begin = buffer * int(phase["buffer_bytes"]) + int(phase["key_room"])
    copy(plane.arena, begin, values, at, size)
    objects.set_phase(plane.arena, begin, status)
    requests.prepare(plane, kind, entry, buffer, key_bytes, size, int(known["revision"]), now)
    known["requests"] += 1
    return True


@kernel
def pad(plane: Plane, begin: int, at: int, size: int, seed: int) -> int:
    """Fill the object at ``arena[begin:at]`` with letters up to ``size`` and close it. Returns its length."""
    rest = max(begin + size - _CLOSING_BYTES - at, 0)
    copy(plane.arena, at, plane.filler, seed & (objects.FILLER_PLACES - 1), rest)
    copy(plane.arena, at + rest, _CLOSING, 0, _CLOSING_BYTES)
    return at + rest + _CLOSING_BYTES - begin


@kernel
def write_event(plane: Plane, entry: int, number: int, now: int) -> None:
    """Write an event about a pod."""
    phase = plane.phase[0]
    if phase["slots"] == 0 or phase["buffers"] == 0:
        requests.count_not_sent(plane, EVENT, now, now)
        return
    buffer = cache.take_buffer(plane)
    key_at = buffer * int(phase["buffer_bytes"])
    size = int(plane.entries[entry]["key_bytes"]) - _PODS_BYTES
    copy(plane.arena, key_at, _EVENTS, 0, _EVENTS_BYTES)
    copy(plane.arena, key_at + _EVENTS_BYTES, plane.keys, entry * int(phase["key_room"]) + _PODS_BYTES, size)
    end = key_at + _EVENTS_BYTES + size
    plane.arena[end] = objects.DOT
    end = objects.write_number(plane.arena, end + 1, number)
    begin = key_at + int(phase["key_room"])
    copy(plane.arena, begin, _EVENT_TEXT, 0, _EVENT_TEXT_BYTES)
    pad(plane, begin, begin + _EVENT_TEXT_BYTES, EVENT_BYTES, now)
    requests.prepare(plane, EVENT, -1, buffer, end - key_at, EVENT_BYTES, 0, now)


@kernel
def write_lease(plane: Plane, node: int, due: int) -> int:
    """Renew a node's lease, or create it. Returns the slot, or -1 if there is no room."""
    phase, kubelet, arena = plane.phase[0], plane.kubelets[node], plane.arena
    if phase["slots"] == 0:
        return -1
    buffer = cache.take_buffer(plane)
    if buffer < 0:
        return -1
    key_at = buffer * int(phase["buffer_bytes"])
    name_at, name_bytes = int(kubelet["name_at"]), int(kubelet["name_bytes"])
    copy(arena, key_at, _LEASES, 0, _LEASES_BYTES)
    copy(arena, key_at + _LEASES_BYTES, plane.texts, name_at, name_bytes)
    begin = key_at + int(phase["key_room"])
    copy(arena, begin, _RENEWED, 0, _RENEWED_BYTES)
    at = objects.write_fixed(arena, begin + _RENEWED_BYTES, due, objects.DIGITS)
    copy(arena, at, _LEASE_REST, 0, _LEASE_REST_BYTES)
    at += _LEASE_REST_BYTES
    copy(arena, at, plane.texts, name_at, name_bytes)
    copy(arena, at + name_bytes, _FILLER, 0, _FILLER_BYTES)
    size = pad(plane, begin, at + name_bytes + _FILLER_BYTES, LEASE_BYTES, due)
    kubelet["renewing"] = 1
    revision = int(kubelet["lease_revision"])
    return requests.prepare(plane, LEASE, node, buffer, _LEASES_BYTES + name_bytes, size, revision, due)


@kernel
def write_status(plane: Plane, node: int, due: int) -> int:
    """Write a node's object. Returns the slot, or -1 if there is no room."""
    phase, kubelet, arena = plane.phase[0], plane.kubelets[node], plane.arena
    if phase["slots"] == 0 or phase["wide"] == 0:
        return -1
    kubelet["writing"] = 1
    phase["wide"] -= 1
    buffer = int(plane.free_wide[phase["wide"]])
    key_at = buffer * int(phase["buffer_bytes"])
    name_bytes = int(kubelet["name_bytes"])
    copy(arena, key_at, _NODES, 0, _NODES_BYTES)
    copy(arena, key_at + _NODES_BYTES, plane.texts, int(kubelet["name_at"]), name_bytes)
    begin = key_at + int(phase["key_room"])
    copy(arena, begin, plane.texts, int(kubelet["object_at"]), int(kubelet["object_bytes"]))
    nodes.write_taint(plane, node, begin)
    size = pad(plane, begin, begin + int(kubelet["object_bytes"]), int(phase["node_bytes"]), due)
    revision = int(kubelet["status_revision"])
    return requests.prepare(plane, NODE, node, buffer, _NODES_BYTES + name_bytes, size, revision, due)


@kernel
def write_changes(plane: Plane, now: int) -> None:
    """Write the objects of nodes that have come, or are cordoned or unreachable, as far as there is room."""
    phase = plane.phase[0]
    for _ in range(len(plane.kubelets) if phase["dirty"] > 0 else 0):
        node = int(phase["dirty_at"])
        kubelet = plane.kubelets[node]
        if kubelet["dirty"] == DIRTY and kubelet["writing"] == 0:
            if not requests.has_room(plane, phase) or write_status(plane, node, now) < 0:
                return
            kubelet["dirty"] = FLUSHING
            phase["dirty"] -= 1
        phase["dirty_at"] = (node + 1) % len(plane.kubelets)


@kernel
def on_status_written(plane: Plane, node: int, code: int, revision: int) -> None:
    """A node's object was written, or has to be written again: what follows from a change waits for that."""
    phase, kubelet = plane.phase[0], plane.kubelets[node]
    kubelet["writing"] = 0
    if code == 0:
        kubelet["status_revision"] = revision
    if kubelet["dirty"] != FLUSHING:
        return
    if code == 0:
        kubelet["dirty"] = 0
        phase["sweep"] = WANTED
    else:
        kubelet["dirty"] = DIRTY
        phase["dirty"] += 1
