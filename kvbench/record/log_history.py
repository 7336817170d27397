"""The writes in a write-ahead log. The log holds requests, not results, so their effects are worked out here."""

import re
from bisect import bisect_left, insort
from collections import defaultdict
from collections.abc import Callable
from pathlib import Path

from google.protobuf.message import DecodeError

from kvbench.config.source import ConfigError
from kvbench.record import wal
from kvbench.record.database import read_revisions
from kvbench.record.messages import ClusterVersion, RaftRequest
from kvbench.record.traffic import History, Request, check_size
from kvbench.wire.proto.messages import Compare, DeleteRangeRequest, LeaseRevokeRequest, PutRequest, TxnRequest

NEWEST_VERSION = (3, 7)
COUNTERS = ("version", "create_revision", "mod_revision")
"""Comparison targets that are 0 for a key that does not exist."""


def read_log(path: Path, progress: Callable[[str], None]) -> History:
    """The history of an etcd data folder. Raises ConfigError or OSError."""
    segments = wal.find_segments(path)
    history = History()
    stored = _stored_sizes(segments[0].resolve().parent.parent / "snap" / "db", history.notes, progress)
    interpreter = _Interpreter(history)
    try:
        for entry in wal.read_entries(segments, history.notes, progress):
            interpreter.apply(entry)
    except DecodeError:
        raise ConfigError(f"{path}: the log's entries are encrypted or not etcd's; {wal.VERSIONS}") from None
    if interpreter.version > NEWEST_VERSION:
        raise ConfigError(f"{path} was written by etcd {'.'.join(map(str, interpreter.version))}; {wal.VERSIONS}")
    if not history.writes:
        raise ConfigError(f"{path}: the log has no writes through etcd's v3 API, so there is nothing to record")
    history.initial |= {key: size for key, size in stored.items() if key not in interpreter.exists}
    if interpreter.split:
        history.notes.append(f"{interpreter.split:,} requests changed several keys; each key is replayed by itself")
    return history


def _stored_sizes(database: Path, notes: list[str], progress: Callable[[str], None]) -> dict[bytes, int]:
    """The value size of every key in the database, if it can be read."""
    problem = "there is no snap/db next to the log's folder"
    if database.is_file():
        progress(f"reading {database}")
        try:
            sizes = {each.key: len(each.value) if each.version else None for each in read_revisions(database)}
            return {key: size for key, size in sizes.items() if size is not None}
        except ConfigError as error:
            problem = str(error)
    notes.append(f"keys that the log does not mention are missing, because {problem}")
    return {}


class _Interpreter:
    """Appends the effect of each entry to a history."""

    def __init__(self, history: History) -> None:
        self.version: tuple[int, ...] = ()
        self.split = 0
        self.exists: dict[bytes, bool] = {}
        """For the keys that the log has written so far."""
        self._history = history
        self._position = 0
        self._outdated: dict[bytes, tuple[int, int]] = {}
        """The mod revisions that each key's last two writes replaced. With two, a bogus one does no lasting harm."""
        self._sorted: list[bytes] = []
        self._unsorted: list[bytes] = []
        """Keys created since the last range delete, which are not in ``_sorted`` yet."""
        self._lease_of: dict[bytes, int] = {}
        self._attached: defaultdict[int, set[bytes]] = defaultdict(set)

    def apply(self, entry: bytes) -> None:
        """Raises DecodeError."""
        request, before = RaftRequest.FromString(entry), len(self._history.writes)
        if request.HasField("v2"):
            return
        if request.HasField("txn"):
            self._transaction(TxnRequest.FromString(request.txn))
        elif request.HasField("put"):
            self._put("put", PutRequest.FromString(request.put))
        elif request.HasField("delete_range"):
            self._delete_range("remove", DeleteRangeRequest.FromString(request.delete_range))
        elif request.HasField("compaction"):
            self._add("compact", b"")
        elif request.HasField("lease_revoke"):
            lease = LeaseRevokeRequest.FromString(request.lease_revoke).ID
            for key in sorted(self._attached.pop(lease, ())):
                if self._lease_of.get(key) == lease:
                    self._delete("remove", key)
        elif request.HasField("cluster_version"):
            version = ClusterVersion.FromString(request.cluster_version).version
            self.version = tuple(map(int, re.findall(rb"\d{1,9}", version)[:2]))
        added = len(self._history.writes) - before
        self._position += added > 0
        self.split += added > 1
        check_size(before + added)

    def _transaction(self, txn: TxnRequest) -> None:
        guards = [each for each in txn.compare if _is_guard(each)]
        failed = next((each for each in guards if self._fails(each)), None)
        expected = {} if failed else {each.key: _expected(each) for each in guards}
        before = len(self._history.writes)
        for operation in txn.failure if failed else txn.success:
            if operation.HasField("request_put"):
                key = operation.request_put.key
                verb = "put" if key not in expected else "update" if expected[key] else "create"
                self._put(verb, operation.request_put)
            elif operation.HasField("request_delete_range"):
                deletion = operation.request_delete_range
                self._delete_range("delete" if expected.get(deletion.key) else "remove", deletion)
            elif operation.HasField("request_txn"):
                self._transaction(operation.request_txn)
        written = {write.key for write in self._history.writes[before:]}
        if failed is None:
            for guard in guards:
                if guard.key in written and guard.mod_revision:
                    self._outdated[guard.key] = self._outdated.get(guard.key, (0, 0))[1], guard.mod_revision
        elif not written:
            self._add("conflict", failed.key, sum(len(each.request_put.value) for each in txn.success))

    def _fails(self, guard: Compare) -> bool:
        """Whether earlier entries prove that the comparison was false."""
        must_exist = _expected(guard) > 0
        if self.exists.get(guard.key, must_exist) != must_exist:
            return True
        outdated = self._outdated.get(guard.key, (0, 0))
        return guard.mod_revision > 0 and (guard.mod_revision in outdated or guard.mod_revision < min(outdated))

    def _put(self, verb: str, put: PutRequest) -> None:
        key, value = put.key, put.value
        if verb == "update" and key not in self.exists:
            self._history.initial[key] = len(value)
        if not self.exists.get(key):
            self._unsorted.append(key)
        self.exists[key] = True
        if put.lease:
            self._lease_of[key] = put.lease
            self._attached[put.lease].add(key)
        elif not put.ignore_lease:
            self._lease_of.pop(key, None)
        self._history.clock.observe(self._position, key, value)
        self._add(verb, key, len(value))

    def _delete_range(self, verb: str, deletion: DeleteRangeRequest) -> None:
        first, end = deletion.key, deletion.range_end
        if not end:
            self._delete(verb, first)
            return
        for key in sorted(self._unsorted):
            insort(self._sorted, key)
        self._unsorted.clear()
        span = slice(bisect_left(self._sorted, first), None if end == b"\0" else bisect_left(self._sorted, end))
        for key in self._sorted[span]:
            if self.exists[key]:
                self._delete("remove", key)
        del self._sorted[span]

    def _delete(self, verb: str, key: bytes) -> None:
        if key not in self.exists:
            self._history.initial[key] = 0  # The log does not have its size.
        self.exists[key] = False
        self._lease_of.pop(key, None)
        self._add(verb, key)

    def _add(self, verb: str, key: bytes, value_bytes: int = 0) -> None:
        self._history.writes.append(Request(self._position, verb, key, value_bytes))


def _is_guard(compare: Compare) -> bool:
    """Whether it tests one key for an exact revision or version. Other comparisons are assumed to be true."""
    return compare.result == Compare.EQUAL and not compare.range_end and compare.WhichOneof("target_union") in COUNTERS


def _expected(guard: Compare) -> int:
    return guard.mod_revision or guard.create_revision or guard.version
