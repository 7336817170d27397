"""Password hashes, by scrypt (RFC 7914)."""

import hashlib
import hmac
import secrets

COST = 1 << 14
"""scrypt's N: 16 MiB and some tens of milliseconds. Each hash records its own, so this can be raised."""


def hash_password(password: bytes) -> str:
    """A salted hash to store."""
    return _derive(password, COST, secrets.token_hex(16))


def verify_password(password: bytes, stored: str) -> bool:
    """Whether ``stored`` is a hash of this password."""
    _, cost, salt, _ = stored.split("$")
    return hmac.compare_digest(_derive(password, int(cost), salt), stored)


def _derive(password: bytes, cost: int, salt: str) -> str:
    key = hashlib.scrypt(password, salt=bytes.fromhex(salt), n=cost, r=8, p=1, maxmem=2048 * cost, dklen=32)
    return f"scrypt${cost}${salt}${key.hex()}"
