"""etcd's gRPC methods: their paths, and the header blocks of requests for them.

On each connection the first request of a method puts its path (and the first request of all, the other headers) into
the server's dynamic table; later requests are one byte a header. A server that grants less than TABLE_BYTES_NEEDED
for the table gets literal headers every time.
"""

from enum import IntEnum
from typing import Annotated, TypedDict

import numpy as np

from kvbench.jit import kernel
from kvbench.jit.records import Buffer, Int64, Numbers, dtype_of
from kvbench.rt.buffer import copy, equal
from kvbench.wire import hpack
from kvbench.wire.hpack import HeaderList
from kvbench.wire.hpack_tables import STATIC_COUNT


class Method(IntEnum):
    """A method by number."""

    PUT = 0
    RANGE = 1
    DELETE_RANGE = 2
    TXN = 3
    WATCH = 4
    LEASE_GRANT = 5
    LEASE_REVOKE = 6
    LEASE_KEEP_ALIVE = 7
    COMPACT = 8
    LEASE_TIME_TO_LIVE = 9
    LEASE_LEASES = 10
    MEMBER_LIST = 11
    STATUS = 12
    ALARM = 13
    HASH = 14
    HASH_KV = 15
    SNAPSHOT = 16
    DEFRAGMENT = 17
    MOVE_LEADER = 18
    HEALTH_CHECK = 19
    RANGE_STREAM = 20
    AUTH_ENABLE = 21
    AUTH_DISABLE = 22
    AUTH_STATUS = 23
    AUTHENTICATE = 24
    USER_ADD = 25
    USER_GET = 26
    USER_LIST = 27
    USER_DELETE = 28
    USER_CHANGE_PASSWORD = 29
    USER_GRANT_ROLE = 30
    USER_REVOKE_ROLE = 31
    ROLE_ADD = 32
    ROLE_GET = 33
    ROLE_LIST = 34
    ROLE_DELETE = 35
    ROLE_GRANT_PERMISSION = 36
    ROLE_REVOKE_PERMISSION = 37


PUT, RANGE, DELETE_RANGE, TXN, WATCH, LEASE_GRANT, LEASE_REVOKE, LEASE_KEEP_ALIVE = (int(m) for m in list(Method)[:8])
COMPACT, LEASE_TIME_TO_LIVE, LEASE_LEASES = (int(m) for m in list(Method)[8:11])
MEMBER_LIST, STATUS, ALARM, HASH, HASH_KV, SNAPSHOT = (int(m) for m in list(Method)[11:17])
DEFRAGMENT, MOVE_LEADER, HEALTH_CHECK, RANGE_STREAM = (int(m) for m in list(Method)[17:21])
FIRST_AUTH = int(Method.AUTH_ENABLE)
"""Methods from here on belong to the Auth service."""
METHODS = len(Method)
METHODS_SENT = 8
"""The first so many are what kvbench's own client calls."""
FIRST_IN_PYTHON = MEMBER_LIST
"""Methods from here on, ALARM and RANGE_STREAM apart, are about a member, not about its data."""
PATHS = (
    b"/etcdserverpb.KV/Put",
    b"/etcdserverpb.KV/Range",
    b"/etcdserverpb.KV/DeleteRange",
    b"/etcdserverpb.KV/Txn",
    b"/etcdserverpb.Watch/Watch",
    b"/etcdserverpb.Lease/LeaseGrant",
    b"/etcdserverpb.Lease/LeaseRevoke",
    b"/etcdserverpb.Lease/LeaseKeepAlive",
    b"/etcdserverpb.KV/Compact",
    b"/etcdserverpb.Lease/LeaseTimeToLive",
    b"/etcdserverpb.Lease/LeaseLeases",
    b"/etcdserverpb.Cluster/MemberList",
    b"/etcdserverpb.Maintenance/Status",
    b"/etcdserverpb.Maintenance/Alarm",
    b"/etcdserverpb.Maintenance/Hash",
    b"/etcdserverpb.Maintenance/HashKV",
    b"/etcdserverpb.Maintenance/Snapshot",
    b"/etcdserverpb.Maintenance/Defragment",
    b"/etcdserverpb.Maintenance/MoveLeader",
    b"/grpc.health.v1.Health/Check",
    b"/etcdserverpb.KV/RangeStream",
    b"/etcdserverpb.Auth/AuthEnable",
    b"/etcdserverpb.Auth/AuthDisable",
    b"/etcdserverpb.Auth/AuthStatus",
    b"/etcdserverpb.Auth/Authenticate",
    b"/etcdserverpb.Auth/UserAdd",
    b"/etcdserverpb.Auth/UserGet",
    b"/etcdserverpb.Auth/UserList",
    b"/etcdserverpb.Auth/UserDelete",
    b"/etcdserverpb.Auth/UserChangePassword",
    b"/etcdserverpb.Auth/UserGrantRole",
    b"/etcdserverpb.Auth/UserRevokeRole",
    b"/etcdserverpb.Auth/RoleAdd",
    b"/etcdserverpb.Auth/RoleGet",
    b"/etcdserverpb.Auth/RoleList",
    b"/etcdserverpb.Auth/RoleDelete",
    b"/etcdserverpb.Auth/RoleGrantPermission",
    b"/etcdserverpb.Auth/RoleRevokePermission",
)

PATH_BYTES_MAX = 40
_PATH_TEXT = np.frombuffer(b"".join(path.ljust(PATH_BYTES_MAX) for path in PATHS), np.uint8)
_PATH_BYTES = np.array([len(path) for path in PATHS], np.int64)

_HAS_LEADER = np.frombuffer(b"hasleadertrue", np.uint8)
_HAS_LEADER_NAME_BYTES, _HAS_LEADER_VALUE_BYTES = 9, 4
"""The metadata by which a client asks to be refused while there is no leader (api/v3rpc/rpctypes/metadatafields.go)."""

TABLE_BYTES_NEEDED = 1024
"""More than the size of all entries that a client makes."""
COMMON_FIELDS = 4
"""Headers besides the path that go into the table: authority, content type, te, user agent."""
HEADERS_BYTES_MAX = 512
"""Room that ``write_request_headers`` needs."""
AUTHORITY_BYTES_MAX = 128

COMMON_BYTES_MAX = AUTHORITY_BYTES_MAX + 128


class HeaderTable(TypedDict):
    """The encoder of a connection."""

    inserted: Int64  # entries this end put into the peer's dynamic table
    common: Int64  # ``inserted`` when the last common field went in, 0: not yet
    announced: Int64  # the table size that this end uses, as last sent to the peer
    paths: Annotated[Numbers, np.int64, METHODS_SENT]  # ``inserted`` when the method's path went in, 0: not yet


TABLE = dtype_of(HeaderTable)


class CommonHeaders(TypedDict):
    """What the encoders of a thread share."""

    scheme: Int64  # the byte that stands for ``:scheme``
    indexed_bytes: Int64
    literal_bytes: Int64
    indexed: Annotated[Buffer, np.uint8, COMMON_BYTES_MAX]  # the common fields as literals that go into the table
    literal: Annotated[Buffer, np.uint8, COMMON_BYTES_MAX]  # and as literals that do not


COMMON = dtype_of(CommonHeaders)


def set_up(common: np.ndarray, authority: str, https: bool = False) -> None:
    """Fill COMMON[1] for requests to ``authority`` (host:port). Raises ValueError when that is too long."""
    name = authority.encode()
    if len(name) > AUTHORITY_BYTES_MAX:
        raise ValueError(f"the authority {authority!r} is longer than {AUTHORITY_BYTES_MAX} bytes")
    common["scheme"] = 0x87 if https else 0x86
    for form, indexed in (("indexed", True), ("literal", False)):
        text = hpack.literal(b":authority", name, indexed, 1)
        text += hpack.literal(b"content-type", b"application/grpc", indexed, 31)
        text += hpack.literal(b"te", b"trailers", indexed)
        text += hpack.literal(b"user-agent", b"kvbench", indexed, 58)
        common[f"{form}_bytes"] = len(text)
        common[form][0, : len(text)] = np.frombuffer(text, np.uint8)


@kernel
def reset(table: HeaderTable) -> None:
    """A new connection: the peer's dynamic table is empty and of the protocol's default size."""
    table["inserted"] = 0
    table["common"] = 0
    table["announced"] = hpack.TABLE_BYTES
    for method in range(METHODS_SENT):
        table["paths"][method] = 0


@kernel
def write_request_headers(
    table: HeaderTable, common: CommonHeaders, method: int, peer_table_size: int, buf: Buffer, at: int
) -> int:
    """Write the header block of a request (at most HEADERS_BYTES_MAX). Returns its end.

    ``peer_table_size`` is the smallest SETTINGS_HEADER_TABLE_SIZE that the peer has had on this connection.
    """
    path = table["paths"][method]
    if peer_table_size < table["announced"] or path == 0 or table["common"] == 0:
        return _write_rare_headers(table, common, method, peer_table_size, buf, at)
    inserted = table["inserted"] + STATIC_COUNT + 1
    last = inserted - table["common"]
    buf[at] = 0x83
    buf[at + 1] = common["scheme"]
    buf[at + 2] = 128 | inserted - path
    buf[at + 3] = 128 | last + 3
    buf[at + 4] = 128 | last + 2
    buf[at + 5] = 128 | last + 1
    buf[at + 6] = 128 | last
    return at + 7


@kernel
def _write_rare_headers(
    table: HeaderTable, common: CommonHeaders, method: int, peer_table_size: int, buf: Buffer, at: int
) -> int:
    """``write_request_headers`` where the table grows, shrinks or is not used."""
    if peer_table_size < table["announced"]:
        size = peer_table_size if peer_table_size >= TABLE_BYTES_NEEDED else 0
        if size == 0:
            reset(table)
        table["announced"] = size
        at = hpack.write_integer(buf, at, 0x20, 31, size)
    buf[at] = 0x83
    buf[at + 1] = common["scheme"]
    at += 2
    size = _PATH_BYTES[method]
    if table["announced"] == 0:
        buf[at] = 4
        at = hpack.write_string(buf, at + 1, _PATH_TEXT, method * PATH_BYTES_MAX, size)
        copy(buf, at, common["literal"], 0, int(common["literal_bytes"]))
        return at + int(common["literal_bytes"])
    path = table["paths"][method]
    if path == 0:
        buf[at] = 0x44
        at = hpack.write_string(buf, at + 1, _PATH_TEXT, method * PATH_BYTES_MAX, size)
        table["inserted"] += 1
        table["paths"][method] = table["inserted"]
    else:
        buf[at] = 128 | table["inserted"] + STATIC_COUNT + 1 - path
        at += 1
    if table["common"] == 0:
        copy(buf, at, common["indexed"], 0, int(common["indexed_bytes"]))
        table["inserted"] += COMMON_FIELDS
        table["common"] = table["inserted"]
        return at + int(common["indexed_bytes"])
    last = table["inserted"] + STATIC_COUNT + 1 - table["common"]
    for back in range(COMMON_FIELDS - 1, -1, -1):
        buf[at] = 128 | last + back
        at += 1
    return at


@kernel
def method_of(text: Buffer, at: int, size: int) -> int:
    """The method whose path is ``text[at : at + size]``, or -1."""
    for method in range(METHODS):
        if size == _PATH_BYTES[method] and equal(text, at, _PATH_TEXT, method * PATH_BYTES_MAX, size):
            return method
    return -1


@kernel
def needs_leader(listed: HeaderList, count: int) -> bool:
    """Whether the ``count`` header fields just decoded (``listed``: hpack.HEADER_LIST) hold ``hasleader: true``."""
    size = _HAS_LEADER_NAME_BYTES + _HAS_LEADER_VALUE_BYTES
    for i in range(count):
        field = listed["fields"][i]
        is_long = field["name_bytes"] == _HAS_LEADER_NAME_BYTES and field["value_bytes"] == _HAS_LEADER_VALUE_BYTES
        if is_long and equal(listed["text"], int(field["at"]), _HAS_LEADER, 0, size):
            return True
    return False
