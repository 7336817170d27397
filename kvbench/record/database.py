"""Reads the key revisions in etcd's bbolt database: a backup, or member/snap/db."""

import hashlib
import os
import struct
from collections.abc import Iterator
from pathlib import Path
from typing import BinaryIO

from google.protobuf.message import DecodeError

from kvbench.config.source import ConfigError
from kvbench.maintenance.snapshots import is_copied_database, is_etcd_snapshot
from kvbench.wire.proto.messages import KeyValue

PAGE = struct.Struct("<QHHI")  # id, flags, elements, overflow pages
META = struct.Struct("<4xII4xQ24xQ")  # format, page size, root page, transaction
BRANCH = struct.Struct("<8xQ")  # child page
LEAF = struct.Struct("<4xIII")  # offset from the element, key size, value size
BUCKET = struct.Struct("<Q8x")  # root page; 0: the page follows inline
BRANCH_PAGE, LEAF_PAGE = 1, 2
FORMAT = 2
HASH_BYTES = 32


def read_revisions(path: Path) -> Iterator[KeyValue]:
    """Every revision that is not compacted, oldest first. A deletion has version 0. Raises ConfigError."""
    if not is_etcd_snapshot(path):
        raise ConfigError(
            f"{path} is not an etcd backup. Save one with `etcdctl snapshot save`; if it is encrypted or compressed,"
            " decrypt or unpack it first"
        )
    try:
        with path.open("rb") as file:
            if not is_copied_database(path):
                _verify(file, path.stat().st_size)
            for revision, value in _Bolt(file).bucket(b"key"):
                found = KeyValue.FromString(value)
                found.mod_revision = int.from_bytes(revision[:8], "big")
                yield found
    except (ValueError, KeyError, struct.error, DecodeError, RecursionError):
        raise ConfigError(f"{path} is damaged or incomplete, or changed while it was read: copy it again") from None


def _verify(file: BinaryIO, size: int) -> None:
    digest = hashlib.sha256()
    while block := file.read(min(1 << 20, size - HASH_BYTES - file.tell())):
        digest.update(block)
    if file.read() != digest.digest():
        raise ValueError("wrong SHA-256")


class _Bolt:
    """Walks the B+ trees of the newest transaction."""

    def __init__(self, file: BinaryIO) -> None:
        self._descriptor = file.fileno()
        self._size = os.fstat(self._descriptor).st_size
        self._visited: set[int] = set()
        version, self._page_bytes, _, _ = first = META.unpack(self._read(PAGE.size, META.size))
        if version != FORMAT:
            raise ConfigError(f"{file.name} has database format {version}; kvbench reads backups of etcd 3.4 to 3.7")
        second = META.unpack(self._read(self._page_bytes + PAGE.size, META.size))
        _, _, self._root, _ = max(first, second, key=lambda meta: meta[-1])

    def bucket(self, name: bytes) -> Iterator[tuple[bytes, bytes]]:
        """The keys and values of a top-level bucket, in order."""
        header = dict(self._items(self._page(self._root)))[name]
        (root,) = BUCKET.unpack_from(header)
        return self._items(self._page(root) if root else header[BUCKET.size :])

    def _read(self, offset: int, size: int) -> bytes:
        if offset + size > self._size:
            raise ValueError("beyond the end of the file")
        return os.pread(self._descriptor, size, offset)

    def _page(self, number: int) -> bytes:
        found, _, _, overflow = PAGE.unpack(self._read(number * self._page_bytes, PAGE.size))
        if found != number or number in self._visited:
            raise ValueError("not a tree")
        self._visited.add(number)
        return self._read(number * self._page_bytes, (1 + overflow) * self._page_bytes)

    def _items(self, page: bytes) -> Iterator[tuple[bytes, bytes]]:
        _, flags, count, _ = PAGE.unpack_from(page)
        if flags not in (BRANCH_PAGE, LEAF_PAGE):
            raise ValueError("not a page of a tree")
        for element in range(PAGE.size, PAGE.size + count * LEAF.size, LEAF.size):
            if flags == BRANCH_PAGE:
                yield from self._items(self._page(*BRANCH.unpack_from(page, element)))
            else:
                offset, key_bytes, value_bytes = LEAF.unpack_from(page, element)
                value_at = element + offset + key_bytes
                yield page[element + offset : value_at], page[value_at : value_at + value_bytes]
