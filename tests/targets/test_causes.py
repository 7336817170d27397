"""A target that cannot be used is refused with the real cause."""

import os
import subprocess
from contextlib import closing
from pathlib import Path

import psutil
import pytest

from kvbench.admin.connect import connect
from kvbench.admin.contract import AdminError
from kvbench.targets import builds, launch, servers, zookeeper
from kvbench.targets.existing import ExistingCluster
from kvbench.targets.running import TargetError
from kvbench.targets.spec import parse_target


def test_git_says_why_it_refuses_a_checkout(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    subprocess.run(["git", "init", "-q", str(tmp_path)], check=True)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("GIT_TEST_ASSUME_DIFFERENT_OWNER", "1")
    monkeypatch.setenv("GIT_CONFIG_NOSYSTEM", "1")
    monkeypatch.setenv("GIT_CONFIG_GLOBAL", os.devnull)
    with pytest.raises(TargetError, match="dubious ownership") as refusal:
        builds.build(parse_target("etcd?commit=HEAD,binary=x"))
    assert "safe.directory" in refusal.value.remedy


def test_a_program_without_its_execute_bit(tmp_path: Path) -> None:
    (tmp_path / "etcd").touch()
    with pytest.raises(TargetError, match="is not executable"):
        launch.check_startable(parse_target(f"etcd?binary={tmp_path}/etcd"))


def test_a_cache_on_a_noexec_mount(monkeypatch: pytest.MonkeyPatch) -> None:
    mounts = [each.mountpoint for each in psutil.disk_partitions(all=True) if "noexec" in each.opts.split(",")]
    if not mounts:
        pytest.skip("nothing is mounted noexec here")
    monkeypatch.setenv("KVBENCH_CACHE", f"{mounts[0]}/kvbench")
    with pytest.raises(TargetError, match="mounted noexec"):
        servers.find_server("etcd", "3.0.0")


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize("kind", ["etcd", "zookeeper"])
def test_a_member_without_a_quorum(kind: str, tmp_path: Path) -> None:
    cluster = launch.start(parse_target(f"{kind}?members=3"), tmp_path)
    try:
        for member in cluster.members[1:]:
            psutil.Process(member.pid).kill()
        address = cluster.members[0].address
        # By the time that a read has failed, the member has noticed.
        with closing(connect(kind, [address])) as admin, pytest.raises(AdminError):
            admin.count_keys("kvbench/")
        with pytest.raises(TargetError, match="not part of a quorum"):
            ExistingCluster(parse_target(f"{kind}://{address}"))
    finally:
        cluster.stop()


@pytest.mark.slow
@pytest.mark.long
def test_a_zookeeper_with_its_default_limit_that_then_dies(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    configure = zookeeper._zoo_cfg
    monkeypatch.setattr(zookeeper, "_zoo_cfg", lambda *given: configure(*given).replace("maxClientCnxns=0", ""))
    cluster = launch.start(parse_target("zookeeper"), tmp_path)
    try:
        (member,) = cluster.members
        existing = ExistingCluster(parse_target(f"zookeeper://{member.address}"))
        with closing(connect("zookeeper", [member.address], timeout_s=2.0)) as admin:
            admin.prepare_prefix("kvbench/")
            existing.require_connections(50)
            with pytest.raises(TargetError, match="maxClientCnxns"):
                existing.require_connections(100)
            psutil.Process(member.pid).kill()
            for _ in range(2):  # The first call may notice the loss; the second is queued for a reconnect.
                with pytest.raises(AdminError, match="deleting the znodes"):
                    admin.delete_prefix("kvbench/")
    finally:
        cluster.stop()
