"""The replicated table of users and roles, in the form that kernels read. ``store.auth.encoding`` writes it.

An AUTH entry replaces the whole table, provided that it is the next version. All numbers are little-endian int64, and
offsets count from the start of the table:

    header   version, enabled, number of users, offset of the JSON document that the table was made from
    users    sorted by id: id, is root, name (offset, length), readable and writable ranges (offset, count each),
             then TOKENS times: expiry in ns of the wall clock, token
    ranges   sorted, disjoint and not adjacent: start (offset, length), end (offset, length; length 0: unbounded)
"""

from kvbench.jit import kernel
from kvbench.jit.records import Buffer
from kvbench.ops.store_errors import StoreError
from kvbench.rt.buffer import compare, copy, equal, load_le64
from kvbench.store.keyspace.keyspace_records import NONE, Store

BAD_REQUEST, AUTH_OLD_REVISION = int(StoreError.BAD_REQUEST), int(StoreError.AUTH_OLD_REVISION)

ALIGNMENT = 16
"""A table's length is a multiple of this: snapshots store it two numbers at a time."""
VERSION, ENABLED, USERS, HEADER_BYTES = 0, 8, 16, 32
IS_ROOT, NAME, READABLE, WRITABLE, FIRST_TOKEN = 8, 16, 32, 48, 64
TOKENS, TOKEN_BYTES, ID_DIGITS = 2, 40, 5
"""A token is the user's id in ID_DIGITS decimal digits, followed by random characters."""
USER_BYTES = FIRST_TOKEN + TOKENS * (8 + TOKEN_BYTES)
RANGE_START, RANGE_END, RANGE_BYTES = 0, 16, 32

ANONYMOUS, USER_ID_MAX, BAD_TOKEN, UNKNOWN_NAME = 0, 0xFFFD, 0xFFFE, 0xFFFF
"""Users have ids from 1 to USER_ID_MAX. The others say why a caller is not a user."""


@kernel
def is_enabled(store: Store) -> bool:
    """Whether requests need a user."""
    return bool(store.state[0]["auth_enabled"] != 0)


@kernel
def install(store: Store, buf: Buffer, at: int, size: int) -> None:
    """Make ``size`` bytes at ``buf[at]`` the table; 0 bytes: there has never been a user or a role."""
    state = store.state[0]
    copy(store.auth, 0, buf, at, size)
    state["auth_bytes"] = size
    state["auth_version"] = load_le64(buf, at + VERSION) if size > 0 else 0
    state["auth_enabled"] = load_le64(buf, at + ENABLED) if size > 0 else 0


@kernel
def replace(store: Store, buf: Buffer, at: int, end: int) -> int:
    """Apply an AUTH entry. Returns 0, BAD_REQUEST, or AUTH_OLD_REVISION if another change came first."""
    size = end - at
    if size < HEADER_BYTES or size > len(store.auth) or size % ALIGNMENT != 0:
        return BAD_REQUEST
    if load_le64(buf, at + VERSION) != store.state[0]["auth_version"] + 1:
        return AUTH_OLD_REVISION
    install(store, buf, at, size)
    return 0


@kernel
def find_user(table: Buffer, user: int) -> int:
    """The offset of the row of the user with this id, or NONE."""
    low, high = 0, load_le64(table, USERS)
    while low < high:
        middle = (low + high) // 2
        row = HEADER_BYTES + middle * USER_BYTES
        if load_le64(table, row) == user:
            return row
        if load_le64(table, row) < user:
            low = middle + 1
        else:
            high = middle
    return NONE


@kernel
def user_by_name(table: Buffer, name: Buffer, size: int) -> int:
    """The id of the user called ``name[:size]``, or UNKNOWN_NAME."""
    for number in range(load_le64(table, USERS)):
        row = HEADER_BYTES + number * USER_BYTES
        if load_le64(table, row + NAME + 8) == size and equal(table, load_le64(table, row + NAME), name, 0, size):
            return load_le64(table, row)
    return UNKNOWN_NAME


@kernel
def user_by_token(table: Buffer, token: Buffer, size: int, wall_ns: int) -> int:
    """The id of the user whose unexpired token is ``token[:size]``, or BAD_TOKEN. Compares in constant time."""
    if size != TOKEN_BYTES:
        return BAD_TOKEN
    user = 0
    for i in range(ID_DIGITS):
        user = 10 * user + int(token[i]) - 48
    row = find_user(table, user)
    if row == NONE:
        return BAD_TOKEN
    for slot in range(TOKENS):
        at = row + FIRST_TOKEN + slot * (8 + TOKEN_BYTES)
        difference = 0
        for i in range(0, TOKEN_BYTES, 8):
            difference |= load_le64(table, at + 8 + i) ^ load_le64(token, i)
        if difference == 0 and wall_ns < load_le64(table, at):
            return user
    return BAD_TOKEN


@kernel
def covers(table: Buffer, ranges: int, buf: Buffer, key_at: int, key_end: int, end_at: int, end_end: int) -> bool:
    """Whether a user may access a key or range. ``ranges`` is the user's row plus READABLE or WRITABLE.

    As in a request, an empty end means the key alone, and one zero byte means all keys from the key on.
    """
    first = load_le64(table, ranges)
    low, high = 0, load_le64(table, ranges + 8)
    while low < high:
        middle = (low + high) // 2
        if _compare_bound(table, first + middle * RANGE_BYTES + RANGE_START, buf, key_at, key_end) <= 0:
            low = middle + 1
        else:
            high = middle
    if low == 0:
        return False
    bound = first + (low - 1) * RANGE_BYTES + RANGE_END
    if load_le64(table, bound + 8) == 0:
        return True
    if end_end - end_at == 1 and buf[end_at] == 0:
        return False
    has_key = _compare_bound(table, bound, buf, key_at, key_end) > 0
    return has_key and _compare_bound(table, bound, buf, end_at, end_end) >= 0


@kernel
def _compare_bound(table: Buffer, bound: int, buf: Buffer, at: int, end: int) -> int:
    return compare(table, load_le64(table, bound), load_le64(table, bound + 8), buf, at, end - at)
