"""Watch streams: the store's watchers are asked for what they have when their stream's window has room, never before.

A watcher that is taken from the store and finds its stream owed something waits in the stream's list; when nothing is
owed any more, the list has its turn. So a slow reader costs nothing but its place.
"""

from kvbench.grpc_server import answers, refusals
from kvbench.grpc_server.grpc_records import Connections
from kvbench.jit import kernel
from kvbench.ops import store_errors
from kvbench.store.keyspace import watch, watch_events, watchers
from kvbench.store.keyspace.keyspace_records import Store, StoreCode
from kvbench.store.server.server_records import Server

CONTROL_BYTES = 1024
"""Room for an answer to a request on a stream."""
SMALL_BYTES = 8192
LARGE_BYTES = 3 << 19
LARGEST_BYTES = 64 << 20
"""Rooms that events are tried with: a small one, a large one, and twice as much each time up to the largest.

A response that waits for the peer's windows keeps its room, so it should not be much more than it needs. Beyond the
largest, one revision's events are split over responses. Fragments have the size of the second, which is etcd's (its
largest request).
"""
FRAGMENTED_BYTES_MAX = 16 << 20
"""Of a response in fragments: they must follow each other, so all of them wait for the peer's windows at once. etcd has
no such limit."""
RESPONSES_MAX = 64
"""Of one watcher before another one's turn."""
NO_ROOM, TABLE_FULL = int(StoreCode.NO_ROOM), int(StoreCode.TABLE_FULL)


@kernel
def request(server: Server, connections: Connections, store: Store, number: int, at: int, stop: int) -> None:
    """A request on a Watch stream: create, cancel, progress."""
    call = connections.calls[number]
    if call["tag"] < 0:
        stream = watch.open_stream(store, answers.handle_of(connections, number))
        if stream < 0:
            refuse(connections, number, refusals.TOO_MANY_CALLS)
            return
        call["tag"] = stream
    store.streams[call["tag"]]["user"] = call["user"]
    to = answers.open_response(connections, number, CONTROL_BYTES)
    if to < 0:
        forget(server, connections, store, number)
        refuse(connections, number, refusals.UNREAD)
        return
    arena = connections.arena
    size = watch.watch_request(store, int(call["tag"]), arena, at, stop, arena, to, to + CONTROL_BYTES)
    if size > 0:
        answers.close_response(connections, number, size, False)
        return
    answers.abandon_response(connections)
    if size < 0:
        forget(server, connections, store, number)
        if store_errors.is_store_error(size):
            answers.fail_store(connections, number, size)
        else:
            refuse(connections, number, refusals.TOO_MANY_CALLS)


@kernel
def refuse(connections: Connections, number: int, refusal: int) -> None:
    """End a stream with a Refusal."""
    size = refusals.write_refusal(connections.state[0]["text"], refusal)
    answers.fail(connections, number, refusals.status_of(refusal), size)


@kernel
def forget(server: Server, connections: Connections, store: Store, number: int) -> None:
    """A stream is over: its watchers go."""
    call = connections.calls[number]
    stream = int(call["tag"])
    if stream < 0:
        return
    while server.waiting_first[stream] != 0:
        unlink(server, server.waiting_first[stream] - 1)
    watch.close_stream(store, stream)
    call["tag"] = -1


@kernel
def wait_for_window(server: Server, watcher: int, stream: int) -> None:
    """Put a watcher at the end of its stream's list."""
    count = len(server.waiting) // 3
    last = int(server.waiting_last[stream]) if server.waiting_first[stream] != 0 else -1
    server.waiting[watcher] = -1
    server.waiting[count + watcher] = last
    server.waiting[2 * count + watcher] = stream + 1
    if last >= 0:
        server.waiting[last] = watcher
    else:
        server.waiting_first[stream] = watcher + 1
    server.waiting_last[stream] = watcher


@kernel
def unlink(server: Server, watcher: int) -> None:
    """Take a watcher out of the list that it is in, if it is in one."""
    count = len(server.waiting) // 3
    stream = int(server.waiting[2 * count + watcher]) - 1
    if stream < 0:
        return
    following, before = int(server.waiting[watcher]), int(server.waiting[count + watcher])
    if before < 0:
        server.waiting_first[stream] = following + 1
    else:
        server.waiting[before] = following
    if following >= 0:
        server.waiting[count + following] = before
    else:
        server.waiting_last[stream] = before
    server.waiting[2 * count + watcher] = 0


@kernel
def send_one(connections: Connections, store: Store, number: int, watcher: int, before: int) -> int:
    """One response of a watcher, or a fragment behind others of ``before`` bytes.

    Returns its bytes, 0: it has none, or -1: no memory for it now.
    """
    size = NO_ROOM
    room, split, queued = SMALL_BYTES, watch_events.NEVER, answers.QUEUED_BYTES_MAX
    if before > 0:
        room, split, queued = LARGE_BYTES, watch_events.WHERE_WANTED, 2 * LARGEST_BYTES
    while size == NO_ROOM and room <= LARGEST_BYTES:
        to = answers.open_behind(connections, number, room, queued)
        if to < 0:
            return -1
        if before == 0 and answers.is_scarce(connections):
            answers.abandon_response(connections)
            return -1
        if room >= LARGEST_BYTES or before > FRAGMENTED_BYTES_MAX:
            split = watch_events.ALWAYS
        size = watch_events.watch_next(store, watcher, connections.arena, to, to + room, split)
        if size > 0:
            answers.close_response(connections, number, size, False)
            return size
        answers.abandon_response(connections)
        room = LARGE_BYTES if room == SMALL_BYTES else 2 * room
        split = watch_events.WHERE_WANTED
    return 0 if size == 0 else -1


@kernel
def send_response(server: Server, connections: Connections, store: Store, number: int, watcher: int) -> int:
    """One response of a watcher, with all its fragments. Returns as ``send_one``.

    Where memory does not suffice for all of them, the call ends: its client then begins behind the last whole response.
    Without asking for fragments a client knows none, and is sent the rest of a huge revision when there is room.
    """
    size = send_one(connections, store, number, watcher, 0)
    total = size
    while size > 0 and store.state[0]["batch"]["partial"] == 1:
        size = send_one(connections, store, number, watcher, total)
        total += max(size, 0)
        if size <= 0 and store.watchers[watcher]["fragment"] == 1:
            forget(server, connections, store, number)
            refuse(connections, number, refusals.NO_MEMORY)
            return 0
    return total


@kernel
def serve(server: Server, connections: Connections, store: Store, watcher: int) -> int:
    """Send what a watcher has, as long as its stream takes it. Returns how many responses, -1: no memory for one now.

    Then the watcher is the store's again, and will be named once more.
    """
    stream = int(store.watchers[watcher]["stream"])
    number = answers.call_of(connections, int(store.streams[stream]["handle"])) if stream >= 0 else -1
    if number < 0:
        return 0
    sent = 0
    while not watchers.settle(store, watcher):
        if connections.calls[number]["owed_at"] >= 0 or sent == RESPONSES_MAX:
            wait_for_window(server, watcher, stream)
            if connections.calls[number]["owed_at"] >= 0:
                connections.calls[number]["waits"] = 1
            else:
                answers.list_writable(connections, number)
            break
        size = send_response(server, connections, store, number, watcher)
        if size < 0:
            if store.watchers[watcher]["state"] == watchers.TAKEN:
                watchers.be_late(store, watcher)
            return -1
        if size == 0:
            break
        sent += 1
        server.state[0]["watch_events"] += 1
        if store.watchers[watcher]["stream"] != stream:
            break
    return sent


@kernel
def serve_pending(server: Server, connections: Connections, store: Store, most: int) -> int:
    """Give up to ``most`` watchers that have something their turn. Returns 1 when there may be more, else 0.

    Those that there was no memory for have another turn later: not at once, when nothing can have changed.
    """
    more = 1
    for _ in range(most):
        watcher = watch.take_pending(store)
        if watcher < 0:
            return 0
        unlink(server, watcher)
        if serve(server, connections, store, watcher) < 0:
            more = 0
    return more


@kernel
def serve_writable(server: Server, connections: Connections, store: Store, number: int) -> None:
    """Nothing is owed a stream any more: the watchers that waited for that have their turn."""
    call = connections.calls[number]
    stream = int(call["tag"])
    if call["link"] < 0 or stream < 0:
        return
    for _ in range(RESPONSES_MAX):
        if server.waiting_first[stream] == 0 or call["owed_at"] >= 0:
            break
        watcher = int(server.waiting_first[stream]) - 1
        unlink(server, watcher)
        if store.watchers[watcher]["stream"] == stream and store.watchers[watcher]["state"] == watchers.TAKEN:
            serve(server, connections, store, watcher)
    if server.waiting_first[stream] != 0:
        if call["owed_at"] >= 0:
            call["waits"] = 1
        else:
            answers.list_writable(connections, number)


@kernel
def notify_progress(server: Server, connections: Connections, store: Store) -> None:
    """Tell every idle watcher that asked for it how far the store is."""
    for watcher in range(len(store.watchers)):
        if watcher >= store.state[0]["watcher_top"]:
            break
        if store.watchers[watcher]["progress"] == 0 or store.watchers[watcher]["stream"] < 0:
            continue
        stream = int(store.watchers[watcher]["stream"])
        number = answers.call_of(connections, int(store.streams[stream]["handle"]))
        if number < 0 or connections.calls[number]["owed_at"] >= 0:
            continue
        to = answers.open_response(connections, number, CONTROL_BYTES)
        if to < 0:
            continue
        size = watch.watch_progress(store, watcher, connections.arena, to)
        if size > 0:
            answers.close_response(connections, number, size, False)
        else:
            answers.abandon_response(connections)
