"""The fields that the recorder reads from etcd's and Kubernetes' internal protobuf messages."""

from typing import Any

from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

BYTES, INTEGER = descriptor_pb2.FieldDescriptorProto.TYPE_BYTES, descriptor_pb2.FieldDescriptorProto.TYPE_INT64


def _message(name: str, **fields: tuple[int, Any]) -> Any:
    file = descriptor_pb2.FileDescriptorProto(name=name)
    message = file.message_type.add(name=name)
    for field, (number, field_type) in fields.items():
        message.field.add(name=field, number=number, type=field_type, label="LABEL_OPTIONAL")
    pool: Any = descriptor_pool.DescriptorPool()
    pool.Add(file)
    return message_factory.GetMessageClass(pool.FindMessageTypeByName(name))


WalRecord = _message("WalRecord", type=(1, INTEGER), crc=(2, INTEGER), data=(3, BYTES))
Entry = _message("Entry", type=(1, INTEGER), index=(3, INTEGER), data=(4, BYTES))
HardState = _message("HardState", commit=(3, INTEGER))
RaftRequest = _message(
    "RaftRequest", v2=(2, BYTES), put=(4, BYTES), delete_range=(5, BYTES), txn=(6, BYTES), compaction=(7, BYTES),
    lease_revoke=(9, BYTES), cluster_version=(1300, BYTES),
)  # fmt: skip
ClusterVersion = _message("ClusterVersion", version=(1, BYTES))

Envelope = _message("Envelope", raw=(2, BYTES))
Lease = _message("Lease", spec=(2, BYTES))
LeaseSpec = _message("LeaseSpec", renew_time=(4, BYTES))
Timestamp = _message("Timestamp", seconds=(1, INTEGER), nanos=(2, INTEGER))
