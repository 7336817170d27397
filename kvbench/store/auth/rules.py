"""The operations of etcd's Auth service on an AuthState, with etcd's errors. They change the state in place."""

import secrets

from kvbench.ops.errors import ErrorCode
from kvbench.ops.store_errors import GRPC_STATUS, TEXT, StoreError
from kvbench.store.auth.model import ROOT, TO_THE_END, Access, AuthState, Role, Token, User
from kvbench.store.auth.passwords import hash_password, verify_password
from kvbench.store.keyspace.auth_table import ID_DIGITS, TOKEN_BYTES, TOKENS, USER_ID_MAX


class AuthError(Exception):
    """A refused call: its message and gRPC status."""

    def __init__(self, message: str, status: int = ErrorCode.FAILED_PRECONDITION) -> None:
        super().__init__(message)
        self.status = status

    @classmethod
    def of(cls, code: int) -> "AuthError":
        """The error for a StoreError."""
        return cls(TEXT[code], GRPC_STATUS[code])


def _invalid_management() -> AuthError:
    return AuthError("etcdserver: invalid auth management", ErrorCode.INVALID_ARGUMENT)


def get_user(state: AuthState, name: str) -> User:
    """An existing user."""
    if name not in state.users:
        raise AuthError.of(StoreError.USER_NOT_FOUND)
    return state.users[name]


def get_role(state: AuthState, name: str) -> Role:
    """An existing role."""
    if name not in state.roles:
        raise AuthError("etcdserver: role name not found")
    return state.roles[name]


def enable(state: AuthState) -> None:
    """Require a user for every request."""
    if ROOT not in state.users:
        raise AuthError("etcdserver: root user does not exist")
    if ROOT not in state.users[ROOT].roles:
        raise AuthError("etcdserver: root user does not have root role")
    state.enabled = True


def disable(state: AuthState) -> None:
    """Allow every request, and revoke all tokens."""
    if state.enabled:
        state.enabled = False
        state.revision += 1
        for user in state.users.values():
            user.tokens = []


def bootstrap(state: AuthState, root_password: bytes) -> None:
    """Enable authentication with this password for root, unless it is enabled already."""
    if not state.enabled:
        state.users.pop(ROOT, None)
        add_user(state, ROOT, root_password)
        grant_role(state, ROOT, ROOT)
        enable(state)


def log_in(state: AuthState, name: str, password: bytes, now_ns: int, ttl_ns: int) -> str:
    """A token that is valid for at least ``ttl_ns``, and at most twice as long.

    A user's logins share a token, so most of them write nothing and the table does not grow with their number.
    """
    if not state.enabled:
        raise AuthError.of(StoreError.AUTH_NOT_ENABLED)
    user = state.users.get(name)
    if user and not user.password_hash:
        raise AuthError("auth: authentication failed, password was given for no password user", ErrorCode.UNKNOWN)
    if not user or not verify_password(password, user.password_hash):
        raise AuthError("etcdserver: authentication failed, invalid user ID or password", ErrorCode.INVALID_ARGUMENT)
    if not user.tokens or user.tokens[0].expires_ns < now_ns + ttl_ns:
        text = f"{user.id:0{ID_DIGITS}}.{secrets.token_hex()}"[:TOKEN_BYTES]
        user.tokens = [Token(now_ns + 2 * ttl_ns, text), *user.tokens][:TOKENS]
    return user.tokens[0].text


def add_user(state: AuthState, name: str, password: bytes | None) -> None:
    """Add a user; without a password, one who logs in by certificate only."""
    if not name:
        raise AuthError.of(StoreError.USER_EMPTY)
    if name in state.users:
        raise AuthError("etcdserver: user name already exists")
    # Ids go round, so that the open streams of a deleted user do not become those of the next one.
    taken = {user.id for user in state.users.values()} | {state.last_id}
    while state.last_id in taken:
        state.last_id = state.last_id % USER_ID_MAX + 1
    state.users[name] = User(state.last_id, "" if password is None else hash_password(password))
    state.revision += 1


def delete_user(state: AuthState, name: str) -> None:
    """Delete a user."""
    if state.enabled and name == ROOT:
        raise _invalid_management()
    get_user(state, name)
    del state.users[name]
    state.revision += 1


def change_password(state: AuthState, name: str, password: bytes) -> None:
    """Set a password and revoke the user's tokens. As in etcd, an empty password matches no login."""
    user = get_user(state, name)
    if user.password_hash:
        user.password_hash = hash_password(password or secrets.token_bytes())
    user.tokens = []
    state.revision += 1


def grant_role(state: AuthState, name: str, role: str) -> None:
    """Give a user a role. The root role need not have been added."""
    user = get_user(state, name)
    if role != ROOT:
        get_role(state, role)
    if role not in user.roles:
        user.roles = sorted([*user.roles, role])
        state.revision += 1


def revoke_role(state: AuthState, name: str, role: str) -> None:
    """Take a role from a user."""
    if state.enabled and name == role == ROOT:
        raise _invalid_management()
    user = get_user(state, name)
    if role not in user.roles:
        raise AuthError("etcdserver: role is not granted to the user")
    user.roles.remove(role)
    state.revision += 1


def add_role(state: AuthState, name: str) -> None:
    """Add a role without permissions."""
    if not name:
        raise AuthError("etcdserver: role name is empty", ErrorCode.INVALID_ARGUMENT)
    if name in state.roles:
        raise AuthError("etcdserver: role name already exists")
    state.roles[name] = {}
    state.revision += 1


def delete_role(state: AuthState, name: str) -> None:
    """Delete a role and take it from its users."""
    if state.enabled and name == ROOT:
        raise _invalid_management()
    get_role(state, name)
    del state.roles[name]
    for user in state.users.values():
        user.roles = [role for role in user.roles if role != name]
    state.revision += 1


def grant_permission(state: AuthState, role: str, key: bytes, end: bytes, access: Access) -> None:
    """Set a role's access to a key or range."""
    if not key or (end not in (b"", TO_THE_END) and end <= key):
        raise _invalid_management()
    get_role(state, role)[key, end] = access
    state.revision += 1


def revoke_permission(state: AuthState, role: str, key: bytes, end: bytes) -> None:
    """Remove the permission that was granted for exactly this key or range."""
    if get_role(state, role).pop((key, end), None) is None:
        raise AuthError("etcdserver: permission is not granted to the role")
    state.revision += 1
