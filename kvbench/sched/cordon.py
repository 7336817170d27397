"""Nodes closed to further pods while decisions are made, and opened again. Pods that are there stay."""

from kvbench.jit import kernel
from kvbench.sched.state import Engine, Reason, State

KVBENCH = int(Engine.KVBENCH)
FITS, UNSCHEDULABLE = int(Reason.FITS), int(Reason.UNSCHEDULABLE)


@kernel
def set_closed(state: State, node: int, closed: int) -> None:
    """Close a node that is open (1), or open it (0), for pods of every kind, whatever they tolerate.

    A node that is cordoned from the start is not to be opened: it would be for pods that it was always closed to.
    """
    general = state.general[0]
    before, after = UNSCHEDULABLE, FITS
    if closed == 1:
        before, after = FITS, UNSCHEDULABLE
    reason, nodes = state.views.reason, general["nodes"]
    for view in range(len(state.views.varied)):
        if reason[view * nodes + node] == before:
            reason[view * nodes + node] = after
    if general["engine"] == KVBENCH:
        changed = state.kept.changed
        changed[general["changes"] & (len(changed) - 1)] = node
    general["changes"] += 1
