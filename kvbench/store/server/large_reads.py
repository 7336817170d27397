"""Ranges with large responses. They take turns in one buffer, so memory does not grow with the number of callers."""

from kvbench.grpc_server import answers, refusals
from kvbench.grpc_server.grpc_records import Connections
from kvbench.jit import kernel
from kvbench.jit.records import Buffer
from kvbench.ops.store_errors import StoreError
from kvbench.store.keyspace import auth_table, permissions
from kvbench.store.member import compiled_step
from kvbench.store.member.state import MemberState
from kvbench.store.server import watches
from kvbench.store.server.server_records import Server
from kvbench.wire import etcd_methods, grpc
from kvbench.wire.protobuf import BYTES

TOO_MANY_REQUESTS = int(StoreError.TOO_MANY_REQUESTS)
RESPONSE_BYTES_MAX = 1 << 30
PATIENCE_NS, PATIENCE_NS_PER_BYTE = 10_000_000_000, 100
"""While others wait, a client has 10 s, plus 1 s for every 10 MB, to read its response."""
WRAPPER_BYTES = 6
"""RangeStream nests the response in a field: a tag, and a length that is padded to five bytes."""


@kernel
def enqueue(server: Server, connections: Connections, number: int, buf: Buffer, at: int, size: int) -> None:
    """Queue a call whose request the member has handed back as LARGE."""
    state = server.state[0]
    if state["large_tail"] - state["large_head"] < len(server.large):
        answers.keep_request(connections, number, buf, at, size)
    if connections.calls[number]["kept_at"] < 0:
        answers.fail_store(connections, number, TOO_MANY_REQUESTS)
        return
    server.large[state["large_tail"] % len(server.large)] = answers.handle_of(connections, number)
    state["large_tail"] += 1


@kernel
def serve(server: Server, connections: Connections, member: MemberState, now: int) -> None:
    """Answer the next call in the queue, if the buffer is free or its reader has run out of time."""
    state = server.state[0]
    if state["large_head"] == state["large_tail"] or member.state[0]["loading"] != 0:
        return
    number = answers.call_of(connections, int(server.large[state["large_head"] % len(server.large)]))
    if number >= 0:
        reader = int(connections.state[0]["large_call"])
        if reader >= 0:
            if now < state["large_due_ns"]:
                return
            watches.refuse(connections, reader, refusals.UNREAD)
        size = _write_response(connections, member, number)
        if size < 0:
            answers.fail_store(connections, number, size)
        else:
            answers.close_large_response(connections, number, size)
            state["large_due_ns"] = now + PATIENCE_NS + size * PATIENCE_NS_PER_BYTE
    state["large_head"] += 1


@kernel
def _write_response(connections: Connections, member: MemberState, number: int) -> int:
    """Write a call's response to the large buffer. Returns its size, or a StoreError."""
    call, state, arena = connections.calls[number], connections.state[0], connections.arena
    at, end = int(call["kept_at"]), int(call["kept_at"] + call["kept_bytes"])
    if auth_table.is_enabled(member.store):  # Permissions may have changed while the call waited.
        code = permissions.authorize(member.store, int(call["user"]), etcd_methods.RANGE, arena, at, end)
        if code < 0:
            return code
    to, limit = int(state["large_at"]) + grpc.PREFIX_BYTES, int(state["large_at"] + state["large_room"])
    if call["method"] == etcd_methods.RANGE:
        return compiled_step.read_large(member, arena, at, end, to, limit)
    size = compiled_step.read_large(member, arena, at, end, to + WRAPPER_BYTES, limit)
    if size < 0:
        return size
    arena[to] = 1 << 3 | BYTES
    for i in range(4):
        arena[to + 1 + i] = size >> 7 * i & 127 | 128
    arena[to + 5] = size >> 28
    return WRAPPER_BYTES + size
