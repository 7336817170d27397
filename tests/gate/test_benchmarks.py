"""Results of pytest-benchmark: as it writes them, compared and gated."""

import json
import os
import subprocess
import sys
from datetime import datetime, timedelta
from pathlib import Path

import numpy as np
import pytest

from kvbench.cli import main
from kvbench.run.request import ExitCode

TEST = """
import pytest
@pytest.mark.parametrize("size", [10, 1000])
def test_sum(benchmark, size):
    benchmark(sum, range(size))
"""


@pytest.fixture(scope="module")
def written(tmp_path_factory: pytest.TempPathFactory) -> dict:
    """What pytest-benchmark itself writes."""
    folder = tmp_path_factory.mktemp("bench")
    (folder / "test_it.py").write_text(TEST)
    command = [sys.executable, "-m", "pytest", "-q", "--benchmark-json=a.json", "--benchmark-min-rounds=2",
               "--benchmark-max-time=0.01", "-p", "no:cacheprovider", "test_it.py"]  # fmt: skip
    # A worker of pytest-xdist measures nothing, and hands that on.
    environment = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
    subprocess.run(command, cwd=folder, env=environment, check=True, capture_output=True)
    return json.loads((folder / "a.json").read_text())


def write(folder: Path, written: dict, name: str, minute: int, factor: float, **changes: object) -> Path:
    """The same benchmarks at another time, so many times as slow."""
    content = json.loads(json.dumps(written)) | changes
    content["datetime"] = (datetime.fromisoformat(written["datetime"]) + timedelta(minutes=minute)).isoformat()
    for each in content["benchmarks"]:
        each["stats"].update({key: each["stats"][key] * factor for key in ("mean", "median", "min")})
    (folder / name).write_text(json.dumps(content))
    return folder / name


def in_turn(folder: Path, written: dict, loss: float, pairs: int = 10) -> tuple[str, ...]:
    """Files of two sides, one after the other; the second is slower by ``loss``, and both scatter by 2 %."""
    noise = np.random.default_rng(4).normal(1.0, 0.02, (pairs, 2))
    for pair, (first, second) in enumerate(noise):
        write(folder, written, f"old-{pair}.json", 2 * pair, first)
        write(folder, written, f"new-{pair}.json", 2 * pair + 1, second * (1 + loss))
    return "--baseline", str(folder / "old-*.json"), "--candidate", str(folder / "new-*.json")


def test_files_made_in_turn_get_a_verdict(tmp_path: Path, written: dict, capsys: pytest.CaptureFixture[str]) -> None:
    sides = in_turn(tmp_path, written, loss=0.2)
    assert main(["gate", *sides, "--fail", "mean:10%", "--json"]) == ExitCode.REGRESSED
    found = json.loads(capsys.readouterr().out)
    assert [each["fail"] for each in found["thresholds"]] == ["test_sum[10].mean:10%", "test_sum[1000].mean:10%"]
    assert found["pairs"] == 10 and found["thresholds"][0]["loss"] == pytest.approx(0.2, abs=0.03)
    assert main(["gate", *sides, "--fail", "mean:40%"]) == ExitCode.OK
    one = ("--fail", "mean:40%", "--fail", "test_sum[10].mean:10%")
    assert main(["gate", *sides, *one]) == ExitCode.REGRESSED
    assert "test_sum[1000].mean:40%: passed" in capsys.readouterr().out


def test_two_files_are_no_pairs(tmp_path: Path, written: dict, capsys: pytest.CaptureFixture[str]) -> None:
    old, new = (str(write(tmp_path, written, f"{name}.json", 0, factor)) for name, factor in (("a", 1.0), ("b", 3.0)))
    assert main(["gate", "--baseline", old, "--candidate", new, "--fail", "mean:10%"]) == ExitCode.INCONCLUSIVE
    assert "run the two sides alternately, 6 times or more" in capsys.readouterr().out
    assert main(["compare", old, new]) == ExitCode.OK
    assert "(3.00 x)" in capsys.readouterr().out
    assert main(["compare", old, new, "--json"]) == ExitCode.OK
    ratios = [each["ratio"] for each in json.loads(capsys.readouterr().out)["figures"] if each["side"].startswith("b")]
    assert len(ratios) == 6 and ratios[0]["estimate"] == pytest.approx(3.0)


@pytest.mark.parametrize(
    ("content", "said"),
    [
        ("{", "is not a complete JSON file"),
        ("[" * 100_000, "is not a complete JSON file"),
        ("[]", "is not in pytest-benchmark's format"),
        ('{"benchmarks": [], "datetime": "2026-01-01T00:00:00"}', "holds no benchmark"),
        ('{"benchmarks": [{"name": "a"}], "datetime": "2026-01-01T00:00:00"}', "is not in pytest-benchmark's format"),
        (
            '{"benchmarks": [{"name": "a", "stats": {"mean": NaN, "median": 1, "min": 1}}], "datetime": "2026-01-01"}',
            "is not in pytest-benchmark's format",
        ),
        (None, "cannot be read: No such file"),
    ],
)
def test_what_is_no_result_is_refused(
    content: str | None, said: str, tmp_path: Path, written: dict, capsys: pytest.CaptureFixture[str]
) -> None:
    good, bad = write(tmp_path, written, "good.json", 0, 1.0), tmp_path / "bad.json"
    if content is not None:
        bad.write_text(content)
    code = main(["gate", "--baseline", str(good), "--candidate", str(bad), "--fail", "mean:10%"])
    assert code == ExitCode.BAD_CONFIGURATION and said in capsys.readouterr().err


def test_unlike_machines_and_benchmarks(tmp_path: Path, written: dict, capsys: pytest.CaptureFixture[str]) -> None:
    first = str(write(tmp_path, written, "a.json", 0, 1.0))
    machine = written["machine_info"]
    other = write(tmp_path, written, "b.json", 1, 1.0, machine_info=machine | {"cpu": {"brand_raw": "M9", "count": 99}})
    assert main(["gate", "--baseline", first, "--candidate", str(other), "--fail", "mean:1%"]) == 2
    assert " and M9; cores: " in capsys.readouterr().err
    fewer = write(tmp_path, written, "c.json", 1, 1.0, benchmarks=written["benchmarks"][:1])
    assert main(["gate", "--baseline", first, "--candidate", str(fewer), "--fail", "mean:1%"]) == 5
    assert "not judged: test_sum[1000]" in capsys.readouterr().out
    for limit, said in (
        ("p99:1%", "have the figures mean, median, min"),
        ("test_sim[10].mean:1%", 'mean "test_sum[10]"?'),
    ):
        assert main(["gate", "--baseline", first, "--candidate", first, "--fail", limit]) == 2
        assert said in capsys.readouterr().err
    assert main(["gate", "--baseline", first, "--candidate", "etcd", "--fail", "mean:1%"]) == 2
    assert main(["compare", first, str(tmp_path)]) == 2


@pytest.mark.parametrize("has_brand", [True, False])
def test_older_files_are_read_and_are_no_pair_with_todays(
    written: dict, tmp_path: Path, has_brand: bool, capsys: pytest.CaptureFixture[str]
) -> None:
    machine = {"cpu": {"brand": written["machine_info"]["cpu"].get("brand_raw")}} if has_brand else {}
    old = write(tmp_path, written | {"datetime": "2020-01-01T10:00:00"}, "old.json", 0, 1.0, machine_info=machine)
    new = write(tmp_path, written, "new.json", 0, 1.0)
    assert main(["compare", str(old), str(new)]) == ExitCode.OK
    assert main(["gate", f"--baseline={old}", f"--candidate={new}", "--fail=mean:5%"]) == ExitCode.INCONCLUSIVE
    assert "not interleaved" in capsys.readouterr().out
