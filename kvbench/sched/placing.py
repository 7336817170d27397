"""Pods put on nodes and taken off again, in all columns that follow from it."""

import numpy as np

from kvbench.jit import kernel
from kvbench.jit.records import Numbers
from kvbench.sched.scores import balance
from kvbench.sched.state import MEMORY, Engine, State

KVBENCH = int(Engine.KVBENCH)
NO_ROOM = -(1 << 62)
"""Less than any request, and less than what a node that is overfull has left."""


@kernel
def put_on(state: State, pod: int, node: int) -> None:
    """Place ``pod``, which is on no node."""
    general = state.general[0]
    place = general["placed"]
    state.pods.placed[place] = pod
    state.pods.place[pod] = place
    state.pods.node[pod] = node
    general["placed"] = place + 1
    count(state, pod, node, 1)


@kernel
def take_off(state: State, pod: int) -> None:
    """Remove ``pod`` from its node."""
    general = state.general[0]
    node = state.pods.node[pod]
    place, last = state.pods.place[pod], general["placed"] - 1
    other = state.pods.placed[last]
    state.pods.placed[place] = other
    state.pods.place[other] = place
    state.pods.node[pod] = -1
    general["placed"] = last
    count(state, pod, node, -1)


@kernel
def move_all(state: State, pods: Numbers, nodes: Numbers) -> None:
    """Put each of ``pods`` on its entry of ``nodes`` (-1: on none), wherever it was and whether or not it fits."""
    for at in range(len(pods)):
        if state.pods.node[pods[at]] >= 0:
            take_off(state, pods[at])
        if nodes[at] >= 0:
            put_on(state, pods[at], nodes[at])


@kernel
def count(state: State, pod: int, node: int, sign: int) -> None:
    """Add ``pod`` to what is summed of ``node`` (``sign`` 1), or take it away (-1)."""
    general = state.general[0]
    spec = state.pods.spec[pod]
    add(state, spec, node, sign)
    count_shares(state, spec, node, sign, -1)
    if general["engine"] == KVBENCH:
        refresh(state, node)
        changed = state.kept.changed
        changed[general["changes"] & (len(changed) - 1)] = node
    general["changes"] += 1


@kernel
def add(state: State, spec: int, node: int, sign: int) -> None:
    """A node's sums alone."""
    general = state.general[0]
    nodes, resources = general["nodes"], general["resources"]
    for resource in range(resources):
        state.nodes.requested[resource * nodes + node] += sign * state.specs.request[spec * resources + resource]
    state.nodes.counted_cpu[node] += sign * state.specs.counted_cpu[spec]
    state.nodes.counted_memory[node] += sign * state.specs.counted_memory[spec]
    state.nodes.pods[node] += sign


@kernel
def count_shares(state: State, spec: int, node: int, sign: int, wanted: int) -> None:
    """Counts by domain alone; of rows that decision ``wanted`` wants, -1 for all."""
    nodes = state.general[0]["nodes"]
    rows = state.rows
    for at in range(state.specs.shares[spec], state.specs.shares_end[spec]):
        row = rows.row[rows.shares[at]["row"]]
        if wanted >= 0 and row["wanted"] != wanted:
            continue
        domain = rows.domain[row["topology"] * nodes + node]
        if domain >= 0:
            amount = sign * rows.shares[at]["amount"]
            rows.counts[row["first"] + domain] += amount
            row["sum"] += amount


@kernel
def refresh(state: State, node: int) -> None:
    """Bring the columns of the engine kvbench up to date with a node's sums."""
    nodes, fast = state.nodes, state.fast
    second = MEMORY * state.general[0]["nodes"] + node
    cpu_max, memory_max = nodes.allocatable[node], nodes.allocatable[second]
    cpu, memory = nodes.requested[node], nodes.requested[second]
    full = nodes.pods[node] >= nodes.pods_max[node]
    fast.room_cpu[node] = NO_ROOM if full else cpu_max - cpu
    fast.room_memory[node] = memory_max - memory
    fast.left_cpu[node] = np.float32(100.0 * (cpu_max - nodes.counted_cpu[node]) / cpu_max)
    fast.left_memory[node] = np.float32(100.0 * (memory_max - nodes.counted_memory[node]) / memory_max)
    fast.skew[node] = np.float32(100.0 * (cpu / cpu_max - memory / memory_max))
    fast.balance[node] = balance(cpu, cpu_max, memory, memory_max)


@kernel
def refresh_all(state: State) -> None:
    """``refresh`` of each node."""
    for node in range(state.general[0]["nodes"]):
        refresh(state, node)
