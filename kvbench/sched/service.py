"""The scheduler behind one function that is compiled once, for loops that place pods through a store."""

from enum import IntEnum

from kvbench.jit import entry, kernel
from kvbench.sched.cordon import set_closed
from kvbench.sched.deciding import decide
from kvbench.sched.placing import put_on, take_off
from kvbench.sched.preemption import make_room
from kvbench.sched.state import State


class Ask(IntEnum):
    """What ``ask`` is to do with a pod."""

    PLACE = 0
    """Decide, and put it there: its node, -1 when it fits nowhere. Pods that gave way are in ``work.victims``."""
    PUT = 1
    """Somebody else has put it on ``node``."""
    REMOVE = 2
    """It is on its node no longer."""
    CLOSE = 3
    """``node`` takes no further pod; ``pod`` means nothing."""
    OPEN = 4
    """It does again."""


PLACE, PUT, REMOVE, CLOSE, OPEN = (int(what) for what in Ask)


@entry
def ask(state: State, what: int, pod: int, node: int) -> int:
    """Do what an Ask says."""
    if what == PLACE:
        return place(state, pod)
    if what == PUT:
        put_on(state, pod, node)
    elif what == REMOVE:
        take_off(state, pod)
    else:
        set_closed(state, node, 1 if what == CLOSE else 0)
    return 0


@kernel
def place(state: State, pod: int) -> int:
    """Decide about one pod."""
    general = state.general[0]
    spec = state.pods.spec[pod]
    general["victims"] = 0
    node = decide(state, spec)
    if node < 0 and general["preemption"]:
        node = make_room(state, spec)
    if node >= 0:
        put_on(state, pod, node)
        state.pods.started[pod] = general["decisions"]
    return int(node)
