"""Pods taken from the queue, one after the other."""

from kvbench.jit import kernel
from kvbench.jit.records import Numbers
from kvbench.sched import by_class, kept, partition, plain, vector
from kvbench.sched.filters import prepare, rejection
from kvbench.sched.placing import put_on
from kvbench.sched.preemption import make_room
from kvbench.sched.state import Engine, State

KVBENCH = int(Engine.KVBENCH)


@kernel
def schedule(state: State, queue: Numbers, first: int, last: int) -> int:
    """Place the pods ``queue[first:last]``. Returns the position of the first that fits nowhere, else ``last``."""
    general = state.general[0]
    for at in range(first, last):
        pod = queue[at]
        spec = state.pods.spec[pod]
        node = decide(state, spec)
        if node < 0 and general["preemption"]:
            node = make_room(state, spec)
        if node < 0:
            return at
        put_on(state, pod, node)
        state.pods.started[pod] = general["decisions"]
    return last


@kernel
def decide(state: State, spec: int) -> int:
    """The node for a pod of ``spec``, -1 when none fits. Places nothing."""
    general = state.general[0]
    general["decisions"] += 1
    node = choose(state, spec)
    if state.specs.pinned[spec]:
        # kube-scheduler advances by the nodes it looked at. That changes the order among equal scores, too.
        general["next_node"] = (general["next_node"] + state.specs.pinned[spec]) % general["nodes"]
        state.kept.seen[:] = -1
    return node


@kernel
def choose(state: State, spec: int) -> int:
    """Ask the engine, unless the pod names the only node that will do."""
    general, only = state.general[0], state.specs.node[spec]
    if only >= 0:
        prepare(state, spec)
        return int(only) if only < general["nodes"] and rejection(state, spec, only) == 0 else -1
    if general["engine"] != KVBENCH:
        return plain.choose(state, spec)
    return choose_fast(state, spec)


@kernel
def choose_fast(state: State, spec: int) -> int:
    """The engine kvbench: use kept scores if they are valid, else equivalence classes, else scan all nodes."""
    general, slot, number = state.general[0], state.specs.slot[spec], state.classes.partition_of[spec]
    if plain.wanted(general["nodes"], general["percentage"]) < general["nodes"]:
        return vector.choose(state, spec)
    if slot >= 0:
        if kept.catch_up(state, spec, slot):
            if number >= 0:
                partition.count_bypass(state, state.classes.partitions[number])
            return kept.best(state, spec, slot)
        state.kept.seen[slot] = -1
    if number >= 0 and partition.refresh(state, spec, state.classes.partitions[number]):
        return by_class.choose(state, spec, state.classes.partitions[number])
    node = vector.choose(state, spec)
    if slot >= 0 and node >= 0:
        kept.keep(state, slot)
    return node
