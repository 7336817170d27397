"""Admission of clients' requests: refuses what cannot be done, then proposes a write or queues a read."""

import numpy as np

from kvbench.jit import kernel
from kvbench.jit.records import Buffer
from kvbench.ops.entries import USER_SHIFT, EntryKind
from kvbench.ops.store_errors import StoreError
from kvbench.store.keyspace import auth_table, permissions, requests
from kvbench.store.keyspace.changes import may_copy
from kvbench.store.keyspace.requests import SERIALIZABLE, WRITE
from kvbench.store.member.codes import BUSY
from kvbench.store.member.lease_calls import offer_lease
from kvbench.store.member.pending import FREE, await_entry, give_back, may_owe_more
from kvbench.store.member.proposing import ACTIVATE, is_full, raise_alarm, submit
from kvbench.store.member.reads import ANSWER_BYTES_MIN, enqueue, read_now
from kvbench.store.member.state import MemberState
from kvbench.wire.etcd_methods import LEASE_KEEP_ALIVE, LEASE_LEASES, LEASE_TIME_TO_LIVE, Method

NO_SPACE, REQUEST_TOO_LARGE = int(StoreError.NO_SPACE), int(StoreError.REQUEST_TOO_LARGE)
STOPPED, UNIMPLEMENTED = int(StoreError.STOPPED), int(StoreError.UNIMPLEMENTED)
OVERHEAD_BYTES = 256
"""What a write may take beside its own bytes, as etcd reckons (server/storage/quota.go)."""
NOSPACE_BIT = 1

_ENTRY_KIND = np.array([EntryKind.__members__.get(method.name, -1) for method in Method], np.int64)
"""int64[Method]: the kind of entry that a request becomes, -1: none."""


@kernel
def refuses_for_space(member: MemberState, now: int, method: int, buf: Buffer, at: int, end: int) -> bool:
    """Whether a write must be refused because disk, memory or quota are full; the quota's alarm is raised then."""
    state = member.state[0]
    store = member.store.state[0]
    used = int(store["used_bytes"]) + end - at + OVERHEAD_BYTES
    full = is_full(member)
    if not full and used <= state["quota_bytes"]:
        return False
    if not requests.needs_space(member.store, method, buf, at, end):
        return False
    if not full and int(store["alarms"]) & NOSPACE_BIT == 0:
        raise_alarm(member, now, ACTIVATE)
    return True


@kernel
def offer_write(
    member: MemberState, now: int, handle: int, method: int, kind: int, buf: Buffer, at: int, end: int, copies: int
) -> int:
    """A request that becomes an entry. Returns 0, BUSY, or a StoreError."""
    if end - at > member.state[0]["request_bytes_max"]:
        return REQUEST_TOO_LARGE
    if not may_copy(member.store, copies):
        return REQUEST_TOO_LARGE
    if refuses_for_space(member, now, method, buf, at, end):
        return NO_SPACE
    slot = await_entry(member, now, handle, method)
    if slot == FREE:
        return BUSY
    if submit(member, now, kind, slot, buf, at, end - at, copies) != 0:
        give_back(member, slot)
        return BUSY
    return 0


@kernel
def check_access(member: MemberState, user: int, method: int, kind: int, buf: Buffer, at: int, end: int) -> int:
    """0, or the StoreError for a request that its user may not make.

    Writes are authorized when they are applied, and linearizable reads when they are answered. That way a change of
    permissions holds on every member once it is acknowledged, even on one that lags.
    """
    if kind == SERIALIZABLE or method == LEASE_KEEP_ALIVE or method == LEASE_TIME_TO_LIVE:
        return permissions.authorize(member.store, user, method, buf, at, end)
    return permissions.check_credentials(user)


@kernel
def admit(member: MemberState, now: int, handle: int, method: int, user: int, buf: Buffer, at: int, end: int) -> int:
    """A client's request. Returns 0: taken, a REPLY will come; BUSY: not now; or a StoreError."""
    state = member.state[0]
    if state["failed"] != 0 or state["stopping"] != 0:
        return STOPPED
    kind, copies = requests.classify(member.store, method, buf, at, end)
    if kind < 0:
        return kind
    if state["loading"] != 0 or not may_owe_more(member):
        return BUSY
    if int(state["reply_end"]) + ANSWER_BYTES_MIN > len(member.reply_bytes):
        return BUSY
    if auth_table.is_enabled(member.store):
        code = check_access(member, user, method, kind, buf, at, end)
        if code < 0:
            return code
    if method == LEASE_KEEP_ALIVE or method == LEASE_TIME_TO_LIVE:
        return offer_lease(member, now, handle, method, buf, at, end)
    if method == LEASE_LEASES:
        return enqueue(member, now, handle, method, user, buf, at, 0)
    if kind == SERIALIZABLE:
        return read_now(member, now, handle, method, buf, at, end)
    if kind != WRITE:
        if end - at > state["request_bytes_max"]:
            return REQUEST_TOO_LARGE
        return enqueue(member, now, handle, method, user, buf, at, end - at)
    entry = int(_ENTRY_KIND[method])
    if entry < 0:
        return UNIMPLEMENTED
    return offer_write(member, now, handle, method, entry | user << USER_SHIFT, buf, at, end, copies)
