"""``kvbench record`` on the files of a real etcd."""

import gzip
import json
import random
import re
import shutil
from datetime import UTC, datetime
from pathlib import Path

import google_crc32c
import pytest

from kvbench.config.source import ConfigError
from kvbench.load.recording import read_recording
from kvbench.record import wal
from kvbench.record.log_history import read_log
from kvbench.record.messages import ClusterVersion, Entry, RaftRequest, WalRecord
from kvbench.targets.found import find_all
from kvbench.wire.proto.messages import DeleteRangeRequest, PutRequest
from tests.record.conftest import LEASE, ODD_KEYS, SECRET, START_S, make_sources
from tests.record.sources import everything_written, record, requests

pytestmark = pytest.mark.slow

COMMON = {("leases", "create"): 1, ("leases", "update"): 10, ("pods", "create"): 1, ("pods", "update"): 9,
          ("pods", "delete"): 1}  # fmt: skip
IN_LOG = COMMON | {("pods", "conflict"): 1, ("events", "put"): 1, ("events", "remove"): 1}
IN_BACKUPS = COMMON | {("events", "create"): 1, ("events", "delete"): 1}
FIRST_SEGMENT = f"{0:016x}-{0:016x}.wal"


def check_both(sources: Path, out: Path) -> None:
    backups = "--backup", sources / "second.db", "--backup", sources / "first.db"
    for arguments, expected in ((("--wal", sources / "data"), IN_LOG), (backups, IN_BACKUPS)):
        summary = record(out, *arguments)
        assert requests(summary) == expected
        assert (round(summary["duration_s"]), summary["initial_keys"], summary["watches"]) == (10, len(ODD_KEYS), 2)
        updates = read_recording(out / "recorded.parquet").select("update")
        assert updates.query("resource == 'leases'")["time_s"].tolist() == list(range(1, 11))
        assert set(updates.query("resource == 'pods'")["value_bytes"]) == {300 * len(SECRET)}
        assert not re.search("hunter2|payroll|example|kube-node", everything_written(out) + str(summary["traffic"]))


def test_log_and_backups_give_the_traffic_without_secrets_or_names(sources: Path, tmp_path: Path) -> None:
    assert SECRET in next(sources.rglob("*.wal")).read_bytes()
    check_both(sources, tmp_path)


@pytest.mark.long
def test_every_installed_version_is_read(tmp_path: Path) -> None:
    for version in {server.version for server in find_all("etcd")}:
        check_both(make_sources(f"etcd?version={version}", tmp_path / version), tmp_path / "out")


def test_compacted_writes_are_inferred_from_versions(sources: Path, tmp_path: Path) -> None:
    summary = record(tmp_path, "--backup", sources / "first.db", "--backup", sources / "compacted.db", "--duration=10")
    assert requests(summary) == {("leases", "create"): 1, ("leases", "update"): 10}
    assert "at least 13 to keys that are gone" in summary["notes"][0]


def test_writes_before_the_last_seconds_become_initial_keys(sources: Path, tmp_path: Path) -> None:
    summary = record(tmp_path, "--wal", sources / "data/member/wal", "--last", "2.2s")
    assert (requests(summary)["leases", "update"], summary["initial_keys"]) == (3, len(ODD_KEYS) + 2)


def test_metrics_add_reads_in_proportion(sources: Path, tmp_path: Path) -> None:
    (tmp_path / "windows.txt").write_text((sources / "second.txt").read_text(), "utf-16", newline="\r\n")
    metrics = "--metrics", sources / "first.txt", "--metrics", tmp_path / "windows.txt"
    assert record(tmp_path, "--wal", sources / "data", *metrics)["requests"] == sum(IN_LOG.values()) + 9
    for _, verbs in read_recording(tmp_path / "recorded.parquet").rows.groupby("key", observed=True)["verb"]:
        assert not re.search("^get|(delete|remove) get", " ".join(verbs))


def audit_line(second: int, verb: str, query: str = "", **target: str) -> str:
    return json.dumps({
        "stage": "ResponseComplete", "verb": verb, "requestURI": f"/api/v1/pods?{query}",
        "objectRef": {"resource": "pods", "namespace": "payroll", **target},
        "requestReceivedTimestamp": datetime.fromtimestamp(START_S + second, UTC).isoformat(),
    })  # fmt: skip


def test_audited_reads_go_to_the_keys_that_were_written(sources: Path, tmp_path: Path) -> None:
    log, out = tmp_path / "audit.log.gz", tmp_path / "out"
    lines = [audit_line(1, "get", name="payroll-web"), audit_line(2, "list", "limit=5"),
             audit_line(3, "list", "resourceVersion=0"), audit_line(70, "list"), '{"torn']  # fmt: skip
    log.write_bytes(gzip.compress("\n".join(lines).encode()))
    arguments = "--wal", sources / "data", "--audit-log", log, "--uncached-lists"
    assert "ignored 1 of 5 lines" in str(record(out, *arguments)["notes"])
    get, listing, delete = read_recording(out / "recorded.parquet").select("get", "list", "delete").itertuples()
    assert (get.time_s, get.key, listing.limit) == (1, delete.key, 5)
    assert listing.key == delete.key.rpartition("/")[0] + "/"
    assert "payroll" not in everything_written(out)
    log.write_text(lines[3])
    with pytest.raises(ConfigError, match="begins 60 s after"):
        record(out, *arguments)


@pytest.fixture
def segment(sources: Path, tmp_path: Path) -> Path:
    return Path(shutil.copy(next(sources.rglob("*.wal")), tmp_path))


@pytest.mark.parametrize("zeros", [0, 100_000])
def test_a_torn_log_is_read_up_to_the_tear(segment: Path, tmp_path: Path, zeros: int) -> None:
    content = segment.read_bytes()
    segment.write_bytes(content[: content.rindex(SECRET * 300)] + bytes(zeros))
    summary = record(tmp_path, "--wal", tmp_path)
    assert requests(summary)["pods", "update"] == 8 and "torn write" in str(summary["notes"])


def test_a_damaged_or_encrypted_log_is_refused(segment: Path, tmp_path: Path) -> None:
    flipped = segment.read_bytes().replace(b"hunter2", b"hunter3", 1)
    for content, message in ((flipped, "damaged at byte"), (random.Random(1).randbytes(9999), "encrypted")):
        segment.write_bytes(content)
        with pytest.raises(ConfigError, match=message):
            record(tmp_path, "--wal", tmp_path)
    (tmp_path / f"{2:016x}-{9:016x}.wal").touch()
    with pytest.raises(ConfigError, match="segment is missing"):
        record(tmp_path, "--wal", tmp_path)
    assert not list(tmp_path.glob("recorded*"))


def write_log(folder: Path, *entries: tuple[int, bytes]) -> None:
    """A log that no etcd on this machine can be made to write."""
    records = [WalRecord(type=wal.CRC, crc=0)]
    for index, payload in entries:
        data = Entry(index=index, data=payload).SerializeToString()
        records.append(WalRecord(type=wal.ENTRY, crc=google_crc32c.extend(records[-1].crc, data), data=data))
    frames = (each.ByteSize().to_bytes(8, "little") + each.SerializeToString() for each in records)
    (folder / FIRST_SEGMENT).write_bytes(b"".join(frames))


def put(key: bytes, value: bytes) -> bytes:
    return RaftRequest(put=PutRequest(key=key, value=value).SerializeToString()).SerializeToString()


@pytest.mark.parametrize(("entry", "message"), [
    (RaftRequest(cluster_version=ClusterVersion(version=b"4.1.0").SerializeToString()).SerializeToString(), "etcd 4.1"),
    (RaftRequest(v2=b"PUT").SerializeToString(), "no writes through etcd's v3 API"),
    (b"\xff" * 20, "entries are encrypted"),
    (put(LEASE, b"k8s:enc:aescbc:v1:key:..."), "they are encrypted.*--duration"),
    (put(b"a", b"b"), "fewer than two renewals.*--duration"),
])  # fmt: skip
def test_a_log_that_cannot_be_used_says_why(tmp_path: Path, entry: bytes, message: str) -> None:
    write_log(tmp_path, (1, entry))
    with pytest.raises(ConfigError, match=message):
        record(tmp_path, "--wal", tmp_path)


def test_a_range_delete_removes_the_keys_that_exist(tmp_path: Path) -> None:
    clear = RaftRequest(delete_range=DeleteRangeRequest(key=b"b", range_end=b"d").SerializeToString())
    entries = [clear.SerializeToString() if key == "-" else put(key.encode(), b"") for key in "dcab-c--"]
    write_log(tmp_path, *enumerate(entries, 1))
    assert [each.key for each in read_log(tmp_path, print).writes if each.verb == "remove"] == [b"b", b"c", b"c"]


def test_the_database_supplies_keys_that_the_log_lacks(sources: Path, tmp_path: Path) -> None:
    member = shutil.copytree(sources / "data/member", tmp_path / "member")
    write_log(member / "wal", (1, put(LEASE, b"")))
    assert read_log(tmp_path, print).initial == dict.fromkeys(ODD_KEYS, len(SECRET))
    (member / "snap/db").write_bytes((sources / "first.db").read_bytes()[:8192])
    assert "damaged or incomplete" in read_log(tmp_path, print).notes[0]


def test_entries_that_a_new_leader_overwrote_are_dropped(tmp_path: Path) -> None:
    write_log(tmp_path, (1, b"a"), (2, b"lost"), (3, b"lost"), (2, b"b"), (9, b"c"))
    notes: list[str] = []
    assert list(wal.read_entries(wal.find_segments(tmp_path), notes, print)) == [b"a", b"b", b"c"]
    assert "missed 6 entries" in notes[0]


@pytest.mark.parametrize(("arguments", "message"), [
    ("--wal servers", "not an etcd data folder"),
    ("--wal first.db", "use --backup"),
    ("--backup first.db", "--backup FIRST --backup SECOND"),
    ("--backup first.db --backup first.db", "same revision"),
    ("--backup first.db --backup first.txt", "not an etcd backup"),
    ("--wal data --metrics first.db", "no request counters"),
    ("--wal data --audit-log first.txt", "not an audit log"),
    ("--wal data --duration soon", "such as 10m"),
])  # fmt: skip
def test_wrong_inputs_are_named(
    sources: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, arguments: str, message: str
) -> None:
    monkeypatch.chdir(sources)
    with pytest.raises(ConfigError, match=message):
        record(tmp_path, *arguments.split())


def test_a_damaged_or_foreign_backup_is_refused(sources: Path, tmp_path: Path) -> None:
    content = (sources / "second.db").read_bytes()
    changed = content.replace(b"payroll", b"billing")
    for bad, message in ((content[:8192], "incomplete"), (changed, "damaged"), (changed[:-32], "same cluster")):
        (tmp_path / "bad.db").write_bytes(bad)
        with pytest.raises(ConfigError, match=message):
            record(tmp_path, "--backup", sources / "first.db", "--backup", tmp_path / "bad.db")


@pytest.mark.parametrize(("group", "gets"), [("", 1), ("metrics.k8s.io", 0), ("custom.metrics.k8s.io", 0)])
def test_the_metrics_apis_give_no_reads_and_a_note_says_so(tmp_path: Path, group: str, gets: int) -> None:
    write_log(tmp_path, (1, put(b"/registry/pods/payroll/web", b"")))
    (log := tmp_path / "audit.log").write_text(audit_line(0, "get", name="web", apiGroup=group))
    summary = record(tmp_path, "--wal", tmp_path, "--duration=1", "--audit-log", log)
    assert requests(summary)["pods", "get"] == gets
    assert ("found none for its keys in audit.log" in str(summary["notes"])) == (not gets)
