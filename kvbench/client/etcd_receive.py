"""Responses to outcomes: events of HTTP/2 to messages and trailers, and what they say of the call they answer."""

import numpy as np

from kvbench.client import etcd_tokens
from kvbench.client.etcd_records import DROPPED, Call, Link, Shared
from kvbench.client.etcd_submit import (
    drop_large,
)
from kvbench.client.outcomes import NOT_TAKEN, append
from kvbench.jit import kernel
from kvbench.jit.records import Buffer, Numbers, Table
from kvbench.ops.errors import OVERLOAD_TEXT, ErrorCode
from kvbench.ops.kinds import (
    CAS,
    DELETE,
    GET,
    GET_SERIALIZABLE,
    LEASE_GRANT,
    LEASE_KEEP_ALIVE,
    LEASE_REVOKE,
    RANGE,
    READ_MODIFY_WRITE,
    TXN,
    WATCH,
)
from kvbench.ops.request_records import Outcome
from kvbench.rt.buffer import equal, load_le64
from kvbench.wire import etcd_responses, grpc, http2_frames
from kvbench.wire.etcd_requests import OP_RANGE, OPERATION_BYTES
from kvbench.wire.http2_records import CANCEL
from kvbench.wire.protobuf import BYTES, COUNTS, ENDS, STARTS, VARINT, next_field, read_message

OK, CANCELLED, OUT_OF_RANGE, UNAVAILABLE = 0, 1, 11, 14
COMPARE_FAILED, PROTOCOL_ERROR = int(ErrorCode.COMPARE_FAILED), int(ErrorCode.PROTOCOL_ERROR)
TOO_MANY_REQUESTS = int(ErrorCode.TOO_MANY_REQUESTS)
OVERLOAD = np.frombuffer(OVERLOAD_TEXT.encode(), np.uint8)
UNAUTHENTICATED = int(ErrorCode.UNAUTHENTICATED)
OLD_TOKEN = np.frombuffer(b"etcdserver: revision of auth store is old", np.uint8)
"""etcd's answer to a token from before the last change of users or roles."""
MOD_REVISION, VALUE = 3 << 3 | VARINT, 5 << 3 | BYTES
"""Tags of a KeyValue."""
KEY_VALUE = 2 << 3 | BYTES
"""Tag of a RangeResponse's KeyValues."""
SUMMED = 1
"""Step of a RANGE whose outcome is to tell what the values add up to."""
RESPONSE_TOO_LARGE, LEASE_EXPIRED = int(ErrorCode.RESPONSE_TOO_LARGE), int(ErrorCode.LEASE_EXPIRED)


@kernel
def abandon(link: Link, shared: Shared, arena: Buffer, place: int) -> None:
    """A call is over: give back what it holds, and count it out."""
    call = link["calls"][place]
    grpc.release(call, shared["pool"], arena)
    if link["large_place"] == place:
        drop_large(link, shared, arena)
    if link["held_place"] == place:
        link["held_place"] = -1
    if call["kind"] != WATCH and call["kind"] != LEASE_KEEP_ALIVE:
        link["unary"] -= 1


@kernel
def finish(
    link: Link, shared: Shared, arena: Buffer, place: int, outcomes: Table[Outcome], count: int, code: int
) -> int:
    """A call is over with ``code``: report it. Returns the new count.

    The end of the stream of keep-alives is reported by ``fail_keep_alives``, as far as there is space.
    """
    call = link["calls"][place]
    abandon(link, shared, arena, place)
    if code == UNAUTHENTICATED and call["token"] != 0:
        etcd_tokens.refuse(shared["token"], call["token"])
        call["count"] = NOT_TAKEN
    kind = int(call["kind"])
    if kind == LEASE_KEEP_ALIVE:
        link["keep_alive_place"] = -1
        link["keep_alive_code"] = UNAVAILABLE if code == OK else code
        link["waiting"] = 1
        return count
    if kind == WATCH and code == OK:
        code = CANCELLED
    count = append(outcomes, count, int(call["slot"]), kind, code, int(call["revision"]), int(call["count"]), 0)
    outcome = outcomes[count - 1]
    outcome["lease_id"] = call["lease_id"]
    outcome["store_revision"] = call["store_revision"]
    outcome["sent_ns"] = call["sent_ns"]
    if code == OK and call["step"] == 0 and (kind == CAS or kind == READ_MODIFY_WRITE):
        outcome["next_step"] = 1
    return count


@kernel
def fail_keep_alives(link: Link, outcomes: Table[Outcome], count: int, code: int, token: int) -> int:
    """Report ``code`` for keep-alives in flight while there is space. Returns the new count.

    ``token`` is the token's generation: if there is one and it was refused, they may be sent again.
    """
    found = NOT_TAKEN if code == UNAUTHENTICATED and token != 0 else 0
    mask = link["http2"]["ring"] - 1
    while link["keep_alives_answered"] < link["keep_alives_sent"] and count < len(outcomes):
        slot = int(link["keep_alives"][link["keep_alives_answered"] & mask])
        link["keep_alives_answered"] += 1
        if slot != DROPPED:
            count = append(outcomes, count, slot, LEASE_KEEP_ALIVE, code, 0, found, 0)
    if link["keep_alives_answered"] == link["keep_alives_sent"]:
        link["keep_alive_code"] = 0
    return count


@kernel
def sweep(link: Link, shared: Shared, arena: Buffer, outcomes: Table[Outcome], count: int) -> int:
    """Report the streams that GOAWAY refused as UNAVAILABLE, as far as there is space. Returns the new count."""
    end = sweep_as(link, shared, arena, outcomes, count, UNAVAILABLE)
    for position in range(count, end):
        outcomes[position]["count"] = NOT_TAKEN
    return end


@kernel
def sweep_as(link: Link, shared: Shared, arena: Buffer, outcomes: Table[Outcome], count: int, code: int) -> int:
    """End all streams above ``goaway_last`` with ``code``, as far as there is space; ``sweep`` is 0 when done."""
    h2 = link["http2"]
    if h2["live"] > 0:
        for place in range(h2["ring"]):
            if h2["streams"][place]["id"] > h2["goaway_last"]:
                if count >= len(outcomes):
                    return count
                http2_frames.free_stream(h2, place)
                count = finish(link, shared, arena, place, outcomes, count, code)
    link["sweep"] = 0
    return count


@kernel
def read_answer(shared: Shared, buf: Buffer, at: int, end: int, call: Call) -> None:
    """Decode the message of a unary call into its CALL."""
    kind = int(call["kind"])
    fields = shared["fields"]
    numbers, contents = etcd_responses.ANY_NUMBERS, etcd_responses.ANY_BYTES
    if kind == LEASE_GRANT or kind == LEASE_REVOKE:
        numbers, contents = etcd_responses.LEASE_NUMBERS, etcd_responses.LEASE_BYTES
    elif kind == DELETE or kind == TXN or (kind == CAS and call["step"] != 0):
        numbers, contents = etcd_responses.COUNTED_NUMBERS, etcd_responses.COUNTED_BYTES
    result = read_message(buf, at, end, numbers, contents, fields)
    call["answered"] = 1
    call["count"] = 1
    if result == 0:
        result = etcd_responses.header_revision(buf, fields)
        call["revision"] = result
        call["store_revision"] = result
    if result >= 0:
        result = read_details(fields, buf, at, end, call, kind)
    if result < 0:
        call["code"] = PROTOCOL_ERROR


@kernel
def read_details(fields: Numbers, buf: Buffer, at: int, end: int, call: Call, kind: int) -> int:
    """What the answer ``buf[at:end]`` says beside its header. Returns a negative code when it is damaged."""
    if kind == DELETE and call["step"] == 0:
        call["count"] = fields[2]
    elif kind == TXN or kind == DELETE or (kind == CAS and call["step"] != 0):
        call["count"] = fields[COUNTS + 3]
        if fields[2] == 0:
            call["code"] = COMPARE_FAILED
            if call["count"] > 0:
                return read_failure_branch(fields, buf, call)
    elif kind == LEASE_GRANT:
        call["lease_id"] = fields[2]
        if fields[ENDS + 4] > fields[STARTS + 4]:
            call["code"] = PROTOCOL_ERROR
    elif kind == RANGE:
        call["count"] = fields[COUNTS + 2]
        if call["step"] == SUMMED:
            return add_up(buf, at, end, call)
    elif fields[COUNTS + 2] > 0:
        return read_found(buf, fields[STARTS + 2], fields[ENDS + 2], call)
    elif is_single_read(kind, int(call["step"])):
        call["count"] = 0
        call["revision"] = 0
    return 0


@kernel
def read_failure_branch(fields: Numbers, buf: Buffer, call: Call) -> int:
    """Take the mod revision (0: no such key) that the failed transaction in ``fields`` read. Negative: damaged."""
    call["count"] = 0
    call["revision"] = 0
    result = read_message(buf, fields[STARTS + 3], fields[ENDS + 3], 0, OPERATION_BYTES, fields)
    if result < 0 or fields[COUNTS + OP_RANGE] == 0:
        return result
    at, end = fields[STARTS + OP_RANGE], fields[ENDS + OP_RANGE]
    result = read_message(buf, at, end, etcd_responses.ANY_NUMBERS, etcd_responses.ANY_BYTES, fields)
    if result < 0 or fields[COUNTS + 2] == 0:
        return result
    return read_found(buf, fields[STARTS + 2], fields[ENDS + 2], call)


@kernel
def read_found(buf: Buffer, at: int, end: int, call: Call) -> int:
    """The KeyValue ``buf[at:end]`` that a read found: its mod revision, and when its value was sent. Returns 0, or a
    negative ProtobufError.
    """
    while at < end:
        tag, value, at = next_field(buf, at, end)
        if at < 0:
            return at
        if tag == MOD_REVISION:
            call["revision"] = value
        elif tag == VALUE and at - value >= 8:
            call["sent_ns"] = load_le64(buf, value)
    return 0


@kernel
def add_up(buf: Buffer, at: int, end: int, call: Call) -> int:
    """The sum of the send times of all values in a RangeResponse. Returns 0, or a negative ProtobufError."""
    total = 0
    while at < end:
        tag, value, at = next_field(buf, at, end)
        if at < 0:
            return at
        if tag == KEY_VALUE:
            sent = etcd_responses.sent_stamp(buf, value, at)
            if sent < 0:
                return sent
            total += sent
    call["sent_ns"] = total
    return 0


@kernel
def is_single_read(kind: int, step: int) -> bool:
    """Whether the request just answered read one key."""
    return kind == GET or kind == GET_SERIALIZABLE or (step == 0 and (kind == CAS or kind == READ_MODIFY_WRITE))


@kernel
def read_keep_alive(
    link: Link, shared: Shared, buf: Buffer, at: int, end: int, outcomes: Table[Outcome], count: int
) -> int:
    """The answer to the oldest keep-alive; a TTL of 0 says that the lease is gone. Returns the new count."""
    mask = link["http2"]["ring"] - 1
    if link["keep_alives_answered"] == link["keep_alives_sent"]:
        return count
    slot = int(link["keep_alives"][link["keep_alives_answered"] & mask])
    link["keep_alives_answered"] += 1
    fields = shared["fields"]
    code = OK
    if read_message(buf, at, end, etcd_responses.LEASE_NUMBERS, etcd_responses.LEASE_BYTES, fields) < 0:
        code = PROTOCOL_ERROR
    elif fields[3] == 0:
        code = LEASE_EXPIRED
    if slot == DROPPED:
        return count
    count = append(outcomes, count, slot, LEASE_KEEP_ALIVE, code, 0, 1, 0)
    outcomes[count - 1]["lease_id"] = fields[2]
    return count


@kernel
def read_watch(
    link: Link, shared: Shared, place: int, buf: Buffer, at: int, end: int, outcomes: Table[Outcome], count: int
) -> int:
    """A watch's message: it stands, events, or its end. Returns the new count.

    Reports events from number ``held_done`` on; when the space for outcomes ends first, ``held_place`` says so.
    """
    call = link["calls"][place]
    fields = shared["fields"]
    result = read_message(buf, at, end, etcd_responses.WATCH_NUMBERS, etcd_responses.WATCH_BYTES, fields)
    if result < 0:
        call["code"] = PROTOCOL_ERROR
        return count
    if fields[4] != 0:
        call["code"] = OUT_OF_RANGE if fields[5] != 0 else CANCELLED
        if fields[3] != 0:
            # Created and cancelled at once is how etcd refuses a watch's token.
            etcd_tokens.refuse(shared["token"], call["token"])
        return count
    if fields[3] != 0 and call["answered"] == 0:
        call["answered"] = 1
        revision = etcd_responses.header_revision(buf, fields)
        count = append(outcomes, count, int(call["slot"]), WATCH, OK, max(revision, 0), 1, 0)
        outcomes[count - 1]["store_revision"] = max(revision, 0)
        return count
    if fields[COUNTS + etcd_responses.EVENTS] == 0:
        return count
    skip = int(link["held_done"]) if link["held_place"] == place else 0
    link["held_place"] = -1
    done = 0
    while at < end:
        tag, value, at = next_field(buf, at, end)
        if tag != (etcd_responses.EVENTS << 3 | BYTES):
            continue
        if done >= skip:
            if count + 1 >= len(outcomes):
                link["held_place"] = place
                link["held_done"] = done
                link["waiting"] = 1
                return count
            count = read_event(shared, buf, value, at, outcomes, count)
            outcomes[count - 1]["watcher"] = call["slot"]
        done += 1
    return count


@kernel
def read_event(shared: Shared, buf: Buffer, at: int, end: int, outcomes: Table[Outcome], count: int) -> int:
    """One event of a watch. Returns the new count."""
    fields = shared["fields"]
    code = OK
    revision, sent = 0, 0
    if read_message(buf, at, end, etcd_responses.EVENT_NUMBERS, etcd_responses.EVENT_BYTES, fields) < 0:
        code = PROTOCOL_ERROR
    else:
        start, stop = fields[STARTS + 2], fields[ENDS + 2]
        revision = etcd_responses.mod_revision(buf, start, stop)
        sent = etcd_responses.sent_stamp(buf, start, stop)
        if revision < 0:
            code = PROTOCOL_ERROR
    count = append(outcomes, count, -1, WATCH, code, max(revision, 0), 1, 0)
    outcomes[count - 1]["sent_ns"] = max(sent, 0)
    return count


@kernel
def on_message(
    link: Link, shared: Shared, place: int, buf: Buffer, at: int, end: int, outcomes: Table[Outcome], count: int
) -> int:
    """A complete message of a call. Returns the new count."""
    call = link["calls"][place]
    kind = int(call["kind"])
    if kind == WATCH:
        return read_watch(link, shared, place, buf, at, end, outcomes, count)
    if kind == LEASE_KEEP_ALIVE:
        return read_keep_alive(link, shared, buf, at, end, outcomes, count)
    read_answer(shared, buf, at, end, call)
    return count


@kernel
def give_up(
    link: Link, shared: Shared, arena: Buffer, tx: Buffer, place: int, outcomes: Table[Outcome], count: int, code: int
) -> int:
    """End a live call from this side: RST_STREAM, and its outcome. Returns the new count."""
    event = shared["http2"]["event"]
    event["tx_at"] = http2_frames.reset_stream(link["http2"], place, CANCEL, tx, int(event["tx_at"]))
    return finish(link, shared, arena, place, outcomes, count, code)


@kernel
def keep_refusal(shared: Shared, status: int) -> int:
    """Keep the status and message of a refusal whose headers were just decoded. Returns the ErrorCode that it is."""
    listed = shared["http2"]["listed"]
    size = grpc.copy_message(listed, int(shared["http2"]["event"]["fields"]), shared["error_text"])
    if size == len(OVERLOAD) and equal(shared["error_text"], 0, OVERLOAD, 0, size):
        status = TOO_MANY_REQUESTS
    elif size == len(OLD_TOKEN) and equal(shared["error_text"], 0, OLD_TOKEN, 0, size):
        status = UNAUTHENTICATED
    shared["error_status"] = status
    shared["error_bytes"] = size
    return status


@kernel
def on_headers(
    link: Link, shared: Shared, arena: Buffer, rx: Buffer, tx: Buffer, outcomes: Table[Outcome], count: int
) -> int:
    """A response's headers or trailers. Returns the new count."""
    event = shared["http2"]["event"]
    place = int(event["place"])
    meaning = int(event["meaning"])
    if event["fields"] >= 0:
        meaning = grpc.response_meaning(shared["http2"]["listed"], int(event["fields"]))
    status = grpc.grpc_status_of(meaning)
    if event["fields"] >= 0:
        if meaning & grpc.HAS_MESSAGE and status > 0:
            status = keep_refusal(shared, status)
        else:
            http2_frames.remember(link["http2"], shared["http2"], rx, meaning)
    http_status = grpc.http_status_of(meaning)
    if event["ends_stream"] == 0:
        if http_status >= 200 and (http_status != 200 or meaning & grpc.HAS_MEDIA_TYPE == 0):
            code = grpc.status_of_http(http_status)
            return give_up(link, shared, arena, tx, place, outcomes, count, code)
        return count
    if status < 0:
        status = grpc.status_of_http(http_status)
    return on_end(link, shared, arena, tx, outcomes, count, status)


@kernel
def on_end(
    link: Link, shared: Shared, arena: Buffer, tx: Buffer, outcomes: Table[Outcome], count: int, status: int
) -> int:
    """The server ended a stream with ``status``. Returns the new count."""
    event = shared["http2"]["event"]
    place = int(event["place"])
    call = link["calls"][place]
    if status == OK:
        status = int(call["code"])
        if call["answered"] == 0 and call["kind"] != LEASE_KEEP_ALIVE and call["kind"] != WATCH:
            status = PROTOCOL_ERROR
    if event["closed"] == 0:
        return give_up(link, shared, arena, tx, place, outcomes, count, status)
    return finish(link, shared, arena, place, outcomes, count, status)


@kernel
def on_data(
    link: Link,
    shared: Shared,
    arena: Buffer,
    rx: Buffer,
    tx: Buffer,
    at: int,
    end: int,
    outcomes: Table[Outcome],
    count: int,
) -> int:
    """The bytes ``rx[at:end]`` of the body of the stream in the event. Returns the new count.

    Stops at a watch's message that has no space for its events; the link's ``held_`` fields and the event's ``rx_at``
    then say where.
    """
    event = shared["http2"]["event"]
    place = int(event["place"])
    call = link["calls"][place]
    message = shared["message"]
    while at < end:
        found = grpc.next_message(call, shared["pool"], arena, rx, at, end, message)
        if found < 0:
            code = RESPONSE_TOO_LARGE if found == grpc.TOO_LARGE else PROTOCOL_ERROR
            if event["closed"] == 1:
                return finish(link, shared, arena, place, outcomes, count, code)
            return give_up(link, shared, arena, tx, place, outcomes, count, code)
        if found == 0:
            break
        count = use_message(link, shared, arena, rx, place, outcomes, count)
        at = int(message["next"])
        if link["held_place"] >= 0:
            hold(link, shared, end)
            return count
    if call["kind"] == WATCH and call["code"] != OK:
        return give_up(link, shared, arena, tx, place, outcomes, count, int(call["code"]))
    if event["ends_stream"] == 1:
        return on_end(link, shared, arena, tx, outcomes, count, grpc.UNKNOWN)
    return count


@kernel
def use_message(
    link: Link, shared: Shared, arena: Buffer, rx: Buffer, place: int, outcomes: Table[Outcome], count: int
) -> int:
    """Read the complete message, and give its buffer back once it is read to its end. Returns the new count."""
    message = shared["message"]
    at, end = int(message["at"]), int(message["end"])
    if message["in_pool"] == 0:
        return on_message(link, shared, place, rx, at, end, outcomes, count)
    count = on_message(link, shared, place, arena, at, end, outcomes, count)
    if link["held_place"] < 0:
        grpc.release(link["calls"][place], shared["pool"], arena)
    return count


@kernel
def hold(link: Link, shared: Shared, frame_end: int) -> None:
    """Keep the message just stopped at for the next call of ``receive``, which leaves rx unread from it on."""
    message = shared["message"]
    in_pool = int(message["in_pool"])
    front = int(message["next"]) if in_pool != 0 else int(message["at"])
    shift = 0 if in_pool != 0 else front
    link["held_in_pool"] = in_pool
    link["held_at"] = message["at"] - shift
    link["held_end"] = message["end"] - shift
    link["held_next"] = message["next"] - front
    link["held_frame_end"] = frame_end - front
    shared["http2"]["event"]["rx_at"] = front
