"""`kvbench schedule pods-openb --trace FOLDER` from files to table and JSON."""

import json
from pathlib import Path

import pytest

from kvbench.cli import main

NODES = "sn,cpu_milli,memory_mib,gpu,model\nn0,8000,32768,2,T4\n"
PODS = (
    "name,cpu_milli,memory_mib,num_gpu,gpu_milli,gpu_spec,creation_time\n"
    "small,1000,1024,1,600,,0\nalike,1000,1024,1,600,T4,1\nlate,1000,1024,1,500,,2\nbroken,x,1024,0,0,,3\n"
)


@pytest.fixture
def folder(tmp_path: Path) -> str:
    (tmp_path / "openb_node_list_all_node.csv").write_text(NODES)
    (tmp_path / "openb_pod_list_default.csv").write_text(PODS)
    return str(tmp_path)


def test_pods_left_over_are_counted_by_policy(folder: str, capsys: pytest.CaptureFixture[str]) -> None:
    command = ["schedule", "pods-openb", "--trace", folder, "--set", "trace.skip_broken_rows=true"]
    assert main([*command, "--json"]) == 0
    found = json.loads(capsys.readouterr().out)
    assert (found["nodes"], found["pods"], found["gpus"], found["gpus_wanted"]) == (1, 3, 2, 1.7)
    assert [row["policy"] for row in found["policies"]] == [
        "least-allocated", "most-allocated", "most-allocated-gpu", "gpu-fragmentation",
    ]  # fmt: skip
    for row in (*found["policies"], found["offline"]):
        assert row["unplaced"] == 1 and row["reasons"] == {"gpu": 1}
    assert found["policies"][0]["use"]["gpu"] == pytest.approx(0.6)
    assert found["policies"][0]["gpus_free"] == pytest.approx(0.8)
    assert found["offline"]["unplaced_least"] == 1
    assert len(found["skipped_rows"]) == 1 and ":5: " in found["skipped_rows"][0]
    assert main([*command, "--set", "trace.policies=least-allocated", "--set", "trace.offline_rounds=0"]) == 0
    out = capsys.readouterr().out
    assert "least-allocated" in out and "most-allocated" not in out and "offline" not in out
    assert '"x" is not a whole number' in out


def test_what_cannot_be_meant_ends_with_code_2(folder: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["schedule", "pods-openb", "--trace", folder]) == 2
    assert ':5: cpu_milli "x" is not a whole number; --set trace.skip_broken_rows=true' in capsys.readouterr().err
    assert main(["schedule", "pods-openb", "--trace", folder, "--engine", "kvbench"]) == 2
    assert "a trace is placed by policies" in capsys.readouterr().err
    assert main(["schedule", "pods-spread", "--trace", folder]) == 2
    assert "has pods of its own" in capsys.readouterr().err
