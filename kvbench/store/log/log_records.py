"""The log's form on disk, its state in memory, and what can be wrong with either.

A *segment* is a file of zeros that fills with records, each a RECORD and its payload, padded to a multiple of 8 bytes
(at least one byte of padding, which is never zero). The first record of a segment is its SEGMENT_HEADER. A record never
spans segments: the rest of a segment stays zeros.

A *position* counts bytes through all segments, as if they were one file, from the first segment's begin: a segment's
begin plus the offset in it. Positions only grow, also when entries are replaced by others of lower index.
"""

from enum import IntEnum
from typing import NamedTuple, TypedDict

import numpy as np

from kvbench.jit import bundle
from kvbench.jit.records import Buffer, Int64, Table, UInt32, dtype_of, new_table

FORMAT = 1
"""Version of everything in a member's folder. A higher one is refused."""
SECTOR_BYTES = 512
"""What a disk writes as a whole: after a loss of power a sector is as it was before or as it was to be."""
ALIGNMENT = 8
PAD = 0xA5
SPARSE = 1 << 31
"""Bit of ``RECORD.bytes``: some whole sector within the record has no more than one bit set, so that finding it all
zeros does not show that it was never written."""
PAYLOAD_BYTES_MAX = SPARSE - 1


class RecordHeader(TypedDict):
    """Header of a record. Both checksums are CRC32C, and together they cover every byte.

    ``checksum`` is seeded with the segment's seed (``record.segment_seed``) and the offset, so bytes that look like a
    record but were not written here as one do not pass. ``content_checksum`` chains: a record fits behind one record
    only. ``unsynced`` tells recovery what must be whole: all that was durable when a later record was made.
    """

    checksum: UInt32  # of the rest of this header; its seed says where in which log it belongs
    content_checksum: UInt32  # of payload and padding; seed: the checksum of the record before
    bytes: UInt32  # of the payload; SPARSE
    unsynced: UInt32  # how much of the log before it was not known to be durable, in units of 8 bytes
    index: Int64  # 0: a segment's header
    term: Int64


RECORD = dtype_of(RecordHeader)
RECORD_BYTES = 32


class SegmentHeader(TypedDict):
    """Payload of a segment's first record, whose content checksum is seeded with 0."""

    format: UInt32
    previous_checksum: UInt32  # of the last record of the segment before
    cluster: Int64
    member: Int64
    number: Int64
    first_index: Int64  # of the entry that was to come next
    begin: Int64  # position of the segment's first byte
    segment_bytes: Int64  # size of the file
    base_term: Int64  # not 0: the log begins anew here, behind a snapshot whose last entry had this term


SEGMENT_HEADER = dtype_of(SegmentHeader)
SEGMENT_HEADER_BYTES = 64
SEGMENT_START = 104
"""Offset of a segment's first entry: RECORD, SEGMENT_HEADER, padding."""


class LogCode(IntEnum):
    """Why an entry cannot be added or found."""

    NO_ROOM = -1200
    """Memory is full of entries that are not durable or not released, or a table is full."""
    NOT_IN_MEMORY = -1201
    """The entry is on disk only: ``find_on_disk``."""
    COMPACTED = -1202
    """The entry is older than the log."""
    NO_ENTRY = -1203
    """There is no such entry (yet)."""
    OUT_OF_ORDER = -1204
    """Not the index behind the last one."""


NO_ROOM, NOT_IN_MEMORY, COMPACTED, NO_ENTRY, OUT_OF_ORDER = (int(code) for code in LogCode)


class LogDamage(IntEnum):
    """What is wrong with bytes from a disk."""

    BLANK = -1220
    """No damage yet: a header of zeros, where a record could be. What is behind decides."""
    INCOMPLETE = -1221
    """The file ends within the record."""
    BAD_HEADER = -1222
    """A record's header does not fit its checksum."""
    BAD_CONTENT = -1223
    """A record's payload does not fit its checksum, or the record does not fit behind the one before."""
    TORN = -1224
    """Not whole, as an unfinished write leaves it, and nothing shows that it was ever durable: may be cut off."""
    DURABLE_TORN = -1225
    """Not whole, as an unfinished write would leave it, but it had been durable."""
    STRAY_BITS = -1226
    """Zeros where the log ends, and behind them bits that no unfinished write of records leaves there."""
    BAD_INDEX = -1227
    """A whole record with an index that cannot follow."""
    FOREIGN = -1228
    """It belongs to another cluster or another member."""
    NEWER_FORMAT = -1229
    """Written by a later version of this program."""
    WRONG_NUMBER = -1230
    """A segment under another one's name."""
    BROKEN_CHAIN = -1231
    """A segment that does not begin where the one before ends: something between them is missing."""
    GAP = -1232
    """Entries are missing between the snapshot and the log."""
    BAD_LENGTH = -1233
    """A file of a size that it is never given."""
    LOST_END = -1234
    """A log that ends, as if it had never been longer, before what its mark knows to have been durable."""


(
    BLANK,
    INCOMPLETE,
    BAD_HEADER,
    BAD_CONTENT,
    TORN,
    DURABLE_TORN,
    STRAY_BITS,
    BAD_INDEX,
    FOREIGN,
    NEWER_FORMAT,
    WRONG_NUMBER,
    BROKEN_CHAIN,
    GAP,
    BAD_LENGTH,
    LOST_END,
) = (int(code) for code in LogDamage)


class EntryPlace(TypedDict):
    """An entry in memory: its record's position, and its payload's length."""

    position: Int64
    bytes: Int64
    term: Int64


class Segment(TypedDict):
    """A segment; segment n lies at n % capacity."""

    begin: Int64  # position of the file's first byte
    end: Int64  # position behind its last record; of the newest segment: see LOG.position
    bytes: Int64  # size of the file
    first_index: Int64  # of the entry that was to come when it began
    seed: Int64


class Landmark(TypedDict):
    """Where on disk an entry's record is. The first entry of each segment has one, and one every ``landmark_bytes``."""

    index: Int64
    number: Int64  # segment
    offset: Int64
    previous_checksum: Int64  # of the record before, which seeds this one's content checksum


class LogState(TypedDict):
    """Everything about a log that has one value.

    Its positions count bytes from the first segment's beginning: ``synced`` <= ``handed`` <= ``position``. The ring
    holds the last ``ring_bytes`` before ``position``, of which those from append.oldest_kept on are still needed.
    """

    cluster: Int64
    member: Int64
    segment_bytes: Int64  # of new segments
    ring_bytes: Int64
    record_bytes_max: Int64
    landmark_bytes: Int64
    first_index: Int64  # of the oldest entry that the log has (last_index + 1: none)
    last_index: Int64
    last_term: Int64
    memory_first: Int64  # entries memory_first .. last_index are in memory
    released: Int64  # entries up to this index may leave memory once they are durable
    durable_index: Int64  # the last entry that, with all before it, is durable
    durable_term: Int64
    position: Int64  # where the next record goes
    handed: Int64  # ``next_write`` gave out everything before
    synced: Int64  # everything before is durable
    checksum: Int64  # of the last record
    lap_end: Int64  # end of the last record that reaches the end of the ring
    segment_number: Int64  # the newest segment, 0: none yet
    segment_first: Int64  # the oldest segment
    handed_number: Int64  # the segment that ``handed`` is in
    ready_number: Int64  # files up to this number exist
    asked_number: Int64  # files up to this number were asked for
    landmark_first: Int64  # counts; landmark k lies at k % capacity
    landmark_end: Int64
    # what ``next_write`` found
    write_number: Int64  # segment
    write_offset: Int64
    write_at: Int64  # in the ring
    write_end: Int64  # position behind it: what to tell ``synced``
    # what ``payload_of``, ``find_on_disk`` found
    found_at: Int64  # the payload in the ring
    found_bytes: Int64
    found_term: Int64
    found_number: Int64
    found_offset: Int64
    found_checksum: Int64
    # what ``read_record`` read
    record_index: Int64  # 0: a segment's header
    record_term: Int64
    record_at: Int64  # the payload in the buffer given
    record_bytes: Int64
    record_sparse: Int64  # 1: SPARSE
    record_checksum: Int64
    record_unsynced: Int64  # how many bytes before it were not known to be durable when it was made
    # recovery
    snapshot_index: Int64
    snapshot_term: Int64
    snapshot_met: Int64  # the term of the log's entry ``snapshot_index``, 0: not met


@bundle
class Log(NamedTuple):
    """A member's log."""

    state: Table[LogState]
    """One row"""
    ring: Buffer
    """uint8[ring_bytes + record_bytes_max]: the record at position p lies at p % ring_bytes, in one piece."""
    places: Table[EntryPlace]
    """n rows: entry i lies at i % n"""
    segments: Table[Segment]
    landmarks: Table[Landmark]
    scratch: Buffer
    """uint8[64]"""


def new_log(
    cluster: int,
    member: int,
    *,
    segment_bytes: int = 64 << 20,
    ring_bytes: int = 32 << 20,
    payload_bytes_max: int = 2 << 20,
    entries: int = 1 << 18,
    segments: int = 1 << 13,
    landmarks: int = 1 << 20,
    landmark_bytes: int = 64 << 10,
) -> Log:
    """An empty log, its memory untouched, for the ids of a cluster and a member; then begin a recovery, or ``begin``.

    ``segment_bytes``: size of a file, a multiple of 512. ``ring_bytes``: how much of the log's end is kept in memory,
    a multiple of 8. ``entries``, ``segments``, ``landmarks``: how many of each there may be (of entries: in memory).
    Raises ValueError when a record of ``payload_bytes_max`` would not fit.
    """
    record_bytes_max = (RECORD_BYTES + payload_bytes_max + ALIGNMENT) & -ALIGNMENT
    if segment_bytes % SECTOR_BYTES or not SEGMENT_START + record_bytes_max <= segment_bytes <= 1 << 31:
        raise ValueError(f"segments of {segment_bytes} bytes, which must be a multiple of 512, hold no largest record")
    if ring_bytes % ALIGNMENT or ring_bytes < SEGMENT_START + 2 * record_bytes_max:
        raise ValueError(f"{ring_bytes} bytes of memory, which must be a multiple of 8, hold no two largest records")
    state = new_table(LogState, 1)
    state["cluster"], state["member"] = cluster, member
    state["segment_bytes"], state["ring_bytes"] = segment_bytes, ring_bytes
    state["record_bytes_max"], state["landmark_bytes"] = record_bytes_max, landmark_bytes
    ring = np.zeros(ring_bytes + record_bytes_max, np.uint8)
    return Log(
        state,
        ring,
        new_table(EntryPlace, entries),
        new_table(Segment, segments),
        new_table(Landmark, landmarks),
        np.zeros(64, np.uint8),
    )
