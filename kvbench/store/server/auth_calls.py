"""The messages of etcd's Auth service: decodes a request, checks its caller, and encodes the response."""

import time

from kvbench.ops.errors import ErrorCode
from kvbench.ops.store_errors import StoreError
from kvbench.store.auth import rules
from kvbench.store.auth.model import ROOT, TO_THE_END, Access, AuthState
from kvbench.store.auth.rules import AuthError
from kvbench.store.keyspace.auth_table import ANONYMOUS, BAD_TOKEN
from kvbench.store.server.protobuf_writer import content, contents, number, numbers, text
from kvbench.store.server.settings import MemberSettings
from kvbench.wire.etcd_methods import Method


def execute(settings: MemberSettings, caller: int, method: Method, request: bytes, state: AuthState) -> bytes:
    """Carry out a call on ``state``. Returns the response without its header. Raises AuthError, ValueError."""
    fields = contents(request)
    name = fields[1].decode()  # Every request that has fields starts with the name of a user or role.
    if state.enabled and method != Method.AUTHENTICATE:
        _authorize(state, caller, method, name)
    match method:
        case Method.AUTHENTICATE:
            return text(2, rules.log_in(state, name, fields[2], time.time_ns(), settings.token_ttl_s * 10**9))
        case Method.AUTH_STATUS:
            return number(2, state.enabled) + number(3, state.revision)
        case Method.USER_GET:
            return b"".join(text(2, role) for role in rules.get_user(state, name).roles)
        case Method.USER_LIST:
            return b"".join(text(2, user) for user in sorted(state.users))
        case Method.ROLE_GET:
            return _permissions(state, name)
        case Method.ROLE_LIST:
            return b"".join(text(2, role) for role in sorted(state.roles))
        case Method.AUTH_DISABLE if settings.root_password_file:
            raise AuthError("this member requires authentication: restart it without --root-password-file first")
    _change(state, method, name, fields)
    return b""


def _authorize(state: AuthState, caller: int, method: Method, name: str) -> None:
    """Anyone may ask for the status, and users may look up themselves and their roles. The rest needs root."""
    if caller == BAD_TOKEN:
        raise AuthError.of(StoreError.INVALID_AUTH_TOKEN)
    if method == Method.AUTH_STATUS:
        return
    user = next((user for user in state.users.values() if user.id == caller), None)
    if user is None:
        raise AuthError.of(StoreError.USER_EMPTY if caller == ANONYMOUS else StoreError.USER_NOT_FOUND)
    is_own_user = method == Method.USER_GET and state.users.get(name) is user
    is_own_role = method == Method.ROLE_GET and name in user.roles
    if not (ROOT in user.roles or is_own_user or is_own_role):
        raise AuthError.of(StoreError.PERMISSION_DENIED)


def _permissions(state: AuthState, name: str) -> bytes:
    role = rules.get_role(state, name)
    if name == ROOT:
        role = {(b"", TO_THE_END): Access.READWRITE}
    by_key = sorted(role.items(), key=lambda item: item[0][0])
    return b"".join(content(2, number(1, access) + content(2, key) + content(3, end)) for (key, end), access in by_key)


def _change(state: AuthState, method: Method, name: str, fields: dict[int, bytes]) -> None:
    match method:
        case Method.AUTH_ENABLE:
            rules.enable(state)
        case Method.AUTH_DISABLE:
            rules.disable(state)
        case Method.USER_ADD:
            no_password = numbers(fields[3], (1,))[1]
            rules.add_user(state, name, None if no_password else _password(fields[2], fields[4]))
        case Method.USER_DELETE:
            rules.delete_user(state, name)
        case Method.USER_CHANGE_PASSWORD:
            rules.change_password(state, name, _password(fields[2], fields[3]))
        case Method.USER_GRANT_ROLE:
            rules.grant_role(state, name, fields[2].decode())
        case Method.USER_REVOKE_ROLE:
            rules.revoke_role(state, name, fields[2].decode())
        case Method.ROLE_ADD:
            rules.add_role(state, name)
        case Method.ROLE_DELETE:
            rules.delete_role(state, name)
        case Method.ROLE_GRANT_PERMISSION:
            if 2 not in fields:
                raise AuthError("etcdserver: permission not given", ErrorCode.INVALID_ARGUMENT)
            permission, access = contents(fields[2]), Access(numbers(fields[2], (1,))[1])
            rules.grant_permission(state, name, permission[2], permission[3], access)
        case Method.ROLE_REVOKE_PERMISSION:
            rules.revoke_permission(state, name, fields[2], fields[3])


def _password(plain: bytes, hashed: bytes) -> bytes:
    if hashed:
        raise AuthError("hashedPassword is not supported: send the password itself", ErrorCode.UNIMPLEMENTED)
    return plain
