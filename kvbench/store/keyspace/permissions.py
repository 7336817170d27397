"""Decides whether a user may make a request, by the rules of etcd 3.7. Called only while authentication is enabled."""

from kvbench.jit import kernel
from kvbench.jit.records import Buffer
from kvbench.ops.store_errors import StoreError
from kvbench.rt.buffer import load_le64
from kvbench.store.keyspace import alarms, attachments, layout, writes
from kvbench.store.keyspace.auth_table import ANONYMOUS, BAD_TOKEN, IS_ROOT, READABLE, WRITABLE, covers, find_user
from kvbench.store.keyspace.execution import RANGE_END
from kvbench.store.keyspace.keyspace_records import NONE, Store
from kvbench.store.keyspace.transactions import OP_COMPARE, flatten
from kvbench.wire import etcd_methods as methods
from kvbench.wire.etcd_requests import OP_DELETE_RANGE, OP_PUT, OP_RANGE, OP_TXN
from kvbench.wire.protobuf import BYTES, VARINT, next_field

PERMISSION_DENIED, USER_EMPTY = int(StoreError.PERMISSION_DENIED), int(StoreError.USER_EMPTY)
USER_NOT_FOUND, INVALID_AUTH_TOKEN = int(StoreError.USER_NOT_FOUND), int(StoreError.INVALID_AUTH_TOKEN)
KEY, END, COMPARE_KEY, LEASE_ID, LEASE_KEYS, ALARM_ACTION = 1, 2, 3, 1, 2, 1
"""Field numbers in requests."""


@kernel
def check_credentials(user: int) -> int:
    """0 if the caller has a valid token or a client certificate, else a StoreError."""
    if user == ANONYMOUS:
        return USER_EMPTY
    return INVALID_AUTH_TOKEN if user == BAD_TOKEN else 0


@kernel
def authorize(store: Store, user: int, method: int, buf: Buffer, at: int, end: int) -> int:
    """0 if the user may make the request ``buf[at:end]``, else a StoreError. For WATCH, pass a WatchCreateRequest."""
    code = check_credentials(user)
    if code < 0:
        return code
    row = find_user(store.auth, user)
    if row != NONE and load_le64(store.auth, row + IS_ROOT) != 0:
        return 0
    if method == methods.RANGE or method == methods.WATCH:
        allowed = _may_perform(store, row, OP_RANGE, buf, at, end)
    elif method == methods.PUT:
        allowed = _may_perform(store, row, OP_PUT, buf, at, end)
    elif method == methods.DELETE_RANGE:
        allowed = _may_perform(store, row, OP_DELETE_RANGE, buf, at, end)
    elif method == methods.TXN:
        allowed = _may_transact(store, row, buf, at, end)
    elif method == methods.LEASE_REVOKE or method == methods.LEASE_KEEP_ALIVE:
        allowed = _may_use_lease(store, row, WRITABLE, _number(buf, at, end, LEASE_ID))
    elif method == methods.LEASE_TIME_TO_LIVE:
        lists_keys = _number(buf, at, end, LEASE_KEYS) != 0
        allowed = not lists_keys or _may_use_lease(store, row, READABLE, _number(buf, at, end, LEASE_ID))
    elif method == methods.LEASE_LEASES:
        allowed = _may_list_leases(store, row)
    elif _is_open_to_all(method, buf, at, end):
        allowed = True
    else:
        return USER_NOT_FOUND if row == NONE else PERMISSION_DENIED
    return 0 if allowed else PERMISSION_DENIED


@kernel
def _is_open_to_all(method: int, buf: Buffer, at: int, end: int) -> bool:
    """Whether a request that names no keys is allowed without the root role."""
    if method == methods.ALARM:
        return _number(buf, at, end, ALARM_ACTION) == alarms.GET
    return method == methods.LEASE_GRANT or method == methods.STATUS or method == methods.MEMBER_LIST


@kernel
def _may_transact(store: Store, row: int, buf: Buffer, at: int, end: int) -> bool:
    """A transaction needs permission for every comparison and for both branches, at every depth."""
    count = flatten(store, buf, at, end)
    for position in range(count):
        op = store.ops[position]
        if op["kind"] != OP_TXN and not _may_perform(store, row, int(op["kind"]), buf, int(op["at"]), int(op["end"])):
            return False
    return count > 0


@kernel
def _may_perform(store: Store, row: int, kind: int, buf: Buffer, at: int, end: int) -> bool:
    """Whether a range, put, delete or comparison is allowed. A write that returns previous values also reads."""
    if row == NONE:
        return False
    key_at, key_end = _field(buf, at, end, (COMPARE_KEY if kind == OP_COMPARE else KEY) << 3 | BYTES)
    end_at, end_end = 0, 0
    if kind != OP_PUT:
        end_at, end_end = _field(buf, at, end, (RANGE_END if kind == OP_COMPARE else END) << 3 | BYTES)
    elif not _may_use_lease(store, row, WRITABLE, _number(buf, at, end, writes.LEASE)):
        return False
    if kind == OP_PUT or kind == OP_DELETE_RANGE:
        if not covers(store.auth, row + WRITABLE, buf, key_at, key_end, end_at, end_end):
            return False
        if _number(buf, at, end, writes.PREV_KV if kind == OP_PUT else writes.DELETE_PREV_KV) == 0:
            return True
    return covers(store.auth, row + READABLE, buf, key_at, key_end, end_at, end_end)


@kernel
def _may_use_lease(store: Store, row: int, access: int, lease_id: int) -> bool:
    """Whether every key attached to a lease is READABLE or WRITABLE for the user."""
    slot = attachments.find_lease(store, lease_id) if lease_id != 0 else NONE
    attachment = int(store.leases[slot]["first"]) if slot != NONE else 0
    while attachment != 0:
        key = attachments.attached_key(store, attachment)
        at = layout.key_at(store.arena, key)
        end = at + layout.key_bytes(store.arena, key)
        if row == NONE or not covers(store.auth, row + access, store.arena, at, end, 0, 0):
            return False
        attachment = attachments.next_attachment(store, attachment)
    return True


@kernel
def _may_list_leases(store: Store, row: int) -> bool:
    for slot in range(store.state[0]["lease_top"]):
        if not _may_use_lease(store, row, READABLE, int(store.leases[slot]["id"])):
            return False
    return True


@kernel
def _number(buf: Buffer, at: int, end: int, field: int) -> int:
    value, _ = _field(buf, at, end, field << 3 | VARINT)
    return value


@kernel
def _field(buf: Buffer, at: int, end: int, wanted_tag: int) -> tuple[int, int]:
    """(value or start, end) of a field, (0, 0) if absent. The last occurrence counts, as it does in execution."""
    found, found_end = 0, 0
    while 0 <= at < end:
        tag, value, at = next_field(buf, at, end)
        if at >= 0 and tag == wanted_tag:
            found, found_end = value, at
    return found, found_end
