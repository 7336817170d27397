"""Reads a pod in the protobuf format that kube-apiserver stores."""

from google.protobuf.empty_pb2 import Empty
from google.protobuf.unknown_fields import UnknownFieldSet

MAGIC = b"k8s\0"
_NODE_NAME_FIELDS = (2, 2, 10)
"""runtime.Unknown.raw, Pod.spec, PodSpec.nodeName."""


def node_of(stored_pod: bytes) -> str:
    """The pod's node; "" if it has none."""
    data = stored_pod.removeprefix(MAGIC)
    for number in _NODE_NAME_FIELDS:
        fields = UnknownFieldSet(Empty.FromString(data))
        data = next((fields[at].data for at in range(len(fields)) if fields[at].field_number == number), b"")
    return data.decode()
