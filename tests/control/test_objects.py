"""A pod's object is JSON that says what its manifest says, and binding it changes nothing else."""

import json

import numpy as np
from hypothesis import given
from hypothesis import strategies as st

from kvbench.config.pods import load_pods
from kvbench.control.plane import cache, objects
from kvbench.control.tables import hash_text
from tests.control.placing import idle_plane

POD = load_pods("pods-30k-nodes-1k", ("pods.pod.count=1", "nodes.node.count=3", "store.object_bytes=700"))
KEY = b"/registry/pods/default/pod-17"


@given(created=st.integers(0, 10**18), node=st.sampled_from(POD.nodes))
def test_an_object_is_json_before_and_after_its_binding(created: int, node: object) -> None:
    plane = idle_plane(POD)
    buffer, room = cache.take_buffer(plane), int(plane.phase[0]["key_room"])
    at = buffer * int(plane.phase[0]["buffer_bytes"])
    plane.arena[at : at + len(KEY)] = np.frombuffer(KEY, np.uint8)
    size = objects.compose(plane, buffer, len(KEY), 0, created)
    begin = at + room
    text = bytes(plane.arena[begin : begin + size])
    pod = json.loads(text)
    assert size == 700 and int(pod["createdNs"]) == created == objects.created_ns(plane.arena, begin)
    assert pod["metadata"]["name"] == "pod-17" and pod["status"]["phase"] == "Pending"
    assert pod["spec"]["containers"][0]["resources"]["requests"] == {"cpu": "100m", "memory": "524288000"}
    assert objects.is_pod(plane.arena, begin, size)
    assert objects.kind_hash(plane.arena, begin, size) == hash_text(text.split(b"\n")[1])
    name = np.frombuffer(node.name.encode(), np.uint8).copy()
    assert objects.set_node(plane.arena, begin, size, name, 0, len(name))
    objects.set_phase(plane.arena, begin, objects.FAILED)
    assert objects.node_name_bytes(plane.arena, begin, size) == len(name) and objects.has_failed(plane.arena, begin)
    bound = json.loads(bytes(plane.arena[begin : begin + size]))
    pod["spec"]["nodeName"], pod["status"]["phase"] = node.name, "Failed"
    assert bound == pod


def test_what_kvbench_did_not_write_is_no_pod() -> None:
    for text in (b"", b"{}", b"k8s\0" + bytes(900), json.dumps({"kind": "Pod", "x": "y" * 900}).encode()):
        buf = np.frombuffer(text + b" ", np.uint8).copy()
        assert not objects.is_pod(buf, 0, len(text))
