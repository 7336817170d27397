"""etcd's token in a load thread. Python logs in (load/tokens.py); kernels send the token and report refusals."""

from typing import Annotated, TypedDict

import numpy as np

from kvbench.jit import kernel
from kvbench.jit.records import Buffer, Int64, Numbers
from kvbench.rt.buffer import copy
from kvbench.wire import hpack

TOKEN_BYTES_MAX = 2048
"""A JWT signed with RSA-4096 has about 800."""
_NAME = np.frombuffer(b"\x00\x05token", np.uint8)
"""HPACK: a literal field, not indexed, up to its value."""
_FIELD_BYTES_MAX = len(_NAME) + 3 + TOKEN_BYTES_MAX


class Token(TypedDict):
    """The current token and the one before it, so that Python never writes the one that a kernel is reading."""

    generation: Int64  # counts tokens; 0: there is no user. Written by Python
    refused: Int64  # the latest generation that a server refused. Written by kernels
    sizes: Annotated[Numbers, np.int64, 2]  # by generation % 2
    texts: Annotated[Buffer, np.uint8, 2 * TOKEN_BYTES_MAX]


def publish(token: Token, text: bytes) -> None:
    """Make ``text`` the token of all further calls."""
    side = (token["generation"] + 1) % 2
    token["texts"].reshape(2, -1)[side, : len(text)] = np.frombuffer(text, np.uint8)
    token["sizes"][side] = len(text)
    token["generation"] += 1


@kernel
def is_refused(token: Token) -> bool:
    """Whether requests have to wait for a new token."""
    return token["refused"] != 0 and token["refused"] == token["generation"]


@kernel
def refuse(token: Token, generation: int) -> None:
    """A call that carried the token of ``generation`` was refused."""
    token["refused"] = max(token["refused"], generation)


@kernel
def room_needed(token: Token) -> int:
    """Most bytes that ``write`` adds to a header block."""
    return 0 if token["generation"] == 0 else _FIELD_BYTES_MAX


@kernel
def write(token: Token, generation: int, buf: Buffer, at: int) -> int:
    """Append the token, if there is one, to a header block. Returns the block's end."""
    side = generation & 1
    if token["sizes"][side] == 0:
        return at
    copy(buf, at, _NAME, 0, len(_NAME))
    return hpack.write_string(buf, at + len(_NAME), token["texts"], side * TOKEN_BYTES_MAX, token["sizes"][side])
