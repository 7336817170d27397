"""The loop of a member's server: sockets, disk, clock and the calls that Python serves, around a member's step.

One turn: what epoll reports is read and offered or delivered, the clock's tick is passed on, the member advances, and
what it has for clients, watchers, other members and the disk goes out. The loop sleeps in epoll until something comes
or the next tick is due.
"""

from kvbench.grpc_server import answers, idle, intake, sockets, sweep, transport
from kvbench.grpc_server.grpc_records import ENDING, FREE, GONE, GRPC, HTTP1, NOT_HTTP, OPEN, PEER, UNKNOWN, Connections
from kvbench.jit import kernel
from kvbench.net import table
from kvbench.rt import atomics, libc
from kvbench.rt.buffer import load_le32
from kvbench.rt.clock import monotonic_ns
from kvbench.store.member import compiled_step
from kvbench.store.member.member_records import CommandKind
from kvbench.store.member.state import MemberState
from kvbench.store.server import (
    draining,
    figures,
    http1,
    large_reads,
    leaderless,
    peers,
    python_ring,
    requests,
    watches,
)
from kvbench.store.server.defragment import defragment
from kvbench.store.server.disk import DiskQueues, give_commands, take_results
from kvbench.store.server.python_ring import PythonRing
from kvbench.store.server.server_records import DISK_TAG, OUT_TAG, PYTHON_TAG, Figure, Server
from kvbench.wire.grpc import CANCELLED
from kvbench.wire.http2_records import NO_ERROR

ACCEPTS_MAX = 64
"""Connections accepted in one turn."""
HANDSHAKES_MAX = 4
"""Steps of TLS handshakes in one turn. Each can take a millisecond, and Raft's heartbeats share the thread."""
TLS_HANDSHAKE = 0x16
"""The first byte of a TLS connection."""
WATCHERS_MAX = 512
"""Watchers that have their turn before sockets are looked at again."""
ADVANCES_MAX = 8
"""Steps of the member before sockets are looked at again."""
SWEEPS_PER_ROUND = 100
"""Ticks in which every connection is looked at once."""
HTTP = int(python_ring.Question.HTTP)
READY = int(Figure.READY)
STOP, DEFRAGMENT = int(CommandKind.STOP), int(CommandKind.DEFRAGMENT)
HTTP_HANDLES = 1 << 62
"""The handles of HTTP/1.1 requests, beyond those of calls."""
TRIM_NS = 1_000_000_000


@kernel
def begin(server: Server, connections: Connections, ring: PythonRing) -> int:
    """Watch the listener, the disk's and Python's descriptors. Returns 0, or -errno."""
    state = server.state[0]
    code = sockets.listen(connections, int(state["listener"]))
    if code < 0:
        return code
    if table.control(connections, libc.EPOLL_CTL_ADD, int(state["disk_fd"]), libc.EPOLLIN, DISK_TAG) < 0:
        return -libc.errno()
    wake = int(ring.wakes[python_ring.TO_LOOP])
    if table.control(connections, libc.EPOLL_CTL_ADD, wake, libc.EPOLLIN, PYTHON_TAG) < 0:
        return -libc.errno()
    return 0


@kernel
def classify(server: Server, connections: Connections, member: MemberState, position: int) -> int:
    """See what a new connection speaks. Returns 1: known now; 0: more must come; or a code.

    As in etcd, a client is not greeted before this member serves: so it sends its calls to another one meanwhile.
    A TLS connection comes here twice: with its handshake, and with its first decrypted bytes.
    """
    state, link = connections.state[0], connections.links[position]
    at, stop = int(state["at"]), int(state["stop"])
    if stop - at < 4:
        return 0
    is_peer_tls = load_le32(connections.arena, at) == peers.START_TLS
    is_peer = is_peer_tls or peers.is_hello(connections.arena, at)
    if link["kept"] == 1 and not is_peer:
        state["turned_away"] += 1
        return GONE
    context = int(server.state[0]["peer_context"] if is_peer else server.state[0]["client_context"])
    starts_tls = is_peer_tls or connections.arena[at] == TLS_HANDSHAKE
    if starts_tls and context != 0 and link["session"] == 0:
        at += peers.START_TLS_BYTES if is_peer_tls else 0
        state["at"] = stop
        return transport.accept_tls(connections, link, context, libc.address(connections.arena, at), stop - at)
    if starts_tls or link["context"] != context:
        server.state[0]["mismatches"] += 1
        return NOT_HTTP
    if http1.is_http2(connections.arena, at):
        if server.figures[READY] == 0:
            return 0
        code = intake.greet(connections, position)
        return code if code < 0 else 1
    if http1.is_http1(connections.arena, at):
        link["kind"] = HTTP1
        link["tag"] = -1
        return 1
    if is_peer:
        code = peers.welcome(server, connections, member, position)
        if code == 1 and link["kept"] == 1:
            link["kept"] = 2
            state["members_kept"] += 1
        return code
    return NOT_HTTP


@kernel
def begin_serving(server: Server, connections: Connections) -> None:
    """This member serves from now on: greet the clients that wait for it."""
    server.state[0]["serving"] = 1
    for position in range(int(connections.state[0]["link_used"])):
        link = connections.links[position]
        if link["state"] == OPEN and link["kind"] == UNKNOWN and link["unread_bytes"] > 0:
            sockets.go_on(connections, position)


@kernel
def read_http(connections: Connections, ring: PythonRing, position: int) -> int:
    """Pass a request's head on to Python once it is there; what follows it is ignored. Returns 0 or a code."""
    state, link = connections.state[0], connections.links[position]
    at, stop = int(state["at"]), int(state["stop"])
    if link["tag"] >= 0:
        state["at"] = stop
        return 0
    size = http1.head_bytes(connections.arena, at, stop)
    if size < 0:
        return NOT_HTTP
    if size == 0:
        return 0
    state["http_asked"] += 1
    link["tag"] = HTTP_HANDLES | state["http_asked"]
    state["at"] = stop
    asked = python_ring.ask(ring, int(link["tag"]), HTTP, position, connections.arena, at, size, 0, 0, 0, 0)
    return 0 if asked else NOT_HTTP


@kernel
def read_grpc(
    server: Server, connections: Connections, member: MemberState, ring: PythonRing, position: int, now: int
) -> int:
    """Deal with all requests that were read of a connection. Returns 0 or a code."""
    state = connections.state[0]
    while True:
        what = intake.next_request(connections, position)
        if what <= 0:
            return what
        number = int(state["call"])
        if what == intake.REQUEST:
            at, stop = int(state["request_at"]), int(state["request_end"])
            requests.on_request(server, connections, member, ring, number, at, stop, now)
        elif what == intake.HALF_CLOSED:
            requests.half_closed(connections, number)
        else:
            watches.forget(server, connections, member.store, number)
            answers.free_call(connections, number, CANCELLED)


@kernel
def read_link(
    server: Server,
    connections: Connections,
    member: MemberState,
    ring: PythonRing,
    position: int,
    receive: bool,
    now: int,
) -> int:
    """Read a connection and deal with what came. Returns 0, or a code: drop it."""
    link = connections.links[position]
    if link["kind"] == PEER:
        return read_peer(server, connections, member, position, now)
    found = sockets.begin_read(connections, position, now, receive)
    if found == GONE and link["kind"] == HTTP1 and link["tag"] >= 0:
        # A client may send its request and end its side: what is not read any more does not hurt.
        link["blocked"] = 1
        sockets.watch_for(connections, position, sockets.wanted(link))
        return 0
    if found <= 0:
        return found
    code = 1
    if link["kind"] == UNKNOWN:
        code = classify(server, connections, member, position)
    if code > 0:
        code = 0
        if link["kind"] == GRPC:
            code = read_grpc(server, connections, member, ring, position, now)
        elif link["kind"] == HTTP1:
            code = read_http(connections, ring, position)
        else:
            code = peers.deliver_all(server, member, int(link["tag"]), now)
    if code < 0:
        return code
    return sockets.end_read(connections, position)


@kernel
def read_peer(server: Server, connections: Connections, member: MemberState, position: int, now: int) -> int:
    """Read from another member. Returns 0, or a code: drop the connection."""
    got = peers.receive(server, connections, position, now)
    if got <= 0:
        return got
    return peers.deliver_all(server, member, int(connections.links[position]["tag"]), now)


@kernel
def drop(server: Server, connections: Connections, member: MemberState, position: int, code: int, now: int) -> None:
    """Break a connection off, after one try to send what is written."""
    link = connections.links[position]
    if link["state"] == FREE:
        return
    if code != GONE:
        connections.state[0]["dropped"] += 1
    sockets.send_some(connections, position, now)
    if link["kind"] == PEER:
        peers.leave(server, connections, position)
    while True:
        number = intake.next_lost(connections, position)
        if number < 0:
            break
        watches.forget(server, connections, member.store, number)
        connections.calls[number]["tag"] = -1
    link["tag"] = -1
    sockets.close_link(connections, position)


@kernel
def make_place(connections: Connections, now: int) -> None:
    """Close the connection that has had no call for the longest time. Its client is told to connect again."""
    position = idle.longest_idle(connections)
    if position >= 0:
        intake.say_goaway(connections, position, NO_ERROR)
        sockets.send_some(connections, position, now)
        sockets.close_link(connections, position)
        connections.state[0]["displaced"] += 1


@kernel
def accept_some(server: Server, connections: Connections, now: int) -> None:
    """Accept the connections that wait, a bounded number of them: one, which epoll spoke of, once all places are taken.

    That one gets the place of an idle connection, or is turned away when there is none.
    """
    listener = int(server.state[0]["listener"])
    if sockets.is_full(connections):
        make_place(connections, now)
    for _ in range(ACCEPTS_MAX):
        position = sockets.accept(connections, listener, now)
        if position == sockets.NO_DESCRIPTOR:
            server.state[0]["accepting"] = 0
            table.control(connections, libc.EPOLL_CTL_MOD, listener, 0, sockets.LISTENER_TAG)
            return
        if position == -1 or sockets.is_full(connections):
            return


@kernel
def may_handshake(server: Server) -> bool:
    """Whether a new connection may be read in this turn. If not, epoll reports it again in the next."""
    state = server.state[0]
    state["handshakes_left"] -= 1
    return bool(state["handshakes_left"] >= 0 or (state["client_context"] == 0 and state["peer_context"] == 0))


@kernel
def on_link_event(
    server: Server, connections: Connections, member: MemberState, ring: PythonRing, position: int, mask: int, now: int
) -> None:
    """epoll reported a connection."""
    link = connections.links[position]
    if link["state"] == FREE:
        return
    code = 0
    if mask & libc.EPOLLOUT:
        sockets.mark_dirty(connections, position)
    if mask & (libc.EPOLLIN | libc.EPOLLHUP | libc.EPOLLERR | libc.EPOLLRDHUP):
        if link["state"] == ENDING or link["blocked"] == 1:
            code = GONE if mask & (libc.EPOLLHUP | libc.EPOLLERR) else 0
        elif link["kind"] != UNKNOWN or may_handshake(server):
            code = read_link(server, connections, member, ring, position, True, now)
    if code < 0:
        drop(server, connections, member, position, code, now)


@kernel
def on_events(
    server: Server,
    connections: Connections,
    member: MemberState,
    disk: DiskQueues,
    ring: PythonRing,
    happened: int,
    now: int,
) -> None:
    """Deal with what epoll reported."""
    for event in range(happened):
        tag, mask = table.event_tag(connections, event), table.event_mask(connections, event)
        if tag < sockets.LISTENER_TAG:
            on_link_event(server, connections, member, ring, tag, mask, now)
        elif tag == sockets.LISTENER_TAG:
            accept_some(server, connections, now)
        elif tag == DISK_TAG:
            take_results(disk, member, int(server.state[0]["disk_fd"]), connections.scratch, now)
        elif tag == PYTHON_TAG:
            python_ring.hear(ring, python_ring.TO_LOOP)
            take_commands(server, connections, member, ring, now)
            server.state[0]["answers_wait"] = 1
        else:
            peers.on_event(server, connections, member, tag - OUT_TAG, mask, now)


@kernel
def take_commands(server: Server, connections: Connections, member: MemberState, ring: PythonRing, now: int) -> None:
    """Pass Python's commands on to the member; before it is to stop, clients are asked to leave."""
    while True:
        first = python_ring.take_command(ring)
        if first < 0:
            return
        kind, a, handle = int(ring.commands[first]), int(ring.commands[first + 1]), int(ring.commands[first + 2])
        if kind == STOP:
            server.state[0]["stop_handle"] = handle
            draining.begin(server, connections, now)
        elif kind == DEFRAGMENT:
            defragment(member.store)
            figures.publish_member(server.figures, member)
            python_ring.ask(ring, handle, requests.COMMAND_DONE, -kind, member.reply_bytes, 0, 0, 0, 0, 0, 0)
        else:
            command(member, ring, now, kind, a, handle)
        python_ring.command_taken(ring)


@kernel
def command(member: MemberState, ring: PythonRing, now: int, kind: int, a: int, handle: int) -> None:
    """Have the member carry out a command; one that it refuses is answered here."""
    code = compiled_step.command(member, now, kind, a, handle)
    if code != 0:
        code = min(code, requests.TOO_MANY_REQUESTS)
        python_ring.ask(ring, handle, requests.COMMAND_DONE, -kind, member.reply_bytes, 0, 0, code, 0, 0, 0)


@kernel
def go_on(server: Server, connections: Connections, member: MemberState, ring: PythonRing, now: int) -> None:
    """Go on with connections that were blocked and no longer are."""
    total = int(connections.again[0])
    connections.again[0] = 0
    for i in range(1, total + 1):
        position = int(connections.again[i])
        link = connections.links[position]
        link["again"] = 0
        if link["state"] == FREE or link["blocked"] == 1 or link["unread_bytes"] == 0:
            continue
        code = read_link(server, connections, member, ring, position, False, now)
        if code < 0:
            drop(server, connections, member, position, code, now)


@kernel
def on_tick(server: Server, connections: Connections, member: MemberState, ring: PythonRing, now: int) -> None:
    """Tell the member that time has passed, connect to others, and look for what stands still."""
    state = server.state[0]
    ticks = 0
    while now >= state["tick_at_ns"] and ticks < 10:
        compiled_step.tick(member, now)
        state["tick_at_ns"] += state["tick_ns"]
        ticks += 1
    if now >= state["tick_at_ns"]:
        state["tick_at_ns"] = now + state["tick_ns"]
    peers.begin(server, connections, member, now)
    leaderless.end_streams(server, connections, member, now)
    if state["stop_handle"] != 0 and draining.go_on(server, connections, member.store, now):
        command(member, ring, now, STOP, 0, int(state["stop_handle"]))
        state["stop_handle"] = 0
    while True:
        position = sweep.sweep(connections, now, int(connections.state[0]["link_used"]) // SWEEPS_PER_ROUND + 1)
        if position < 0:
            break
        drop(server, connections, member, position, int(connections.links[position]["broken"]), now)
    if state["accepting"] == 0:
        state["accepting"] = 1
        table.control(connections, libc.EPOLL_CTL_MOD, int(state["listener"]), libc.EPOLLIN, sockets.LISTENER_TAG)
    if now >= state["progress_at_ns"]:
        state["progress_at_ns"] = now + state["progress_ns"]
        watches.notify_progress(server, connections, member.store)
    if now - state["trimmed_ns"] > TRIM_NS:
        state["trimmed_ns"] = now
        sweep.trim(connections)


@kernel
def advance(
    server: Server, connections: Connections, member: MemberState, disk: DiskQueues, ring: PythonRing, now: int
) -> None:
    """Have the member do what it can, and pass on what comes of it."""
    state = server.state[0]
    more = 1
    rounds = 0
    while more != 0 and rounds < ADVANCES_MAX:
        requests.offer_again(server, connections, member, now)
        more = compiled_step.advance(member, now)
        requests.take_replies(server, connections, member, ring)
        give_commands(disk, member)
        peers.send_all(server, connections, member, now)
        rounds += 1
    state["more"] = more
    large_reads.serve(server, connections, member, now)
    state["watching"] = watches.serve_pending(server, connections, member.store, WATCHERS_MAX)
    count = int(connections.writable[0])
    for _ in range(count):
        number = answers.take_writable(connections)
        if number < 0:
            break
        watches.serve_writable(server, connections, member.store, number)
        state["answers_wait"] = 1
    if state["answers_wait"] != 0:
        requests.take_answers(server, connections, ring)


@kernel
def flush_dirty(server: Server, connections: Connections, member: MemberState, now: int) -> None:
    """Send what was written in this turn."""
    total = int(connections.dirty[0])
    connections.dirty[0] = 0
    for i in range(1, total + 1):
        position = int(connections.dirty[i])
        connections.links[position]["dirty"] = 0
        code = intake.flush(connections, position, now)
        if code < 0:
            drop(server, connections, member, position, code, now)


@kernel
def run(server: Server, connections: Connections, member: MemberState, disk: DiskQueues, ring: PythonRing) -> int:
    """Serve until the stop flag is set, or the member cannot go on. Returns 0, -errno, or the member's code."""
    state = server.state[0]
    code = begin(server, connections, ring)
    now = monotonic_ns(connections.scratch)
    state["tick_at_ns"] = now + state["tick_ns"]
    state["progress_at_ns"] = now + state["progress_ns"]
    while code == 0 and atomics.load(server.stop, 0) == 0:
        idle = state["more"] == 0 and state["watching"] == 0 and connections.dirty[0] == 0 and connections.again[0] == 0
        wait_ns = 0
        if idle and connections.writable[0] == 0:
            wait_ns = max(int(state["tick_at_ns"]) - now, 0)
        happened = table.wait(connections, wait_ns)
        now = monotonic_ns(connections.scratch)
        state["now_ns"] = now
        connections.state[0]["now_ns"] = now
        state["turns"] += 1
        state["handshakes_left"] = HANDSHAKES_MAX
        on_events(server, connections, member, disk, ring, happened, now)
        go_on(server, connections, member, ring, now)
        if now >= state["tick_at_ns"]:
            on_tick(server, connections, member, ring, now)
            figures.publish(server, connections, member)
            if state["serving"] == 0 and server.figures[READY] != 0:
                begin_serving(server, connections)
        advance(server, connections, member, disk, ring, now)
        flush_dirty(server, connections, member, now)
        code = int(member.state[0]["failed"])
    figures.publish(server, connections, member)
    peers.close_all(server, connections, member, now)
    if code == 0:
        say_goodbye(connections, now)
    sockets.close_all(connections)
    return code


@kernel
def say_goodbye(connections: Connections, now: int) -> None:
    """Tell every client that no more is accepted, as far as that can be sent at once."""
    for position in range(connections.state[0]["link_used"]):
        link = connections.links[position]
        if link["state"] != FREE and link["kind"] == GRPC:
            intake.say_goaway(connections, position, NO_ERROR)
            sockets.send_some(connections, position, now)
