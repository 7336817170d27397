"""Operations on a ready session of ZooKeeper, encoded.

A put does not know whether its node exists: it goes by ``client.known`` and tries the other request when the answer
says that the guess was wrong. Steps of a put: 0 by guess, odd setData, even create. A compare-and-swap's and a
read-modify-write's step 0 is a read; ``expected`` in later steps is the version read plus 1, 0: the node was missing.
"""

from kvbench.client.zookeeper_queue import next_xid, push, write_position, written
from kvbench.client.zookeeper_records import CHILDREN, CREATE, DELETE, MULTI, READ, SET, SYNC, ZooKeeperClient
from kvbench.jit import kernel
from kvbench.jit.records import Buffer, Numbers, Table
from kvbench.net.net_records import Net
from kvbench.ops import kinds
from kvbench.ops.errors import ErrorCode
from kvbench.ops.kinds import (
    CAS,
    GET,
    GET_SERIALIZABLE,
    INSERT,
    MAKE_PARENT,
    PUT,
    RANGE,
    READ_MODIFY_WRITE,
    TXN,
)
from kvbench.ops.request_records import Operation
from kvbench.rt import bitmap
from kvbench.wire import jute, zookeeper_requests

_REQUEST_TOO_LARGE = int(ErrorCode.REQUEST_TOO_LARGE)
_UNIMPLEMENTED = int(ErrorCode.UNIMPLEMENTED)

UNKNOWN, KNOWN, ASSUMED = 0, 1, 2
"""What ``client.known`` says of a node, in two bits: whether it is believed to exist, and whether that is only ASSUMED:
a transaction creates it, whose answer was not in yet."""

TXN_MEMBER_BITS = 20
"""A TXN's step: attempt << 21 | member << 1 | 1 if that member's node exists, and 1 more; 0: the first attempt."""


@kernel
def is_known(known: Numbers, key_index: int) -> bool:
    """Whether the node of a key is believed to exist."""
    return bitmap.is_set(known, 2 * key_index)


@kernel
def set_known(known: Numbers, key_index: int, exists: int) -> None:
    """Note whether the node of a key exists: UNKNOWN, KNOWN or ASSUMED."""
    bitmap.change(known, 2 * key_index, 0 if exists == UNKNOWN else 1)
    bitmap.change(known, 2 * key_index + 1, 1 if exists == ASSUMED else 0)


@kernel
def action_of(known: Numbers, operation: Operation) -> int:
    """What an operation's step sends, -1: nothing that this client knows."""
    kind, step = int(operation["kind"]), int(operation["step"])
    if kind == PUT or kind == READ_MODIFY_WRITE:
        if step > 0:
            return SET if step & 1 else CREATE
        if kind == READ_MODIFY_WRITE:
            return READ
        return SET if is_known(known, operation["key_index"]) else CREATE
    if kind == INSERT or kind == MAKE_PARENT:
        return CREATE
    if kind == GET or kind == GET_SERIALIZABLE:
        return READ
    if kind == CAS:
        if step == 0:
            return READ
        return CREATE if operation["expected"] == 0 else SET
    if kind == kinds.DELETE:
        return DELETE
    return CHILDREN if kind == RANGE else -1


@kernel
def directory_bytes(payload: Buffer, key_at: int, key_bytes: int) -> int:
    """Length of a directory's key without the slashes at its end, which ZooKeeper's paths must not have."""
    while key_bytes > 0 and payload[key_at + key_bytes - 1] == 47:
        key_bytes -= 1
    return key_bytes


@kernel
def submit_operation(
    client: ZooKeeperClient, net: Net, connection: int, slot: int, operation: Operation, payload: Buffer
) -> int:
    """Encode one operation that is no transaction: 1 accepted, 0 blocked, negative: -ErrorCode."""
    kind = int(operation["kind"])
    action = action_of(client.known, operation)
    if action < 0:
        return -_UNIMPLEMENTED
    key_at, key_bytes = int(operation["key_at"]), int(operation["key_bytes"])
    value_at, value_bytes = int(operation["value_at"]), int(operation["value_bytes"])
    if kind == RANGE or kind == MAKE_PARENT:
        key_bytes = directory_bytes(payload, key_at, key_bytes)
        value_bytes = 0
    need = zookeeper_requests.CREATE_BYTES + key_bytes + value_bytes
    requests = 1
    if kind == GET:
        need += zookeeper_requests.SYNC_BYTES + key_bytes
        requests = 2
    if need >= min(net.tx_bytes, client.request_bytes_max):
        return -_REQUEST_TOO_LARGE
    state = client.sessions[connection]
    at = write_position(net, state, client.ring_size, connection, need, requests)
    if at < 0:
        return 0
    base, mask = connection * client.ring_size, client.ring_size - 1
    step = int(operation["step"])
    key_index = operation["key_index"]
    if action == CREATE:
        at = zookeeper_requests.write_create(
            net.tx, at, next_xid(state), payload, key_at, key_bytes, payload, value_at, value_bytes, 0
        )
    elif action == SET:
        version = operation["expected"] - 1 if kind == CAS else -1
        at = zookeeper_requests.write_set_data(
            net.tx, at, next_xid(state), payload, key_at, key_bytes, payload, value_at, value_bytes, version
        )
    elif action == DELETE:
        xid = next_xid(state)
        at = zookeeper_requests.write_versioned(net.tx, at, xid, jute.DELETE, payload, key_at, key_bytes, -1)
    else:
        if kind == GET:
            at = zookeeper_requests.write_sync(net.tx, at, next_xid(state), payload, key_at, key_bytes)
            push(client.ring, base, mask, state, SYNC, slot, kind, step, key_index)
        read = jute.GET_CHILDREN_2 if action == CHILDREN else jute.GET_DATA
        at = zookeeper_requests.write_get(net.tx, at, next_xid(state), read, payload, key_at, key_bytes, 0)
    push(client.ring, base, mask, state, action, slot, kind, step, key_index)
    written(net, connection, at)
    return 1


@kernel
def learn(known: Numbers, operations: Table[Operation], count: int, step: int) -> None:
    """The last attempt of a transaction failed: it created nothing, and taught whether one member's node exists."""
    for i in range(1, count):
        key_index = operations[i]["key_index"]
        if bitmap.is_set(known, 2 * key_index + 1):
            set_known(known, key_index, UNKNOWN)
    member = ((step - 1) >> 1) & ((1 << TXN_MEMBER_BITS) - 1)
    if member + 1 < count:
        set_known(known, operations[member + 1]["key_index"], KNOWN if (step - 1) & 1 else UNKNOWN)


@kernel
def submit_multi(
    client: ZooKeeperClient,
    net: Net,
    connection: int,
    slot: int,
    operations: Table[Operation],
    count: int,
    payload: Buffer,
) -> int:
    """A TXN and its members as one multi: 1 accepted, 0 blocked, negative: -ErrorCode.

    The nodes that it creates are taken to exist from now on, until it is tried again.
    """
    need = zookeeper_requests.MULTI_FRAME_BYTES
    for i in range(1, count):
        need += zookeeper_requests.MULTI_MEMBER_BYTES + int(operations[i]["key_bytes"] + operations[i]["value_bytes"])
    if need >= min(net.tx_bytes, client.request_bytes_max):
        return -_REQUEST_TOO_LARGE
    state = client.sessions[connection]
    start = write_position(net, state, client.ring_size, connection, need, 1)
    if start < 0:
        return 0
    step = int(operations[0]["step"])
    if step > 0:
        learn(client.known, operations, count, step)
    at = zookeeper_requests.write_header(net.tx, start, next_xid(state), jute.MULTI)
    for i in range(1, count):
        member = operations[i]
        key_at, key_bytes = int(member["key_at"]), int(member["key_bytes"])
        value_at, value_bytes = int(member["value_at"]), int(member["value_bytes"])
        exists = is_known(client.known, member["key_index"])
        at = zookeeper_requests.write_multi_header(net.tx, at, jute.SET_DATA if exists else jute.CREATE, 0, -1)
        if exists:
            at = zookeeper_requests.write_set_data_record(
                net.tx, at, payload, key_at, key_bytes, payload, value_at, value_bytes, -1
            )
        else:
            at = zookeeper_requests.write_create_record(
                net.tx, at, payload, key_at, key_bytes, payload, value_at, value_bytes, 0
            )
            set_known(client.known, member["key_index"], ASSUMED)
    at = jute.finish_frame(net.tx, start, zookeeper_requests.write_multi_end(net.tx, at))
    base, mask = connection * client.ring_size, client.ring_size - 1
    push(client.ring, base, mask, state, MULTI, slot, TXN, step, count - 1)
    written(net, connection, at)
    return 1
