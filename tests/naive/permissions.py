"""etcd's permission checks, the slow and obvious way: key by key and permission by permission."""

from typing import Any

from kvbench.store.auth.model import Access, Role
from kvbench.wire.proto import messages as m


def contains(start: bytes, end: bytes, key: bytes) -> bool:
    return key == start or (key > start and (end == b"\0" or key < end))


def may_access(roles: list[Role], access: Access, key: bytes, end: bytes = b"") -> bool:
    """A gap in the permissions starts at the first key or where a permission ends, so those keys are tried."""
    granted = [span for role in roles for span, kind in role.items() if kind in (access, Access.READWRITE)]
    probes = [key, *(stop or start + b"\0" for start, stop in granted)]
    return all(any(contains(*span, probe) for span in granted) for probe in probes if contains(key, end, probe))


def is_allowed(roles: list[Role], leased: dict[int, list[bytes]], request: Any) -> bool:
    """``leased``: the keys of each lease."""

    def may_use(lease: int, access: Access) -> bool:
        return all(may_access(roles, access, key) for key in leased.get(lease, []))

    match request:
        case m.RangeRequest() | m.Compare():
            return may_access(roles, Access.READ, request.key, request.range_end)
        case m.PutRequest() | m.DeleteRangeRequest():
            needed = [Access.WRITE, Access.READ] if request.prev_kv else [Access.WRITE]
            end, lease = getattr(request, "range_end", b""), getattr(request, "lease", 0)
            return all(may_access(roles, one, request.key, end) for one in needed) and may_use(lease, Access.WRITE)
        case m.TxnRequest():
            operations = [getattr(op, op.WhichOneof("request")) for op in [*request.success, *request.failure]]
            return all(is_allowed(roles, leased, part) for part in [*request.compare, *operations])
        case m.LeaseRevokeRequest():
            return may_use(request.ID, Access.WRITE)
        case m.AlarmRequest():
            return bool(request.action == m.AlarmRequest.GET)
    return isinstance(request, m.LeaseGrantRequest)
