"""The state of a load thread. Kernels take the whole Thread, or only its Loop if they do no IO."""

from typing import NamedTuple

import numpy as np
import numpy.typing as npt

from kvbench.client.etcd_records import EtcdClient
from kvbench.client.zookeeper_records import ZooKeeperClient
from kvbench.jit import bundle
from kvbench.jit.records import Buffer, Numbers, Table
from kvbench.load.arrivals import Stretch, new_arrival
from kvbench.load.keys import Keyspace, new_keyspace
from kvbench.load.load_records import Line, PhaseState, Request
from kvbench.load.mix import Mix, new_mix
from kvbench.load.plan import Phase, Plan
from kvbench.load.recorder import Recorder
from kvbench.load.replay import Script, no_script
from kvbench.load.values import ValueSpace, new_values
from kvbench.net.net_records import Net
from kvbench.ops.history import HistoryRow
from kvbench.ops.request_records import Operation, Outcome


@bundle
class Choices(NamedTuple):
    """Determines which operation is sent when, to which key and with which value."""

    keyspace: Keyspace
    values: ValueSpace
    mix: Mix
    arrival: Table[Stretch]
    script: Script


@bundle
class Loop(NamedTuple):
    """The requests of one thread or process, without any IO. The grpcio engine uses this part too."""

    choices: Choices
    record: Recorder
    """Both are replaced for each phase"""
    phase: Table[PhaseState]
    """[1]"""
    shared: Numbers
    """int64[SHARED_SLOTS]: counters for Python to read, and its stop flag; through rt.atomics only"""
    requests: Table[Request]
    """[slots + watchers]"""
    lines: Table[Line]
    """[connections]"""
    free: npt.NDArray[np.int32]
    """int32[slots]: stack of free slots, PHASE.free of them"""
    ready: npt.NDArray[np.int32]
    """int32[slots]: ring of clients that think, in order of their due time"""
    operations: Table[Operation]
    """[transaction members + 1]: the request being encoded"""
    payload: Buffer
    """the bytes of its keys and values"""
    outcomes: Table[Outcome]
    """what the last receive decoded"""
    touched: Numbers
    """rt.bitmap of the keys written by this run, those of INSERTs once answered; shared by all threads"""
    scratch: Buffer
    """uint8[16] for the clock"""
    history: Table[HistoryRow]
    """[power of two]: a ring of what requests did and saw, load.history"""
    noted: Numbers
    """int64[COUNTERS]: how much was written to it and taken from it; through rt.atomics only"""


@bundle
class Thread(NamedTuple):
    """Everything a thread of the fast engine works on."""

    loop: Loop
    net: Net
    etcd: EtcdClient
    zookeeper: ZooKeeperClient
    """The client of the protocol that is not in use has minimal size."""


def new_choices(plan: Plan, phase: Phase, listed: Numbers | None = None) -> Choices:
    """The choices of a phase; ``listed`` overrides the plan's keys. Raises ValueError for impossible settings."""
    return Choices(
        keyspace=new_keyspace(plan.keys, plan.seed, listed),
        values=new_values(plan.values, plan.seed),
        mix=new_mix(phase.operations or plan.operations, plan.seed),
        arrival=new_arrival(phase, plan.seed),
        script=no_script(),
    )
