"""Issues the disk commands that write and sync the log and the mark, and create log segments."""

from kvbench.jit import kernel
from kvbench.store.log import durability
from kvbench.store.log import mark as log_mark
from kvbench.store.log.mark import COPIES, MARK_BYTES
from kvbench.store.member.disk_commands import add_bytes, issue
from kvbench.store.member.member_records import DiskBuffer, DiskKind, File, Purpose, Queue
from kvbench.store.member.state import MemberState

WRITE, CREATE = int(DiskKind.WRITE), int(DiskKind.CREATE)
SEGMENT_FILE, MARK_FILE = int(File.SEGMENT), int(File.MARK)
RING, MARK_BUFFER = int(DiskBuffer.RING), int(DiskBuffer.MARK)
LOG_QUEUE, FILES_QUEUE = int(Queue.LOG), int(Queue.FILES)
LOG_WRITE, LOG_SYNC = int(Purpose.LOG_WRITE), int(Purpose.LOG_SYNC)
SEGMENT, MARK, DELETED = int(Purpose.SEGMENT), int(Purpose.MARK), int(Purpose.DELETE)

SPANS_MAX = 4
"""Writes in one group."""
MARK_EVERY_NS = 1_000_000_000
"""How often what was acknowledged is noted, when it has changed."""
DELETES_MAX = 4


@kernel
def write_log(member: MemberState) -> None:
    """Give out what was appended since the last time, as one group that ends with a sync of each file that it is in."""
    state = member.state[0]
    log = member.log.state[0]
    while state["syncs_out"] < state["syncs_out_max"]:
        last = -1
        for _ in range(SPANS_MAX):
            size = durability.next_write(member.log)
            if size == 0:
                break
            number = int(log["write_number"])
            if last >= 0 and member.disk[last]["number"] == number:
                member.disk[last]["sync"] = 0
            last = issue(member, WRITE, LOG_QUEUE, SEGMENT_FILE, number, LOG_WRITE, 0)
            add_bytes(member, last, int(log["write_offset"]), RING, int(log["write_at"]), size)
            member.statistics[0]["log_writes"] += 1
            member.statistics[0]["log_bytes"] += size
        if last < 0:
            return
        slot = int(member.disk[last]["sequence"]) % len(member.issued)
        member.issued[slot]["purpose"] = LOG_SYNC
        member.issued[slot]["a"] = log["write_end"]
        state["syncs_out"] += 1


@kernel
def acknowledged(member: MemberState) -> int:
    """The highest index that may have been acknowledged to a client and is durable here."""
    raft = member.raft.state[0]
    return min(int(raft["commit"]), int(raft["durable_index"]))


@kernel
def write_mark(member: MemberState, now: int) -> None:
    """Give out the mark when term, vote or alarm changed, and now and then to note what was acknowledged.

    Its two copies are written and synced one after the other, so that one of them is whole whenever power is lost.
    """
    state = member.state[0]
    raft = member.raft.state[0]
    if state["mark_out"] != 0:
        return
    noted = max(acknowledged(member), int(state["mark_acknowledged"]))
    due = now - int(state["mark_ns"]) >= MARK_EVERY_NS or state["stopping"] != 0
    is_same = state["mark_hard_state"] >= raft["hard_state"] and state["mark_alarm"] == state["disk_alarm"]
    if is_same and (noted == state["mark_acknowledged"] or not due):
        return
    mark = member.mark_record[0]
    mark["term"] = raft["term"]
    mark["vote"] = raft["vote"]
    mark["acknowledged"] = noted
    mark["disk_alarm"] = state["disk_alarm"]
    log_mark.write_mark(member.log, member.mark_record, member.mark, 0)
    for copy in range(COPIES):
        place = issue(member, WRITE, LOG_QUEUE, MARK_FILE, 0, MARK, copy)
        add_bytes(member, place, copy * MARK_BYTES, MARK_BUFFER, 0, MARK_BYTES)
    state["mark_out"] = 1
    state["mark_out_hard_state"] = raft["hard_state"]
    state["mark_out_acknowledged"] = noted
    state["mark_out_alarm"] = state["disk_alarm"]
    state["mark_ns"] = now
    member.statistics[0]["marks"] += 1


@kernel
def mark_written(member: MemberState, copy: int) -> None:
    """A copy of the mark that was out is durable; the last one makes it count."""
    state = member.state[0]
    if copy < COPIES - 1:
        return
    state["mark_out"] = 0
    state["mark_hard_state"] = state["mark_out_hard_state"]
    state["mark_acknowledged"] = state["mark_out_acknowledged"]
    state["mark_alarm"] = state["mark_out_alarm"]


@kernel
def make_segment(member: MemberState, now: int) -> None:
    """Ask for the log's next file ahead of need; after a full disk, again every second."""
    state = member.state[0]
    if now < state["create_retry_ns"]:
        return
    number = durability.wanted_segment(member.log)
    if number == 0:
        return
    place = issue(member, CREATE, FILES_QUEUE, SEGMENT_FILE, number, SEGMENT, 0)
    add_bytes(member, place, 0, 0, 0, int(member.log.state[0]["segment_bytes"]))
