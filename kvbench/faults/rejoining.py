"""A member of the built-in store that has lost its data: what has to be known before it may come back.

It may have acknowledged what it does not have any more, and given votes that it does not remember. So it begins with a
mark by which it neither votes nor stands for election until its log reaches all that was committed when it came back,
and which is of a later start than any before.
"""

import time
from collections.abc import Sequence
from pathlib import Path

import numpy as np

from kvbench.admin.connect import connect
from kvbench.admin.credentials import NOBODY, Credentials
from kvbench.admin.etcd import EtcdAdmin
from kvbench.store.log import append, mark
from kvbench.store.log.identity import Identity as LogIdentity
from kvbench.store.log.log_records import new_log
from kvbench.store.server.folder import Folder, write_at, written_aside
from kvbench.store.server.identity import make_identity


def make_folder(
    root: Path, token: str, addresses: Sequence[tuple[str, int]], position: int, credentials: Credentials = NOBODY
) -> None:
    """Make the data folder of the member at a position, whose cluster lives. Raises AdminError when it does not."""
    others = [f"{host}:{port}" for place, (host, port) in enumerate(addresses) if place != position]
    admin = connect("raft", others, credentials)
    assert isinstance(admin, EtcdAdmin)
    try:
        # A linearizable read: whoever answers the next question knows of all that was committed before.
        admin.count_keys("/")
        term, index = admin.raft_position()
    finally:
        admin.close()
    own = make_identity(token, list(addresses), position)
    identity = LogIdentity(own.cluster_id, own.own.id, position, tuple(one.id for one in own.members))
    Folder(root, identity).close()
    log = new_log(
        identity.cluster, identity.member,
        segment_bytes=1024, ring_bytes=1024, payload_bytes_max=64, entries=1, segments=2, landmarks=1,
    )  # fmt: skip
    append.begin(log)
    record, content = mark.new_mark(), np.zeros(mark.MARK_BYTES, np.uint8)
    record["boot"], record["behind_until"] = int(time.time()), index
    # In the present term it may have voted: as if for itself, so that nobody gets its vote again.
    record["term"], record["vote"] = term, position
    mark.write_mark(log, record, content, 0)
    with written_aside(root / "mark") as descriptor:
        write_at(descriptor, bytes(content) * mark.COPIES, 0)
