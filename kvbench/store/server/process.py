"""What a member's process does, from its settings to its exit code. ``__main__`` is the process.

Imports little, so that the process stays small: neither the command line's packages nor any for results.
"""

import contextlib
import ctypes
import os
import resource
import select
import signal
import sys
import threading
import time
from collections.abc import Iterator
from dataclasses import replace
from enum import IntEnum
from functools import partial
from pathlib import Path

from kvbench.admin.addresses import join_address
from kvbench.grpc_server.grpc_records import Connections, new_connections
from kvbench.jit import compile_for
from kvbench.jit.ahead import STORE, compile_ahead
from kvbench.ops.entries import PREFIX_BYTES
from kvbench.store.log.identity import Identity as LogIdentity
from kvbench.store.log.log_records import ALIGNMENT
from kvbench.store.member.codes import MemberError
from kvbench.store.member.member_records import CommandKind, DiskBuffer, File
from kvbench.store.member.recovery import recover
from kvbench.store.member.state import MemberConfig, MemberState, new_member
from kvbench.store.server.auth_service import AuthService
from kvbench.store.server.disk import Disk, DiskQueues
from kvbench.store.server.disk_thread import SYNC_BUCKET_COUNT, SYNC_BUCKETS, SYNC_NS, DiskQueue
from kvbench.store.server.durations import Durations
from kvbench.store.server.folder import Folder, FolderDamaged, FolderError, FolderForeign, FolderInUse, FolderNewer
from kvbench.store.server.footprint import give_back_file_pages
from kvbench.store.server.identity import Identity, make_identity, make_proofs
from kvbench.store.server.large_reads import RESPONSE_BYTES_MAX
from kvbench.store.server.listener import listen, numbers_of, stop_listening
from kvbench.store.server.loop import run
from kvbench.store.server.metrics import Sources
from kvbench.store.server.notices import LOOK_S, Notices, say
from kvbench.store.server.prefault import Prefaulter
from kvbench.store.server.python_calls import PythonCalls
from kvbench.store.server.python_channel import PythonChannel
from kvbench.store.server.python_ring import PythonRing, close_python_ring, new_python_ring
from kvbench.store.server.round_trips import RoundTrips
from kvbench.store.server.server_records import Figure, Server, new_server
from kvbench.store.server.settings import MemberSettings, from_json
from kvbench.store.server.signals import Signals
from kvbench.store.server.tls_setup import install_contexts
from kvbench.streams import protect_streams
from kvbench.tls.files import CredentialsError


class Exit(IntEnum):
    """What the process returns; scripts rely on the numbers."""

    OK = 0
    """Ended when told."""
    BAD_CONFIGURATION = 2
    FAILED = 3
    """It cannot go on: the disk failed, or the member contradicts others."""
    NO_ADDRESS = 10
    """Its address is in use or cannot be listened on."""
    FOLDER_IN_USE = 11
    FOLDER_FOREIGN = 12
    """The data folder is another member's or cluster's, or holds something else."""
    FOLDER_NEWER = 13
    """Written by a later version of kvbench."""
    FOLDER_DAMAGED = 14
    FOLDER_UNUSABLE = 15
    """It cannot be read or written."""
    INTERRUPTED = 130


FOLDER_EXITS: tuple[tuple[type[FolderError], Exit], ...] = (
    (FolderInUse, Exit.FOLDER_IN_USE),
    (FolderForeign, Exit.FOLDER_FOREIGN),
    (FolderNewer, Exit.FOLDER_NEWER),
    (FolderDamaged, Exit.FOLDER_DAMAGED),
)
GRPC_OVERHEAD_BYTES = 512 << 10
"""A message may be so much larger than the largest request (etcd's grpcOverheadBytes), which the store then refuses."""
PR_SET_PDEATHSIG = 1
CALLS = 1 << 17
STREAMS = 1024
"""Calls that a client may have on one connection: each watch of kvbench's own load engine is one."""
DESCRIPTORS_SPARE = 128
MEMBER_PLACES = 16
"""Connections kept free for other members, however many clients there are: several, since whoever takes one may say
nothing for a while."""
SINGLE_UNCOMMITTED_BYTES = 5 << 20
"""Log that a single member lets wait for the disk; further requests wait in the server's queue."""
STOP_PATIENCE_S = 4.0
READY_POLL_S = 0.01
SYNC_BOUNDS_S = tuple(0.001 * 2**power for power in range(14))


class StartError(Exception):
    """Why a member does not start, in one line; with the exit code."""

    def __init__(self, what: str, code: int = Exit.FAILED) -> None:
        super().__init__(what)
        self.code = code


class Member:
    """Everything of a member: made by ``__init__``, ended by ``close``."""

    def __init__(self, settings: MemberSettings, folder: Folder, identity: Identity, listener: int) -> None:
        """No data is read yet. Raises ValueError for a bad password file, CredentialsError for bad TLS files."""
        self.settings, self.folder, self.identity = settings, folder, identity
        self.core: MemberState = new_member(member_config(settings, identity))
        self.disk = Disk(folder, {
            DiskBuffer.RING: self.core.log.ring, DiskBuffer.MARK: self.core.mark, DiskBuffer.PIECES: self.core.pieces,
            DiskBuffer.READING: self.core.reading,
        })  # fmt: skip
        self.ring: PythonRing = new_python_ring()
        message_bytes_max = settings.request_bytes_max + GRPC_OVERHEAD_BYTES
        self.connections: Connections = new_connections(
            settings.connections, CALLS, message_bytes_max=message_bytes_max, streams=2 * STREAMS,
            places_kept=MEMBER_PLACES if len(settings.addresses) > 1 else 0, large_bytes=RESPONSE_BYTES_MAX,
            tls=bool(settings.client_tls.cert or settings.peer_tls.cert),
        )  # fmt: skip
        store = self.core.store
        self.server: Server = new_server(
            listener,
            self.disk.wake,
            [(numbers_of(host)[0], port) for host, port in settings.dial_addresses or settings.addresses],
            make_proofs(settings.secret, identity),
            int(self.core.state[0]["frame_bytes_max"]),
            len(store.watchers),
            len(store.streams),
        )
        self._prefaulter = Prefaulter(store)
        self._contexts = install_contexts(settings, self.server)
        self.channel = PythonChannel(self.ring)
        self.round_trips = RoundTrips(self.server.ways)
        self.sources = Sources(
            identity, self.server.figures, self.connections.started, self.connections.handled,
            self.connections.durations, self.core.statistics, self.server.ways, settings.quota_bytes,
            sync_durations(self.disk.queues.log), sync_durations(self.disk.queues.snapshots), self.round_trips,
        )  # fmt: skip
        self.calls = PythonCalls(settings, self.channel, self.sources, partial(folder.path, File.SNAPSHOT))
        self.auth = AuthService(settings, self.calls, self.core, self.server.ways)
        self._root_password = settings.root_password()
        self.code: int | None = None
        """What the loop returned."""
        self._thread = threading.Thread(target=self._run, name="loop", daemon=True)

    @property
    def kernels(self) -> tuple[Server, Connections, MemberState, DiskQueues, PythonRing]:
        """Arguments of the loop's kernel."""
        return (self.server, self.connections, self.core, self.disk.queues, self.ring)

    def recover(self) -> None:
        """Bring the member to where its folder says that it was. Raises FolderError."""

        replayed = self.folder.recover(self.core.log, partial(recover, self.core))
        for cut in replayed.cuts:
            say(f"removed a torn write from {self.folder.path(File.SEGMENT, cut.number)} at offset {cut.offset}")
        if replayed.lost_bytes:
            say(f"the log has lost {replayed.lost_bytes:,} synced bytes; no voting until the leader has repaired it")

    def start(self) -> None:
        """Start disk and loop."""
        self.disk.start()
        self._prefaulter.start()
        self._thread.start()
        self.auth.start(self._root_password)

    def update_format(self) -> None:
        """Once there are users or roles, keep versions that would ignore them out of the folder."""
        if self.server.figures[Figure.AUTH_VERSION]:
            with contextlib.suppress(OSError):  # A full disk: the next call tries again.
                self.folder.mark_auth_format()

    def _run(self) -> None:
        try:
            self.code = int(run(*self.kernels))
        finally:
            os.eventfd_write(self.channel.descriptor, 1)

    @property
    def is_ready(self) -> bool:
        """Whether it serves: it knows a leader, and has what was committed."""
        return bool(self.server.figures[Figure.READY])

    @property
    def has_ended(self) -> bool:
        """Whether the loop is over."""
        return self.code is not None

    def ask_to_stop(self) -> list[int]:
        """Have clients leave, the member hand over, and end. The list gets a code once it may end."""
        stop_listening(int(self.server.state[0]["listener"]))
        done: list[int] = []
        if not self.calls.command(CommandKind.STOP, lambda code, values: done.append(code)):
            done.append(0)
        return done

    def close(self) -> None:
        """End the loop, then everything else."""
        self.server.stop[0] = 1
        self.channel.command(0, 0, 0)
        if self._thread.ident is not None:
            self._thread.join()
        self._prefaulter.stop()
        self.calls.close()
        self.auth.close()
        self.update_format()
        self.disk.stop()
        close_python_ring(self.ring)


def sync_durations(queue: DiskQueue) -> Durations:
    """How long the syncs of a queue of the disk took."""
    marks = queue.marks
    return Durations(
        SYNC_BOUNDS_S, marks[SYNC_BUCKETS : SYNC_BUCKETS + SYNC_BUCKET_COUNT], marks[SYNC_NS : SYNC_NS + 1]
    )


def member_config(settings: MemberSettings, identity: Identity) -> MemberConfig:
    """The member's configuration."""
    config = MemberConfig(
        member=identity.position,
        members=len(identity.members),
        cluster_id=identity.cluster_id,
        member_ids=tuple(one.id for one in identity.members),
        seed=int.from_bytes(os.urandom(7), "little"),
        election_ticks=settings.election_ms // 10,
        heartbeat_ticks=settings.heartbeat_ms // 10,
        fsync=settings.fsync,
        auth_required=bool(settings.root_password_file),
        snapshots=settings.snapshots,
        quota_bytes=settings.quota_bytes,
        request_bytes_max=settings.request_bytes_max,
        message_bytes_max=settings.message_bytes_max,
        syncs_out_max=settings.syncs_out_max,
    )
    if config.members > 1:
        return config
    # Without followers to serve, the ring only has to hold what waits for the disk. That saves 27 MB.
    payload_bytes = PREFIX_BYTES + config.request_bytes_max
    uncommitted = max(SINGLE_UNCOMMITTED_BYTES, payload_bytes)
    ring_bytes = uncommitted + 2 * payload_bytes
    return replace(
        config,
        uncommitted_bytes_max=uncommitted,
        ring_bytes=ring_bytes + -ring_bytes % ALIGNMENT,
        flight_bytes=config.ring_bytes,
        entries=2 * config.pending,
    )


def raise_descriptor_limit(wanted: int) -> int:
    """Allow this process as many descriptors as it may have. Returns how many connections that leaves room for."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    most = wanted + DESCRIPTORS_SPARE
    if soft != resource.RLIM_INFINITY and soft < most:
        soft = most if hard == resource.RLIM_INFINITY else min(most, hard)
        with contextlib.suppress(OSError, ValueError):
            resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))
        soft = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
    return wanted if soft == resource.RLIM_INFINITY else max(min(wanted, soft - DESCRIPTORS_SPARE), 16)


def open_listener(settings: MemberSettings) -> tuple[int, int]:
    """The listening socket and its port. Raises StartError."""
    host, port = settings.address
    try:
        return listen(host, port)
    except OSError as error:
        raise StartError(f"cannot listen on {join_address(host, port)}: {error.strerror}", Exit.NO_ADDRESS) from None


def open_folder(settings: MemberSettings, identity: Identity) -> Folder:
    """The member's folder. Raises StartError."""
    ids = tuple(one.id for one in identity.members)
    with folder_errors(settings.folder):
        return Folder(settings.folder, LogIdentity(identity.cluster_id, identity.own.id, identity.position, ids))


@contextlib.contextmanager
def folder_errors(folder: Path) -> Iterator[None]:
    """What is wrong with a folder, as a StartError."""
    try:
        yield
    except FolderError as error:
        code = next((code for kind, code in FOLDER_EXITS if isinstance(error, kind)), Exit.FAILED)
        raise StartError(str(error), code) from None
    except OSError as error:
        where = error.filename or folder
        raise StartError(f"cannot use {where}: {error.strerror}", Exit.FOLDER_UNUSABLE) from None


def serve(settings: MemberSettings) -> int:
    """Serve until told to end. Returns the exit code."""
    signals = Signals()
    if settings.life_fd >= 0:
        die_with_parent()
    connections = raise_descriptor_limit(settings.connections)
    if connections < settings.connections:
        say(f"room for {connections:,} connections, not {settings.connections:,}: raise ulimit -n")
    identity = make_identity(settings.token, list(settings.addresses), settings.position)
    listener, port = open_listener(settings)
    try:
        folder = open_folder(settings, identity)
        try:
            member = start_member(replace(settings, connections=connections), folder, identity, listener, signals)
            try:
                member.start()
                code = attend(member, signals, port)
            finally:
                member.close()
        finally:
            folder.close()
    finally:
        os.close(listener)
    return code


def start_member(
    settings: MemberSettings, folder: Folder, identity: Identity, listener: int, signals: Signals
) -> Member:
    """The member with its machine code and its state. Raises StartError, also when told to end while that is made."""
    began = time.monotonic()
    compile_ahead([STORE], say, lambda: signals.got != 0)
    if signals.got:
        raise StartError("stopped before it was ready", exit_code(signals.got))
    try:
        member = Member(settings, folder, identity, listener)
    except (ValueError, CredentialsError) as error:
        raise StartError(str(error), Exit.BAD_CONFIGURATION) from None
    except OSError as error:
        raise StartError(f"not enough memory for these settings: {error.strerror}", Exit.BAD_CONFIGURATION) from None
    compile_for(run, member.kernels)
    loaded_s = time.monotonic() - began
    with folder_errors(settings.folder):
        member.recover()
    recovered_s = time.monotonic() - began - loaded_s
    if "KVBENCH_TRACE" in os.environ:
        say(f"machine code loaded in {loaded_s:.2f} s, recovered in {recovered_s:.2f} s")
    return member


def die_with_parent() -> None:
    """Have the kernel kill this process when its parent ends, even one that is stopped and cannot see ``life_fd``."""
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0)


def exit_code(number: int) -> Exit:
    """Of a process that a signal told to end."""
    return Exit.INTERRUPTED if number == signal.SIGINT else Exit.OK


def attend(member: Member, signals: Signals, port: int) -> int:
    """Serve what Python serves until something ends the member. Returns the exit code."""
    settings = member.settings
    poll = select.poll()
    for descriptor in (member.channel.descriptor, signals.descriptor, settings.life_fd):
        if descriptor >= 0:
            poll.register(descriptor, select.POLLIN)
    notices = Notices(member.server, member.connections)
    is_announced = False
    stopping: list[int] | None = None
    give_up = 0.0
    while True:
        waiting_s = READY_POLL_S if stopping is not None or not is_announced else LOOK_S
        ready = [descriptor for descriptor, _ in poll.poll(waiting_s * 1000)]
        member.calls.serve()
        member.update_format()
        notices.look()
        member.round_trips.look()
        if not is_announced and member.is_ready:
            give_back_file_pages()  # First, or a sample taken at "ready" would count 60 MB of library pages.
            announce(settings, port)
            is_announced = True
        if member.has_ended:
            return report_end(member)
        if settings.life_fd in ready and not os.read(settings.life_fd, 1):
            return Exit.OK
        if signals.descriptor in ready:
            with contextlib.suppress(BlockingIOError):
                os.read(signals.descriptor, 64)
        if signals.got and stopping is None:
            stopping, give_up = member.ask_to_stop(), time.monotonic() + STOP_PATIENCE_S
        if stopping is not None and (stopping or time.monotonic() > give_up):
            return exit_code(signals.got)


def announce(settings: MemberSettings, port: int) -> None:
    """Say that the member serves."""
    print(f"ready {join_address(settings.address[0], port)}", flush=True)
    if settings.ready_fd >= 0:
        os.write(settings.ready_fd, b"ready\n")
        os.close(settings.ready_fd)


def report_end(member: Member) -> int:
    """The loop ended by itself: say why. Returns the exit code."""
    figures = member.server.figures
    file, number = int(figures[Figure.FAILED_FILE]), int(figures[Figure.FAILED_ERRNO])
    name = next((one.name for one in MemberError if one == member.code), "")
    why = os.strerror(number) if number else f"code {member.code} {name}".rstrip()
    if file:
        where = member.folder.path(file, int(figures[Figure.FAILED_NUMBER]))
        why += f" ({where}, offset {int(figures[Figure.FAILED_OFFSET])})"
    say(f"the member stopped for good: {why}")
    return Exit.FAILED


def main(arguments: list[str] | None = None) -> int:
    """Start from the settings on the command line. Returns the exit code."""
    protect_streams()
    settings = from_json((sys.argv[1:] if arguments is None else arguments)[0])
    try:
        return serve(settings)
    except StartError as error:
        say(str(error))
        return error.code
    except KeyboardInterrupt:
        return Exit.INTERRUPTED
