"""``kvbench run recorded.toml`` on real stores."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from kvbench.config.workload import ConfigError, load_workload
from kvbench.load.recording import read_recording
from kvbench.record.log_history import read_log
from tests.record.sources import record

pytestmark = pytest.mark.slow

AS_LOGGED = {"exists": "put", "conflict": "update"}
"""A replayed conflict compares a revision in the future, which the log cannot prove wrong."""


@pytest.fixture(scope="module")
def workload(sources: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("workload")
    counts = {"update": 25, "get": 3, "list": 2}
    line = 'etcd_request_duration_seconds_count{{operation="{}",type="pods"}} {}\n'
    (folder / "metrics").write_text("".join(line.format(*each) for each in counts.items()))
    record(folder, "--wal", sources / "data", "--metrics", folder / "metrics")
    return folder / "recorded.toml"


@pytest.mark.parametrize(
    "target", ["etcd", *(pytest.param(name, marks=pytest.mark.long) for name in ("raft", "zookeeper"))]
)
def test_every_request_succeeds_even_if_all_are_due_at_once(workload: Path, tmp_path: Path, target: str) -> None:
    command = [
        sys.executable, "-m", "kvbench", "run", str(workload), f"--target={target}", "--set=load.speed=10000",
        "--set=load.timeout_s=120", "--json", "--keep-data", f"--out={tmp_path}",
    ]  # fmt: skip
    ended = subprocess.run(command, capture_output=True, text=True)
    assert ended.returncode == 0, ended.stderr
    operations = json.loads(ended.stdout)["runs"][-1]["operations"]
    completed = {name: figures["completed"] for name, figures in operations.items() if name != "watch"}
    assert completed == {"cas": 22, "delete": 2, "put": 1, "get": 3, "range": 2}
    assert ("watch" in operations) == (target != "zookeeper")
    if target == "etcd":
        recorded = read_recording(workload.with_suffix(".parquet")).rows.query("verb not in ('get', 'list', 'watch')")
        expected = [
            (b"" if row.verb == "compact" else f"kvbench/{row.key}".encode(), AS_LOGGED.get(row.verb, row.verb),
             row.value_bytes)
            for row in recorded.itertuples()
        ]  # fmt: skip
        logged = [
            (each.key, each.verb, each.value_bytes) for each in read_log(next(tmp_path.rglob("wal")), print).writes
        ]
        assert sorted(logged, key=lambda write: write[0]) == sorted(expected, key=lambda write: write[0])


@pytest.mark.parametrize(("setting", "message"), [
    ("load.speed=0", "load.speed"),
    ("phases.measure.rate_ops_s=5", "set load.speed"),
    ("check=true", "not available"),
    ("keys.prefix=k", "must end in /"),
    ("recording=gone.parquet", "keep it next to"),
    ("recording=recorded.toml", "not written by `kvbench record`"),
])  # fmt: skip
def test_settings_that_cannot_apply_are_refused(workload: Path, setting: str, message: str) -> None:
    with pytest.raises(ConfigError, match=message):
        load_workload(workload, [setting])


def test_speed_needs_a_recording() -> None:
    with pytest.raises(ConfigError, match="only to workloads from `kvbench record`"):
        load_workload("put", ["load.speed=4"])
