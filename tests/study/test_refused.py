"""Studies that cannot be meant: a sentence, an exit code, and nothing left behind."""

import shutil
from pathlib import Path

import pytest

from kvbench.cli import main
from kvbench.run.request import ExitCode

GOOD = {
    "question": 'question = "What?"',
    "workloads": 'workloads = ["put"]',
    "targets": 'targets = ["etcd", "zookeeper"]',
    "more": "",
    "main": '[main]\nfigure = "throughput"',
    "variants": "",
}


@pytest.fixture
def refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]):
    """What is said of a study with some lines changed, and the exit code."""

    def run(*options: str, **lines: str) -> tuple[int, str]:
        monkeypatch.chdir(tmp_path)
        Path("mine.toml").write_text("\n".join({**GOOD, **lines}.values()))
        code = main(["study", "./mine.toml", *options])
        said = capsys.readouterr()
        assert said.out == "" and "Traceback" not in said.err
        assert not any(Path("results").rglob("*.json"))
        return code, said.err

    return run


@pytest.mark.parametrize(
    ("lines", "message"),
    [
        ({"question": ""}, 'the key "question" is missing'),
        ({"workloads": 'workloads = ["putt"]'}, 'mine.toml:2: unknown workload "putt"; did you mean "put"?'),
        ({"workloads": "workloads = []"}, "workloads are missing"),
        ({"workloads": 'workloads = ["put", "put"]'}, 'name "put" twice'),
        ({"workloads": 'workloads = ["./no.toml"]'}, "there is no such file"),
        ({"targets": 'targets = ["etdc"]'}, "mine.toml:3: etdc: unknown target 'etdc': did you mean 'etcd'?"),
        ({"targets": "targets = 5"}, "unknown target '5'"),
        ({"more": "replicate = 3"}, 'unknown key "replicate"; did you mean "replicates"?'),
        ({"more": 'replicates = "5"'}, "has to be a number, not \"5\": write 5"),
        ({"more": "replicates = 0"}, "has to be at least 1"),
        ({"more": 'set = ["load.client=5"]'}, 'did you mean "clients"?'),
        ({"more": 'figures = ["p98"]'}, 'figures cannot have "p98"; did you mean "p99"?'),
        ({"main": ""}, "the table [main] is missing"),
        ({"main": '[main]\nfigure = "speed"'}, 'main.figure cannot be "speed"'),
        ({"main": '[main]\nfigure = "p99"\nphase = "mesure"'}, 'did you mean "measure"?'),
        ({"main": '[main]\nfigure = "p99"\noperation = "get"'}, 'main.operation cannot be "get" in put, measure'),
        ({"main": '[main]\nfigure = "p99"\ncompare = "variants"'}, "of which there is only one"),
        ({"variants": '[[variants]]\nname = "a"\n[[variants]]\nname = "b"'}, '"b" does the same as "a"'),
        ({"variants": '[[variants]]\nname = "big"\noptions = "heap=2g"'}, "etcd, big: heap= does not apply to etcd"),
        ({"question": 'question = “What?”'}, "typographic quote"),
    ],
)  # fmt: skip
def test_a_file_that_cannot_be_meant(lines: dict[str, str], message: str, refused) -> None:
    code, said = refused(**lines)
    assert code == ExitCode.BAD_CONFIGURATION and message in said, said


def test_targets_that_are_not_there_are_all_named_with_the_way_to_get_them(refused) -> None:
    code, said = refused(targets='targets = ["etcd?version=3.7.98", "etcd?version=3.7.99"]')
    assert code == ExitCode.TARGET_FAILED
    assert "etcd 3.7.98 is not on this machine" in said and "etcd 3.7.99 is not" in said
    assert "kvbench servers install etcd@3.7.98\n  kvbench servers install etcd@3.7.99" in said


def test_no_space(refused, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    usage = shutil.disk_usage(tmp_path)
    monkeypatch.setattr(shutil, "disk_usage", lambda path: usage._replace(free=100 << 20))
    code, said = refused(targets='targets = ["raft", "raft?fsync=off"]')
    assert code == ExitCode.BAD_CONFIGURATION and "only 0.1 GiB free" in said


def test_a_folder_with_other_things_in_it(refused, tmp_path: Path) -> None:
    (tmp_path / "taken").mkdir()
    (tmp_path / "taken" / "letter.txt").write_text("dear")
    code, said = refused("--out", "taken", targets='targets = ["raft", "raft?fsync=off"]')
    assert code == ExitCode.BAD_CONFIGURATION and "taken is not empty, and results are never overwritten" in said


@pytest.mark.parametrize(
    ("name", "message"),
    [("snapshot-costs", 'did you mean "snapshot-cost"?'), ("no/study.toml", "no/study.toml: there is no such file")],
)
def test_a_study_that_is_not_there(name: str, message: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["study", name]) == ExitCode.BAD_CONFIGURATION
    assert message in capsys.readouterr().err
