"""Records that the load engine and the protocol clients share. Aligned, so that numba reads fields in place."""

from typing import TypedDict

from kvbench.jit.records import Int32, Int64, dtype_of


class Operation(TypedDict):
    """One request before it is encoded. A transaction is a TXN record followed by its members, each naming its parent.

    The *payload* is a uint8 array that holds the bytes of keys and values while the request is being encoded.
    """

    scheduled_ns: Int64  # when the schedule wanted it, CLOCK_MONOTONIC
    index: Int64  # position in the phase's sequence of requests, over all shares
    key_index: Int64  # which key, 0 <= key_index < key count (inserts go beyond)
    expected: Int64  # CAS: the mod revision (etcd) or version (ZooKeeper) to compare with; 0: absent
    lease_id: Int64  # lease operations: the lease meant, 0: none
    kind: Int32  # ops.kinds.Kind
    parent: Int32  # member of a transaction: position of its TXN operation; else -1
    step: Int32  # 0, or which further request of the same operation this is (client's OUTCOME.next_step)
    key_at: Int32  # the key's place in the payload
    key_bytes: Int32
    end_at: Int32  # RANGE: place and length of the first key beyond the range
    end_bytes: Int32
    value_at: Int32  # the value's place in the payload
    value_bytes: Int32
    limit: Int32  # RANGE: most keys to return; CAS, DELETE on etcd: 1 reads the key if it is not at ``expected``
    ttl_s: Int32  # LEASE_GRANT: time to live


OPERATION = dtype_of(Operation)


class Outcome(TypedDict):
    """One answer (or event) after it is decoded."""

    sent_ns: Int64  # an event, or a read of one key: when its value was sent, as that says; else 0
    revision: Int64  # etcd: the key's mod revision or the header's; ZooKeeper: the node's version or zxid
    lease_id: Int64  # LEASE_GRANT: the lease granted
    count: Int64  # keys found, written or deleted; 0 with code OK: there was no such key
    store_revision: Int64  # of the store when it answered: etcd's header, ZooKeeper's zxid; 0: not told
    slot: Int32  # which request was answered; -1: an event that answers none (WATCH)
    kind: Int32  # ops.kinds.Kind of what was answered
    code: Int32  # ops.errors.ErrorCode
    next_step: Int32  # not 0: not finished, submit the same operation again with this step
    watcher: Int32  # an event: the slot of its watch, on ZooKeeper of the first one that shares it


OUTCOME = dtype_of(Outcome)
