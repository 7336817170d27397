"""The built-in store under a real kube-apiserver whose list of nodes exceeds 65 MiB. ``pytest -s`` prints figures."""

import json
import re
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress
from http.client import HTTPException
from pathlib import Path
from typing import Any

import grpc
import pytest

from kvbench.targets import launch
from kvbench.targets.found import find_all
from kvbench.targets.kubernetes import API_SERVER, LocalKubernetes
from kvbench.targets.kubernetes_api import ApiError, Caller
from kvbench.targets.process import ServerProcess
from kvbench.targets.spec import parse_target
from kvbench.wire.proto import messages, methods
from tests.record.hollow import call, node
from tests.record.sources import client_of

pytestmark = [pytest.mark.slow, pytest.mark.long]

NODES, PATIENCE_S = 5000, 300
LIST = messages.RangeRequest(key=b"/registry/minions/", range_end=b"/registry/minions0", limit=10_000)


def clone_node(cluster: LocalKubernetes) -> None:
    """Copy the one node that the API server stored, which is much faster than registering each."""
    with client_of(cluster.store) as store, ThreadPoolExecutor(16) as pool:
        (stored,) = store._call(methods.RANGE, LIST, "reading").kvs

        def put(number: int) -> None:
            key, value = (each.replace(b"node-00000", b"node-%05d" % number) for each in (stored.key, stored.value))
            store._call(methods.PUT, messages.PutRequest(key=key, value=value), "writing")

        list(pool.map(put, range(1, NODES)))


def cached_nodes(cluster: LocalKubernetes) -> list[Any]:
    """All nodes. The API server refuses this request until its watch cache has listed them."""
    deadline = time.monotonic() + PATIENCE_S
    with closing(Caller(cluster.access, PATIENCE_S)) as caller:
        while time.monotonic() < deadline:
            with suppress(OSError, HTTPException, ApiError):
                return caller.get("/api/v1/nodes?resourceVersion=0")["items"]
            time.sleep(0.5)
    raise AssertionError(cluster.log_tail())


def list_bytes(address: str) -> int:
    options = [("grpc.max_receive_message_length", -1), ("grpc.use_local_subchannel_pool", 1)]
    with grpc.insecure_channel(address, options) as channel:
        return len(channel.unary_unary(methods.RANGE.path)(LIST.SerializeToString(), timeout=PATIENCE_S))


def peak_bytes(pid: int) -> int:
    return 1024 * int(re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())[0])


@pytest.mark.parametrize("age", ["newest", "oldest"])
def test_a_restarted_api_server_lists_5000_nodes(kubernetes: str, age: str, tmp_path: Path) -> None:
    version = kubernetes if age == "newest" else find_all("kubernetes")[-1].version
    with ExitStack() as stack:
        cluster = launch.start(parse_target(f"kubernetes?store=raft,version={version}"), tmp_path)
        stack.callback(cluster.stop)
        with closing(Caller(cluster.access)) as caller:
            call(caller, "POST", "/api/v1/nodes", node(0))
        for _, process in cluster._programs.values():
            process.kill()
        clone_node(cluster)
        server, store = cluster._programs[API_SERVER][0], cluster.store.members[0]
        stack.callback(ServerProcess(list(server.command), server.log_path, (), server.data_folder).kill)
        assert len({each["metadata"]["name"] for each in cached_nodes(cluster)}) == NODES
        assert not re.search(r"failed to list \*core.Node|too large", server.log_path.read_text())

        peaks = {}
        for askers in (1, 4, 12):
            with ThreadPoolExecutor(askers) as pool:
                size = min(pool.map(list_bytes, [store.address] * askers))
            peaks[askers] = peak_bytes(store.pid)
        print(f"Kubernetes {version}: {size:,} bytes a list; peak RSS by concurrent lists: {json.dumps(peaks)}")
        assert size > 65 << 20
        assert peaks[12] - peaks[1] < size / 2
