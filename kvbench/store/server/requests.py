"""Routes each gRPC request to the member, the watch streams or Python, and returns the response."""

from kvbench.grpc_server import answers, refusals, sockets
from kvbench.grpc_server.grpc_records import Connections
from kvbench.jit import kernel
from kvbench.jit.records import Buffer
from kvbench.ops.store_errors import StoreError
from kvbench.rt.buffer import copy
from kvbench.store.keyspace import auth_table, permissions, requests
from kvbench.store.keyspace.keyspace_records import Store
from kvbench.store.member import compiled_step, step
from kvbench.store.member.codes import BUSY, LARGE
from kvbench.store.member.member_records import NO_MEMBER
from kvbench.store.member.state import MemberState
from kvbench.store.raft.raft_records import LEADER
from kvbench.store.server import callers, figures, large_reads, python_ring, watches
from kvbench.store.server.python_ring import (
    ANSWER_BYTES,
    ANSWER_NUMBERS,
    ANSWER_SLOTS,
    FILLED,
    FREE,
    LOST,
    PythonRing,
    Question,
)
from kvbench.store.server.server_records import BUSY_NUMBERS, Figure, Server
from kvbench.wire import etcd_methods, grpc_pool
from kvbench.wire.protobuf import message_field_bytes, write_length

TIMEOUT, TOO_MANY_REQUESTS = int(StoreError.TIMEOUT), int(StoreError.TOO_MANY_REQUESTS)
RESPONSE_TOO_LARGE = int(StoreError.RESPONSE_TOO_LARGE)
LEADER_FAILED, NO_LEADER = int(StoreError.TIMEOUT_LEADER_FAILED), int(StoreError.NO_LEADER)
AUTH_NOT_ENABLED, REQUEST_TOO_LARGE = int(StoreError.AUTH_NOT_ENABLED), int(StoreError.REQUEST_TOO_LARGE)
COMMAND_DONE = int(Question.COMMAND_DONE)
READY = int(Figure.READY)
BUSY_SHARE = 4
"""What part of the arena such requests may hold; a single one may be larger."""
BUSY_NS = 7_000_000_000
"""How long a request waits for the member to have room for it, or a leader: etcd's time for a request."""


@kernel
def on_request(
    server: Server,
    connections: Connections,
    member: MemberState,
    ring: PythonRing,
    number: int,
    at: int,
    stop: int,
    now: int,
) -> None:
    """A call's request lies at ``arena[at:stop]``."""
    call = connections.calls[number]
    method = int(call["method"])
    if call["needs_leader"] == 1 and call["asked"] == 1 and member.raft.state[0]["leader"] == NO_MEMBER:
        answers.fail_store(connections, number, NO_LEADER)
        return
    if auth_table.is_enabled(member.store):
        callers.identify(connections, member.store, call)
    elif member.state[0]["auth_required"] != 0:
        watches.forget(server, connections, member.store, number)
        answers.fail_store(connections, number, AUTH_NOT_ENABLED)
        return
    if method == etcd_methods.WATCH:
        if call["count"] > 0 or may_not_watch(server, member):
            defer_request(server, connections, member, number, at, stop, now)
        else:
            watches.request(server, connections, member.store, number, at, stop)
        return
    handle = answers.handle_of(connections, number)
    is_range_stream = method == etcd_methods.RANGE_STREAM
    if method >= etcd_methods.FIRST_IN_PYTHON and method != etcd_methods.ALARM and not is_range_stream:
        figures.publish_member(server.figures, member)
        ask_python(connections, member.store, ring, number, at, stop)
        return
    if method == etcd_methods.LEASE_KEEP_ALIVE:
        call["count"] += 1
    if is_range_stream:
        refusal = unstreamable(member.store, connections.arena, at, stop)
        if refusal >= 0:
            watches.refuse(connections, number, refusal)
            return
    state = server.state[0]
    if state["busy_head"] != state["busy_tail"]:
        defer_request(server, connections, member, number, at, stop, now)
        return
    code = compiled_step.offer(member, now, handle, offered_as(method), int(call["user"]), connections.arena, at, stop)
    if code > 0:
        defer_request(server, connections, member, number, at, stop, now)
    elif code < 0:
        answers.fail_store(connections, number, code)
    elif may_return(member, method):
        answers.keep_request(connections, number, connections.arena, at, stop - at)


@kernel
def ask_python(connections: Connections, store: Store, ring: PythonRing, number: int, at: int, stop: int) -> None:
    """Pass a request to Python if its user may make it. The Auth service decides that for itself."""
    method, user = int(connections.calls[number]["method"]), int(connections.calls[number]["user"])
    code = 0
    if auth_table.is_enabled(store) and method < etcd_methods.FIRST_AUTH and method != etcd_methods.HEALTH_CHECK:
        code = permissions.authorize(store, user, method, connections.arena, at, stop)
    if code == 0 and stop - at > python_ring.ASKED_BYTES:
        code = REQUEST_TOO_LARGE
    handle = answers.handle_of(connections, number)
    if code == 0 and not python_ring.ask(ring, handle, method, -1, connections.arena, at, stop - at, user, 0, 0, 0):
        code = TOO_MANY_REQUESTS
    if code < 0:
        answers.fail_store(connections, number, code)


@kernel
def may_return(member: MemberState, method: int) -> bool:
    """Whether a request went to another member, and may be given back when that does not lead any more."""
    if member.raft.state[0]["role"] == LEADER:
        return False
    is_read = method == etcd_methods.RANGE or method == etcd_methods.RANGE_STREAM or method == etcd_methods.LEASE_LEASES
    return not is_read and method != etcd_methods.LEASE_KEEP_ALIVE and method != etcd_methods.LEASE_TIME_TO_LIVE


@kernel
def offered_as(method: int) -> int:
    """The method as the member knows it: what RangeStream streams is the response of a Range, in one piece."""
    return etcd_methods.RANGE if method == etcd_methods.RANGE_STREAM else method


@kernel
def unstreamable(store: Store, buf: Buffer, at: int, stop: int) -> int:
    """The Refusal of a RangeRequest that etcd does not stream; -1: it does, or refuses it as a Range too."""
    if requests.check(store, etcd_methods.RANGE, buf, at, stop) < 0:
        return -1
    fields = store.state[0]["fields"]
    order, target = fields[5], fields[6]
    if order != 0 and (order != 1 or target != 0):
        return refusals.CUSTOM_ORDER
    is_filtered = fields[10] != 0 or fields[11] != 0 or fields[12] != 0 or fields[13] != 0
    return refusals.REVISION_FILTERS if is_filtered else -1


@kernel
def may_not_watch(server: Server, member: MemberState) -> bool:
    """Whether the member cannot say yet what is new: it starts, or is given another state."""
    return bool(member.state[0]["loading"] != 0 or server.figures[READY] == 0)


@kernel
def defer_request(
    server: Server, connections: Connections, member: MemberState, number: int, at: int, stop: int, now: int
) -> None:
    """The member has no room for a request now: keep it."""
    state, pool = server.state[0], connections.state[0]["pool"]
    slots = len(server.busy) // BUSY_NUMBERS
    buffer = -1
    held = int(state["busy_bytes"])
    has_room = held == 0 or held + stop - at <= sockets.pool_bytes(connections) // BUSY_SHARE
    if state["busy_tail"] - state["busy_head"] < slots and has_room:
        buffer = grpc_pool.take(pool, connections.arena, stop - at)
    if buffer < 0:
        watches.forget(server, connections, member.store, number)
        answers.fail_store(connections, number, TOO_MANY_REQUESTS)
        return
    copy(connections.arena, buffer, connections.arena, at, stop - at)
    line_up(server, answers.handle_of(connections, number), buffer, stop - at, now)
    if connections.calls[number]["method"] == etcd_methods.WATCH:
        connections.calls[number]["count"] += 1


@kernel
def line_up(server: Server, handle: int, buffer: int, size: int, since_ns: int) -> None:
    """Have the request in a buffer of the pool offered once all before it are taken; there is a place for it."""
    state = server.state[0]
    first = int(state["busy_tail"]) % (len(server.busy) // BUSY_NUMBERS) * BUSY_NUMBERS
    server.busy[first] = handle
    server.busy[first + 1] = buffer
    server.busy[first + 2] = size
    server.busy[first + 3] = since_ns
    state["busy_bytes"] += size
    state["busy_tail"] += 1


@kernel
def take_returned(server: Server, connections: Connections, number: int) -> None:
    """The member gives a request back that was not done and never will be: it is offered again with the next tick.

    Where it was not kept, the client hears what etcd says of a request that was lost with a leader.
    """
    state, call = server.state[0], connections.calls[number]
    has_place = state["busy_tail"] - state["busy_head"] < len(server.busy) // BUSY_NUMBERS
    if call["kept_at"] < 0 or not has_place:
        answers.fail_store(connections, number, LEADER_FAILED)
        return
    handle = answers.handle_of(connections, number)
    line_up(server, handle, int(call["kept_at"]), int(call["kept_bytes"]), int(call["begun_ns"]))
    call["kept_at"] = -1
    state["busy_rest_ns"] = state["tick_at_ns"]


@kernel
def offer_again(server: Server, connections: Connections, member: MemberState, now: int) -> None:
    """Offer what was put off, as far as the member has room now."""
    state, pool = server.state[0], connections.state[0]["pool"]
    if now < state["busy_rest_ns"]:
        return
    slots = len(server.busy) // BUSY_NUMBERS
    while state["busy_head"] != state["busy_tail"]:
        first = int(state["busy_head"]) % slots * BUSY_NUMBERS
        handle, at, size = int(server.busy[first]), int(server.busy[first + 1]), int(server.busy[first + 2])
        number = answers.call_of(connections, handle)
        code = 0
        if number >= 0:
            code = TIMEOUT
            if now - server.busy[first + 3] < BUSY_NS:
                code = offer_one(server, connections, member, number, at, at + size, now)
            if code > 0:
                return
        if number >= 0 and code == 0 and may_return(member, int(connections.calls[number]["method"])):
            connections.calls[number]["kept_at"] = at
            connections.calls[number]["kept_bytes"] = size
        else:
            grpc_pool.give(pool, connections.arena, at, size)
        state["busy_head"] += 1
        state["busy_bytes"] -= size
        if code < 0:
            watches.forget(server, connections, member.store, number)
            answers.fail_store(connections, number, code)


@kernel
def offer_one(
    server: Server, connections: Connections, member: MemberState, number: int, at: int, stop: int, now: int
) -> int:
    """Offer a request that was put off. Returns 1: it must wait further, 0, or a StoreError."""
    call = connections.calls[number]
    if call["method"] != etcd_methods.WATCH:
        method = offered_as(int(call["method"]))
        handle = answers.handle_of(connections, number)
        return compiled_step.offer(member, now, handle, method, int(call["user"]), connections.arena, at, stop)
    if may_not_watch(server, member):
        return 1
    call["count"] -= 1
    watches.request(server, connections, member.store, number, at, stop)
    return 0


@kernel
def half_closed(connections: Connections, number: int) -> None:
    """The peer of a stream of many requests sends no more: end it once all are answered.

    As in etcd, its watchers are sent events all the same.
    """
    call = connections.calls[number]
    if call["method"] != etcd_methods.WATCH and call["count"] == 0:
        answers.finish(connections, number)


@kernel
def take_replies(server: Server, connections: Connections, member: MemberState, ring: PythonRing) -> None:
    """Answer the calls that the member has replies for."""
    for place in range(member.state[0]["replies"]):
        reply = member.replies[place]
        if reply["method"] < 0:
            values = reply["values"]
            figures.publish_member(server.figures, member)
            python_ring.ask(
                ring, int(reply["handle"]), COMMAND_DONE, int(reply["method"]), member.reply_bytes, 0, 0,
                int(reply["code"]), int(values[0]), int(values[1]), int(values[2]),
            )  # fmt: skip
            continue
        number = answers.call_of(connections, int(reply["handle"]))
        if number >= 0 and reply["code"] == BUSY:
            take_returned(server, connections, number)
        elif number >= 0 and reply["code"] == LARGE:
            large_reads.enqueue(server, connections, number, member.reply_bytes, int(reply["at"]), int(reply["bytes"]))
        elif number >= 0:
            answer(connections, number, int(reply["code"]), member.reply_bytes, int(reply["at"]), int(reply["bytes"]))
    step.replies_taken(member)


@kernel
def answer(connections: Connections, number: int, code: int, source: Buffer, at: int, size: int) -> None:
    """Answer a call with ``source[at : at + size]``, or a StoreError."""
    if code < 0:
        answers.fail_store(connections, number, code)
        return
    call = connections.calls[number]
    is_stream = call["method"] == etcd_methods.LEASE_KEEP_ALIVE
    is_nested = call["method"] == etcd_methods.RANGE_STREAM
    whole = message_field_bytes(size) if is_nested else size
    to = answers.open_response(connections, number, whole)
    if to < 0:
        if is_stream:
            watches.refuse(connections, number, refusals.UNREAD)
        else:
            answers.fail_store(connections, number, RESPONSE_TOO_LARGE)
        return
    if is_nested:
        to = write_length(connections.arena, to, 1, size)
    copy(connections.arena, to, source, at, size)
    answers.close_response(connections, number, whole, not is_stream)
    if is_stream:
        call["count"] -= 1
        if call["count"] == 0 and call["half_closed"] == 1:
            answers.finish(connections, number)


@kernel
def take_answers(server: Server, connections: Connections, ring: PythonRing) -> None:
    """Pass on what Python answered; what finds no room waits for the next time."""
    server.state[0]["answers_wait"] = 0
    for slot in range(ANSWER_SLOTS):
        if python_ring.answer_state(ring, slot) != FILLED:
            continue
        first = slot * ANSWER_NUMBERS
        connection = int(ring.answers[first + 5])
        done = pass_http(connections, ring, slot, connection) if connection >= 0 else pass_grpc(connections, ring, slot)
        if done == 0:
            server.state[0]["answers_wait"] = 1
        else:
            python_ring.set_answer_state(ring, slot, FREE if done > 0 else LOST)


@kernel
def pass_grpc(connections: Connections, ring: PythonRing, slot: int) -> int:
    """An answer to a gRPC call. Returns 1: it is on its way, 0: it must wait, -1: nobody waits for it any more."""
    first = slot * ANSWER_NUMBERS
    number = answers.call_of(connections, int(ring.answers[first + 1]))
    if number < 0:
        return -1
    status, size, last = int(ring.answers[first + 2]), int(ring.answers[first + 3]), int(ring.answers[first + 4])
    at = slot * ANSWER_BYTES
    if status != 0:
        size = min(size, len(connections.state[0]["text"]))
        copy(connections.state[0]["text"], 0, ring.answer_bytes, at, size)
        answers.fail(connections, number, status, size)
        return 1
    if connections.calls[number]["owed_at"] >= 0:
        connections.calls[number]["waits"] = 1
        return 0
    to = answers.open_response(connections, number, size)
    if to < 0:
        watches.refuse(connections, number, refusals.NO_MEMORY)
        return -1
    copy(connections.arena, to, ring.answer_bytes, at, size)
    answers.close_response(connections, number, size, last == 1)
    return 1


@kernel
def pass_http(connections: Connections, ring: PythonRing, slot: int, connection: int) -> int:
    """An answer to an HTTP/1.1 request. Returns as ``pass_grpc``."""
    first = slot * ANSWER_NUMBERS
    link = connections.links[connection]
    if link["tag"] != ring.answers[first + 1]:
        return -1
    size = int(ring.answers[first + 3])
    if not sockets.append(connections, connection, ring.answer_bytes, slot * ANSWER_BYTES, size):
        return 0
    if ring.answers[first + 4] == 1:
        sockets.end_link(connections, connection)
    return 1
