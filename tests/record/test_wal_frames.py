"""Torn writes and corrupt lengths in the last segment of a log."""

from pathlib import Path

import google_crc32c
import pytest

from kvbench.config.source import ConfigError
from kvbench.record import wal
from kvbench.record.messages import Entry, WalRecord


def frames() -> list[bytes]:
    """The opening checksum and five entries, framed as etcd does."""
    records, crc = [WalRecord(type=wal.CRC).SerializeToString()], 0
    for index in range(1, 6):
        data = Entry(index=index, data=b"x" * 300).SerializeToString()
        crc = google_crc32c.extend(crc, data)
        records.append(WalRecord(type=wal.ENTRY, crc=crc, data=data).SerializeToString())
    return [frame(record) for record in records]


def frame(record: bytes) -> bytes:
    padding = -len(record) % 8
    return len(record).to_bytes(7, "little") + bytes([padding and 0x80 | padding]) + record + bytes(padding)


def read(path: Path, *parts: bytes) -> tuple[int, bool]:
    """The number of entries, and whether a torn write was noted."""
    path.write_bytes(b"".join(parts))
    notes: list[str] = []
    return len(list(wal.read_entries([path], notes, lambda _: None))), "torn write" in str(notes)


def test_a_corrupt_length_is_not_a_torn_write(tmp_path: Path) -> None:
    opening, first, second, *rest = frames()
    length = int.from_bytes(second[:8], "little")
    for wrong in (0, *(length ^ 1 << bit for bit in range(59))):
        with pytest.raises(ConfigError, match="damaged at byte"):
            read(tmp_path / str(wrong), opening, first, wrong.to_bytes(8, "little"), second[8:], *rest, bytes(8192))


def test_a_cut_or_an_unwritten_sector_is_a_torn_write(tmp_path: Path) -> None:
    opening, first, *rest = frames()
    head, tail = opening + first, b"".join(rest)
    for cut in range(1, 30):
        assert read(tmp_path / f"cut{cut}", head, tail[:cut]) == (1, True)
        assert read(tmp_path / f"zeros{cut}", head, tail[:cut], bytes(8192)) == (1, True)
    assert read(tmp_path / "hole", head.ljust(512, b"\0"), (head + tail)[512:]) == (1, True)
