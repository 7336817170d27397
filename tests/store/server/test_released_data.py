"""What earlier releases stored opens whole: a member's folder after a kill, and a saved snapshot.

Every format is tried with data written now by the same calls. Samples that a release itself wrote are opened where they
are at hand: beside the repository, or where KVBENCH_SAMPLES says.
"""

import json
import os
import subprocess
import sys
import tarfile
from pathlib import Path
from typing import Any

import pytest
from google.protobuf import json_format

from kvbench.jit.sources import PACKAGE_ROOT
from kvbench.wire.proto import messages, methods
from tests.store.server.members import Members, closing

pytestmark = pytest.mark.slow

EVERYTHING = messages.RangeRequest(key=b"\0", range_end=b"\0")


def found_in(members: Members) -> dict[str, Any]:
    """All keys of a cluster's first member, as etcdctl writes them with ``-w json``."""
    said = json_format.MessageToDict(members.sides[0].raw(methods.RANGE, EVERYTHING), preserving_proto_field_name=True)
    return {"revision": said["header"]["revision"], "kvs": [as_numbers(kv) for kv in said["kvs"]]}


def as_numbers(kv: dict[str, Any]) -> dict[str, Any]:
    """Numbers are text in protobuf's JSON, and numbers in etcdctl's."""
    return {name: value if name in ("key", "value") else int(value) for name, value in kv.items()}


def kvbench(*arguments: str) -> None:
    """A command that succeeds."""
    subprocess.run([sys.executable, "-m", "kvbench", *arguments], check=True, cwd=PACKAGE_ROOT.parent)


def found_in_restored(snapshot: Path, folder: Path) -> dict[str, Any]:
    """``found_in`` of a new cluster that was made of a snapshot."""
    data = folder / "restored"
    kvbench("snapshot", "restore", str(snapshot), "--data-dir", str(data), "--cluster-token", "restored")
    with closing(Members(folder / "log", 1, folders=[data], token="restored")) as members:
        return found_in(members)


def test_what_is_written_now_opens_after_a_kill_and_from_a_snapshot(tmp_path: Path) -> None:
    with closing(Members(tmp_path / "old", 1, snapshots=50)) as members:
        for number in range(120):
            members.put(0, b"/k/%04d" % (number % 70), b"v%d" % number)
        members.sides[0].raw(methods.DELETE_RANGE, messages.DeleteRangeRequest(key=b"/k/0007"))
        before = found_in(members)
        assert len(before["kvs"]) == 69 and before["revision"] == "122"
        kvbench("snapshot", "save", str(tmp_path / "saved.snap"), "--endpoint", members.sides[0].address)
        members.kill(0)
        members.start(0)
        assert found_in(members) == before
    assert found_in_restored(tmp_path / "saved.snap", tmp_path / "new") == before


@pytest.fixture(params=["", "30c7af4"], ids=["e81484d", "30c7af4"])
def samples(request: pytest.FixtureRequest) -> Path:
    """What a release wrote."""
    folder = Path(os.environ.get("KVBENCH_SAMPLES") or PACKAGE_ROOT.parent.parent / "shared" / "data") / "released"
    folder /= request.param
    if not folder.exists():
        pytest.skip("needs samples that an earlier release wrote: name their folder in KVBENCH_SAMPLES")
    return folder


def test_a_released_folder_opens_whole(samples: Path, tmp_path: Path) -> None:
    """The member was killed while it wrote: what etcdctl had read from it before is there."""
    with tarfile.open(next(samples.glob("*-kill9.tar.xz"))) as archive:
        archive.extractall(tmp_path, filter="data")
    expected = json.loads((samples / "expected.json").read_text())
    with closing(Members(tmp_path / "log", 1, folders=list(tmp_path.glob("d*")))) as members:
        found = found_in(members)
        assert found == {"revision": str(expected["header"]["revision"]), "kvs": expected["kvs"]}
        assert members.put(0, b"more") == expected["header"]["revision"] + 1


def test_a_released_snapshot_opens_whole(samples: Path, tmp_path: Path) -> None:
    """It was saved from the same member."""
    expected = json.loads((samples / "expected.json").read_text())
    found = found_in_restored(samples / "saved.snap", tmp_path)
    assert found["kvs"] == expected["kvs"]
