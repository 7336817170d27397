"""Kubernetes' programs built with a ``go`` that only writes down what it was asked for."""

from collections.abc import Callable
from pathlib import Path

import pytest

from kvbench.targets import servers
from kvbench.targets.running import TargetError
from kvbench.targets.sources import kubernetes

Script = Callable[[str, str], Path]

GO_MOD = """module k8s.io/kubernetes
require (
	k8s.io/api v0.0.0
	sigs.k8s.io/yaml v1.6.0
)
replace (
	k8s.io/api => ./staging/src/k8s.io/api
	k8s.io/kubectl => ./staging/src/k8s.io/kubectl
	example.com/other => example.com/fork v1.0.0
)
"""
GO = """echo "$@" >> {log}
case "$1" in
list) echo "go: downloading k8s.io/kubernetes v1.37.2" >&2; echo {go_mod};;
build)
  echo k8s.io/api/core/v1
  while [ "$1" != -o ]; do shift; done
  printf '#!/bin/sh\\necho "Kubernetes v{version}"\\n' > "$2"; chmod +x "$2";;
esac
"""


@pytest.fixture
def go(script: Script, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Callable[[str], Path]:
    """Puts such a ``go`` on PATH, whose programs say ``version``; returns the file of what it was asked for."""
    monkeypatch.setattr("kvbench.targets.sources.conda.find_tool", lambda: None)

    def make(version: str) -> Path:
        log, go_mod = tmp_path / "asked", tmp_path / "go.mod"
        go_mod.write_text(GO_MOD)
        script("go", GO.format(log=log, go_mod=go_mod, version=version))
        return log

    return make


def test_both_programs_are_built_and_found(empty_cache: Path, go: Callable[[str], Path]) -> None:
    log, lines = go("1.37.2"), []
    server = servers.install("kubernetes", lines.append)
    assert (server.kind, server.version, server.source) == ("kubernetes", "1.37.2", "cache")
    assert [path.name for path in server.paths] == ["kube-scheduler", "kube-apiserver"]
    assert server in servers.list_servers()
    edited = next(line for line in log.read_text().splitlines() if line.startswith("mod edit"))
    assert edited.split()[2:] == [
        "-replace=k8s.io/api=k8s.io/api@v0.37.2", "-replace=k8s.io/kubectl=k8s.io/kubectl@v0.37.2",
    ]  # fmt: skip
    assert any("building kube-apiserver 1.37.2" in line for line in lines)


def test_programs_of_another_version_are_refused(empty_cache: Path, go: Callable[[str], Path]) -> None:
    go("1.36.0")
    with pytest.raises(TargetError, match=r"kubernetes 1\.37\.2 reports version 1\.36\.0"):
        servers.install("kubernetes@1.37.2")
    assert servers.find_all("kubernetes") == []


def test_a_scheduler_without_an_api_server_is_none(script: Script, empty_cache: Path) -> None:
    script("kube-scheduler", 'echo "Kubernetes v9.9.9"')
    assert servers.find_all("kubernetes") == []
    script("kube-apiserver", 'echo "Kubernetes v9.9.9"')
    assert [server.version for server in servers.find_all("kubernetes")] == ["9.9.9"]


def test_without_go_it_is_said_what_is_needed(
    empty_cache: Path, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(TargetError, match=r"building Kubernetes 1\.37\.2 needs the command `go`") as caught:
        servers.install("kubernetes@1.37.2")
    assert "install Go" in caught.value.remedy


def test_a_go_that_is_too_old_is_told_what_is_needed(script: Script, empty_cache: Path) -> None:
    script("go", '[ "$1" = version ] && echo "go version go1.22.1 linux/amd64" && exit 0\n'
                 'echo "go: k8s.io/kubernetes@v1.37.2 requires go >= 1.26.0 (running 1.22)" >&2; exit 1')  # fmt: skip
    with pytest.raises(TargetError) as caught:
        servers.install("kubernetes@1.37.2")
    assert "Kubernetes 1.37.2 needs Go 1.26.0 or later, and this is Go 1.22.1" in caught.value.remedy


def test_programs_are_linked_with_their_version() -> None:
    flags = kubernetes.linker_flags("1.37.2")
    assert "-X k8s.io/component-base/version.gitVersion=v1.37.2" in flags
    assert "-X k8s.io/client-go/pkg/version.gitMinor=37" in flags
