"""Converts an AuthState to the replicated table and back. ``keyspace.auth_table`` describes the layout."""

import json
import struct
from collections.abc import Iterable
from functools import cache

from kvbench.store.auth.model import ROOT, TO_THE_END, Access, AuthState, Role, Token, User
from kvbench.store.keyspace.auth_table import ALIGNMENT, FIRST_TOKEN, TOKEN_BYTES, USER_BYTES

_HEADER, _RANGE = struct.Struct("<4q"), struct.Struct("<4q")
_USER, _TOKEN = struct.Struct("<8q"), struct.Struct(f"<q{TOKEN_BYTES}s")


def merged_ranges(roles: Iterable[Role], access: Access) -> list[tuple[bytes, bytes]]:
    """The keys that the roles give this access to, as sorted disjoint ranges. An empty end is unbounded."""
    ranges = sorted(
        # The smallest key is one zero byte; a watch may call it by the empty key.
        (b"" if key == b"\0" else key, b"" if end == TO_THE_END else end or key + b"\0")
        for role in roles
        for (key, end), granted in role.items()
        if granted in (access, Access.READWRITE)
    )
    merged = ranges[:1]
    for start, end in ranges[1:]:
        last_start, last_end = merged[-1]
        if not last_end:
            break
        if start > last_end:
            merged.append((start, end))
        elif not end or end > last_end:
            merged[-1] = (last_start, end)
    return merged


def encode(state: AuthState) -> bytes:
    """The table of a state."""
    table = bytearray(_HEADER.size + len(state.users) * USER_BYTES)

    @cache
    def append(data: bytes) -> int:
        table.extend(data)
        return len(table) - len(data)

    @cache
    def append_ranges(roles: tuple[str, ...], access: Access) -> tuple[int, int]:
        ranges = merged_ranges((state.roles.get(name, {}) for name in roles), access)
        rows = [_RANGE.pack(append(start), len(start), append(end), len(end)) for start, end in ranges]
        return append(b"".join(rows)), len(rows)

    for number, (name, user) in enumerate(sorted(state.users.items(), key=lambda item: item[1].id)):
        row, roles, raw_name = _HEADER.size + number * USER_BYTES, tuple(user.roles), name.encode()
        ranges = (*append_ranges(roles, Access.READ), *append_ranges(roles, Access.WRITE))
        _USER.pack_into(table, row, user.id, ROOT in roles, append(raw_name), len(raw_name), *ranges)
        for slot, token in enumerate(user.tokens):
            _TOKEN.pack_into(table, row + FIRST_TOKEN + slot * _TOKEN.size, token.expires_ns, token.text.encode())
    _HEADER.pack_into(table, 0, state.version, state.enabled, len(state.users), len(table))
    table += _document(state)
    return bytes(table) + b" " * (-len(table) % ALIGNMENT)


def _document(state: AuthState) -> bytes:
    users = {name: [user.id, user.password_hash, user.roles, user.tokens] for name, user in state.users.items()}
    roles = {
        name: [[key.hex(), end.hex(), access] for (key, end), access in role.items()]
        for name, role in state.roles.items()
    }
    document = {"revision": state.revision, "last_id": state.last_id, "users": users, "roles": roles}
    return json.dumps(document, separators=(",", ":")).encode()


def decode(table: bytes) -> AuthState:
    """The state in a table. An empty table is a store that has never had a user or a role."""
    if not table:
        return AuthState()
    version, enabled, _, document_at = _HEADER.unpack_from(table)
    document = json.loads(table[document_at:])
    users = {
        name: User(user_id, password_hash, roles, [Token(*token) for token in tokens])
        for name, (user_id, password_hash, roles, tokens) in document["users"].items()
    }
    roles = {
        name: {(bytes.fromhex(key), bytes.fromhex(end)): Access(access) for key, end, access in role}
        for name, role in document["roles"].items()
    }
    return AuthState(version, document["revision"], bool(enabled), document["last_id"], users, roles)
