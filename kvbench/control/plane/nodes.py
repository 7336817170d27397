"""Nodes that come and go: what changes when, how a node's object says so, and what a scheduler learns from that."""

import numpy as np

from kvbench.control.plane import objects
from kvbench.control.plane.plane_records import DIRTY, DRAINED, EMPTIED, HERE, NOT_READY, SILENT, WANTED, Plane
from kvbench.jit import kernel
from kvbench.jit.records import Buffer
from kvbench.load.load_records import NEVER_NS
from kvbench.rt.buffer import copy, equal
from kvbench.rt.hash import hash_bytes
from kvbench.sched import service
from kvbench.sched.service import CLOSE, OPEN

NODES = b"/registry/minions/"
_NODES, _NODES_BYTES = np.frombuffer(NODES, np.uint8), len(NODES)

OPENING = b'{"kind":"Node","apiVersion":"v1","spec":{'
UNREACHABLE = b'{"key":"node.kubernetes.io/unreachable","effect":"NoExecute"}'
SHUNNED = b'{"key":"node.kubernetes.io/unreachable","effect":"NoSchedule"}'
CORDONED = b'{"key":"node.kubernetes.io/unschedulable","effect":"NoSchedule"}'
TAINT_BYTES = max(len(UNREACHABLE), len(SHUNNED), len(CORDONED)) + 1
"""One taint and a comma."""


def changing(unschedulable: bool, taint: bytes = b"") -> bytes:
    """What changes in a node's object, always of one length: behind it its own taints follow."""
    said = b"true " if unschedulable else b"false"
    return b'"unschedulable":' + said + b',"taints":[' + taint.ljust(TAINT_BYTES)


OPEN_TEXT, GONE, CLOSED = changing(False), changing(False, UNREACHABLE), changing(True, CORDONED)
_AT, _BYTES = len(OPENING), len(OPEN_TEXT)
_TAINT_AT = _AT + _BYTES - TAINT_BYTES
_GONE, _CLOSED = np.frombuffer(GONE, np.uint8), np.frombuffer(CLOSED, np.uint8)
_SHUNNED = np.frombuffer(changing(False, SHUNNED), np.uint8)
BRACE = 123


@kernel
def is_alive(plane: Plane, node: int) -> bool:
    """Whether the node's kubelet does its work."""
    state = plane.kubelets[node]["state"]
    return bool(state == HERE or state == DRAINED)


@kernel
def write_taint(plane: Plane, node: int, begin: int) -> None:
    """Write into a node's object, as it is when the node is there, that it is not."""
    kubelet, arena = plane.kubelets[node], plane.arena
    if kubelet["state"] == HERE:
        return
    if kubelet["state"] == DRAINED:
        copy(arena, begin + _AT, _CLOSED, 0, _BYTES)
    elif kubelet["state"] == NOT_READY:
        copy(arena, begin + _AT, _SHUNNED, 0, _BYTES)
    else:
        copy(arena, begin + _AT, _GONE, 0, _BYTES)
    if kubelet["tainted"] == 1:
        arena[begin + _AT + _BYTES - 1] = objects.COMMA


@kernel
def is_node(keys: Buffer, at: int, size: int) -> bool:
    """Whether a key is a node's."""
    return size > _NODES_BYTES and equal(keys, at, _NODES, 0, _NODES_BYTES)


@kernel
def observe(
    plane: Plane, keys: Buffer, key_at: int, key_bytes: int, values: Buffer, at: int, size: int, now: int
) -> None:
    """A node's object, from the list or the watch: the scheduler gives pods to nodes without such a taint."""
    hashed = hash_bytes(keys, key_at + _NODES_BYTES, key_bytes - _NODES_BYTES, 0)
    node = objects.look_up(plane.node_index, hashed)
    if node < 0 or size <= _TAINT_AT:
        plane.phase[0]["foreign"] += 1
        return
    kubelet = plane.kubelets[node]
    closed = 1 if values[at + _TAINT_AT] == BRACE else 0
    if kubelet["closed"] == closed:
        return
    kubelet["closed"] = closed
    service.ask(plane.sched, CLOSE if closed == 1 else OPEN, 0, node)
    if closed == 0:
        # Pods that fit nowhere may do so now.
        plane.phase[0]["freed"] += 1
        plane.phase[0]["opened_ns"] = now


@kernel
def count_unseen(plane: Plane) -> int:
    """Nodes that schedulers take for what they are no more, as far as this thread's watch tells."""
    unseen = 0
    for node in range(len(plane.kubelets)):
        kubelet = plane.kubelets[node]
        closed = 0 if kubelet["state"] == HERE else 1
        if kubelet["state"] != SILENT and kubelet["closed"] != closed:
            unseen += 1
    return unseen


@kernel
def take_steps(plane: Plane, now: int) -> int:
    """Change the nodes whose time has come. Returns when the next one's does."""
    phase = plane.phase[0]
    while phase["step"] < phase["steps"]:
        step = plane.steps[phase["step"]]
        due = int(phase["start_ns"] + step["at_ns"])
        if due > now:
            return due
        phase["step"] += 1
        if step["node"] < 0:
            # The phase has to last until then for something else.
            continue
        kubelet, incident, after = plane.kubelets[step["node"]], plane.incidents[step["event"]], int(step["state"])
        kubelet["state"] = after
        kubelet["event"] = step["event"] + 1
        if incident["begun_ns"] == 0:
            incident["begun_ns"] = now
        if after != SILENT and after != EMPTIED and kubelet["dirty"] != DIRTY:
            kubelet["dirty"] = DIRTY
            phase["dirty"] += 1
        if after == EMPTIED:
            phase["sweep"] = WANTED
    return NEVER_NS
