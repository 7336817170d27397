"""Prefetches the keys of the next log entries into the CPU cache while the current one is applied.

A key is found through its bucket and then its record, each of which takes longer to come from memory than the work on
it. So the bucket of the next entry but one is asked for, and the record of the next one.
"""

from kvbench.jit import kernel
from kvbench.jit.records import Buffer
from kvbench.ops.entries import PREFIX_BYTES, PUT, kind_of
from kvbench.store.keyspace import key_hash
from kvbench.store.keyspace.keyspace_records import Store
from kvbench.wire.protobuf import BYTES, next_field

KEY = 1 << 3 | BYTES
"""The tag that a PutRequest begins with."""


@kernel
def look_ahead(store: Store, buf: Buffer, at: int, end: int) -> None:
    """``buf[at:end]`` is probably the next entry but one: whatever it is, nothing but memory is touched."""
    state = store.state[0]
    if state["ahead"] != 0:
        key_hash.approach_key(store, int(state["ahead"]))
    state["ahead"] = 0
    if end - at <= PREFIX_BYTES or kind_of(buf, at) != PUT:
        return
    tag, key_at, key_end = next_field(buf, at + PREFIX_BYTES, end)
    if tag == KEY:
        code = key_hash.hash_key(store, buf, key_at, key_end - key_at)
        key_hash.approach(store, code)
        state["ahead"] = code
