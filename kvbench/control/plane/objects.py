"""A pod's object as kernels write and read it: JSON in three lines.

The first holds what changes, at fixed places: when the pod was created, its phase, its node. The second is what equal
pods share, their requests among it; the third the pod's name, and letters up to its size.
"""

from typing import Any

import numpy as np

from kvbench.control.plane.plane_records import Plane
from kvbench.jit import kernel
from kvbench.jit.records import Buffer, Numbers
from kvbench.rt.buffer import copy, equal, fill
from kvbench.rt.hash import hash_bytes
from kvbench.rt.rng import mix

BEGINNING = b'{"createdNs":"'
DIGITS = 19
STATUS = b'","status":{"phase":"'
PHASES = (b'Pending"', b'Running"', b'Failed" ', b'Unknown"')
"""Of one length, so that what follows keeps its place."""
SPEC = b'},"spec":{"nodeName":"'
NAME, REST, ENDING = b'"name":"', b'","annotations":{"filler":"', b'"}},"kind":"Pod","apiVersion":"v1"}'

PHASE_AT = len(BEGINNING) + DIGITS + len(STATUS)
NODE_AT = PHASE_AT + len(PHASES[0]) + len(SPEC)
TAIL_BYTES = len(NAME) + len(REST) + len(ENDING)
"""Of the third line, without name and filler."""
PENDING, RUNNING, FAILED, UNKNOWN = 0, 1, 2, 3
"""UNKNOWN: marked for deletion, while its node does not answer."""
QUOTE, COMMA, BLANK, NEWLINE, SLASH, DOT = 34, 44, 32, 10, 47, 46
LINE_BYTES_MAX = 1 << 16

_PHASES = np.frombuffer(b"".join(PHASES), np.uint8)
_BEGINNING, _SPEC = np.frombuffer(BEGINNING, np.uint8), np.frombuffer(SPEC, np.uint8)
_NAME, _REST, _ENDING = (np.frombuffer(part, np.uint8) for part in (NAME, REST, ENDING))
_BEGINNING_BYTES, _SPEC_BYTES, _PHASE_BYTES = len(BEGINNING), len(SPEC), len(PHASES[0])
_NAME_BYTES, _REST_BYTES, _ENDING_BYTES = len(NAME), len(REST), len(ENDING)
FILLER_PLACES = 1 << 16


def head(node_bytes: int) -> bytes:
    """The first line of a new pod, with room for a node's name of so many bytes."""
    return BEGINNING + b"0" * DIGITS + STATUS + PHASES[PENDING] + SPEC + b'",' + b" " * node_bytes + b"\n"


@kernel
def write_fixed(buf: Buffer, at: int, value: int, digits: int) -> int:
    """A number with leading zeros. Returns the position behind it."""
    for place in range(at + digits - 1, at - 1, -1):
        buf[place] = 48 + value % 10
        value //= 10
    return at + digits


@kernel
def write_number(buf: Buffer, at: int, value: int) -> int:
    """A number as it is. Returns the position behind it."""
    digits, rest = 1, value // 10
    while rest > 0:
        digits += 1
        rest //= 10
    return write_fixed(buf, at, value, digits)


@kernel
def read_fixed(buf: Buffer, at: int, digits: int) -> int:
    """A number of so many digits, -1 when it is none."""
    value = 0
    for place in range(at, at + digits):
        digit = int(buf[place]) - 48
        if digit < 0 or digit > 9:
            return -1
        value = value * 10 + digit
    return value


@kernel
def find_byte(buf: Buffer, at: int, end: int, byte: int) -> int:
    """Where a byte is first, ``end`` when it is nowhere."""
    while at < end and buf[at] != byte:
        at += 1
    return at


@kernel
def is_pod(buf: Buffer, at: int, size: int) -> bool:
    """Whether an object is a pod as this module writes it."""
    if size < NODE_AT + TAIL_BYTES or not equal(buf, at, _BEGINNING, 0, _BEGINNING_BYTES):
        return False
    return equal(buf, at + NODE_AT - _SPEC_BYTES, _SPEC, 0, _SPEC_BYTES)


@kernel
def created_ns(buf: Buffer, at: int) -> int:
    """When the pod was created."""
    return read_fixed(buf, at + _BEGINNING_BYTES, DIGITS)


@kernel
def has_failed(buf: Buffer, at: int) -> bool:
    """Whether the pod's phase is Failed."""
    return bool(buf[at + PHASE_AT] == 70)


@kernel
def is_marked(buf: Buffer, at: int) -> bool:
    """Whether the pod is to be deleted, and its node does not answer."""
    return bool(buf[at + PHASE_AT] == 85)


@kernel
def set_phase(buf: Buffer, at: int, phase: int) -> None:
    """Change the pod's phase."""
    copy(buf, at + PHASE_AT, _PHASES, phase * _PHASE_BYTES, _PHASE_BYTES)


@kernel
def node_name_bytes(buf: Buffer, at: int, size: int) -> int:
    """Length of the name of the pod's node, which begins at NODE_AT; 0: it has none."""
    begin = at + NODE_AT
    return find_byte(buf, begin, at + size, QUOTE) - begin


@kernel
def set_node(buf: Buffer, at: int, size: int, names: Buffer, name_at: int, name_bytes: int) -> bool:
    """Bind the pod. Returns False when the first line has no room for the name."""
    begin = at + NODE_AT
    end = find_byte(buf, begin, at + size, NEWLINE)
    if begin + name_bytes + 2 > end or end == at + size:
        return False
    copy(buf, begin, names, name_at, name_bytes)
    buf[begin + name_bytes] = QUOTE
    buf[begin + name_bytes + 1] = COMMA
    fill(buf, begin + name_bytes + 2, end - begin - name_bytes - 2, BLANK)
    return True


@kernel
def kind_hash(buf: Buffer, at: int, size: int) -> int:
    """The hash of the second line: equal pods have the same. -1: there is none."""
    end = at + size
    begin = find_byte(buf, at + NODE_AT, end, NEWLINE) + 1
    line_end = find_byte(buf, begin, min(end, begin + LINE_BYTES_MAX), NEWLINE)
    if line_end >= end:
        return -1
    return hash_bytes(buf, begin, line_end - begin, 0)


@kernel
def look_up(index: Numbers, hashed: int) -> int:
    """What a table says of a hash, -1: nothing. ``index`` has pairs of a hash and a number + 1, and free places."""
    places = len(index) // 2
    place = hashed & (places - 1)
    while index[2 * place + 1] != 0:
        if index[2 * place] == hashed:
            return int(index[2 * place + 1] - 1)
        place = (place + 1) & (places - 1)
    return -1


def new_index(hashes: list[int]) -> Any:
    """A table for ``look_up``: by hash, its position in the list."""
    places = 1 << (2 * len(hashes) + 2).bit_length()
    index = np.zeros(2 * places, np.int64)
    for number, hashed in enumerate(hashes):
        place = hashed & (places - 1)
        while index[2 * place + 1]:
            place = (place + 1) & (places - 1)
        index[2 * place], index[2 * place + 1] = hashed, number + 1
    return index


@kernel
def name_at(buf: Buffer, key_at: int, key_bytes: int) -> int:
    """Where the name in a key begins."""
    at = key_at + key_bytes
    while buf[at - 1] != SLASH:
        at -= 1
    return at


@kernel
def compose(plane: Plane, buffer: int, key_bytes: int, spec: int, now: int) -> int:
    """Write the object of a new pod whose key lies in the buffer. Returns its length."""
    phase, arena, texts = plane.phase[0], plane.arena, plane.texts
    key_at = buffer * int(phase["buffer_bytes"])
    begin = key_at + int(phase["key_room"])
    at = begin + int(phase["head_bytes"])
    copy(arena, begin, texts, 0, int(phase["head_bytes"]))
    write_fixed(arena, begin + _BEGINNING_BYTES, now, DIGITS)
    kind = plane.specs[spec]
    copy(arena, at, texts, int(kind["text_at"]), int(kind["text_bytes"]))
    at += int(kind["text_bytes"])
    copy(arena, at, _NAME, 0, _NAME_BYTES)
    at += _NAME_BYTES
    name = name_at(arena, key_at, key_bytes)
    size = key_at + key_bytes - name
    copy(arena, at, arena, name, size)
    at += size
    copy(arena, at, _REST, 0, _REST_BYTES)
    at += _REST_BYTES
    rest = max(begin + int(phase["object_bytes"]) - _ENDING_BYTES - at, 0)
    copy(arena, at, plane.filler, mix(int(phase["seed"]), now) & (FILLER_PLACES - 1), rest)
    at += rest
    copy(arena, at, _ENDING, 0, _ENDING_BYTES)
    return at + _ENDING_BYTES - begin


def filler(size: int, seed: int) -> Any:
    """Random letters, from any of the first FILLER_PLACES of which ``size`` can be taken."""
    letters = np.frombuffer(b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+-", np.uint8)
    drawn: Any = np.random.default_rng(seed).integers(0, len(letters), FILLER_PLACES + size)
    return letters[drawn]
