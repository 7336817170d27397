"""Entries of the log, one after the other: the same bytes in the same order make the same state on every member."""

import numpy as np

from kvbench.jit import kernel
from kvbench.jit.records import Buffer
from kvbench.ops import entries
from kvbench.ops.store_errors import StoreError
from kvbench.store.keyspace import auth_table, changes, permissions, requests, writes
from kvbench.store.keyspace.alarms import CORRUPT, NOSPACE, alarm, has_alarm
from kvbench.store.keyspace.compaction import compact
from kvbench.store.keyspace.execution import execute
from kvbench.store.keyspace.keyspace_records import NO_ROOM, NONE, Store
from kvbench.store.keyspace.leases import grant, revoke
from kvbench.wire import etcd_methods

IS_CORRUPT = int(StoreError.CORRUPT)
NO_SPACE = int(StoreError.NO_SPACE)
RESPONSE_TOO_LARGE = int(StoreError.RESPONSE_TOO_LARGE)
UNIMPLEMENTED = int(StoreError.UNIMPLEMENTED)
ENTRY_METHODS = np.array([etcd_methods.Method.__members__.get(kind.name, NONE) for kind in entries.EntryKind], np.int64)
"""By EntryKind: the method whose request the entry holds, or NONE."""


@kernel
def apply(store: Store, index: int, buf: Buffer, at: int, end: int, out: Buffer, to: int, limit: int) -> int:
    """Apply the entry ``buf[at:end]`` (prefix and request), which is the log's number ``index``.

    Returns the bytes of the response at ``out[to:]`` (0 when ``limit`` leaves no room at all: nobody here waits for
    it), a StoreError, or OUT_OF_MEMORY.
    """
    state = store.state[0]
    state["applied_index"] = index
    state["lease_slot"] = NONE
    code = _apply_kind(store, entries.kind_of(buf, at), buf, at, end, out, to, limit)
    changes.end_entry(store)
    if code == NO_ROOM:
        return 0 if limit <= to else RESPONSE_TOO_LARGE
    return code if code < 0 else code - to


@kernel
def _apply_kind(store: Store, kind: int, buf: Buffer, at: int, end: int, out: Buffer, to: int, limit: int) -> int:
    """Apply the request behind the prefix at ``at``. Returns the response's end or a negative code."""
    start = at + entries.PREFIX_BYTES
    if kind == entries.AUTH:  # Even during an alarm: it takes a login to clear one.
        code = auth_table.replace(store, buf, start, end)
        return code if code < 0 else to
    if has_alarm(store, CORRUPT) and kind != entries.ALARM and kind != entries.NOOP:
        return IS_CORRUPT
    if has_alarm(store, NOSPACE) and _needs_space(store, kind, buf, start, end):
        return NO_SPACE
    # Entries without a request number are a member's own: lease expiry and alarms.
    if auth_table.is_enabled(store) and entries.PUT <= kind <= entries.ALARM and entries.request_of(buf, at) >= 0:
        code = permissions.authorize(store, entries.user_of(buf, at), int(ENTRY_METHODS[kind]), buf, start, end)
        if code < 0:
            return code
    if kind == entries.PUT:
        code = writes.check_put(store, buf, start, end)
        return code if code < 0 else writes.put(store, buf, out, to, limit, False)
    if kind == entries.DELETE_RANGE:
        code = writes.read_delete(store, buf, start, end)
        return code if code < 0 else writes.delete_range(store, buf, out, to, limit, False)
    if kind == entries.TXN:
        return execute(store, buf, start, end, out, to, limit, False)
    if kind == entries.COMPACT:
        return compact(store, buf, start, end, out, to, limit)
    if kind == entries.LEASE_GRANT:
        return grant(store, buf, at, start, end, out, to, limit)
    if kind == entries.LEASE_REVOKE:
        return revoke(store, buf, start, end, out, to, limit)
    if kind == entries.ALARM:
        return alarm(store, buf, start, end, out, to, limit)
    return to if kind == entries.NOOP else UNIMPLEMENTED


@kernel
def _needs_space(store: Store, kind: int, buf: Buffer, start: int, end: int) -> bool:
    """Whether an entry is one of those that NOSPACE refuses."""
    if kind == entries.TXN:
        return requests.needs_space(store, etcd_methods.TXN, buf, start, end)
    return kind == entries.PUT or kind == entries.LEASE_GRANT
