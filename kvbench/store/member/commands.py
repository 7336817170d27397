"""Commands from Python: handing leadership over, hashing, snapshots on demand, and stopping."""

from kvbench.jit import kernel
from kvbench.ops.entries import AUTH
from kvbench.ops.store_errors import StoreError
from kvbench.store.keyspace import hash_kv
from kvbench.store.keyspace.auth_table import ANONYMOUS
from kvbench.store.member.codes import BUSY
from kvbench.store.member.log_writes import acknowledged
from kvbench.store.member.member_records import CommandKind, OwnStage
from kvbench.store.member.pending import may_owe_more, owed, reply
from kvbench.store.member.reads import enqueue
from kvbench.store.member.requests import offer_write
from kvbench.store.member.state import MemberState
from kvbench.store.raft import core
from kvbench.store.raft.raft_records import LEADER, NONE

TRANSFER, HASH_KV, SNAPSHOT, STOP = (int(kind) for kind in list(CommandKind)[:4])
READ_AUTH, WRITE_AUTH = int(CommandKind.READ_AUTH), int(CommandKind.WRITE_AUTH)
NO_OWN = int(OwnStage.IDLE)
NOT_LEADER, BAD_TRANSFEREE = int(StoreError.NOT_LEADER), int(StoreError.BAD_LEADER_TRANSFEREE)
STOPPED, TIMEOUT, NO_SPACE = int(StoreError.STOPPED), int(StoreError.TIMEOUT), int(StoreError.NO_SPACE)
UNIMPLEMENTED, TIMEOUT_LEADER_TRANSFER = int(StoreError.UNIMPLEMENTED), int(StoreError.TIMEOUT_LEADER_TRANSFER)
HASH_RECORDS = 256
"""Versions hashed in one go."""
DRAINING, HANDING_OVER, NOTING = 0, 1, 2
"""Stages of STOP: those who wait get their answers; somebody else leads; the mark says what was acknowledged."""


@kernel
def command(member: MemberState, now: int, kind: int, a: int, handle: int) -> int:
    """A command from Python (CommandKind). Returns 0: a REPLY will come; BUSY; or a StoreError."""
    state = member.state[0]
    if state["failed"] != 0:
        return STOPPED
    if kind == READ_AUTH or kind == WRITE_AUTH:
        return access_auth(member, now, kind, a, handle)
    slot = 0
    while slot < len(member.commands) and member.commands[slot]["kind"] != 0:
        slot += 1
    if slot == len(member.commands) or state["loading"] != 0:
        return BUSY
    code = begin(member, kind, a)
    if code < 0:
        return code
    entry = member.commands[slot]
    entry["kind"] = kind
    entry["handle"] = handle
    entry["a"] = a
    entry["stage"] = 0
    entry["begun"] = 0
    entry["failures"] = member.statistics[0]["snapshots_failed"]
    entry["index"] = state["applied"]
    entry["deadline_ns"] = now + int(state["request_timeout_ns"])
    return 0


@kernel
def access_auth(member: MemberState, now: int, kind: int, size: int, handle: int) -> int:
    """READ_AUTH and WRITE_AUTH take the same path as a client's read and write. Returns as ``command``."""
    if member.state[0]["stopping"] != 0:
        return STOPPED
    if member.state[0]["loading"] != 0 or not may_owe_more(member):
        return BUSY
    if kind == READ_AUTH:
        return enqueue(member, now, handle, -kind, ANONYMOUS, member.auth_exchange, 0, 0)
    return offer_write(member, now, handle, -kind, AUTH, member.auth_exchange, 0, size, 0)


@kernel
def begin(member: MemberState, kind: int, a: int) -> int:
    """What a call does at once. Returns 0, or a StoreError."""
    state = member.state[0]
    if kind == TRANSFER:
        if member.raft.state[0]["role"] != LEADER:
            return NOT_LEADER
        return 0 if a == state["member"] or core.transfer(member.raft, a) == 0 else BAD_TRANSFEREE
    if kind == SNAPSHOT:
        state["own_wanted"] = 1 if state["applied"] > state["snapshot_index"] else 0
    elif kind == STOP:
        state["stopping"] = 1
    elif kind != HASH_KV:
        return UNIMPLEMENTED
    return 0


@kernel
def end(member: MemberState, slot: int, code: int, v0: int, v1: int, v2: int, v3: int) -> None:
    """Answer a call."""
    entry = member.commands[slot]
    place = int(member.state[0]["replies"])
    reply(member, int(entry["handle"]), -int(entry["kind"]), code, 0)
    values = member.replies[place]["values"]
    values[0] = v0
    values[1] = v1
    values[2] = v2
    values[3] = v3
    entry["kind"] = 0


@kernel
def go_on_transfer(member: MemberState, now: int, slot: int) -> None:
    """TRANSFER: done when the other one leads; not so when this one goes on to lead, or a third one does."""
    raft = member.raft.state[0]
    entry = member.commands[slot]
    to = int(entry["a"])
    if raft["leader"] == to:
        end(member, slot, 0, to, 0, 0, 0)
    elif now >= entry["deadline_ns"] or (raft["role"] == LEADER and raft["transferee"] == NONE):
        end(member, slot, TIMEOUT_LEADER_TRANSFER, 0, 0, 0, 0)


@kernel
def go_on_hash(member: MemberState, slot: int) -> int:
    """HASH_KV: one at a time. Returns 1 when there is more to do at once."""
    state = member.state[0]
    entry = member.commands[slot]
    if state["loading"] != 0:
        state["hashing"] = 0
        end(member, slot, TIMEOUT, 0, 0, 0, 0)
        return 0
    if entry["begun"] == 0:
        if state["hashing"] != 0:
            return 0
        code = hash_kv.hash_begin(member.store, int(entry["a"]))
        if code < 0:
            end(member, slot, code, 0, 0, 0, 0)
            return 1
        state["hashing"] = 1
        entry["begun"] = 1
    if hash_kv.hash_some(member.store, HASH_RECORDS) != 0:
        return 1
    store = member.store.state[0]
    state["hashing"] = 0
    revision, compacted = int(store["hash_revision"]), int(store["hash_compacted"])
    end(member, slot, 0, int(store["hash"]), compacted, revision, int(store["revision"]))
    return 1


@kernel
def go_on_snapshot(member: MemberState, now: int, slot: int) -> None:
    """SNAPSHOT: done when there is one that holds what was applied when it was asked for.

    It may take as long as it needs, once it has begun.
    """
    state = member.state[0]
    entry = member.commands[slot]
    if state["snapshot_index"] >= entry["index"]:
        index, size, revision = int(state["snapshot_index"]), int(state["snapshot_bytes"]), state["snapshot_revision"]
        end(member, slot, 0, index, size, int(revision), 0)
    elif member.statistics[0]["snapshots_failed"] != entry["failures"]:
        end(member, slot, NO_SPACE, 0, 0, 0, 0)
    elif state["own_stage"] == NO_OWN and now >= entry["deadline_ns"]:
        end(member, slot, TIMEOUT, 0, 0, 0, 0)


@kernel
def go_on_stopping(member: MemberState, now: int, slot: int) -> None:
    """STOP: its stages, each given up when half of the time is over."""
    state = member.state[0]
    raft = member.raft.state[0]
    entry = member.commands[slot]
    late = now >= int(entry["deadline_ns"]) - int(state["request_timeout_ns"]) // 2
    if entry["stage"] == DRAINING and (late or owed(member) == 0):
        entry["stage"] = HANDING_OVER
        if raft["role"] == LEADER:
            core.transfer(member.raft, core.best_transferee(member.raft))
    if entry["stage"] == HANDING_OVER and (late or raft["role"] != LEADER or raft["transferee"] == NONE):
        entry["stage"] = NOTING
    is_noted = state["mark_acknowledged"] >= acknowledged(member) and state["mark_out"] == 0
    if entry["stage"] == NOTING and is_noted and state["syncs_out"] == 0:
        end(member, slot, 0, 0, 0, 0, 0)


@kernel
def go_on(member: MemberState, now: int) -> int:
    """Go on with the calls under way. Returns 1 when there is more to do at once."""
    more = 0
    for slot in range(len(member.commands)):
        kind = int(member.commands[slot]["kind"])
        if kind == 0:
            continue
        if kind == TRANSFER:
            go_on_transfer(member, now, slot)
        elif kind == HASH_KV:
            more |= go_on_hash(member, slot)
        elif kind == SNAPSHOT:
            go_on_snapshot(member, now, slot)
        else:
            go_on_stopping(member, now, slot)
    return more
