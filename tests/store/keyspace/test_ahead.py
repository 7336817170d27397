"""Batched lookups find what a plain descent finds, and no hint can change the result of an insertion."""

import random

import numpy as np
from hypothesis import given
from hypothesis import strategies as st

from kvbench.jit import JIT_ENABLED
from kvbench.ops.entries import PREFIX_BYTES, PUT, TXN
from kvbench.store.keyspace import changes, key_hash, tree
from kvbench.store.keyspace.ahead import begin_lookup, finish_lookups
from kvbench.store.keyspace.keyspace_records import LOOKUPS, Store
from kvbench.wire.proto import messages
from tests.store.keyspace.driver import Driver
from tests.store.keyspace.test_index import Index, array_of


def look_up(store: Store, requests: list[tuple[int, bytes]]) -> list[int]:
    """The leaves found for a batch of (entry kind, request)."""
    entries = [bytes([kind]).ljust(PREFIX_BYTES, b"\0") + data for kind, data in requests]
    buf, at = array_of(b"".join(entries)), 0
    for number, entry in enumerate(entries):
        begin_lookup(store, number, buf, at, at + len(entry))
        at += len(entry)
    finish_lookups(store, len(entries), buf)
    return [int(leaf) for leaf in store.lookups["leaf"][: len(entries)]]


def test_new_keys_get_the_leaf_of_a_plain_descent_and_existing_keys_get_none() -> None:
    index, chance = Index(), random.Random(1)
    store = index.store
    for size in (0, 40, 5000 if JIT_ENABLED else 200):
        while len(index.keys) < size:
            index.add(chance.randbytes(chance.randint(1, 20)))
        keys = [*list(index.keys)[:8], b"\0" * 21, b"\xff" * 21]
        keys += [chance.randbytes(21) for _ in range(LOOKUPS - len(keys))]
        expected = [0 if key in index.keys else tree.descend(store, array_of(key), 0, len(key)) for key in keys]
        puts = [messages.PutRequest(key=key, value=b"v") for key in keys]
        txns = [messages.TxnRequest(compare=[messages.Compare(target=2, key=key, mod_revision=3)]) for key in keys]
        assert look_up(store, [(PUT, put.SerializeToString()) for put in puts]) == expected
        assert look_up(store, [(TXN, txn.SerializeToString()) for txn in txns]) == expected
    # Compiled, the table has grown large enough to split buckets by their keys' tags.
    assert not JIT_ENABLED or store.state[0]["level_buckets"] > 1 << key_hash.TAG_SHIFT
    assert all(changes.find_key(store, array_of(text), 0, len(text)) == key for text, key in index.keys.items())


def test_keys_stay_in_order_whichever_leaf_is_hinted() -> None:
    index, chance = Index(), random.Random(2)
    for _ in range(10):
        leaves = index.check().leaves
        for _ in range(30):
            index.store.state[0]["leaf_hint"] = chance.choice(leaves)
            index.add(chance.randbytes(3))
    assert len(index.check().leaves) > 4


def test_a_hint_ends_with_its_entry() -> None:
    driver = Driver()
    driver.state["leaf_hint"] = driver.state["root"]
    driver.apply(messages.DeleteRangeRequest(key=b"key"))
    assert driver.state["leaf_hint"] == 0


@given(st.lists(st.tuples(st.sampled_from([PUT, TXN, 0, 255]), st.binary(max_size=40)), min_size=1, max_size=4))
def test_any_bytes_do_no_harm(requests: list[tuple[int, bytes]]) -> None:
    driver = Driver()
    state, arena = driver.state.copy(), driver.store.arena[:4096].copy()
    assert set(look_up(driver.store, requests)) <= {0, state["root"]}
    assert driver.state == state
    assert np.array_equal(driver.store.arena[:4096], arena)
