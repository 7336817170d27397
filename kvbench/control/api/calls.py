"""Everything that the control plane's loop asks of the store, behind one function that is compiled once."""

from enum import IntEnum

from kvbench.client import dispatch
from kvbench.client.dispatch import ETCD
from kvbench.control.api import etcd, zookeeper
from kvbench.control.api.api_records import IDLE, Api
from kvbench.jit import entry, kernel
from kvbench.jit.records import Buffer
from kvbench.ops.kinds import DELETE


class Call(IntEnum):
    """What ``call`` is to do on a connection."""

    OPENED = 0
    """TCP is up."""
    SUBMIT = 1
    """Send ``operations[0]`` as the request of ``slot``: 1 accepted, 0 blocked, negative: -ErrorCode."""
    RECEIVE = 2
    """Decode answers: the number of outcomes, or a negative code: break the connection."""
    TAKE = 3
    """The same for the reader: the number of objects in ``found``."""
    CANCEL = 4
    """The request of ``slot`` timed out."""
    TICK = 5
    """Every 100 ms."""
    LOST = 6
    """The connection is gone: the number of outcomes; call again while ``more`` is set."""
    CLOSE = 7
    """Say goodbye: 1: the server will close the connection."""


OPENED, SUBMIT, RECEIVE, TAKE, CANCEL, TICK, LOST, CLOSE = (int(what) for what in Call)


@entry
def call(api: Api, what: int, connection: int, slot: int, payload: Buffer, now: int) -> int:
    """Do what a Call says. ``payload`` holds the keys and values of requests."""
    protocol = int(api.reader[0]["protocol"])
    net, first, second = api.net, api.etcd, api.zookeeper
    code = 0
    if what == SUBMIT:
        code = dispatch.submit(protocol, first, second, net, connection, slot, api.operations, 1, payload, now)
    elif what == RECEIVE:
        code = dispatch.receive(protocol, first, second, net, connection, now, api.outcomes, 0)
    elif what == TAKE:
        code = take(api, now)
    elif what == OPENED:
        code = dispatch.opened(protocol, first, second, net, connection, now)
    elif what == CANCEL:
        code = dispatch.cancel(protocol, first, second, net, connection, slot, now)
    elif what == TICK:
        code = tick(api, connection, now)
    elif what == LOST:
        code = lost(api, connection, now)
    elif what == CLOSE:
        code = dispatch.close_session(protocol, first, second, net, connection, now)
    return int(code)


@kernel
def take(api: Api, now: int) -> int:
    """The next objects. A connection that has just become ready begins its list."""
    reader = api.reader[0]
    count = etcd.take(api) if reader["protocol"] == ETCD else zookeeper.take(api, now)
    if reader["stage"] == IDLE and api.net.connections[int(reader["connection"])]["ready"] == 1:
        if reader["protocol"] == ETCD:
            etcd.begin(api)
        else:
            zookeeper.begin(api)
            zookeeper.ask(api)
    return count


@kernel
def tick(api: Api, connection: int, now: int) -> int:
    """Pings. ZooKeeper's reader may have reads left for which there was no room."""
    reader = api.reader[0]
    if connection == reader["connection"] and reader["protocol"] != ETCD:
        zookeeper.ask(api)
    return int(dispatch.tick(int(reader["protocol"]), api.etcd, api.zookeeper, api.net, connection, now))


@kernel
def lost(api: Api, connection: int, now: int) -> int:
    """Outcomes for what was on a connection; the reader has none, and begins anew."""
    reader = api.reader[0]
    protocol = int(reader["protocol"])
    count = dispatch.lost(protocol, api.etcd, api.zookeeper, api.net, connection, api.outcomes, 0)
    if connection != reader["connection"]:
        return int(count)
    if protocol == ETCD:
        etcd.forget(api)
    else:
        zookeeper.forget(api)
    return 0


@kernel
def write(api: Api, kind: int, expected: int, key_at: int, key_bytes: int, value_at: int, value_bytes: int) -> None:
    """Make ``operations[0]`` a write: CAS of an object at revision ``expected`` (0: it is new), PUT or DELETE.

    On etcd, updates and deletions are kube-apiserver's transactions, whose failure branch reads the key.
    ZooKeeper's paths begin with a slash of their own.
    """
    operation = api.operations[0]
    skipped = 0 if api.reader[0]["protocol"] == ETCD else 1
    operation["kind"] = kind
    # The step behind the read, which the watch has done; of a put on ZooKeeper, setData of any version.
    operation["step"] = 0 if kind == DELETE else 1
    operation["expected"] = expected
    operation["limit"] = 1
    operation["key_index"] = 0
    operation["key_at"] = key_at + skipped
    operation["key_bytes"] = key_bytes - skipped
    operation["value_at"] = value_at
    operation["value_bytes"] = value_bytes
