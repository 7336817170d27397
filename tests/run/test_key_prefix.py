"""Where keys lie on ZooKeeper."""

from collections.abc import Callable

import pytest
from kazoo.client import KazooClient

from kvbench.load.plan import Keys
from kvbench.run.key_prefix import keys_on
from kvbench.targets.found import find_all
from tests.run.conftest import Command, summary_of


def test_keys_get_a_parent_on_zookeeper_unless_they_have_one() -> None:
    bare, own = Keys(prefix="k", size_bytes=8), Keys(prefix="app/k", size_bytes=12)
    assert keys_on("zookeeper", bare) == Keys(prefix="kvbench/k", size_bytes=16)
    assert keys_on("zookeeper", own) == own
    registry = Keys(prefix="/registry/", size_bytes=20)
    assert keys_on("zookeeper", registry) == Keys(prefix="registry/", size_bytes=19)
    assert keys_on("zookeeper", Keys(prefix="/k", size_bytes=9)) == keys_on("zookeeper", bare)
    assert keys_on("etcd", registry) == registry
    assert keys_on("etcd", bare) == keys_on("raft", bare) == bare


@pytest.mark.slow
@pytest.mark.skipif(not find_all("zookeeper"), reason="no ZooKeeper on this machine, and none can be installed")
def test_the_talks_keys_do_not_crowd_zookeepers_root(kvbench: Callable[..., Command]) -> None:
    command = kvbench(
        "run", "put-2m", "--target", "zookeeper?heap=300m", "--set", "phases.measure.duration_s=600",
        "--set", "load.clients=20", "--set", "load.connections=10", "--keep-data",
    )  # fmt: skip
    command.wait_for_phase("measure", 100)
    (server,) = command.servers()
    port = next(each.laddr.port for each in server.net_connections("tcp") if each.status == "LISTEN")
    client = KazooClient(f"127.0.0.1:{port}")
    client.start()
    try:
        assert sorted(client.get_children("/")) == ["kvbench", "zookeeper"]
        assert client.exists("/kvbench/k0000000") is not None
    finally:
        client.stop()
        client.close()
    command.process.terminate()
    assert command.finish()[0] == 130
    assert "the keys are stored below the znode /kvbench" in command.text
    (run,) = summary_of(command)["runs"]
    assert run["target"]["keys_below"] == "/kvbench"
