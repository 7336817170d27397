"""Users, roles and tokens, as they are replicated."""

from dataclasses import dataclass, field
from enum import IntEnum
from typing import NamedTuple

ROOT = "root"
"""The name of the administrator, and of the role that may do everything."""
TO_THE_END = b"\0"
"""As a range end: all keys from the first one on."""


class Access(IntEnum):
    """etcd's Permission.Type."""

    READ = 0
    WRITE = 1
    READWRITE = 2


class Token(NamedTuple):
    """Proof of a login."""

    expires_ns: int
    text: str


@dataclass
class User:
    """A user. Log entries and tokens refer to it by ``id``."""

    id: int
    password_hash: str
    """Empty for a user who logs in by certificate only."""
    roles: list[str] = field(default_factory=list)
    tokens: list[Token] = field(default_factory=list)
    """Newest first."""


Role = dict[tuple[bytes, bytes], Access]
"""Permissions by key and range end."""


@dataclass
class AuthState:
    """Everything that the Auth service keeps."""

    version: int = 0
    """Counts all changes, new tokens included."""
    revision: int = 1
    """etcd's auth revision: counts changes of users and roles."""
    enabled: bool = False
    last_id: int = 0
    users: dict[str, User] = field(default_factory=dict)
    roles: dict[str, Role] = field(default_factory=dict)
