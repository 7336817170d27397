"""The public way to results: paths as text, and folders that earlier releases wrote."""

import os
import tarfile
from pathlib import Path

import pytest

from kvbench.artifact.reader import ArtifactError, read, read_result
from tests.artifact import runs

ROOT = Path(__file__).resolve().parents[2]


def test_folders_are_given_as_text_or_paths(tmp_path: Path) -> None:
    runs.write(tmp_path / "result" / "r01-etcd")
    for folder in (tmp_path / "result", str(tmp_path / "result")):
        result = read_result(folder)
        assert result.folder == tmp_path / "result" and list(result.artifacts) == ["r01-etcd"]
        assert [run["phase"] for run in result.summary["runs"]] == ["measure"]
    alone = str(tmp_path / "result" / "r01-etcd")
    assert list(read_result(alone).artifacts) == ["."]
    assert read(alone).folder == Path(alone) and len(read(alone).intervals)
    with pytest.raises(ArtifactError, match="nothing holds no kvbench results"):
        read_result(str(tmp_path / "nothing"))


def test_what_the_first_release_wrote_opens(tmp_path: Path) -> None:
    samples = Path(os.environ.get("KVBENCH_SAMPLES") or ROOT.parent / "shared" / "data")
    archive = samples / "released" / "smoke-artifact.tar.xz"
    if not archive.exists():
        pytest.skip("the sample of the first release is not on this machine; KVBENCH_SAMPLES names its folder")
    with tarfile.open(archive) as packed:
        packed.extractall(tmp_path, filter="data")
    result = read_result(tmp_path / "smoke-artifact")
    (run,) = result.summary["runs"]
    assert (run["phase"], run["target"]["kind"]) == ("measure", "raft")
    assert run["operations"]["put"]["completed"] > 0 and run["operations"]["put"]["response_time_ns"]["p99"] > 0
    (artifact,) = result.artifacts.values()
    assert artifact.is_complete and len(artifact.intervals) and len(artifact.resources)
