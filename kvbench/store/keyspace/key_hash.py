"""Keys by their bytes: a hash table that grows by one bucket at a time (linear hashing; Litwin, VLDB 1980).

A bucket is a list of keys through their records. With N buckets at the beginning of a round, bucket ``split`` of the N
is divided in two whenever there are more keys than buckets; after N splits the next round begins with 2 N.
"""

from kvbench.jit import kernel
from kvbench.jit.records import Buffer
from kvbench.rt.buffer import load_le32, prefetch, store_le32
from kvbench.rt.hash import hash_bytes
from kvbench.store.keyspace.keyspace_records import UNIT_BYTES, Store, StoreState
from kvbench.store.keyspace.layout import is_key, key_at, key_bytes, load_le16, reference_at

NEXT, TAG = 4, 10
"""Offsets in a key's record: the next key of its bucket, and the tag."""
TAG_SHIFT, TAG_MASK = 10, 0xFFFF
"""The tag is bits 10 to 25 of the hash. It spares a split from reading and hashing keys (5 % of a member's CPU time
with new 256-byte keys), and a lookup from comparing most of the wrong ones."""
LOAD_KEYS, LOAD_BUCKETS = 3, 2
"""Keys to buckets, as many as there may be on average."""
SPLITS_AHEAD, KEYS_AHEAD = 2, 4
"""The first KEYS_AHEAD keys of a bucket are prefetched before its split, one every SPLITS_AHEAD splits."""


@kernel
def hash_key(store: Store, buf: Buffer, at: int, size: int) -> int:
    """The hash of a key's bytes."""
    return hash_bytes(buf, at, size, int(store.state[0]["seed"]))


@kernel
def _bucket_of(state: StoreState, code: int) -> int:
    buckets = int(state["level_buckets"])
    bucket = code & buckets - 1
    return bucket if bucket >= state["split"] else code & 2 * buckets - 1


@kernel
def find(store: Store, code: int, buf: Buffer, at: int, size: int) -> int:
    """The key ``buf[at : at + size]`` whose hash is ``code``, 0 when there is none."""
    arena = store.arena
    key = first_key(store, code)
    while key != 0 and not (may_match(arena, key, code) and is_key(arena, key, buf, at, size)):
        key = next_key(arena, key)
    return key


@kernel
def prefetch_bucket(store: Store, code: int) -> None:
    """Prefetch what ``first_key`` reads."""
    prefetch(store.buckets, _bucket_of(store.state[0], code))


@kernel
def first_key(store: Store, code: int) -> int:
    """The first key in the bucket of a hash, or 0."""
    return reference_at(store.buckets, _bucket_of(store.state[0], code))


@kernel
def next_key(arena: Buffer, key: int) -> int:
    """The next key in the same bucket, or 0."""
    return load_le32(arena, key * UNIT_BYTES + NEXT)


@kernel
def may_match(arena: Buffer, key: int, code: int) -> bool:
    """Whether a key's tag is that of the hash ``code``."""
    return load_le16(arena, key * UNIT_BYTES + TAG) == code >> TAG_SHIFT & TAG_MASK


@kernel
def insert(store: Store, code: int, key: int) -> None:
    """Add a key that is not there yet."""
    state, arena, buckets = store.state[0], store.arena, store.buckets
    bucket = _bucket_of(state, code)
    store_le32(arena, key * UNIT_BYTES + NEXT, reference_at(buckets, bucket))
    arena[key * UNIT_BYTES + TAG] = code >> TAG_SHIFT & 255
    arena[key * UNIT_BYTES + TAG + 1] = code >> TAG_SHIFT + 8 & 255
    buckets[bucket] = key
    state["entries"] += 1
    used = int(state["level_buckets"]) + int(state["split"])
    if state["entries"] * LOAD_BUCKETS > used * LOAD_KEYS and used < len(buckets):
        _split(store)


@kernel
def _hash_bit(store: Store, key: int, bit: int) -> int:
    """``bit`` if it is set in a key's hash, else 0."""
    arena = store.arena
    if bit >> TAG_SHIFT & TAG_MASK:
        return load_le16(arena, key * UNIT_BYTES + TAG) << TAG_SHIFT & bit
    return hash_key(store, arena, key_at(arena, key), key_bytes(arena, key)) & bit


@kernel
def _prefetch_splits(store: Store, low: int, size: int) -> None:
    """Prefetch keys of the buckets after ``low``: the nearer its split, the deeper in the bucket."""
    for depth in range(KEYS_AHEAD):
        key = reference_at(store.buckets, min(low + (KEYS_AHEAD - depth) * SPLITS_AHEAD, size - 1))
        for _ in range(depth):
            key = next_key(store.arena, key)  # The arena starts with zeros, so 0 leads to 0 without a branch.
        prefetch(store.arena, key * UNIT_BYTES + NEXT)


@kernel
def _split(store: Store) -> None:
    """Divide the next bucket."""
    state, arena, buckets = store.state[0], store.arena, store.buckets
    low = int(state["split"])
    size = int(state["level_buckets"])
    key = reference_at(buckets, low)
    _prefetch_splits(store, low, size)
    here = there = 0
    while key != 0:
        link = key * UNIT_BYTES + NEXT
        following = load_le32(arena, link)
        if _hash_bit(store, key, size):
            store_le32(arena, link, there)
            there = key
        else:
            store_le32(arena, link, here)
            here = key
        key = following
    buckets[low] = here
    buckets[low + size] = there
    state["split"] = low + 1
    if low + 1 == size:
        state["level_buckets"] = 2 * size
        state["split"] = 0


@kernel
def remove(store: Store, code: int, key: int) -> None:
    """Take out a key that is there. Buckets are not joined again."""
    state, arena, buckets = store.state[0], store.arena, store.buckets
    bucket = _bucket_of(state, code)
    following = next_key(arena, key)
    at = reference_at(buckets, bucket)
    state["entries"] -= 1
    if at == key:
        buckets[bucket] = following
        return
    link = at * UNIT_BYTES + NEXT
    while load_le32(arena, link) != key:
        link = load_le32(arena, link) * UNIT_BYTES + NEXT
    store_le32(arena, link, following)
