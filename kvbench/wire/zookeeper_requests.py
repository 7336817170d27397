"""What a ZooKeeper client sends: encoders for the client's end, decoders for the server's.

Source: zookeeper.jute (org.apache.zookeeper.proto) and MultiOperationRecord. Every ``write_*`` writes a whole frame,
its length included, unless it says "record"; a key becomes the path "/" + key.
"""

from typing import TypedDict

from kvbench.jit import kernel
from kvbench.jit.records import Buffer, Int32, Int64, dtype_of
from kvbench.rt.buffer import load_be64, store_be32, store_be64
from kvbench.wire.jute import (
    AUTH,
    CHECK,
    CLOSE_SESSION,
    CREATE,
    CREATE_2,
    DELETE,
    ERROR,
    EXISTS,
    FRAME_HEADER_BYTES,
    GET_CHILDREN,
    GET_CHILDREN_2,
    GET_DATA,
    MULTI,
    MULTI_HEADER_BYTES,
    NULL_PATH,
    OPEN_ACL_BYTES,
    PASSWORD_BYTES,
    PASSWORD_SIZE,
    PING,
    REQUEST_HEADER_BYTES,
    SET_DATA,
    SET_WATCHES,
    SYNC,
    TRAILING_BYTES,
    TRUNCATED,
    UNKNOWN_TYPE,
    XID_AUTH,
    XID_PING,
    finish_frame,
    load_i32,
    read_length,
    skip_acl,
    skip_strings,
    write_bytes,
    write_open_acl,
    write_path,
)


class ConnectRequest(TypedDict):
    """A decoded ConnectRequest; positions are offsets into the buffer it was decoded from."""

    last_zxid: Int64
    session_id: Int64
    protocol_version: Int32
    timeout_ms: Int32
    password_at: Int32
    password_bytes: Int32
    read_only: Int32


CONNECT_REQUEST = dtype_of(ConnectRequest)


class Request(TypedDict):
    """A decoded request, or a member of a multi, whose fields depend on ``type``.

    Of a multi's frame ``data_at`` is where its members begin. AUTH has its scheme in path, its credentials in data.
    """

    xid: Int32
    type: Int32
    path_at: Int32
    path_bytes: Int32  # -1: no path or a null one
    data_at: Int32
    data_bytes: Int32  # -1: no data or null
    version: Int32
    flags: Int32  # create: kind of node
    watch: Int32
    done: Int32  # member of a multi: 1 behind the last one


REQUEST = dtype_of(Request)

CREATE_BYTES = FRAME_HEADER_BYTES + REQUEST_HEADER_BYTES + 5 + 4 + OPEN_ACL_BYTES + 4
"""Size of a create's frame without the bytes of key and value."""
SET_DATA_BYTES = FRAME_HEADER_BYTES + REQUEST_HEADER_BYTES + 5 + 4 + 4
GET_BYTES = FRAME_HEADER_BYTES + REQUEST_HEADER_BYTES + 5 + 1
"""Size of a getData, exists or getChildren2 frame without the bytes of the key."""
DELETE_BYTES = FRAME_HEADER_BYTES + REQUEST_HEADER_BYTES + 5 + 4
SYNC_BYTES = FRAME_HEADER_BYTES + REQUEST_HEADER_BYTES + 5
PING_BYTES = FRAME_HEADER_BYTES + REQUEST_HEADER_BYTES
MULTI_MEMBER_BYTES = MULTI_HEADER_BYTES + 5 + 4 + OPEN_ACL_BYTES + 4
"""Most bytes of a multi's create or setData without those of key and value."""
MULTI_FRAME_BYTES = FRAME_HEADER_BYTES + REQUEST_HEADER_BYTES + MULTI_HEADER_BYTES
SASL_BYTES = 16
AUTH_BYTES = FRAME_HEADER_BYTES + REQUEST_HEADER_BYTES + 4 + 10 + 4
CONNECT_BYTES = FRAME_HEADER_BYTES + 24 + 4 + PASSWORD_BYTES + 1

_SASL = 102
_DIGE, _ST = 0x64696765, 0x73740000
"""The bytes of "digest"."""


@kernel
def write_connect(
    out: Buffer, at: int, last_zxid: int, timeout_ms: int, session_id: int, password: Buffer, password_at: int
) -> int:
    """ConnectRequest, read-only servers refused. ``password`` has PASSWORD_BYTES, zeros for a new session."""
    store_be32(out, at + 4, 0)
    store_be64(out, at + 8, last_zxid)
    store_be32(out, at + 16, timeout_ms)
    store_be64(out, at + 20, session_id)
    end = write_bytes(out, at + 28, password, password_at, PASSWORD_BYTES)
    out[end] = 0
    return finish_frame(out, at, end + 1)


@kernel
def decode_connect(buffer: Buffer, at: int, end: int, into: ConnectRequest) -> int:
    """ConnectRequest in the frame at ``at`` that ends at ``end``, into a CONNECT_REQUEST. Returns bytes consumed.

    Clients before 3.4 leave the last field, readOnly, out.
    """
    if end - at < 28:
        return TRUNCATED
    into["protocol_version"] = load_i32(buffer, at + 4)
    into["last_zxid"] = load_be64(buffer, at + 8)
    into["timeout_ms"] = load_i32(buffer, at + 16)
    into["session_id"] = load_be64(buffer, at + 20)
    size = read_length(buffer, at + 28, end)
    if size < -1:
        return size
    if size > PASSWORD_BYTES:
        return PASSWORD_SIZE
    into["password_at"] = at + 32
    into["password_bytes"] = size
    rest = at + 32 + max(size, 0)
    into["read_only"] = 0
    if rest < end:
        into["read_only"] = int(buffer[rest])
        rest += 1
    return rest - at if rest == end else TRAILING_BYTES


@kernel
def write_header(out: Buffer, at: int, xid: int, kind: int) -> int:
    """Room for the frame's length and a RequestHeader."""
    store_be32(out, at + 4, xid)
    store_be32(out, at + 8, kind)
    return at + FRAME_HEADER_BYTES + REQUEST_HEADER_BYTES


@kernel
def write_create_record(
    out: Buffer,
    at: int,
    key: Buffer,
    key_at: int,
    key_bytes: int,
    value: Buffer,
    value_at: int,
    value_bytes: int,
    flags: int,
) -> int:
    """CreateRequest record with an open ACL."""
    end = write_path(out, at, key, key_at, key_bytes)
    end = write_bytes(out, end, value, value_at, value_bytes)
    end = write_open_acl(out, end)
    store_be32(out, end, flags)
    return end + 4


@kernel
def write_create(
    out: Buffer,
    at: int,
    xid: int,
    key: Buffer,
    key_at: int,
    key_bytes: int,
    value: Buffer,
    value_at: int,
    value_bytes: int,
    flags: int,
) -> int:
    """create with an open ACL: CREATE_BYTES + key_bytes + value_bytes.

    ``write_header`` and ``write_create_record`` make a create2.
    """
    end = write_header(out, at, xid, CREATE)
    end = write_create_record(out, end, key, key_at, key_bytes, value, value_at, value_bytes, flags)
    return finish_frame(out, at, end)


@kernel
def write_set_data_record(
    out: Buffer,
    at: int,
    key: Buffer,
    key_at: int,
    key_bytes: int,
    value: Buffer,
    value_at: int,
    value_bytes: int,
    version: int,
) -> int:
    """SetDataRequest record; version -1 sets whatever the version is."""
    end = write_path(out, at, key, key_at, key_bytes)
    end = write_bytes(out, end, value, value_at, value_bytes)
    store_be32(out, end, version)
    return end + 4


@kernel
def write_set_data(
    out: Buffer,
    at: int,
    xid: int,
    key: Buffer,
    key_at: int,
    key_bytes: int,
    value: Buffer,
    value_at: int,
    value_bytes: int,
    version: int,
) -> int:
    """setData: SET_DATA_BYTES + key_bytes + value_bytes."""
    end = write_header(out, at, xid, SET_DATA)
    end = write_set_data_record(out, end, key, key_at, key_bytes, value, value_at, value_bytes, version)
    return finish_frame(out, at, end)


@kernel
def write_get(out: Buffer, at: int, xid: int, kind: int, key: Buffer, key_at: int, key_bytes: int, watch: int) -> int:
    """exists, getData, getChildren or getChildren2 (``kind``), all {path, watch}: GET_BYTES + key_bytes."""
    end = write_header(out, at, xid, kind)
    end = write_path(out, end, key, key_at, key_bytes)
    out[end] = watch
    return finish_frame(out, at, end + 1)


@kernel
def write_versioned(
    out: Buffer, at: int, xid: int, kind: int, key: Buffer, key_at: int, key_bytes: int, version: int
) -> int:
    """delete or check (``kind``), both {path, version}: DELETE_BYTES + key_bytes."""
    end = write_header(out, at, xid, kind)
    end = write_path(out, end, key, key_at, key_bytes)
    store_be32(out, end, version)
    return finish_frame(out, at, end + 4)


@kernel
def write_sync(out: Buffer, at: int, xid: int, key: Buffer, key_at: int, key_bytes: int) -> int:
    """sync: SYNC_BYTES + key_bytes."""
    end = write_header(out, at, xid, SYNC)
    end = write_path(out, end, key, key_at, key_bytes)
    return finish_frame(out, at, end)


@kernel
def write_ping(out: Buffer, at: int) -> int:
    """ping: PING_BYTES."""
    return finish_frame(out, at, write_header(out, at, XID_PING, PING))


@kernel
def write_close_session(out: Buffer, at: int, xid: int) -> int:
    """closeSession: PING_BYTES."""
    return finish_frame(out, at, write_header(out, at, xid, CLOSE_SESSION))


@kernel
def write_digest_auth(out: Buffer, at: int, credentials: Buffer, credentials_at: int, credentials_bytes: int) -> int:
    """AuthPacket of scheme "digest", credentials "user:password": AUTH_BYTES and those of the credentials."""
    end = write_header(out, at, XID_AUTH, AUTH)
    store_be32(out, end, 0)
    store_be32(out, end + 4, 6)
    store_be32(out, end + 8, _DIGE)
    store_be32(out, end + 12, _ST)
    end = write_bytes(out, end + 14, credentials, credentials_at, credentials_bytes)
    return finish_frame(out, at, end)


@kernel
def write_sasl(out: Buffer, at: int, size: int) -> int:
    """Frame the SASL token of ``size`` bytes that lies at ``at + SASL_BYTES`` already. The server echoes the xid."""
    store_be32(out, write_header(out, at, XID_AUTH, _SASL), size)
    return finish_frame(out, at, at + SASL_BYTES + size)


@kernel
def write_multi_header(out: Buffer, at: int, kind: int, done: int, error: int) -> int:
    """MultiHeader record, before each member and, with ERROR, 1, -1, behind the last: MULTI_HEADER_BYTES."""
    store_be32(out, at, kind)
    out[at + 4] = done
    store_be32(out, at + 5, error)
    return at + MULTI_HEADER_BYTES


@kernel
def write_multi_end(out: Buffer, at: int) -> int:
    """The header that ends a multi's request or response."""
    return write_multi_header(out, at, ERROR, 1, -1)


@kernel
def _clear(into: Request) -> None:
    into["path_at"] = 0
    into["path_bytes"] = -1
    into["data_at"] = 0
    into["data_bytes"] = -1
    into["version"] = -1
    into["flags"] = 0
    into["watch"] = 0
    into["done"] = 0


@kernel
def _decode_path(buffer: Buffer, at: int, end: int, into: Request) -> int:
    size = read_length(buffer, at, end)
    if size == -1:
        return NULL_PATH
    if size < 0:
        return size
    into["path_at"] = at + 4
    into["path_bytes"] = size
    return 4 + size


@kernel
def _decode_data(buffer: Buffer, at: int, end: int, into: Request) -> int:
    size = read_length(buffer, at, end)
    if size < -1:
        return size
    into["data_at"] = at + 4
    into["data_bytes"] = size
    return 4 + max(size, 0)


@kernel
def _decode_auth(buffer: Buffer, at: int, end: int, into: Request) -> int:
    if end - at < 4:
        return TRUNCATED
    scheme = _decode_path(buffer, at + 4, end, into)
    if scheme < 0:
        return scheme
    credentials = _decode_data(buffer, at + 4 + scheme, end, into)
    return credentials if credentials < 0 else 4 + scheme + credentials


@kernel
def _decode_watches(buffer: Buffer, at: int, end: int) -> int:
    position = at + 8
    for _ in range(3):
        size = skip_strings(buffer, position, end)
        if size < 0:
            return size
        position += size
    return position - at


@kernel
def decode_record(buffer: Buffer, at: int, end: int, into: Request) -> int:
    """The record of a request whose ``type`` is already in ``into``. Returns bytes consumed, or a JuteError."""
    kind = int(into["type"])
    _clear(into)
    if kind == PING or kind == CLOSE_SESSION:
        return 0
    if kind == AUTH:
        return _decode_auth(buffer, at, end, into)
    if kind == SET_WATCHES:
        return _decode_watches(buffer, at, end)
    if kind == MULTI:
        into["data_at"] = at
        into["data_bytes"] = end - at
        return end - at
    path = _decode_path(buffer, at, end, into)
    if path < 0 or kind == SYNC:
        return path
    position = at + path
    if kind == CREATE or kind == CREATE_2 or kind == SET_DATA:
        data = _decode_data(buffer, position, end, into)
        if data < 0:
            return data
        position += data
        if kind != SET_DATA:
            acl = skip_acl(buffer, position, end)
            if acl < 0:
                return acl
            position += acl
        if end - position < 4:
            return TRUNCATED
        if kind == SET_DATA:
            into["version"] = load_i32(buffer, position)
        else:
            into["flags"] = load_i32(buffer, position)
        return position + 4 - at
    if kind == DELETE or kind == CHECK:
        if end - position < 4:
            return TRUNCATED
        into["version"] = load_i32(buffer, position)
        return position + 4 - at
    if kind == GET_DATA or kind == EXISTS or kind == GET_CHILDREN or kind == GET_CHILDREN_2:
        if position >= end:
            return TRUNCATED
        into["watch"] = int(buffer[position])
        return position + 1 - at
    return UNKNOWN_TYPE


@kernel
def decode_request(buffer: Buffer, at: int, end: int, into: Request) -> int:
    """The request in the frame at ``at`` that ends at ``end``, into a REQUEST. Returns bytes consumed.

    A multi's members are read with ``decode_multi_member`` from its ``data_at`` on.
    """
    if end - at < FRAME_HEADER_BYTES + REQUEST_HEADER_BYTES:
        return TRUNCATED
    into["xid"] = load_i32(buffer, at + 4)
    into["type"] = load_i32(buffer, at + 8)
    body = at + FRAME_HEADER_BYTES + REQUEST_HEADER_BYTES
    size = decode_record(buffer, body, end, into)
    if size < 0:
        return size
    return body + size - at if body + size == end else TRAILING_BYTES


@kernel
def decode_multi_member(buffer: Buffer, at: int, end: int, into: Request) -> int:
    """One member of a multi, into a REQUEST whose ``done`` is 1 behind the last. Returns bytes consumed."""
    if end - at < MULTI_HEADER_BYTES:
        return TRUNCATED
    into["type"] = load_i32(buffer, at)
    if buffer[at + 4] != 0:
        _clear(into)
        into["done"] = 1
        return MULTI_HEADER_BYTES
    kind = int(into["type"])
    if kind != CREATE and kind != CREATE_2 and kind != SET_DATA and kind != DELETE and kind != CHECK:
        return UNKNOWN_TYPE
    size = decode_record(buffer, at + MULTI_HEADER_BYTES, end, into)
    return size if size < 0 else MULTI_HEADER_BYTES + size
