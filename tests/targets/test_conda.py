"""Kubernetes from conda-forge."""

import json
from pathlib import Path

import pytest

from kvbench.targets import servers
from kvbench.targets.cache import silent
from kvbench.targets.found import kube_version
from kvbench.targets.sources import conda


def test_versions_are_read_from_conda_and_mamba() -> None:
    records = [{"name": conda.PACKAGE, "version": version} for version in ("1.9.0", "1.34.3", "1.34.3")]
    for answer in ({conda.PACKAGE: records}, {"result": {"pkgs": records}}):
        assert conda.versions_in(f"a warning\n{json.dumps(answer)}\nanother") == ["1.34.3", "1.9.0"]
    assert conda.versions_in("") == []


@pytest.mark.slow
@pytest.mark.long
def test_install_takes_the_package(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    versions = conda.available_versions(silent)
    if not versions:
        pytest.skip("needs micromamba, mamba or conda, and access to conda-forge")
    monkeypatch.setenv("KVBENCH_CACHE", str(tmp_path))
    found = servers.install("kubernetes")
    assert tmp_path in found.path.parents and kube_version(found.paths[1]) == found.version in versions
