"""Finds the authentication token in a call's metadata."""

import numpy as np

from kvbench.grpc_server.grpc_records import TOKEN_BYTES_MAX, Call
from kvbench.jit import kernel
from kvbench.jit.records import Buffer
from kvbench.rt.buffer import copy, equal
from kvbench.wire.hpack import HeaderList

_TOKEN, _AUTHORIZATION, _BEARER = (np.frombuffer(text, np.uint8) for text in (b"token", b"authorization", b"Bearer "))


@kernel
def find_token(headers: HeaderList, count: int) -> int:
    """Index of the header ``token``, or else of ``authorization``, among the ``count`` just decoded; -1: neither."""
    found = -1
    for i in range(count):
        at, size = int(headers["fields"][i]["at"]), int(headers["fields"][i]["name_bytes"])
        if _matches(headers, at, size, _TOKEN):
            return i
        if found < 0 and _matches(headers, at, size, _AUTHORIZATION):
            found = i
    return found


@kernel
def keep_token(call: Call, headers: HeaderList, count: int) -> None:
    """Copy the token into the call. The headers must have one."""
    field = headers["fields"][find_token(headers, count)]
    at, size = int(field["at"]) + int(field["name_bytes"]), int(field["value_bytes"])
    if _matches(headers, at, min(size, len(_BEARER)), _BEARER):
        at, size = at + len(_BEARER), size - len(_BEARER)
    call["token_bytes"] = size
    copy(call["token"], 0, headers["text"], at, min(size, TOKEN_BYTES_MAX))


@kernel
def _matches(headers: HeaderList, at: int, size: int, text: Buffer) -> bool:
    return size == len(text) and equal(headers["text"], at, text, 0, size)
