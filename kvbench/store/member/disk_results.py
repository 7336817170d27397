"""Handles results of disk commands: log synced, segment created, file read, snapshot written."""

from kvbench.jit import kernel
from kvbench.store.log import durability
from kvbench.store.member.codes import DISK
from kvbench.store.member.disk_commands import NOTHING, fail
from kvbench.store.member.disk_reading import release
from kvbench.store.member.log_writes import mark_written
from kvbench.store.member.member_records import Purpose, Reader
from kvbench.store.member.snapshot_receive import foreign_written
from kvbench.store.member.snapshot_send import chunk_failed
from kvbench.store.member.snapshot_write import own_written
from kvbench.store.member.state import READ_AT, MemberState
from kvbench.store.raft import core

LOG_SYNC, SEGMENT, MARK = int(Purpose.LOG_SYNC), int(Purpose.SEGMENT), int(Purpose.MARK)
READ, OWN, FOREIGN, DELETED = int(Purpose.READ), int(Purpose.OWN), int(Purpose.FOREIGN), int(Purpose.DELETE)
CHUNK, STALE = int(Reader.CHUNK), int(Reader.STALE)
NO_SPACE_LEFT = -28
"""-ENOSPC"""
RETRY_NS = 1_000_000_000


@kernel
def segment_made(member: MemberState, now: int, number: int, result: int) -> None:
    """The log's next file is there. Or the disk is full: a whole segment is left for what must still be written."""
    state = member.state[0]
    if result == NO_SPACE_LEFT:
        durability.segment_failed(member.log)
        state["disk_full"] = 1
        state["create_retry_ns"] = now + RETRY_NS
        member.statistics[0]["disk_full"] += 1
        return
    durability.segment_ready(member.log, number)
    state["disk_full"] = 0
    member.statistics[0]["segments_created"] += 1


@kernel
def log_synced(member: MemberState, position: int) -> None:
    """A group of the log is durable."""
    durability.synced(member.log, position)
    member.state[0]["syncs_out"] -= 1
    member.statistics[0]["log_syncs"] += 1
    log = member.log.state[0]
    core.persisted(member.raft, int(log["durable_index"]), int(log["durable_term"]))


@kernel
def was_read(member: MemberState, result: int) -> None:
    """The bytes that were asked for are in ``reading``."""
    state = member.state[0]
    if state["reader"] == STALE:
        release(member)
        return
    state["reader_ready"] = 1
    state["reader_end"] = READ_AT + result


@kernel
def failed(member: MemberState, slot: int, result: int) -> bool:
    """Whether an error of the disk is one that ends this member; others are dealt with where they came up."""
    issued = member.issued[slot]
    purpose = int(issued["purpose"])
    if purpose == READ and member.state[0]["reader"] == CHUNK:
        chunk_failed(member)
        release(member)
        return True
    survived = result == NO_SPACE_LEFT and (purpose == OWN or purpose == FOREIGN or purpose == SEGMENT)
    if not survived:
        fail(member, DISK, int(issued["file"]), int(issued["number"]), 0, -result)
    return not survived


@kernel
def complete(member: MemberState, now: int, sequence: int, result: int) -> None:
    """A DISK_COMMAND is done: ``result`` is a number of bytes, or -errno."""
    state = member.state[0]
    slot = sequence % len(member.issued)
    issued = member.issued[slot]
    if sequence < 0 or issued["purpose"] == NOTHING or issued["sequence"] != sequence:
        return
    purpose, a, number = int(issued["purpose"]), int(issued["a"]), int(issued["number"])
    is_over = result < 0 and failed(member, slot, result)
    issued["purpose"] = NOTHING
    if is_over:
        return
    if purpose == LOG_SYNC:
        log_synced(member, a)
    elif purpose == READ:
        was_read(member, result)
    elif purpose == MARK:
        mark_written(member, a)
    elif purpose == SEGMENT:
        segment_made(member, now, number, result)
    elif purpose == OWN:
        own_written(member, now, a, result)
    elif purpose == FOREIGN:
        foreign_written(member, now, a, result)
    elif purpose == DELETED:
        state["deletes_out"] -= 1
