"""List and watch on etcd: pages of one revision, then a watch from the revision behind it.

Objects are read where they came to lie, in the read buffer or in the client's arena; nothing is copied.
"""

from kvbench.client import etcd_tokens
from kvbench.client.etcd_receive import on_headers
from kvbench.client.etcd_submit import start_call, start_data
from kvbench.control.api.api_records import (
    END_AT,
    FROM_NOW,
    IDLE,
    IN_ARENA,
    IN_RX,
    LISTING,
    SETTING,
    START_AT,
    STREAM_ENDED,
    TEXT_MAX,
    WATCHING,
    Api,
    Found,
)
from kvbench.jit import kernel
from kvbench.jit.records import Buffer
from kvbench.net import table
from kvbench.ops.kinds import RANGE, WATCH
from kvbench.rt.buffer import copy
from kvbench.wire import etcd_methods, etcd_requests, grpc, http2, http2_frames
from kvbench.wire.etcd_responses import EVENT_DELETE, EVENTS, number_in
from kvbench.wire.http2_records import (
    EVENT_DATA,
    EVENT_GOAWAY,
    EVENT_HEADERS,
    EVENT_RESET,
    EVENT_SETTINGS,
    FLAG_END_STREAM,
    NO_ROOM,
)
from kvbench.wire.protobuf import BYTES, VARINT, next_field

_HEADER, _KVS, _MORE = 1 << 3 | BYTES, 2 << 3 | BYTES, 3 << 3 | VARINT
_CREATED, _CANCELED, _EVENT = 3 << 3 | VARINT, 4 << 3 | VARINT, EVENTS << 3 | BYTES
_TYPE, _KV = 1 << 3 | VARINT, 2 << 3 | BYTES
_KEY, _MOD_REVISION, _VALUE = 1 << 3 | BYTES, 3 << 3 | VARINT, 5 << 3 | BYTES


@kernel
def begin(api: Api) -> None:
    """The connection is ready: resume the watch as an API server does, or list everything from the start."""
    reader = api.reader[0]
    reader["error"] = 0
    if reader["resume"] == 1:
        send_watch(api)
        return
    reader["stage"] = LISTING
    reader["lists"] += 1
    reader["revision"] = 0
    reader["pages"] = 0
    reader["start_bytes"] = reader["prefix_bytes"]
    copy(api.text, START_AT, api.text, 0, int(reader["prefix_bytes"]))
    send_page(api)


@kernel
def forget(api: Api) -> None:
    """The connection is gone."""
    reader = api.reader[0]
    reader["stage"] = IDLE
    reader["message"] = 0
    reader["frame_at"] = 0
    reader["frame_end"] = 0


@kernel
def send_page(api: Api) -> None:
    """Ask for the next page of the list, at the revision of the first one."""
    reader, net = api.reader[0], api.net
    connection = int(reader["connection"])
    link, shared, record = api.etcd.links[connection], api.etcd.shared[0], net.connections[connection]
    key, end = int(reader["start_bytes"]), int(reader["end_bytes"])
    limit, revision = int(reader["page"]), int(reader["revision"])
    size = etcd_requests.range_bytes(key, end, limit, revision, 0)
    table.room(net, connection)
    base = connection * net.tx_bytes
    place, at = start_call(link, shared, net.tx, base + int(record["tx_end"]), 0, RANGE, 0, etcd_methods.RANGE)
    if place < 0:
        return
    at = start_data(link["http2"], place, net.tx, at, size, FLAG_END_STREAM)
    at = etcd_requests.write_range(net.tx, at, api.text, START_AT, key, END_AT, end, limit, revision, 0)
    link["unary"] += 1
    http2_frames.end_local(link["http2"], place)
    record["tx_end"] = at - base
    table.mark_dirty(net, connection)
    reader["pages"] += 1


@kernel
def send_watch(api: Api) -> None:
    """Ask for all that changes from the list's revision on."""
    reader, net = api.reader[0], api.net
    connection = int(reader["connection"])
    link, shared, record = api.etcd.links[connection], api.etcd.shared[0], net.connections[connection]
    key, end, start = int(reader["prefix_bytes"]), int(reader["end_bytes"]), int(reader["revision"]) + 1
    size = etcd_requests.watch_create_bytes(key, end, start, 0)
    table.room(net, connection)
    base = connection * net.tx_bytes
    place, at = start_call(link, shared, net.tx, base + int(record["tx_end"]), 0, WATCH, 0, etcd_methods.WATCH)
    if place < 0:
        return
    at = start_data(link["http2"], place, net.tx, at, size, 0)
    at = etcd_requests.write_watch_create(net.tx, at, api.text, 0, key, END_AT, end, start, 0)
    record["tx_end"] = at - base
    table.mark_dirty(net, connection)
    reader["stage"] = SETTING


@kernel
def take(api: Api) -> int:
    """Fill ``found`` with the next objects. Returns how many, 0: no more came, or a negative code: break it."""
    reader = api.reader[0]
    while True:
        if reader["message"] == 1:
            if reader["in_pool"] == 1:
                count = read_objects(api, api.etcd.arena, IN_ARENA)
            else:
                count = read_objects(api, api.net.rx, IN_RX)
            if count != 0:
                return count
            end_message(api)
        result = next_message(api)
        if result <= 0:
            return result
        if reader["kind"] == RANGE and reader["in_pool"] == 1:
            result = look_ahead(api, api.etcd.arena)
        elif reader["kind"] == RANGE:
            result = look_ahead(api, api.net.rx)
        if result < 0:
            return result


@kernel
def look_ahead(api: Api, buf: Buffer) -> int:
    """Ask for the next page before the objects of this one are read: the server works meanwhile. Returns 0, or a
    negative code.
    """
    reader, last = api.reader[0], api.found[0]
    at, end, more, last_at, last_end = int(reader["at"]), int(reader["end"]), 0, 0, 0
    while at < end:
        tag, value, at = next_field(buf, at, end)
        if at < 0:
            return at
        if tag == _HEADER and reader["revision"] == 0:
            reader["revision"] = number_in(buf, value, at, 3)
        elif tag == _KVS:
            last_at, last_end = value, at
        elif tag == _MORE:
            more = value
    if more != 0 and last_end > 0:
        read_key_value(buf, last_at, last_end, last, IN_RX)
        note_start(api, buf, last)
        send_page(api)
    return 0


@kernel
def end_message(api: Api) -> None:
    """All of the message at hand was read."""
    reader, client = api.reader[0], api.etcd
    reader["message"] = 0
    if reader["in_pool"] == 1:
        call = client.links[int(reader["connection"])]["calls"][int(reader["place"])]
        grpc.release(call, client.shared[0]["pool"], client.arena)


@kernel
def next_message(api: Api) -> int:
    """Go on to the next message. Returns 1, 0: none is complete, or a negative code."""
    reader, client, net = api.reader[0], api.etcd, api.net
    connection = int(reader["connection"])
    link, shared, record = client.links[connection], client.shared[0], net.connections[connection]
    h2, event, message = link["http2"], shared["http2"]["event"], shared["message"]
    rx_base, tx_base = connection * net.rx_bytes, connection * net.tx_bytes
    while True:
        if reader["frame_at"] < reader["frame_end"]:
            call = link["calls"][int(reader["place"])]
            at, end = int(reader["frame_at"]), int(reader["frame_end"])
            found = grpc.next_message(call, shared["pool"], client.arena, net.rx, at, end, message)
            if found < 0:
                return found
            if found == 0:
                reader["frame_at"] = reader["frame_end"]
                continue
            call["answered"] = 1
            reader["message"] = 1
            reader["kind"] = call["kind"]
            reader["in_pool"] = message["in_pool"]
            reader["at"] = message["at"]
            reader["end"] = message["end"]
            reader["frame_at"] = message["next"]
            return 1
        table.room(net, connection)
        tx_at = tx_base + int(record["tx_end"])
        start, end = rx_base + int(record["rx_start"]), rx_base + int(record["rx_end"])
        kind = http2.next_event(h2, shared["http2"], net.rx, start, end, net.tx, tx_at, tx_base + net.tx_bytes)
        record["rx_start"] = event["rx_at"] - rx_base
        result = 0
        if kind == EVENT_DATA:
            reader["place"] = event["place"]
            reader["frame_at"] = event["at"]
            reader["frame_end"] = event["at"] + event["size"]
        elif kind == EVENT_HEADERS:
            result = on_end(api, on_headers(link, shared, client.arena, net.rx, net.tx, api.outcomes, 0))
        elif kind == EVENT_SETTINGS:
            record["ready"] = 1
        elif kind == EVENT_RESET or kind == EVENT_GOAWAY:
            result = STREAM_ENDED
        if event["tx_at"] != tx_at:
            record["tx_end"] = event["tx_at"] - tx_base
            table.mark_dirty(net, connection)
        if kind <= 0 or kind == NO_ROOM or result < 0:
            return min(kind, 0) if result == 0 else result


@kernel
def on_end(api: Api, outcomes: int) -> int:
    """Headers came, or trailers that ended a call: a page of the list is complete. Returns 0, or STREAM_ENDED."""
    if outcomes == 0:
        return 0
    reader, outcome = api.reader[0], api.outcomes[0]
    if outcome["kind"] != RANGE or outcome["code"] != 0:
        reader["error"] = outcome["code"]
        return STREAM_ENDED
    reader["pages"] -= 1
    if reader["pages"] == 0:
        send_watch(api)
    return 0


@kernel
def read_objects(api: Api, buf: Buffer, where: int) -> int:
    """Objects of the message at hand. Returns how many, 0: it has no more, or a negative code."""
    reader, found = api.reader[0], api.found
    at, end, is_list = int(reader["at"]), int(reader["end"]), reader["kind"] == RANGE
    count = 0
    while at < end and count < len(found):
        tag, value, at = next_field(buf, at, end)
        if at < 0:
            return at
        if is_list:
            if tag == _KVS:
                read_key_value(buf, value, at, found[count], where)
                count += 1
        elif tag == _EVENT:
            read_event(buf, value, at, found[count], where)
            count += 1
        elif tag == _HEADER and reader["revision"] == FROM_NOW:
            reader["revision"] = number_in(buf, value, at, 3)
        elif tag == _CREATED:
            reader["stage"] = WATCHING
            reader["resume"] = 1
        elif tag == _CANCELED:
            # Possibly for its token. If not, a new one does no harm.
            call = api.etcd.links[reader["connection"]]["calls"][reader["place"]]
            etcd_tokens.refuse(api.etcd.shared[0]["token"], call["token"])
            # Its revision has been compacted away.
            reader["resume"] = 0
            return STREAM_ENDED
    reader["at"] = at
    if count > 0 and not is_list:
        reader["revision"] = found[count - 1]["revision"]
    return count


@kernel
def note_start(api: Api, buf: Buffer, last: Found) -> None:
    """The next page begins with the first key behind the last one."""
    reader = api.reader[0]
    size = min(int(last["key_bytes"]), TEXT_MAX - 1)
    copy(api.text, START_AT, buf, int(last["key_at"]), size)
    api.text[START_AT + size] = 0
    reader["start_bytes"] = size + 1


@kernel
def read_event(buf: Buffer, at: int, end: int, into: Found, where: int) -> None:
    """One change."""
    deleted = 0
    while at < end:
        tag, value, at = next_field(buf, at, end)
        if at < 0:
            return
        if tag == _TYPE:
            deleted = 1 if value == EVENT_DELETE else 0
        elif tag == _KV:
            read_key_value(buf, value, at, into, where)
    into["deleted"] = deleted


@kernel
def read_key_value(buf: Buffer, at: int, end: int, into: Found, where: int) -> None:
    """Where an object's parts are."""
    into["key_bytes"] = 0
    into["value_bytes"] = 0
    into["revision"] = 0
    into["deleted"] = 0
    into["where"] = where
    while at < end:
        tag, value, at = next_field(buf, at, end)
        if at < 0:
            return
        if tag == _KEY:
            into["key_at"] = value
            into["key_bytes"] = at - value
        elif tag == _MOD_REVISION:
            into["revision"] = value
        elif tag == _VALUE:
            into["value_at"] = value
            into["value_bytes"] = at - value
