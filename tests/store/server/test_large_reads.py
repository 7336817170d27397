"""Responses beyond the size of the reply buffer take turns in one buffer of their own."""

import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import grpc
import pytest

from kvbench.admin.channels import OPTIONS
from kvbench.wire.etcd_methods import Method
from kvbench.wire.proto import messages, methods
from tests.store.auth_client import Caller
from tests.store.server.members import Members, closing, wait_until

pytestmark = pytest.mark.slow

MIB, KEYS = 1 << 20, 70


@pytest.fixture(scope="module")
def members(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Members]:
    with closing(Members(tmp_path_factory.mktemp("large"), 1)) as members:
        for number in range(KEYS):
            members.put(0, b"k%02d" % number, bytes([number]) * MIB)
        yield members


def memory(members: Members, figure: str) -> int:
    return int(re.findall(rf"{figure}:\s+(\d+)", Path(f"/proc/{members.process(0).pid}/status").read_text())[0]) << 10


def check_listing(members: Members, method: Method, serializable: bool) -> None:
    request = messages.RangeRequest(key=b"k", range_end=b"l", serializable=serializable)
    response = getattr(methods, method.name).response.FromString(Caller(members.sides[0].channel).call(method, request))
    found = getattr(response, "range_response", response).kvs
    assert [kv.value == bytes([number]) * MIB for number, kv in enumerate(found)] == [True] * KEYS


def test_callers_share_the_memory_of_one_response(members: Members) -> None:
    before = memory(members, "VmRSS")
    calls = [(Method.RANGE, False), (Method.RANGE, True), (Method.RANGE_STREAM, False)]
    with ThreadPoolExecutor(len(calls)) as pool:
        list(pool.map(lambda call: check_listing(members, *call), calls))
    assert memory(members, "VmHWM") - before < 1.5 * KEYS * MIB
    assert memory(members, "VmRSS") - before < 0.5 * KEYS * MIB


@pytest.mark.long
def test_a_client_that_does_not_read_makes_way(members: Members) -> None:
    before = memory(members, "VmRSS")
    with grpc.insecure_channel(members.sides[0].address, (*OPTIONS, ("grpc.http2.bdp_probe", 0))) as channel:
        request = messages.RangeRequest(key=b"k", range_end=b"l").SerializeToString()
        unread = channel.unary_stream(methods.RANGE_STREAM.path)(request)
        wait_until(lambda: memory(members, "VmRSS") > before + KEYS * MIB // 2, "the response")
        check_listing(members, Method.RANGE, False)
        with pytest.raises(grpc.RpcError, match="not read as fast"):
            next(unread)
