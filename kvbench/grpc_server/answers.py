"""Answering calls: responses into the connection's buffer, or into the pool until the peer's windows let them through.

A response is written in two steps, so that nothing is copied twice: ``open_response`` says where in the arena the
message goes, ``close_response`` puts headers, prefix and trailers around it. Nothing else may be written in between.
"""

import numpy as np

from kvbench.grpc_server import idle, sockets
from kvbench.grpc_server.grpc_records import (
    CALL_BITS,
    DURATION_BOUNDS_NS,
    DURATIONS,
    STATUSES,
    TX_RESPONSES_MAX,
    UNSENT,
    Call,
    Connections,
)
from kvbench.jit import kernel
from kvbench.jit.records import Buffer
from kvbench.ops import store_errors as statuses
from kvbench.rt import libc
from kvbench.rt.buffer import copy
from kvbench.wire import grpc, grpc_pool, hpack, http2_frames
from kvbench.wire.http2_records import (
    DATA,
    FLAG_END_HEADERS,
    FLAG_END_STREAM,
    FRAME_BYTES_MAX,
    FRAME_HEADER_BYTES,
    HEADERS,
    NO_ERROR,
)

QUEUED_BYTES_MAX = 1 << 20
"""Most bytes of small responses that may wait on a stream of many, behind the one that is on its way."""
QUEUE_STEP_BYTES = 1 << 16
"""A buffer that gets too small for them grows by so much more than it has to, at most."""
DIRECT, POOLED, QUEUED = 1, 0, 2
"""Where a response is written: into the connection's buffer, into one of the pool, behind others in one of the pool."""
AROUND_BYTES = 160
"""Headers, trailers and frame headers of a response."""

_STATUS_OK = b"\x88"
_CONTENT_TYPE = hpack.literal(b"content-type", b"application/grpc", False, 31)
_GRPC_STATUS = b"\x00" + bytes([len(b"grpc-status")]) + b"grpc-status"
_GRPC_MESSAGE = b"\x00" + bytes([len(b"grpc-message")]) + b"grpc-message"
_PIECES = np.frombuffer(_STATUS_OK + _CONTENT_TYPE + _GRPC_STATUS + _GRPC_MESSAGE, np.uint8)
_HEAD_BYTES = len(_STATUS_OK + _CONTENT_TYPE)
_STATUS_BYTES, _MESSAGE_BYTES = len(_GRPC_STATUS), len(_GRPC_MESSAGE)


@kernel
def handle_of(connections: Connections, number: int) -> int:
    """What to call a live call by: its number may mean another one later, its handle never does."""
    return int(connections.calls[number]["generation"]) << CALL_BITS | number


@kernel
def call_of(connections: Connections, handle: int) -> int:
    """The number of a call, or -1 when it is over."""
    number = handle & (1 << CALL_BITS) - 1
    if number >= connections.state[0]["call_used"]:
        return -1
    call = connections.calls[number]
    return number if call["generation"] == handle >> CALL_BITS and call["link"] >= 0 else -1


@kernel
def new_call(connections: Connections, position: int, stream: int, method: int) -> int:
    """A call begins. Returns its number, or -1 when there are too many."""
    state = connections.state[0]
    number = int(state["call_free"])
    if number >= 0:
        state["call_free"] = connections.calls[number]["next"]
    elif state["call_used"] < len(connections.calls):
        number = int(state["call_used"])
        state["call_used"] += 1
    else:
        return -1
    call = connections.calls[number]
    grpc.begin(call)
    call["link"] = position
    call["stream"] = stream
    call["method"] = method
    call["next"] = -1
    call["asked"] = 0
    call["greeted"] = 0
    call["half_closed"] = 0
    call["owed_at"] = -1
    call["tag"] = -1
    call["waits"] = 0
    call["count"] = 0
    call["needs_leader"] = 0
    call["begun_ns"] = state["now_ns"]
    call["kept_at"] = -1
    call["user"] = 0
    call["token_bytes"] = 0
    connections.started[method] += 1
    if connections.links[position]["calls"] == 0:
        idle.leave(connections, position)
    connections.links[position]["calls"] += 1
    state["calls_open"] += 1
    return number


@kernel
def count_call(connections: Connections, call: Call, status: int) -> None:
    """Note how a call ended, and after how long."""
    method = int(call["method"])
    lasted = int(connections.state[0]["now_ns"]) - int(call["begun_ns"])
    bucket = 0
    while bucket < len(DURATION_BOUNDS_NS) and lasted > DURATION_BOUNDS_NS[bucket]:
        bucket += 1
    connections.handled[method * STATUSES + status] += 1
    connections.durations[method * DURATIONS + bucket] += 1
    connections.durations[method * DURATIONS + DURATIONS - 1] += lasted


@kernel
def keep_request(connections: Connections, number: int, source: Buffer, at: int, size: int) -> None:
    """Keep a copy of a call's request of ``size`` bytes, where there is room for it: it may have to be offered again.

    It does not count as held by the connection: the store bounds how much of this there is.
    """
    buffer = grpc_pool.take(connections.state[0]["pool"], connections.arena, size)
    if buffer >= 0:
        copy(connections.arena, buffer, source, at, size)
        connections.calls[number]["kept_at"] = buffer
        connections.calls[number]["kept_bytes"] = size


@kernel
def free_call(connections: Connections, number: int, status: int) -> None:
    """A call ended with ``status``: give back what it holds. Its stream is the caller's to end."""
    call, state = connections.calls[number], connections.state[0]
    link = connections.links[int(call["link"])]
    count_call(connections, call, status)
    drop_body(connections, number)
    if call["kept_at"] >= 0:
        grpc_pool.give(state["pool"], connections.arena, int(call["kept_at"]), int(call["kept_bytes"]))
        call["kept_at"] = -1
    if call["owed_at"] >= 0:
        forget_owed(connections, number)
    if state["part_call"] == number:
        state["part_call"] = -1
    if link["calls"] == 1:
        idle.join(connections, int(call["link"]))
    call["generation"] += 1
    call["link"] = -1
    call["next"] = state["call_free"]
    state["call_free"] = number
    link["calls"] -= 1
    state["calls_open"] -= 1


@kernel
def drop_body(connections: Connections, number: int) -> None:
    """Give back the buffer of a call's message under way, if there is one."""
    call = connections.calls[number]
    if call["at"] >= 0:
        connections.links[int(call["link"])]["held_bytes"] -= call["room"]
    grpc.release(call, connections.state[0]["pool"], connections.arena)


@kernel
def forget_owed(connections: Connections, number: int) -> None:
    """Take a call out of its connection's list of those that are owed something, and give the buffer back."""
    call = connections.calls[number]
    link = connections.links[int(call["link"])]
    before = -1
    other = int(link["owed"])
    while other != number:
        before = other
        other = int(connections.calls[other]["next"])
    if before < 0:
        link["owed"] = call["next"]
    else:
        connections.calls[before]["next"] = call["next"]
    if link["owed_last"] == number:
        link["owed_last"] = before
    link["held_bytes"] -= call["owed_room"]
    if connections.state[0]["large_call"] == number:
        connections.state[0]["large_call"] = -1
        libc.madvise(libc.address(connections.arena, int(call["owed_at"])), int(call["owed_size"]), libc.MADV_DONTNEED)
    else:
        grpc_pool.give(connections.state[0]["pool"], connections.arena, int(call["owed_at"]), int(call["owed_room"]))
    call["owed_at"] = -1
    call["next"] = -1


@kernel
def end_stream(connections: Connections, number: int, status: int) -> None:
    """This end wrote END_STREAM: the call is over."""
    call = connections.calls[number]
    leave_stream(connections, int(call["link"]), int(call["stream"]))
    free_call(connections, number, status)


@kernel
def leave_stream(connections: Connections, position: int, stream: int) -> None:
    """This end wrote END_STREAM: a peer that has not ended its side is told that it need not."""
    h2 = connections.http2[position]
    place = http2_frames.find_place(h2, stream)
    h2["streams"][place]["tag"] = -1
    if not http2_frames.end_local(h2, place):
        reset_stream(connections, position, place, NO_ERROR)


@kernel
def reset_stream(connections: Connections, position: int, place: int, reason: int) -> None:
    """Give a live stream up and tell the peer."""
    link = connections.links[position]
    if sockets.room(connections, position, FRAME_HEADER_BYTES + 4):
        at = int(link["tx_at"]) + int(link["tx_end"])
        to = http2_frames.reset_stream(connections.http2[position], place, reason, connections.arena, at)
        link["tx_end"] += to - at
        sockets.mark_dirty(connections, position)
    else:
        link["broken"] = UNSENT


@kernel
def cancel(connections: Connections, number: int, reason: int) -> None:
    """End a call by RST_STREAM."""
    call = connections.calls[number]
    position, stream = int(call["link"]), int(call["stream"])
    reset_stream(connections, position, http2_frames.find_place(connections.http2[position], stream), reason)
    free_call(connections, number, grpc.CANCELLED)


@kernel
def open_response(connections: Connections, number: int, bytes_max: int) -> int:
    """Where in the arena a message of at most ``bytes_max`` bytes is to be written, or -1: no room for it.

    On a call that is owed a response already it goes behind that one.
    """
    return open_behind(connections, number, bytes_max, QUEUED_BYTES_MAX)


@kernel
def open_behind(connections: Connections, number: int, bytes_max: int, queued_bytes_max: int) -> int:
    """``open_response`` with a limit of its own for what may wait on the stream behind the response on its way."""
    call, state = connections.calls[number], connections.state[0]
    position, stream = int(call["link"]), int(call["stream"])
    link, h2 = connections.links[position], connections.http2[position]
    if call["owed_at"] >= 0:
        return open_queued(connections, number, bytes_max + grpc.PREFIX_BYTES, queued_bytes_max)
    size = bytes_max + grpc.PREFIX_BYTES
    unsent = int(link["tx_end"]) - int(link["tx_start"])
    if size <= FRAME_BYTES_MAX and size <= h2["send_window"] and unsent + size + AROUND_BYTES <= TX_RESPONSES_MAX:
        place = http2_frames.find_place(h2, stream)
        if size <= h2["streams"][place]["send_window"] and sockets.room(connections, position, size + AROUND_BYTES):
            at = int(link["tx_at"]) + int(link["tx_end"])
            if call["greeted"] == 0:
                at += FRAME_HEADER_BYTES + int(state["headers_bytes"])
            state["open_at"] = at + FRAME_HEADER_BYTES
            state["open_way"] = DIRECT
            return at + FRAME_HEADER_BYTES + grpc.PREFIX_BYTES
    if not sockets.may_hold(connections, position, size):
        return -1
    buffer = grpc_pool.take(state["pool"], connections.arena, size)
    if buffer < 0:
        return -1
    state["open_at"] = buffer
    state["open_room"] = size
    state["open_way"] = POOLED
    return buffer + grpc.PREFIX_BYTES


@kernel
def open_queued(connections: Connections, number: int, size: int, queued_bytes_max: int) -> int:
    """``open_response`` behind what a call is owed already; ``size`` holds the prefix."""
    call, state = connections.calls[number], connections.state[0]
    link = connections.links[int(call["link"])]
    sent, room = int(call["owed_sent"]), int(call["owed_room"])
    if call["owed_size"] - max(int(call["owed_first"]), sent) + size > queued_bytes_max:
        return -1
    if call["owed_size"] + size > room:
        left = int(call["owed_size"]) - sent
        wider = left + size + min(left, QUEUE_STEP_BYTES)
        if not sockets.may_hold(connections, int(call["link"]), wider - room):
            return -1
        buffer = grpc_pool.take(state["pool"], connections.arena, wider)
        if buffer < 0:
            return -1
        copy(connections.arena, buffer, connections.arena, int(call["owed_at"]) + sent, left)
        grpc_pool.give(state["pool"], connections.arena, int(call["owed_at"]), room)
        link["held_bytes"] += wider - room
        call["owed_at"] = buffer
        call["owed_room"] = wider
        call["owed_size"] = left
        call["owed_first"] = max(int(call["owed_first"]) - sent, 0)
        call["owed_sent"] = 0
    state["open_at"] = call["owed_at"] + call["owed_size"]
    state["open_way"] = QUEUED
    return int(state["open_at"]) + grpc.PREFIX_BYTES


@kernel
def is_scarce(connections: Connections) -> bool:
    """Whether the response being opened would wait in a pool of which half is in use: so that others find room yet."""
    state = connections.state[0]
    return state["open_way"] != DIRECT and bool(2 * state["pool"]["held"] > sockets.pool_bytes(connections))


@kernel
def abandon_response(connections: Connections) -> None:
    """Nothing was written where ``open_response`` said."""
    state = connections.state[0]
    if state["open_way"] == POOLED:
        grpc_pool.give(state["pool"], connections.arena, int(state["open_at"]), int(state["open_room"]))


@kernel
def close_response(connections: Connections, number: int, size: int, last: bool) -> None:
    """A message of ``size`` bytes lies where ``open_response`` said. ``last``: success follows, and the call ends."""
    call, state = connections.calls[number], connections.state[0]
    position, stream = int(call["link"]), int(call["stream"])
    link, h2 = connections.links[position], connections.http2[position]
    at = int(state["open_at"])
    grpc.write_prefix(connections.arena, at, size)
    sockets.mark_dirty(connections, position)
    if state["open_way"] == POOLED:
        fit(connections, size + grpc.PREFIX_BYTES)
        owe(connections, number, int(state["open_at"]), int(state["open_room"]), size + grpc.PREFIX_BYTES, last)
        return
    if state["open_way"] == QUEUED:
        call["owed_size"] += size + grpc.PREFIX_BYTES
        call["owed_ends"] = 1 if last else 0
        return
    write_headers(connections, number)
    whole = size + grpc.PREFIX_BYTES
    http2_frames.write_frame_header(connections.arena, at - FRAME_HEADER_BYTES, whole, DATA, 0, stream)
    link["tx_end"] += FRAME_HEADER_BYTES + whole
    h2["send_window"] -= whole
    h2["streams"][http2_frames.find_place(h2, stream)]["send_window"] -= whole
    if last:
        write_trailers(connections, number)


@kernel
def close_large_response(connections: Connections, number: int, size: int) -> None:
    """A call's only message, of ``size`` bytes, is in the large buffer after room for its prefix: send it."""
    state = connections.state[0]
    state["large_call"] = number
    grpc.write_prefix(connections.arena, int(state["large_at"]), size)
    owe(connections, number, int(state["large_at"]), 0, size + grpc.PREFIX_BYTES, True)
    sockets.mark_dirty(connections, int(connections.calls[number]["link"]))


@kernel
def fit(connections: Connections, size: int) -> None:
    """Move a response of ``size`` bytes into the smallest buffer that holds it: it may wait there for long."""
    state, pool = connections.state[0], connections.state[0]["pool"]
    at, room = int(state["open_at"]), int(state["open_room"])
    if grpc_pool.class_of(size) == grpc_pool.class_of(room):
        return
    buffer = grpc_pool.take(pool, connections.arena, size)
    if buffer < 0:
        return
    copy(connections.arena, buffer, connections.arena, at, size)
    grpc_pool.give(pool, connections.arena, at, room)
    state["open_at"] = buffer
    state["open_room"] = size


@kernel
def owe(connections: Connections, number: int, buffer: int, room: int, size: int, last: bool) -> None:
    """A response waits in the pool for the windows; ``room``: what its buffer was taken for."""
    call = connections.calls[number]
    link = connections.links[int(call["link"])]
    call["owed_at"] = buffer
    call["owed_room"] = room
    call["owed_size"] = size
    call["owed_first"] = size
    call["owed_sent"] = 0
    call["owed_ends"] = 1 if last else 0
    call["next"] = -1
    if link["owed"] < 0:
        link["owed"] = number
    else:
        connections.calls[int(link["owed_last"])]["next"] = number
    link["owed_last"] = number
    link["held_bytes"] += room


@kernel
def write_headers(connections: Connections, number: int) -> None:
    """The response's headers, unless they are sent; there is room in tx."""
    call, state = connections.calls[number], connections.state[0]
    if call["greeted"] != 0:
        return
    call["greeted"] = 1
    link = connections.links[int(call["link"])]
    size = int(state["headers_bytes"])
    at = int(link["tx_at"]) + int(link["tx_end"])
    body = http2_frames.write_frame_header(connections.arena, at, size, HEADERS, FLAG_END_HEADERS, int(call["stream"]))
    copy(connections.arena, body, state["headers"], 0, size)
    link["tx_end"] += FRAME_HEADER_BYTES + size


@kernel
def write_trailers(connections: Connections, number: int) -> None:
    """Success: the call's last frame; there is room in tx."""
    call, state = connections.calls[number], connections.state[0]
    link = connections.links[int(call["link"])]
    size = int(state["trailers_bytes"])
    flags = FLAG_END_HEADERS | FLAG_END_STREAM
    at = int(link["tx_at"]) + int(link["tx_end"])
    body = http2_frames.write_frame_header(connections.arena, at, size, HEADERS, flags, int(call["stream"]))
    copy(connections.arena, body, state["trailers"], 0, size)
    link["tx_end"] += FRAME_HEADER_BYTES + size
    end_stream(connections, number, grpc.OK)


@kernel
def finish(connections: Connections, number: int) -> None:
    """End a call of many responses with success, once what it is owed is sent."""
    call = connections.calls[number]
    position = int(call["link"])
    if call["owed_at"] >= 0:
        call["owed_ends"] = 1
        return
    if sockets.room(connections, position, 2 * AROUND_BYTES):
        write_headers(connections, number)
        write_trailers(connections, number)
        sockets.mark_dirty(connections, position)
    else:
        connections.links[position]["broken"] = UNSENT


@kernel
def fail(connections: Connections, number: int, status: int, size: int) -> None:
    """End a call with a status other than success and the first ``size`` bytes of the state's ``text``.

    They need no escapes (printable ASCII without ``%``). What the call is still owed is not sent.
    """
    call = connections.calls[number]
    refuse_stream(connections, int(call["link"]), int(call["stream"]), int(call["greeted"]), status, size)
    end_stream(connections, number, status)


@kernel
def fail_store(connections: Connections, number: int, code: int) -> None:
    """End a call with a StoreError."""
    size = statuses.write_text(connections.state[0]["text"], 0, code)
    fail(connections, number, statuses.grpc_status(code), size)


@kernel
def refuse_stream(connections: Connections, position: int, stream: int, greeted: int, status: int, size: int) -> None:
    """Write the HEADERS frame that ends a stream with a status and the first ``size`` bytes of the state's ``text``.

    These are trailers, behind headers unless those were sent.
    """
    link = connections.links[position]
    if not sockets.room(connections, position, AROUND_BYTES + size):
        link["broken"] = UNSENT
        return
    frame = int(link["tx_at"]) + int(link["tx_end"])
    to = frame + FRAME_HEADER_BYTES
    if greeted == 0:
        copy(connections.arena, to, _PIECES, 0, _HEAD_BYTES)
        to += _HEAD_BYTES
    copy(connections.arena, to, _PIECES, _HEAD_BYTES, _STATUS_BYTES)
    to += _STATUS_BYTES
    if status >= 10:
        connections.arena[to] = 2
        connections.arena[to + 1] = 48 + status // 10
        to += 1
    else:
        connections.arena[to] = 1
    connections.arena[to + 1] = 48 + status % 10
    to += 2
    copy(connections.arena, to, _PIECES, _HEAD_BYTES + _STATUS_BYTES, _MESSAGE_BYTES)
    to = hpack.write_string(connections.arena, to + _MESSAGE_BYTES, connections.state[0]["text"], 0, size)
    flags = FLAG_END_HEADERS | FLAG_END_STREAM
    http2_frames.write_frame_header(connections.arena, frame, to - frame - FRAME_HEADER_BYTES, HEADERS, flags, stream)
    link["tx_end"] += to - frame
    sockets.mark_dirty(connections, position)


@kernel
def list_writable(connections: Connections, number: int) -> None:
    """Have ``take_writable`` name a call."""
    call = connections.calls[number]
    if call["listed"] == 0:
        call["listed"] = 1
        connections.writable[0] += 1
        connections.writable[connections.writable[0]] = number


@kernel
def take_writable(connections: Connections) -> int:
    """A call, of those with ``waits``, that is owed nothing any more, or -1. It may be over, or another one by now."""
    count = int(connections.writable[0])
    if count == 0:
        return -1
    number = int(connections.writable[count])
    connections.writable[0] = count - 1
    connections.calls[number]["listed"] = 0
    return number


@kernel
def pay(connections: Connections, position: int) -> bool:
    """Write what the calls of a connection are owed, as far as windows and tx allow. Returns whether anything was.

    One frame of each call in turn, so that a large response does not hold up a small one.
    """
    link, h2 = connections.links[position], connections.http2[position]
    paid = False
    again = True
    while again:
        again = False
        number = int(link["owed"])
        while number >= 0:
            following = int(connections.calls[number]["next"])
            unsent = int(link["tx_end"]) - int(link["tx_start"])
            if unsent + AROUND_BYTES >= TX_RESPONSES_MAX or h2["send_window"] <= 0:
                return paid
            if pay_frame(connections, position, number, TX_RESPONSES_MAX - unsent - AROUND_BYTES):
                paid = True
                again = True
            number = following
    return paid


@kernel
def pay_frame(connections: Connections, position: int, number: int, tx_left: int) -> bool:
    """Write one frame of what a call is owed, and what follows it when that was all. Returns whether that was done."""
    link, h2, call = connections.links[position], connections.http2[position], connections.calls[number]
    stream = int(call["stream"])
    place = http2_frames.find_place(h2, stream)
    left = int(call["owed_size"]) - int(call["owed_sent"])
    window = min(int(h2["send_window"]), int(h2["streams"][place]["send_window"]))
    piece = min(min(left, window), min(FRAME_BYTES_MAX, tx_left))
    if piece <= 0 or not sockets.room(connections, position, piece + AROUND_BYTES):
        return False
    write_headers(connections, number)
    at = int(link["tx_at"]) + int(link["tx_end"])
    body = http2_frames.write_frame_header(connections.arena, at, piece, DATA, 0, stream)
    copy(connections.arena, body, connections.arena, call["owed_at"] + call["owed_sent"], piece)
    link["tx_end"] += FRAME_HEADER_BYTES + piece
    h2["send_window"] -= piece
    h2["streams"][place]["send_window"] -= piece
    call["owed_sent"] += piece
    if piece == left:
        forget_owed(connections, number)
        if call["owed_ends"] == 1:
            write_trailers(connections, number)
        elif call["waits"] == 1:
            call["waits"] = 0
            list_writable(connections, number)
    return True
