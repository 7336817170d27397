"""List and watch on ZooKeeper: one persistent recursive watch (3.6 and later) says which objects to read.

The watch is set first, then every object is listed and read; what changes meanwhile is read again. Reads are answered
in the order in which they were asked for, and so is what belongs to them in ``reads``, a ring.
"""

from kvbench.client.zookeeper_queue import answered, finish, next_xid, push, write_position, written
from kvbench.client.zookeeper_receive import answer
from kvbench.client.zookeeper_records import ATTACHED, AUTHENTICATING, CHILDREN, READ
from kvbench.client.zookeeper_session import receive_greeting
from kvbench.control.api.api_records import (
    ANSWER_TOO_LARGE,
    END_AT,
    IDLE,
    IN_READS,
    LISTING,
    READ_KEY_BYTES,
    START_AT,
    STREAM_ENDED,
    TOO_MANY_READS,
    WATCHING,
    Api,
)
from kvbench.jit import kernel
from kvbench.jit.records import Buffer
from kvbench.ops.kinds import WATCH
from kvbench.rt.buffer import copy
from kvbench.wire import jute, zookeeper_replies, zookeeper_requests

ADD_WATCH, PERSISTENT_RECURSIVE, MULTI_READ = 106, 1, 22
SETTING_WATCH, READ_MANY = 20, 21
"""As the action of a request in flight, beside those of the client. The number of reads is its step then."""
OBJECT, FOLDER, ROOT = 0, 1, 2
"""What is to be read: an object's data, the names in a folder, the folders' names."""


@kernel
def begin(api: Api) -> None:
    """The session is open: set the watch, and list all folders."""
    reader = api.reader[0]
    reader["head"] = 0
    reader["sent"] = 0
    reader["tail"] = 0
    reader["listed"] = 1
    # Without the slash at its end.
    size = int(reader["prefix_bytes"]) - 1
    if reader["start_bytes"] > 0:
        reader["listed"] = 2
        set_watch(api, START_AT, int(reader["start_bytes"]))
        want(api, FOLDER, api.text, START_AT, int(reader["start_bytes"]))
    set_watch(api, 0, size)
    if reader["resume"] == 1:
        # Only a first connection can skip the list: ZooKeeper does not replay what a watcher has missed.
        reader["resume"] = 0
        reader["stage"] = WATCHING
        return
    reader["stage"] = LISTING
    reader["lists"] += 1
    want(api, FOLDER if reader["flat"] == 1 else ROOT, api.text, 0, size)


@kernel
def set_watch(api: Api, at: int, size: int) -> None:
    """Watch everything below the folder that ``text`` has at a position."""
    connection, net = int(api.reader[0]["connection"]), api.net
    state, ring_size = api.zookeeper.sessions[connection], api.zookeeper.ring_size
    # Without the slash at its beginning, which the encoder writes.
    to = write_position(net, state, ring_size, connection, zookeeper_requests.DELETE_BYTES + size - 1, 1)
    if to < 0:
        return
    end = zookeeper_requests.write_versioned(
        net.tx, to, next_xid(state), ADD_WATCH, api.text, at + 1, size - 1, PERSISTENT_RECURSIVE
    )
    push(api.zookeeper.ring, connection * ring_size, ring_size - 1, state, SETTING_WATCH, 0, WATCH, 0, 0)
    written(net, connection, end)


@kernel
def forget(api: Api) -> None:
    """The connection is gone."""
    api.reader[0]["stage"] = IDLE


@kernel
def want(api: Api, kind: int, source: Buffer, key_at: int, key_bytes: int) -> int:
    """Note a path to be read. Returns 0, or TOO_MANY_READS."""
    reader, places = api.reader[0], len(api.read_kinds)
    if reader["tail"] - reader["head"] >= places or key_bytes > READ_KEY_BYTES:
        return TOO_MANY_READS
    place = int(reader["tail"]) % places
    copy(api.reads, place * READ_KEY_BYTES, source, key_at, key_bytes)
    api.read_kinds[place] = kind
    api.read_bytes[place] = key_bytes
    reader["tail"] += 1
    return 0


@kernel
def ask(api: Api) -> None:
    """Send as many reads as there is room for."""
    reader, net, client = api.reader[0], api.net, api.zookeeper
    connection, places = int(reader["connection"]), len(api.read_kinds)
    state = client.sessions[connection]
    if state["phase"] != ATTACHED:
        return
    while reader["sent"] < reader["tail"]:
        place = int(reader["sent"]) % places
        count = count_objects(api)
        if count > 1:
            if not ask_many(api, count):
                return
            continue
        size = int(api.read_bytes[place]) - 1
        at = write_position(net, state, client.ring_size, connection, zookeeper_requests.GET_BYTES + size, 1)
        if at < 0:
            return
        is_object = api.read_kinds[place] == OBJECT
        kind, action = (jute.GET_DATA, READ) if is_object else (jute.GET_CHILDREN_2, CHILDREN)
        key_at = place * READ_KEY_BYTES + 1
        end = zookeeper_requests.write_get(net.tx, at, next_xid(state), kind, api.reads, key_at, size, 0)
        ring_size = client.ring_size
        push(client.ring, connection * ring_size, ring_size - 1, state, action, 0, WATCH, 0, place)
        written(net, connection, end)
        reader["sent"] += 1


@kernel
def count_objects(api: Api) -> int:
    """How many of the reads that are next can go together."""
    reader, places = api.reader[0], len(api.read_kinds)
    most = min(int(reader["tail"] - reader["sent"]), int(reader["page"]))
    count = 0
    while count < most and api.read_kinds[(int(reader["sent"]) + count) % places] == OBJECT:
        count += 1
    return count


@kernel
def ask_many(api: Api, count: int) -> bool:
    """Send the next reads, all of objects, as one request. Returns whether there was room for it."""
    reader, net, client = api.reader[0], api.net, api.zookeeper
    connection, places = int(reader["connection"]), len(api.read_kinds)
    state = client.sessions[connection]
    need = zookeeper_requests.MULTI_FRAME_BYTES + count * (jute.MULTI_HEADER_BYTES + 5 + READ_KEY_BYTES)
    at = write_position(net, state, client.ring_size, connection, need, 1)
    if at < 0:
        return False
    first = int(reader["sent"]) % places
    end = zookeeper_requests.write_header(net.tx, at, next_xid(state), MULTI_READ)
    for number in range(count):
        place = (first + number) % places
        end = zookeeper_requests.write_multi_header(net.tx, end, jute.GET_DATA, 0, -1)
        end = jute.write_path(net.tx, end, api.reads, place * READ_KEY_BYTES + 1, int(api.read_bytes[place]) - 1)
        net.tx[end] = 0
        end += 1
    end = jute.finish_frame(net.tx, at, zookeeper_requests.write_multi_end(net.tx, end))
    push(client.ring, connection * client.ring_size, client.ring_size - 1, state, READ_MANY, 0, WATCH, count, first)
    written(net, connection, end)
    reader["sent"] += count
    return True


@kernel
def take(api: Api, now: int) -> int:
    """Fill ``found`` with the next objects. Returns how many, 0: no more came, or a negative code: break the
    connection.
    """
    reader, net, client = api.reader[0], api.net, api.zookeeper
    connection = int(reader["connection"])
    record, state = net.connections[connection], client.sessions[connection]
    base = connection * net.rx_bytes
    end = base + int(record["rx_end"])
    while True:
        at = base + int(record["rx_start"])
        size = jute.frame_size(net.rx, at, end, client.frame_bytes_max)
        if size < 0:
            return size
        if size == 0 or size > end - at:
            ask(api)
            return ANSWER_TOO_LARGE if size > net.rx_bytes else 0
        record["rx_start"] += size
        if state["phase"] == ATTACHED:
            result = on_frame(api, at, at + size)
        elif state["phase"] == AUTHENTICATING:
            result = answer(client, net, connection, at, at + size, api.outcomes, 0)
        else:
            result = receive_greeting(client, net, connection, at, at + size, api.outcomes, 0)
        if result != 0:
            return result


@kernel
def on_frame(api: Api, at: int, end: int) -> int:
    """A notification, or the answer to the oldest read. Returns the number of objects in ``found``, or a negative
    code.
    """
    reader, net, client = api.reader[0], api.net, api.zookeeper
    connection = int(reader["connection"])
    state, reply = client.sessions[connection], client.reply[0]
    size = zookeeper_replies.decode_reply_header(net.rx, at, end, reply)
    if size < 0:
        return size
    at += size
    xid, error = int(reply["xid"]), int(reply["error"])
    if xid == jute.XID_NOTIFICATION:
        return on_notification(api, at, end)
    ring, base, mask = client.ring, connection * client.ring_size, client.ring_size - 1
    position = answered(ring, base, mask, state, xid)
    if position < 0:
        return position
    action, place, reads = int(ring[position]["action"]), int(ring[position]["key_index"]), 1
    count = int(ring[position]["step"])
    finish(ring, base, mask, state, position)
    if action == SETTING_WATCH:
        return STREAM_ENDED if error != 0 else 0
    if action != READ and action != CHILDREN and action != READ_MANY:
        return 0
    result = 0
    if action == READ_MANY:
        reads = count
        result = on_many(api, place, count, at, end) if error == 0 else STREAM_ENDED
        if result < 0:
            return result
    elif error == 0 and action == CHILDREN:
        result = on_names(api, place, at)
    elif error == 0:
        size = zookeeper_replies.decode_data(net.rx, at, end, reply)
        if size < 0:
            return size
        found = api.found[0]
        found["key_at"] = place * READ_KEY_BYTES
        found["key_bytes"] = api.read_bytes[place]
        found["value_at"] = reply["data_at"]
        found["value_bytes"] = max(int(reply["data_bytes"]), 0)
        found["revision"] = jute.load_i32(net.rx, int(reply["stat_at"]) + zookeeper_replies.STAT_VERSION_AT) + 1
        found["deleted"] = 0
        found["where"] = IN_READS
        result = 1
    reader["head"] += reads
    if reader["stage"] == LISTING and reader["head"] >= reader["listed"]:
        reader["stage"] = WATCHING
    return result


@kernel
def on_many(api: Api, first: int, count: int, at: int, end: int) -> int:
    """The objects that were asked for together, but for those that are gone. Returns their number, or a JuteError."""
    rx, places, taken = api.net.rx, len(api.read_kinds), 0
    for number in range(count):
        if end - at < jute.MULTI_HEADER_BYTES + 4:
            return jute.TRUNCATED
        kind, size = jute.load_i32(rx, at), jute.load_i32(rx, at + jute.MULTI_HEADER_BYTES)
        at += jute.MULTI_HEADER_BYTES + 4
        if kind == jute.ERROR:
            continue
        stat_at = at + max(size, 0)
        if end - stat_at < jute.STAT_BYTES:
            return jute.TRUNCATED
        found = api.found[taken]
        found["key_at"] = (first + number) % places * READ_KEY_BYTES
        found["key_bytes"] = api.read_bytes[(first + number) % places]
        found["value_at"] = at
        found["value_bytes"] = max(size, 0)
        found["revision"] = jute.load_i32(rx, stat_at + zookeeper_replies.STAT_VERSION_AT) + 1
        found["deleted"] = 0
        found["where"] = IN_READS
        taken += 1
        at = stat_at + jute.STAT_BYTES
    return taken


@kernel
def on_names(api: Api, place: int, at: int) -> int:
    """The names in a folder, each of which is to be read. Returns 0, or TOO_MANY_READS."""
    reader, rx = api.reader[0], api.net.rx
    kind, folder_bytes = int(api.read_kinds[place]), int(api.read_bytes[place])
    child = FOLDER if kind == ROOT else OBJECT
    # The path is put together behind the reader's keys.
    copy(api.text, END_AT, api.reads, place * READ_KEY_BYTES, folder_bytes)
    api.text[END_AT + folder_bytes] = 47
    names, at = jute.load_i32(rx, at), at + 4
    result = 0
    for _ in range(names):
        size = jute.load_i32(rx, at)
        if folder_bytes + 1 + size > READ_KEY_BYTES:
            result = TOO_MANY_READS
        else:
            copy(api.text, END_AT + folder_bytes + 1, rx, at + 4, size)
            result = min(result, want(api, child, api.text, END_AT, folder_bytes + 1 + size))
        at += 4 + size
    reader["listed"] = reader["tail"]
    return result


@kernel
def on_notification(api: Api, at: int, end: int) -> int:
    """An object changed, which is to be read, or is gone."""
    event, rx = api.zookeeper.reply[0], api.net.rx
    size = zookeeper_replies.decode_event(rx, at, end, event)
    if size < 0:
        return size
    kind, key_at, key_bytes = int(event["event_type"]), int(event["data_at"]), int(event["data_bytes"])
    if kind != jute.NODE_DELETED:
        return want(api, OBJECT, rx, key_at, key_bytes) if kind > 0 else 0
    found = api.found[0]
    found["key_at"] = key_at
    found["key_bytes"] = key_bytes
    found["value_bytes"] = 0
    found["revision"] = 1 << 60
    found["deleted"] = 1
    found["where"] = 0
    return 1
