"""The store as one thread sees it: connections for writes, and one more that lists and watches."""

from enum import IntEnum
from typing import NamedTuple, TypedDict

import numpy as np

from kvbench.client import etcd, zookeeper
from kvbench.client.dispatch import ETCD, ZOOKEEPER
from kvbench.client.etcd_records import EtcdClient
from kvbench.client.zookeeper_records import ZooKeeperClient
from kvbench.jit import bundle
from kvbench.jit.records import Buffer, Int64, Numbers, Table, new_table
from kvbench.net.net_records import Net
from kvbench.net.table import new_net
from kvbench.ops.request_records import Operation, Outcome
from kvbench.rt import bitmap


class Stage(IntEnum):
    """How far the reader is."""

    IDLE = 0
    """Not connected."""
    LISTING = 1
    """Objects come page by page, or one by one."""
    SETTING = 2
    """The list is complete; the watch is asked for."""
    WATCHING = 3
    """Every change since the list comes, in order."""


IDLE, LISTING, SETTING, WATCHING = (int(stage) for stage in Stage)


class Reader(TypedDict):
    """What lists and watches. Positions in buffers hold until the connection is read from again."""

    connection: Int64  # its own, behind those for writes
    protocol: Int64
    stage: Int64  # Stage
    lists: Int64  # how often it had to list
    revision: Int64  # etcd: of the list, later the last one seen
    resume: Int64  # 1: the next connection watches from ``revision`` without listing
    error: Int64  # the ErrorCode with which the server refused the last list; 0: none
    flat: Int64  # ZooKeeper: 1: objects lie directly below the prefix, not in namespaces
    prefix_bytes: Int64  # what is read: text[:prefix_bytes]
    end_bytes: Int64  # etcd: the first key beyond, at text[END_AT:]
    start_bytes: Int64  # where the next page begins, at text[START_AT:]; ZooKeeper: a second folder, or 0
    page: Int64  # most objects of a page, or of one read of ZooKeeper's
    pages: Int64  # etcd: pages that are asked for and not complete
    message: Int64  # etcd: 1: a message is being read
    kind: Int64  # of its call: RANGE or WATCH
    place: Int64  # its stream
    in_pool: Int64  # where the message is: in the client's arena, else in rx
    at: Int64
    end: Int64
    frame_at: Int64  # etcd: what is left of the frame at hand, in rx
    frame_end: Int64
    head: Int64  # ZooKeeper: reads[head:tail], modulo their number, are wanted
    sent: Int64  # those before this one are under way
    tail: Int64
    listed: Int64  # the reads before this one belong to the list


FROM_NOW = -1
"""As the revision to resume from: whatever the store has reached."""
TEXT_MAX = 512
"""Longest key."""
END_AT, START_AT = TEXT_MAX, 2 * TEXT_MAX


class Found(TypedDict):
    """An object as the store returned it."""

    key_at: Int64
    key_bytes: Int64
    value_at: Int64
    value_bytes: Int64
    revision: Int64  # what a write has to expect: etcd's mod revision, ZooKeeper's version + 1
    deleted: Int64
    where: Int64  # Where


class Where(IntEnum):
    """Which arrays key and value are in."""

    RX = 0
    ARENA = 1
    """Of etcd's client."""
    READS = 2
    """The key is in ``reads``, the value in rx."""


IN_RX, IN_ARENA, IN_READS = (int(where) for where in Where)

FOUND_MAX = 1024
OUTCOMES = 4096
RX_BYTES = 1 << 18
PAGE_BYTES = 1 << 22
"""Of a page of the list: many pages take many round trips, and large ones a long time to put together."""
MESSAGE_BYTES_MAX = 500 << 20
"""The largest page that memory is reserved for."""
READ_KEY_BYTES = 256
"""Longest path that ZooKeeper's reader takes."""
READS_IN_FLIGHT = 4096
READS_AT_ONCE = 64
"""Objects that one request to ZooKeeper asks for, which costs the server a third of what single ones do."""


class ApiError(IntEnum):
    """Why the reader's connection has to be broken, beside what the clients say."""

    STREAM_ENDED = -760
    """The server ended the list or the watch in a way that a new one may mend."""
    TOO_MANY_READS = -761
    """More objects changed than there is room to note."""
    ANSWER_TOO_LARGE = -762
    """An answer that the read buffer cannot hold."""


STREAM_ENDED, TOO_MANY_READS, ANSWER_TOO_LARGE = (int(code) for code in ApiError)


@bundle
class Api(NamedTuple):
    """One thread's way to the store."""

    etcd: EtcdClient
    zookeeper: ZooKeeperClient
    """The one not in use is as small as it can be."""
    net: Net
    reader: Table[Reader]
    """[1]"""
    text: Buffer
    """[3 * TEXT_MAX]: the reader's keys"""
    found: Table[Found]
    """[FOUND_MAX]: what the reader took last"""
    reads: Buffer
    """ZooKeeper: paths to be read, READ_KEY_BYTES each"""
    read_kinds: Numbers
    """what each of them is"""
    read_bytes: Numbers
    """their lengths"""
    operations: Table[Operation]
    """[1]: the request being written"""
    outcomes: Table[Outcome]


def new_api(
    protocol: int,
    addresses: list[tuple[str, int]],
    *,
    connections: int,
    slots: int,
    object_bytes: int,
    listed_bytes: int,
    objects: int,
    prefix: str,
    beside: str = "",
    page: int = 0,
    user: str = "",
    password: str = "",
) -> Api:
    """For ``connections`` that write objects of up to ``object_bytes`` and one that reads all ``objects``, most of them
    of ``listed_bytes``, below ``prefix``, which ends in a slash. ``beside``: another prefix, right before it, whose
    objects are read as well. ``page``: objects per page of etcd's lists; 0: as many as PAGE_BYTES hold.
    """
    every = connections + 1
    is_etcd = protocol == ETCD
    known = bitmap.new_bitmap(2, 2)
    tx_bytes = max(1 << 18, 1 << (2 * object_bytes + 4096).bit_length())
    # ZooKeeper names all children of a node in one answer.
    rx_bytes = RX_BYTES if is_etcd else max(RX_BYTES, 1 << (objects * 64).bit_length())
    reads = 1 if is_etcd else max(2 * objects, 2 * READS_IN_FLIGHT)
    reader, text = new_table(Reader, 1), np.zeros(3 * TEXT_MAX, np.uint8)
    key = prefix.encode()
    end = key[:-1] + bytes([key[-1] + 1])
    if beside and is_etcd:
        key = beside.encode()
    text[: len(key)], text[END_AT : END_AT + len(end)] = list(key), list(end)
    reader["connection"], reader["protocol"] = connections, protocol
    reader["prefix_bytes"], reader["end_bytes"] = len(key), len(end)
    if beside and not is_etcd:
        folder = beside.rstrip("/").encode()
        text[START_AT : START_AT + len(folder)], reader["start_bytes"] = list(folder), len(folder)
    # Whatever the objects are, an answer has room in the read buffer.
    many = min(rx_bytes // 2 // object_bytes, READS_AT_ONCE)
    reader["page"] = max((page or PAGE_BYTES // listed_bytes) if is_etcd else many, 1)
    message_bytes = max(object_bytes + TEXT_MAX, min(min(page, objects) * (listed_bytes + 64), MESSAGE_BYTES_MAX))
    return Api(
        etcd=etcd.new_client(every, slots, message_bytes) if is_etcd else etcd.new_client(1, 1, 1),
        zookeeper=zookeeper.new_client(1, 1, known)
        if is_etcd
        else zookeeper.new_client(every, max(2 * slots // max(connections, 1), READS_IN_FLIGHT), known, user=user,
                                  password=password),
        net=new_net(every, addresses, rx_bytes, tx_bytes, address_step=1),
        reader=reader,
        text=text,
        found=new_table(Found, FOUND_MAX),
        reads=np.zeros(reads * READ_KEY_BYTES, np.uint8),
        read_kinds=np.zeros(reads, np.int64),
        read_bytes=np.zeros(reads, np.int64),
        operations=new_table(Operation, 1),
        outcomes=new_table(Outcome, OUTCOMES + slots),
    )  # fmt: skip


__all__ = ["ETCD", "ZOOKEEPER", "Api", "new_api"]
