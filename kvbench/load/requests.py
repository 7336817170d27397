"""Which request is next, and its bytes: from (seed, index) to OPERATION records and a payload."""

from kvbench.client.dispatch import ETCD
from kvbench.client.etcd_receive import SUMMED
from kvbench.jit import kernel
from kvbench.jit.records import Numbers
from kvbench.load import history, keys, mix, replay, values
from kvbench.load.load_records import Request
from kvbench.load.state import Loop
from kvbench.ops.kinds import (
    CAS,
    INSERT,
    LEASE_GRANT,
    LEASE_KEEP_ALIVE,
    LEASE_REVOKE,
    MAKE_PARENT,
    PUT,
    RANGE,
    READ_MODIFY_WRITE,
    TXN,
    WATCH,
)
from kvbench.rt import bitmap

UNANSWERED_MAX = 100_000
"""Most INSERTs in a row without success that a read looks past: more than can be in flight."""


@kernel
def position_of(kinds: Numbers, kind: int) -> int:
    """Where ``kind`` stands in the mix; 0 if it does not."""
    for position in range(len(kinds)):
        if kinds[position] == kind:
            return position
    return 0


@kernel
def lease_operation(kinds: Numbers, operation: int, lease_id: int) -> int:
    """The lease operation that a client can do now: it grants when it holds none, and never holds two."""
    kind = kinds[operation]
    if lease_id == 0 and kind != LEASE_GRANT:
        return position_of(kinds, LEASE_GRANT)
    if lease_id != 0 and kind == LEASE_GRANT:
        return position_of(kinds, LEASE_KEEP_ALIVE)
    return operation


@kernel
def answered_key(touched: Numbers, key_index: int, count: int) -> int:
    """``key_index``, or the next older key that was inserted with success: INSERTs are answered out of order, and some
    fail. The first ``count`` keys, which a preload writes, are taken to be there.
    """
    for older in range(UNANSWERED_MAX):
        if key_index - older < count or bitmap.is_set(touched, key_index - older):
            return key_index - older
    return key_index


@kernel
def choose(loop: Loop, slot: int, scheduled_ns: int) -> None:
    """Fill ``requests[slot]`` with the next request of this share: operation, key, index."""
    phase = loop.phase[0]
    request = loop.requests[slot]
    index = int(phase["index"])
    phase["index"] += phase["shares"]
    request["scheduled_ns"] = scheduled_ns
    request["sent_ns"] = 0
    request["index"] = index
    if replay.is_active(loop.choices.script):
        replay.choose(loop.choices.script, request, index)
        return
    operation = mix.choose(loop.choices.mix, index)
    kind = loop.choices.mix.kinds[operation]
    if LEASE_GRANT <= kind <= LEASE_REVOKE:
        operation = lease_operation(loop.choices.mix.kinds, operation, int(request["lease_id"]))
        kind = loop.choices.mix.kinds[operation]
    if kind == INSERT:
        key_index = phase["insert_base"] + phase["inserted"] * phase["shares"] + phase["share"]
        phase["inserted"] += 1
    elif kind == MAKE_PARENT:
        key_index = index
    else:
        count = int(loop.choices.keyspace.fields[0]["count"])
        key_index = keys.choose(loop.choices.keyspace, index, max(int(phase["newest"]) + 1 - count, 0))
        if key_index >= count:
            key_index = answered_key(loop.touched, key_index, count)
    request["key_index"] = key_index
    request["expected"] = 0
    request["operation"] = operation
    request["kind"] = kind
    request["step"] = 0


@kernel
def writes_value(kind: int, step: int) -> bool:
    """Whether this step of an operation carries a value."""
    if kind == CAS or kind == READ_MODIFY_WRITE:
        return step > 0
    return kind == PUT or kind == INSERT or kind == TXN


@kernel
def touch(loop: Loop, key_index: int) -> None:
    """Remember that a key was written."""
    if bitmap.change(loop.touched, key_index, 1):
        loop.phase[0]["touched"] += 1


@kernel
def insert_answered(loop: Loop, key_index: int) -> None:
    """An INSERT succeeded: from now on its key may be read."""
    touch(loop, key_index)
    if key_index > loop.phase[0]["newest"]:
        loop.phase[0]["newest"] = key_index


@kernel
def add_key(loop: Loop, member: int, key_index: int, at: int) -> int:
    """Write the key of ``operations[member]`` at ``at``. Returns where the payload goes on."""
    operation = loop.operations[member]
    length = keys.write_key(loop.choices.keyspace, key_index, loop.payload, at)
    operation["key_index"] = key_index
    operation["key_at"] = at
    operation["key_bytes"] = length
    operation["value_bytes"] = 0
    return at + length


@kernel
def add_value(loop: Loop, member: int, stream: int, index: int, at: int, now: int) -> int:
    """Write a fresh value for ``operations[member]``, stamped with the send time. Returns where the payload goes on."""
    operation = loop.operations[member]
    length = values.write_value(loop.choices.values, stream, index, loop.payload, at)
    if length >= values.STAMP_BYTES:
        values.stamp(loop.payload, at, now)
    operation["value_at"] = at
    operation["value_bytes"] = length
    if operation["kind"] != INSERT:
        touch(loop, int(operation["key_index"]))
    return at + length


@kernel
def build_range(loop: Loop, key_index: int) -> None:
    """The keys of a range: the directory of ``key_index``, or all keys from it on when there are no directories.

    ZooKeeper, which lists a directory's children, gets the directory's path without its "/".
    """
    operation = loop.operations[0]
    if loop.phase[0]["checked"] == 1:
        operation["step"] = SUMMED
    keyspace = loop.choices.keyspace
    directory = keys.directory_of(keyspace, key_index)
    slash = 1 if loop.phase[0]["protocol"] == ETCD else 0
    if slash == 1 and keyspace.fields[0]["fanout"] == 0:
        length = keys.write_key(keyspace, key_index, loop.payload, 0)
    else:
        length = keys.write_directory(keyspace, directory, loop.payload, 0, slash)
    operation["key_index"] = key_index
    operation["key_at"] = 0
    operation["key_bytes"] = length
    operation["end_at"] = length
    operation["end_bytes"] = keys.write_range_end(keyspace, directory, loop.payload, length)
    operation["value_bytes"] = 0


@kernel
def build_directory(loop: Loop, directory: int) -> None:
    """The key of a directory, for MAKE_PARENT."""
    operation = loop.operations[0]
    operation["key_index"] = directory
    operation["key_at"] = 0
    operation["key_bytes"] = keys.write_directory(loop.choices.keyspace, directory, loop.payload, 0, 0)
    operation["value_bytes"] = 0


@kernel
def build_transaction(loop: Loop, request: Request, members: int, now: int) -> int:
    """TXN: ``members`` puts of neighbouring keys behind the TXN record. Returns the number of records."""
    index, stamp_step = int(request["index"]), int(loop.phase[0]["stamp_step"])
    request["members"] = members
    at = add_key(loop, 0, int(request["key_index"]), 0)
    for member in range(1, members + 1):
        operation = loop.operations[member]
        operation["kind"] = PUT
        operation["step"] = 0
        operation["parent"] = 0
        operation["lease_id"] = 0
        key_index = (int(request["key_index"]) + member - 1) % int(loop.choices.keyspace.fields[0]["count"])
        stream = values.seed_key(loop.choices.values, member - 1)
        at = add_key(loop, member, key_index, at)
        at = add_value(loop, member, stream, index, at, now + (member - 1) * stamp_step)
    loop.phase[0]["stamp"] += (members - 1) * stamp_step
    return members + 1


@kernel
def build(loop: Loop, slot: int, now: int) -> int:
    """Write ``operations`` and ``payload`` for the current step of a slot's request. Returns the number of records."""
    request = loop.requests[slot]
    operation = loop.operations[0]
    kind = int(request["kind"])
    step = int(request["step"])
    if loop.phase[0]["checked"] == 1:
        now = history.identity(loop, slot, now)
    key_index = int(request["key_index"])
    operation["scheduled_ns"] = request["scheduled_ns"]
    operation["index"] = request["index"]
    operation["expected"] = request["expected"]
    operation["lease_id"] = request["lease_id"]
    operation["kind"] = kind
    operation["step"] = step
    operation["parent"] = -1
    if replay.is_active(loop.choices.script):
        replay.build(loop.choices.script, request, operation, loop.payload, loop.choices.values.key, now)
        if writes_value(kind, step):
            touch(loop, key_index)
        return 1
    if kind != WATCH:
        position = int(request["operation"])
        operation["limit"] = loop.choices.mix.limits[position]
        operation["ttl_s"] = loop.choices.mix.ttls_s[position]
        if kind == TXN:
            return build_transaction(loop, request, loop.choices.mix.keys[position], now)
    if kind == RANGE:
        build_range(loop, key_index)
    elif kind == MAKE_PARENT:
        build_directory(loop, key_index)
    else:
        at = add_key(loop, 0, key_index, 0)
        if writes_value(kind, step):
            add_value(loop, 0, values.seed_key(loop.choices.values, 0), int(request["index"]), at, now)
    return 1
