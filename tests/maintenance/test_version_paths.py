"""Which paths between versions are chosen, and which are refused."""

from pathlib import Path

import pytest

from kvbench.maintenance import version_paths
from kvbench.maintenance.version_paths import oldest_start, plan_path
from kvbench.targets.found import FoundServer
from kvbench.targets.running import TargetError


def etcd(version: str) -> FoundServer:
    return FoundServer("etcd", version, "cache", (Path(version),))


@pytest.fixture(autouse=True)
def installed(monkeypatch: pytest.MonkeyPatch) -> list[FoundServer]:
    servers = [etcd(version) for version in ("3.7.3", "3.6.16", "3.5.35", "3.5.1", "3.4.23")]
    monkeypatch.setattr(version_paths, "_installed", lambda kind: servers)
    return servers


@pytest.mark.parametrize(
    ("start", "to", "is_upgrade", "path"),
    [
        ("3.4.23", "newest", True, "3.5.35 3.6.16 3.7.3"),
        ("3.4.23", "next", True, "3.5.35"),
        ("3.7.1", "newest", True, "3.7.3"),
        ("3.5.1", " 3.5,v3.6.16 ", True, "3.5.35 3.6.16"),
        ("3.7.3", "previous", False, "3.6.16"),
    ],
)
def test_paths(start: str, to: str, is_upgrade: bool, path: str) -> None:
    assert [server.version for server in plan_path(etcd(start), to, is_upgrade)] == path.split()


@pytest.mark.parametrize(
    ("start", "to", "is_upgrade", "message"),
    [
        ("3.4.23", "3.7", True, 'the supported path is to = "3.5, 3.6, 3.7"'),
        ("3.7.3", "3.5", False, 'the supported path is to = "3.6, 3.5"'),
        ("3.5.1", "3.6", True, "3.5.26 or later first"),
        ("3.5.35", "previous", False, "it supports 3.7 to 3.6, and 3.6 to 3.5"),
        ("3.6.16", "3.5", True, "is not an upgrade"),
        ("3.6.16", "3.7.2", True, "kvbench servers install etcd@3.7.2"),
        ("3.7.3", "9.9", True, "etcd 9.9 is not on this machine"),
        ("3.7.3", "newest", True, "no etcd newer than 3.7.3"),
    ],
)
def test_refusals(start: str, to: str, is_upgrade: bool, message: str) -> None:
    with pytest.raises(TargetError) as refusal:
        plan_path(etcd(start), to, is_upgrade)
    assert message in f"{refusal.value.what}; {refusal.value.remedy}"


def test_the_start_is_a_version_with_a_supported_path(installed: list[FoundServer]) -> None:
    newest = installed[0]
    assert [oldest_start(newest, to).version for to in ("newest", "next", "3.6")] == ["3.4.23", "3.6.16", "3.5.35"]
    installed.remove(etcd("3.6.16"))
    assert oldest_start(newest, "newest") == newest
