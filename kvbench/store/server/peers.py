"""Connections between members: one to each peer for sending, one from each peer for receiving."""

from kvbench.grpc_server import sockets, transport
from kvbench.grpc_server.grpc_records import GONE, PEER, RECV_BYTES, Connections
from kvbench.jit import kernel
from kvbench.jit.records import Buffer
from kvbench.net import table
from kvbench.net.net_records import ADDRESS_BYTES
from kvbench.rt import libc
from kvbench.rt.buffer import copy, load_le32, store_le32
from kvbench.store.member.compiled_step import connected, deliver, disconnected
from kvbench.store.member.state import MemberState
from kvbench.store.server.server_records import CONNECTED, CONNECTING, HANDSHAKING, IDLE, OUT_TAG, Server, Way
from kvbench.tls import sessions
from kvbench.wire import peer as frames

START_TLS, START_TLS_BYTES = int.from_bytes(b"PEER", "little"), 4
"""Precedes a member's TLS handshake. Members share a port with clients, but not their certificates or their CA."""
BACKOFF_FIRST_NS = 20_000_000
BACKOFFS_MAX = 6
CONNECT_TIMEOUT_NS = 2_000_000_000
LASTING_NS = 1_000_000_000
"""A connection that lasted so long was no failure."""
UNHEARD_MS = 5000
"""A connection is given up when what was sent on it is not acknowledged for so long: a few election time-outs.

TCP itself would go on for a quarter of an hour, with up to two minutes between two tries, and notice as late that the
network is whole again.
"""


@kernel
def begin(server: Server, connections: Connections, member: MemberState, now: int) -> None:
    """Connect to every other member that there is no way to and whose time has come."""
    state = member.state[0]
    for peer in range(state["members"]):
        way = server.ways[peer]
        if peer == state["member"]:
            continue
        if way["state"] == IDLE and now >= way["retry_at_ns"]:
            connect(server, connections, peer, now)
        elif way["state"] != IDLE and way["state"] != CONNECTED and now - way["begun_ns"] > CONNECT_TIMEOUT_NS:
            lose(server, connections, member, peer, now)


@kernel
def connect(server: Server, connections: Connections, peer: int, now: int) -> None:
    """Begin to connect to a member."""
    way = server.ways[peer]
    at = peer * ADDRESS_BYTES
    fd = libc.socket(int(server.addresses[at]), libc.SOCK_STREAM | libc.SOCK_NONBLOCK | libc.SOCK_CLOEXEC, 0)
    if fd < 0:
        back_off(way, now)
        return
    table.set_option(connections, fd, libc.IPPROTO_TCP, libc.TCP_NODELAY, 1)
    table.set_option(connections, fd, libc.IPPROTO_TCP, libc.TCP_USER_TIMEOUT, UNHEARD_MS)
    result = libc.connect(fd, libc.address(server.addresses, at), way["address_bytes"])
    if result < 0 and libc.errno() != libc.EINPROGRESS:
        libc.close(fd)
        back_off(way, now)
        return
    way["fd"] = fd
    way["state"] = CONNECTING
    way["begun_ns"] = now
    way["mask"] = libc.EPOLLOUT
    table.control(connections, libc.EPOLL_CTL_ADD, fd, libc.EPOLLOUT, OUT_TAG + peer)


@kernel
def back_off(way: Way, now: int) -> None:
    """Try again in 20 ms, twice as late with each failure, at most 1.3 s."""
    way["retry_at_ns"] = now + (BACKOFF_FIRST_NS << min(int(way["failures"]), BACKOFFS_MAX))
    way["failures"] += 1
    way["lost"] += 1


@kernel
def lose(server: Server, connections: Connections, member: MemberState, peer: int, now: int) -> None:
    """The way to a member broke."""
    way = server.ways[peer]
    if way["state"] == CONNECTED:
        disconnected(member, now, peer)
        if now - way["begun_ns"] > LASTING_NS:
            way["failures"] = 0
    if way["fd"] >= 0:
        transport.close(connections, int(way["fd"]), int(way["session"]))
    way["session"] = 0
    way["fd"] = -1
    way["state"] = IDLE
    back_off(way, now)


@kernel
def on_event(server: Server, connections: Connections, member: MemberState, peer: int, mask: int, now: int) -> None:
    """epoll reported something of the way to a member."""
    way = server.ways[peer]
    if way["state"] == IDLE:
        return
    if way["state"] != CONNECTED:
        if not establish(server, connections, member, peer, now):
            lose(server, connections, member, peer, now)
        return
    if mask & (libc.EPOLLHUP | libc.EPOLLERR | libc.EPOLLRDHUP):
        lose(server, connections, member, peer, now)
    elif mask & libc.EPOLLOUT:
        send(server, connections, member, peer, now)


@kernel
def establish(server: Server, connections: Connections, member: MemberState, peer: int, now: int) -> bool:
    """Continue from connect() through the TLS handshake, if any, to the greeting. Returns False if that failed."""
    way = server.ways[peer]
    if way["state"] == CONNECTING and not finish_connect(connections, way):
        return False
    if way["state"] == HANDSHAKING:
        status = sessions.handshake(connections.ssl[0], int(way["session"]))
        if status == sessions.FAILED:
            transport.count_failure(connections)
            return False
        if status != sessions.DONE:
            watch(connections, way, peer, libc.EPOLLIN if status == sessions.WANT_READ else libc.EPOLLOUT)
            return True
    return greet(server, connections, member, peer, now)


@kernel
def finish_connect(connections: Connections, way: Way) -> bool:
    """connect() is over: start TLS, if it is configured. Returns False if either failed."""
    fd = int(way["fd"])
    store_le32(connections.scratch, 16, 0)
    store_le32(connections.scratch, 24, 4)
    base = libc.address(connections.scratch, 0)
    failed = libc.getsockopt(fd, libc.SOL_SOCKET, libc.SO_ERROR, base + 16, base + 24)
    if failed < 0 or load_le32(connections.scratch, 16) != 0:
        return False
    if way["context"] == 0:
        return True
    way["state"] = HANDSHAKING
    way["session"] = sessions.new_client(connections.ssl[0], int(way["context"]), fd, int(way["server_name"]))
    store_le32(connections.scratch, 0, START_TLS)
    return way["session"] != 0 and transport.send(connections, fd, 0, base, START_TLS_BYTES) == START_TLS_BYTES


@kernel
def greet(server: Server, connections: Connections, member: MemberState, peer: int, now: int) -> bool:
    """Say who speaks. Returns whether it succeeded."""
    way, state, hello = server.ways[peer], member.state[0], member.scratch
    size = frames.write_hello(
        hello, 0, int(state["member"]), peer, int(state["cluster_id"]), int(state["members"]), int(state["boot"]),
        int(way["proof"][0]), int(way["proof"][1]),
    )  # fmt: skip
    if transport.send(connections, int(way["fd"]), int(way["session"]), libc.address(hello, 0), size) != size:
        return False
    way["state"] = CONNECTED
    watch(connections, way, peer, libc.EPOLLRDHUP)
    connected(member, now, peer)
    return True


@kernel
def watch(connections: Connections, way: Way, peer: int, mask: int) -> None:
    """Have epoll watch the way to a member for ``mask``."""
    if way["mask"] != mask:
        way["mask"] = mask
        table.control(connections, libc.EPOLL_CTL_MOD, int(way["fd"]), mask, OUT_TAG + peer)


@kernel
def send(server: Server, connections: Connections, member: MemberState, peer: int, now: int) -> None:
    """Send what the member has for a peer, as far as the socket takes it."""
    way, link = server.ways[peer], member.links[peer]
    left = int(link["end"]) - int(link["start"])
    if way["state"] != CONNECTED or left == 0:
        return
    at = libc.address(member.outbox, peer * int(member.state[0]["outbox_bytes"]) + int(link["start"]))
    sent = transport.send(connections, int(way["fd"]), int(way["session"]), at, left)
    if sent < 0:
        lose(server, connections, member, peer, now)
        return
    link["start"] += sent
    way["bytes_sent"] += sent
    watch(connections, way, peer, libc.EPOLLRDHUP | (libc.EPOLLOUT if sent < left else 0))


@kernel
def send_all(server: Server, connections: Connections, member: MemberState, now: int) -> None:
    """Send to every member that has not been told yet that its socket is full."""
    for peer in range(member.state[0]["members"]):
        way = server.ways[peer]
        if way["state"] == CONNECTED and way["mask"] & libc.EPOLLOUT == 0:
            send(server, connections, member, peer, now)


@kernel
def is_hello(buf: Buffer, at: int) -> bool:
    """Whether a connection's first four bytes are those of a member's greeting."""
    return load_le32(buf, at) == frames.HELLO_BYTES


@kernel
def read_greeting(server: Server, member: MemberState, buf: Buffer, at: int) -> int:
    """The position of the member whose HELLO is at ``at``, or a PeerError."""
    own, stop = member.state[0], at + frames.HELLO_BYTES
    sender = frames.read_hello(buf, at, stop, int(own["member"]), int(own["cluster_id"]), int(own["members"]))
    if sender < 0:
        return sender
    expected = server.ways[sender]["expected"]
    return sender if frames.proves(buf, at, int(expected[0]), int(expected[1])) else frames.NO_PROOF


@kernel
def welcome(server: Server, connections: Connections, member: MemberState, position: int) -> int:
    """Read the greeting of what says it is another member. Returns 1: it is one; 0: more must come; or a code.

    A member speaks on one connection at a time: the one that it had before is closed, since it may have broken without
    a word.
    """
    state, link, own = connections.state[0], connections.links[position], server.state[0]
    at, stop = int(state["at"]), int(state["stop"])
    if stop - at < frames.HELLO_BYTES:
        return 0
    sender = read_greeting(server, member, connections.arena, at)
    if sender < 0:
        own["strangers"] += 1
        own["stranger_code"] = sender
        return sender
    if own["area_link"][sender] >= 0:
        sockets.close_link(connections, int(own["area_link"][sender]))
    size = stop - at - frames.HELLO_BYTES
    copy(server.areas, sender * int(own["area_bytes"]), connections.arena, at + frames.HELLO_BYTES, size)
    own["area_link"][sender] = position
    own["area_start"][sender] = 0
    own["area_end"][sender] = size
    state["at"] = stop
    server.ways[sender]["features"] = frames.features_of(connections.arena, at)
    link["kind"] = PEER
    link["tag"] = sender
    if server.ways[sender]["state"] == IDLE:
        # It runs: there is no reason to wait for longer.
        server.ways[sender]["retry_at_ns"] = 0
    return 1


@kernel
def leave(server: Server, connections: Connections, position: int) -> None:
    """A connection of another member is about to be closed."""
    server.state[0]["area_link"][connections.links[position]["tag"]] = -1


@kernel
def receive(server: Server, connections: Connections, position: int, now: int) -> int:
    """Read from another member. Returns how many bytes came, or GONE."""
    link, state = connections.links[position], server.state[0]
    area = int(link["tag"])
    base = area * int(state["area_bytes"])
    start, stop = int(state["area_start"][area]), int(state["area_end"][area])
    if start == stop:
        start, stop = 0, 0
    elif start > 0 and int(state["area_bytes"]) - stop < RECV_BYTES:
        copy(server.areas, base, server.areas, base + start, stop - start)
        start, stop = 0, stop - start
    most = min(4 * RECV_BYTES, int(state["area_bytes"]) - stop)
    got = transport.receive(connections, link, libc.address(server.areas, base + stop), most)
    if got < 0:
        return GONE
    if got > 0:
        link["received_ns"] = now
    link["bytes_received"] += got
    server.ways[area]["bytes_received"] += got
    state["area_start"][area] = start
    state["area_end"][area] = stop + got
    return got


@kernel
def deliver_all(server: Server, member: MemberState, area: int, now: int) -> int:
    """Hand the member every whole frame of the one at position ``area``. Returns 0, or a code: break off."""
    state = server.state[0]
    base = area * int(state["area_bytes"])
    limit = int(member.state[0]["frame_bytes_max"])
    at, stop = base + int(state["area_start"][area]), base + int(state["area_end"][area])
    code = 0
    while code >= 0:
        size = frames.frame_size(server.areas, at, stop, limit)
        if size <= 0:
            code = min(size, 0)
            break
        code = deliver(member, now, area, server.areas, at, at + size)
        at += size
    state["area_start"][area] = at - base
    return min(code, 0)


@kernel
def close_all(server: Server, connections: Connections, member: MemberState, now: int) -> None:
    """Close the ways to all members."""
    for peer in range(member.state[0]["members"]):
        if server.ways[peer]["state"] != IDLE:
            lose(server, connections, member, peer, now)
