"""Reads the Raft entries in etcd's write-ahead log.

A segment is a sequence of frames: an 8-byte length, a protobuf record, and padding to 8 bytes. Each record carries the
CRC-32C of all record data so far.
"""

import re
from collections import deque
from collections.abc import Callable, Iterator
from itertools import pairwise
from pathlib import Path

import google_crc32c
from google.protobuf.message import DecodeError

from kvbench.config.source import ConfigError
from kvbench.record.messages import Entry, HardState, WalRecord

SEGMENT_NAME = re.compile(r"[0-9a-f]{16}-[0-9a-f]{16}\.wal")
METADATA, ENTRY, STATE, CRC, SNAPSHOT = range(1, 6)
NORMAL_ENTRY = 0
LENGTH_BYTES, SECTOR_BYTES = 8, 512
SIZE_MASK = (1 << 56) - 1
RECORD_HEADER = re.compile(rb"\x08[\x01-\x05]\x10[\x80-\xff]{0,4}[\x00-\x7f]\x1a([\x80-\xff]{0,4}[\x01-\x7f])")
"""A record's type, its checksum and, in the group, the size of its data as a varint."""
VERSIONS = "kvbench reads the logs of etcd 3.4 to 3.7"


def find_segments(path: Path) -> list[Path]:
    """The segments in a data folder, its ``member`` folder or a WAL folder; or the one given. Raises ConfigError."""
    if path.is_file():
        return [path]
    for folder in (path, path / "wal", path / "member" / "wal"):
        found = (
            sorted(file for file in folder.iterdir() if SEGMENT_NAME.fullmatch(file.name)) if folder.is_dir() else []
        )
        for earlier, later in pairwise(found):
            if int(later.name[:16], 16) != int(earlier.name[:16], 16) + 1:
                raise ConfigError(f"{folder}: a segment is missing before {later.name}: copy the whole folder again")
        if found:
            return found
    raise ConfigError(
        f"{path} is not an etcd data folder: it has no member/wal/*.wal. Give etcd's --data-dir (often /var/lib/etcd),"
        " or its --wal-dir if it has one"
    )


def read_entries(segments: list[Path], notes: list[str], progress: Callable[[str], None]) -> Iterator[bytes]:
    """The payloads of the entries, without those that a later leader overwrote. Raises ConfigError or DecodeError."""
    uncommitted: deque[tuple[int, bytes]] = deque()
    last_index = 0
    for number, segment in enumerate(segments, 1):
        progress(f"reading {segment.name} ({number} of {len(segments)})")
        for record_type, data in _records(segment, number == len(segments), notes):
            if record_type == ENTRY:
                entry = Entry.FromString(data)
                if 0 < last_index < entry.index - 1:
                    missed = entry.index - 1 - last_index
                    notes.append(f"this member missed {missed:,} entries, so rates are too low: use another's log")
                last_index = entry.index
                while uncommitted and uncommitted[-1][0] >= entry.index:
                    uncommitted.pop()
                if entry.type == NORMAL_ENTRY and entry.data:
                    uncommitted.append((entry.index, entry.data))
            elif record_type == STATE:
                commit = HardState.FromString(data).commit
                while uncommitted and uncommitted[0][0] <= commit:
                    yield uncommitted.popleft()[1]
    # etcd does not sync the commit index, so the last entries are usually committed too.
    yield from (data for _, data in uncommitted)


def _records(segment: Path, is_last: bool, notes: list[str]) -> Iterator[tuple[int, bytes]]:
    content = _read_segment(segment)
    offset = crc = 0
    while length := int.from_bytes(content[offset : offset + LENGTH_BYTES], "little"):
        start = offset + LENGTH_BYTES
        end = start + (length & SIZE_MASK)
        try:
            record = WalRecord.FromString(content[start:end])
        except DecodeError:
            break
        crc = record.crc if record.type == CRC else google_crc32c.extend(crc, record.data)
        if end > len(content) or record.crc != crc:
            break
        if not METADATA <= record.type <= SNAPSHOT:
            raise ConfigError(f"{segment}: unknown record type {record.type} at byte {offset:,}; {VERSIONS}")
        yield record.type, record.data
        offset = end + ((length >> 56) & 7)
    rest = len(content[offset:].rstrip(b"\0"))
    if not rest:
        return
    if not is_last or not _is_torn(content, offset, length):
        raise ConfigError(f"{segment} is damaged at byte {offset:,}: copy it again, or use another member's log")
    notes.append(f"{segment.name} has a torn write at byte {offset:,}; the last {rest:,} bytes were ignored")


def _read_segment(segment: Path) -> bytes:
    with segment.open("rb") as file:
        if file.read(LENGTH_BYTES + 2)[LENGTH_BYTES:] != WalRecord(type=CRC).SerializeToString():
            raise ConfigError(
                f"{segment} is not an etcd log. If it is encrypted or compressed, decrypt or unpack it first; if it is"
                " a backup, use --backup"
            )
        file.seek(0)
        return file.read()


def _is_valid_length(content: bytes, start: int, length: int) -> bool:
    """Whether a frame's length agrees with its padding and, if that was written, with its record's header."""
    size = length & SIZE_MASK
    padding = -size % LENGTH_BYTES
    if start % LENGTH_BYTES or length >> 56 != (0x80 | padding if padding else 0):
        return False
    header = RECORD_HEADER.match(content, start)
    return not header or size == len(header[0]) + sum((byte & 0x7F) << 7 * at for at, byte in enumerate(header[1]))


def _is_torn(content: bytes, offset: int, length: int) -> bool:
    """Whether the frame at ``offset`` is cut off, or has a sector that was never written."""
    start = offset + LENGTH_BYTES
    end = start + (length & SIZE_MASK)
    if not length:
        return not any(content[offset : offset - offset % SECTOR_BYTES + SECTOR_BYTES])
    if not _is_valid_length(content, start, length):
        return not content[start:].rstrip(b"\0")  # The length itself may be cut off.
    if end > len(content):
        return True
    bounds = [start, *range(start - start % SECTOR_BYTES + SECTOR_BYTES, end, SECTOR_BYTES), end]
    return any(not any(content[first:last]) for first, last in pairwise(bounds))
