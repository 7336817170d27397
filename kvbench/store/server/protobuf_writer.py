"""Protocol Buffers' wire format in plain Python, so that a server need not load protobuf for a few calls."""

from collections import defaultdict
from collections.abc import Iterable, Iterator


def varint(value: int) -> bytes:
    """A varint; negative numbers as their 64 bits."""
    value &= (1 << 64) - 1
    out = bytearray()
    while value >= 128:
        out.append(value & 127 | 128)
        value >>= 7
    out.append(value)
    return bytes(out)


def number(field: int, value: int) -> bytes:
    """Field ``field`` as a number, nothing when it is 0."""
    return varint(field << 3) + varint(value) if value else b""


def content(field: int, value: bytes) -> bytes:
    """Field ``field`` as bytes, text or a message, written even when empty."""
    return varint(field << 3 | 2) + varint(len(value)) + value


def text(field: int, value: str) -> bytes:
    """Field ``field`` as text, nothing when it is empty."""
    return content(field, value.encode()) if value else b""


def signed(value: int) -> int:
    """An int64 of those that ``numbers`` gives as uint64."""
    return value - (1 << 64) if value >> 63 else value


def numbers(data: bytes, wanted: Iterable[int]) -> dict[int, int]:
    """The numbers in fields ``wanted`` of a message, 0 for those that are not there. Raises ValueError for damage."""
    found = dict.fromkeys(wanted, 0)
    for field, value in _fields(data):
        if field in found:
            if not isinstance(value, int):
                raise ValueError(f"field {field} is no number")
            found[field] = value
    return found


def contents(data: bytes) -> defaultdict[int, bytes]:
    """The fields of a message that are not numbers; absent ones read as empty. Raises ValueError for damage."""
    return defaultdict(bytes, {field: value for field, value in _fields(data) if isinstance(value, bytes)})


def _fields(data: bytes) -> Iterator[tuple[int, int | bytes]]:
    at = 0

    def read() -> int:
        nonlocal at
        value = shift = 0
        while True:
            if at >= len(data) or shift > 63:
                raise ValueError("a varint that does not end")
            byte = data[at]
            at += 1
            value |= (byte & 127) << shift
            if byte < 128:
                return value & (1 << 64) - 1
            shift += 7

    while at < len(data):
        tag = read()
        kind = tag & 7
        if tag < 8 or kind not in (0, 1, 2, 5):
            raise ValueError(f"no tag: {tag}")
        if kind == 0:
            yield tag >> 3, read()
            continue
        size = 8 if kind == 1 else 4 if kind == 5 else read()
        if size > len(data) - at:
            raise ValueError("a field beyond the message's end")
        yield tag >> 3, data[at : at + size]
        at += size
