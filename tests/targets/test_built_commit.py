"""Which commit a server was built from."""

from pathlib import Path

import pytest

from kvbench.targets import builds
from kvbench.targets.spec import parse_target
from tests.gate.workflows import git, repository


def test_a_build_in_the_checkout_has_its_commit(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    clone = repository(tmp_path)
    monkeypatch.chdir(clone)
    clean, changed = (parse_target(f"etcd?build=true {number},binary=server") for number in (1, 2))
    builds.build(clean)
    (clone / "Makefile").write_text("")
    builds.build(changed)
    head = git(clone, "rev-parse", "HEAD")
    assert [builds.built_commit(spec) for spec in (clean, changed)] == [head, f"{head}+changes"]
    assert builds.built_commit(parse_target("etcd")) == ""
