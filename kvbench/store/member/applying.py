"""Committed entries into the store, and the answers to the clients that wait for them here."""

from kvbench.jit import kernel
from kvbench.jit.records import Buffer
from kvbench.ops.entries import LEASE_GRANT, boot_of, kind_of, origin_of, request_of
from kvbench.store.keyspace import ahead
from kvbench.store.keyspace.apply import apply
from kvbench.store.keyspace.changes import is_short
from kvbench.store.keyspace.compaction import is_behind
from kvbench.store.keyspace.keyspace_records import LOOKUPS, OUT_OF_MEMORY
from kvbench.store.log import append as log_append
from kvbench.store.log.log_records import NOT_IN_MEMORY, RECORD_BYTES
from kvbench.store.log.record_format import payload_bytes, record_size
from kvbench.store.member.codes import LOG_DAMAGED, STORE_FULL
from kvbench.store.member.disk_commands import fail
from kvbench.store.member.disk_reading import end_reading, next_entry
from kvbench.store.member.leases import renew
from kvbench.store.member.member_records import File
from kvbench.store.member.pending import FREE, let_go, reply, return_lost, waiting
from kvbench.store.member.reads import ANSWER_BYTES_MIN
from kvbench.store.member.state import MemberState
from kvbench.store.raft import core

SEGMENT_FILE = int(File.SEGMENT)


@kernel
def look_ahead(member: MemberState, buf: Buffer, at: int, size: int, entries: int) -> int:
    """Look up the keys of up to ``entries`` entries, from the one of ``size`` bytes at ``at``. Returns how many.

    This assumes that they follow each other in ``buf`` as in a segment. Where they do not, only time is lost.
    """
    count = 0
    while count < min(entries, LOOKUPS) and size <= len(buf) - at:
        ahead.begin_lookup(member.store, count, buf, at, at + size)
        count += 1
        at += record_size(size)
        if at > len(buf):
            break
        size = payload_bytes(buf, at - RECORD_BYTES)
    ahead.finish_lookups(member.store, count, buf)
    return count


@kernel
def apply_entry(member: MemberState, now: int, index: int, buf: Buffer, at: int, size: int) -> None:
    """Apply an entry, and answer whoever waits for it here."""
    state = member.state[0]
    slot = FREE
    own = origin_of(buf, at) == state["member"]
    if own:
        slot = waiting(member, boot_of(buf, at), request_of(buf, at))
        if slot == FREE:
            member.statistics[0]["applied_silently"] += 1
    to = int(state["reply_end"])
    limit = len(member.reply_bytes) if slot != FREE else to
    result = apply(member.store, index, buf, at, at + size, member.reply_bytes, to, limit)
    if result == OUT_OF_MEMORY:
        fail(member, STORE_FULL, 0, 0, index, 0)
        return
    if slot != FREE:
        entry = member.pending[slot]
        reply(member, int(entry["handle"]), int(entry["method"]), min(result, 0), max(result, 0))
        let_go(member, slot)
    if kind_of(buf, at) == LEASE_GRANT:
        lease = int(member.store.state[0]["lease_slot"])
        if lease >= 0:
            renew(member, now, lease)
    state["applied"] = index
    core.applied(member.raft, index)
    member.statistics[0]["applied"] += 1


@kernel
def apply_some(member: MemberState, now: int) -> int:
    """Apply what is committed, up to a limit. Returns 1 when there is more that need not wait for anything.

    While memory is short, entries wait for the room that compaction is to make, which may wait for a snapshot.
    """
    state = member.state[0]
    log = member.log.state[0]
    left = int(state["apply_bytes_max"])
    used = looked_up = 0  # Lookups do not outlive this call: compaction may free the leaves that they name.
    while state["applied"] < member.raft.state[0]["commit"] and state["failed"] == 0:
        if left <= 0 or int(state["reply_end"]) + ANSWER_BYTES_MIN > len(member.reply_bytes):
            return 1
        if is_behind(member.store) and is_short(member.store, 1):
            return 0
        index = int(state["applied"]) + 1
        found = log_append.payload_of(member.log, index)
        if found == 0:
            buf, at, size = member.log.ring, int(log["found_at"]), int(log["found_bytes"])
        elif found == NOT_IN_MEMORY:
            if next_entry(member, index) == 0:
                return 0
            buf, at, size = member.reading, int(log["record_at"]), int(log["record_bytes"])
        else:
            fail(member, LOG_DAMAGED, SEGMENT_FILE, 0, index, 0)
            return 0
        if used == looked_up:
            used, looked_up = 0, look_ahead(member, buf, at, size, int(member.raft.state[0]["commit"]) - index + 1)
        member.store.state[0]["leaf_hint"] = member.store.lookups[used]["leaf"]
        used += 1
        apply_entry(member, now, index, buf, at, size)
        left -= size + 64
    log_append.release(member.log, int(state["applied"]))
    return_lost(member, core.term_of(member.raft, int(state["applied"])))
    end_reading(member)
    return 0
