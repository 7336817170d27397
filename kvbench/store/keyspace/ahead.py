"""Looks up the keys of the next log entries together, so that their cache misses overlap.

A put follows a chain of dependent loads: bucket, keys of the bucket, then the newest version or, for a new key, about
20 keys on the way down the tree. With a million keys, waiting for them one by one took over a third of a member's CPU
time. Here each lookup takes one step, prefetches what its next step needs, and yields to the next lookup.

The results are only hints: what an entry does never depends on them.
"""

from kvbench.jit import kernel
from kvbench.jit.records import Buffer
from kvbench.ops.entries import PREFIX_BYTES, PUT, TXN, kind_of
from kvbench.store.keyspace import key_hash, tree
from kvbench.store.keyspace.keyspace_records import LEAF_UNITS, UNIT_BYTES, Lookup, Store
from kvbench.store.keyspace.layout import KEY_HEAD_BYTES, compare_behind, newest_of, prefetch_head, prefetch_record
from kvbench.store.keyspace.transactions import COMPARE
from kvbench.wire.protobuf import BYTES, next_field

PUT_KEY, COMPARE_KEY = 1, 3
"""Field numbers in PutRequest and Compare."""
DONE, IN_BUCKET, IN_CHAIN, AT_NODE, IN_NODE = range(5)
"""Stages of a lookup."""


@kernel
def _field(buf: Buffer, at: int, end: int, number: int) -> tuple[int, int]:
    """Start and end of the first length-delimited field with this number; (0, 0) if there is none."""
    while at < end:
        tag, start, at = next_field(buf, at, end)
        if tag < 0:
            break
        if tag == number << 3 | BYTES:
            return start, at
    return 0, 0


@kernel
def begin_lookup(store: Store, number: int, buf: Buffer, at: int, end: int) -> None:
    """Start ``lookups[number]`` for the entry ``buf[at:end]``: a put's key, or the first that a transaction compares.

    Any bytes are safe to pass.
    """
    lookup = store.lookups[number]
    lookup["stage"] = DONE
    lookup["leaf"] = 0
    if end - at <= PREFIX_BYTES:
        return
    start = stop = 0
    if kind_of(buf, at) == PUT:
        start, stop = _field(buf, at + PREFIX_BYTES, end, PUT_KEY)
    elif kind_of(buf, at) == TXN:
        start, stop = _field(buf, at + PREFIX_BYTES, end, COMPARE)
        start, stop = _field(buf, start, stop, COMPARE_KEY)
    if start < stop:
        lookup["stage"] = IN_BUCKET
        lookup["key_at"] = start
        lookup["key_bytes"] = stop - start
        lookup["hash"] = key_hash.hash_key(store, buf, start, stop - start)
        key_hash.prefetch_bucket(store, int(lookup["hash"]))


@kernel
def finish_lookups(store: Store, count: int, buf: Buffer) -> None:
    """Advance the first ``count`` lookups in turn until all are done. Those of new keys end with their ``leaf``."""
    active = True
    while active:
        active = False
        for number in range(count):
            if DONE < store.lookups[number]["stage"] < AT_NODE:
                _step_in_table(store, store.lookups[number])
                active = True
    for level in range(store.state[0]["height"], -1, -1):
        active = True
        while active:
            active = False
            for number in range(count):
                lookup = store.lookups[number]
                if lookup["stage"] != DONE and lookup["level"] == level:
                    _step_in_tree(store.arena, lookup, buf)
                    active = True


@kernel
def _step_in_table(store: Store, lookup: Lookup) -> None:
    """Move to the next key of the bucket, or to the root of the tree if there is none."""
    arena, code, key = store.arena, int(lookup["hash"]), int(lookup["record"])
    if lookup["stage"] == IN_BUCKET:
        key = key_hash.first_key(store, code)
    elif key_hash.may_match(arena, key, code):
        prefetch_record(arena, key, KEY_HEAD_BYTES + int(lookup["key_bytes"]))
        prefetch_head(arena, newest_of(arena, key))
        lookup["stage"] = DONE
        return
    else:
        key = key_hash.next_key(arena, key)
    if key != 0:
        prefetch_head(arena, key)
        lookup["stage"] = IN_CHAIN
        lookup["record"] = key
    else:
        lookup["stage"] = AT_NODE
        lookup["record"] = store.state[0]["root"]
        lookup["level"] = store.state[0]["height"]


@kernel
def _step_in_tree(arena: Buffer, lookup: Lookup, buf: Buffer) -> None:
    """Take one step of the binary search in a node, and move to the child when the search ends."""
    node, level = int(lookup["record"]), int(lookup["level"])
    low, high = int(lookup["low"]), int(lookup["high"])
    if lookup["stage"] == AT_NODE:
        low = tree.HEAD if level == 0 else tree.SEPARATORS + 1
        high = (tree.HEAD if level == 0 else tree.SEPARATORS) + tree.word(arena, node, 0)
    else:
        middle = (low + high) >> 1
        key = tree.word(arena, node, middle)
        order, _ = compare_behind(arena, key, buf, int(lookup["key_at"]), int(lookup["key_bytes"]), 0)
        before = order >> 1  # All ones or zero. A branch here would be mispredicted every other time.
        low += (middle + 1 - low) & ~before
        high += (middle - high) & before
    if low < high:
        prefetch_head(arena, tree.word(arena, node, (low + high) >> 1))
        lookup["stage"] = IN_NODE
        lookup["low"] = low
        lookup["high"] = high
    elif level == 0:
        lookup["stage"] = DONE
        lookup["leaf"] = node
    else:
        child = tree.word(arena, node, tree.HEAD + low - tree.SEPARATORS - 1)
        prefetch_record(arena, child, (LEAF_UNITS if level == 1 else tree.INNER_UNITS) * UNIT_BYTES)
        lookup["stage"] = AT_NODE
        lookup["record"] = child
        lookup["level"] = level - 1
