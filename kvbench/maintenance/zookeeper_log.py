"""ZooKeeper's transaction log files, as far as backup and restore need them.

A file is a header and then records: an Adler-32, a length, the transaction, and an end marker. The rest of the file is
preallocated zeros.
"""

import struct
import time
import zlib
from pathlib import Path

FILE_HEADER = struct.pack(">4siq", b"ZKLG", 2, 0)
RECORD_HEADER = struct.Struct(">qi")
"""Checksum and length."""
TRANSACTION_HEADER = struct.Struct(">qiqqi")
"""Session, the client's request number, zxid, time in ms, type."""
END_OF_RECORD = b"B"
FAILED_REQUEST, NO_NODE = -1, -101


def first_zxid(path: Path) -> int:
    """The zxid in the name of a log or snapshot file."""
    return int(path.suffix[1:], 16)


def copy_log(source: Path, destination: Path) -> int:
    """Copy the complete records of a log that may still grow. Returns the last zxid; with none, 0 and no file."""
    zxid = 0
    with source.open("rb") as log, destination.open("wb") as copy:
        copy.write(log.read(len(FILE_HEADER)))
        while len(header := log.read(RECORD_HEADER.size)) == RECORD_HEADER.size:
            checksum, length = RECORD_HEADER.unpack(header)
            if length < TRANSACTION_HEADER.size:
                break
            transaction = log.read(length)
            if log.read(1) != END_OF_RECORD or zlib.adler32(transaction) != checksum:
                break
            copy.write(header + transaction + END_OF_RECORD)
            zxid = TRANSACTION_HEADER.unpack_from(transaction)[2]
    if not zxid:
        destination.unlink()
    return zxid


def write_no_op(folder: Path, zxid: int) -> None:
    """Add a log whose only record is a failed request. It changes no data, and the server continues from its zxid."""
    header = TRANSACTION_HEADER.pack(0, 0, zxid, time.time_ns() // 1_000_000, FAILED_REQUEST)
    transaction = header + struct.pack(">i", NO_NODE)
    record = RECORD_HEADER.pack(zlib.adler32(transaction), len(transaction)) + transaction + END_OF_RECORD
    (folder / f"log.{zxid:x}").write_bytes(FILE_HEADER + record)
