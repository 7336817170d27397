"""The scheduler as Python calls it."""

from collections.abc import Sequence
from pathlib import Path

import numpy as np

from kvbench.jit import compile_for
from kvbench.jit.ahead import Group
from kvbench.jit.records import Numbers
from kvbench.sched.columns import Options, new_state, resource_names
from kvbench.sched.deciding import schedule
from kvbench.sched.labels import by_zone
from kvbench.sched.objects import Node, Pod
from kvbench.sched.placing import move_all
from kvbench.sched.reasons import explain, reject_all
from kvbench.sched.state import Column
from kvbench.sched.use import extent

KERNELS = Group("the schedulers", "sched.scheduler", "compile_kernels")


def compile_kernels(folder: Path) -> None:
    """Compile what a Scheduler calls, or load it."""
    state = new_state([Node("node", (("cpu", 1), ("memory", 1)))], [Pod()], np.zeros(1, np.int64), Options())
    queue = np.zeros(1, np.int64)
    compile_for(schedule, (state, queue, 0, 0))
    compile_for(reject_all, (state, 0, queue))
    compile_for(move_all, (state, queue, queue))


class Scheduler:
    """Pods and nodes, and the decisions about them.

    ``specs`` are the different pods, ``spec_of`` says by pod which of them it is. Raises ClusterError.
    """

    def __init__(self, nodes: Sequence[Node], specs: Sequence[Pod], spec_of: Numbers, options: Options) -> None:
        self.nodes = by_zone(nodes)
        """In the order in which they are searched: positions of nodes are in this list."""
        self.specs = specs
        self.state = new_state(self.nodes, specs, spec_of, options)
        self.unplaced: dict[int, str] = {}
        """By pod that fits nowhere, why."""
        self.resources = resource_names(self.nodes, specs)
        self._explained: dict[tuple[int, int], str] = {}

    def queue(self, pods: Column) -> Column:
        """``pods``, which arrived in this order, as they are to be placed: those of higher priority first."""
        priority = self.state.specs.priority[self.state.pods.spec[pods]]
        return pods[np.argsort(-priority, kind="stable")]

    def place(self, queue: Numbers) -> None:
        """Decide about each pod of ``queue``; those that fit nowhere are in ``unplaced`` then."""
        at = 0
        while (at := schedule(self.state, queue, at, len(queue))) < len(queue):
            self.unplaced[int(queue[at])] = self.why(int(queue[at]))
            at += 1

    def move(self, pods: Column, nodes: Column | int) -> None:
        """Put pods on nodes without a decision; node -1 takes a pod off."""
        move_all(self.state, np.array(pods, np.int64), np.full(len(pods), nodes, np.int64))

    def why(self, pod: int) -> str:
        """Why a pod fits nowhere as things are, as ``kubectl describe`` says it."""
        spec, changes = int(self.state.pods.spec[pod]), int(self.state.general[0]["changes"])
        if (spec, changes) not in self._explained:
            self._explained = {(spec, changes): explain(self.state, spec, self.resources)}
        return self._explained[spec, changes]

    def use(self) -> dict[str, dict[str, float]]:
        """Shares of the nodes' CPU and memory that are requested, and pods per node: least, mean, most."""
        return extent(self.use_by_node())

    def use_by_node(self) -> dict[str, Column]:
        """The same for each node."""
        nodes, count = self.state.nodes, len(self.nodes)
        shares = nodes.requested[: 2 * count] / nodes.allocatable[: 2 * count]
        return {"cpu": shares[:count], "memory": shares[count:], "pods": nodes.pods}

    @property
    def node_of(self) -> Column:
        """By pod, the position of its node; -1 where it is on none."""
        return self.state.pods.node
