"""A cluster of servers started here: what all that are started here have in common."""

import re
import shutil
import signal
import ssl
import threading
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any

from kvbench.measure import machine
from kvbench.targets.cache import Progress, silent
from kvbench.targets.found import FoundServer
from kvbench.targets.guard import guard
from kvbench.targets.intercept import CLIENTS, DISK, MEMBERS
from kvbench.targets.intercept.disk import DiskSupervisor
from kvbench.targets.intercept.links import CLIENT_NODE, Route
from kvbench.targets.intercept.relay import Relay
from kvbench.targets.intercept.sidecar import Sidecar
from kvbench.targets.local_tls import LocalTls
from kvbench.targets.ports import LOOPBACK, free_ports, require_free
from kvbench.targets.process import STOP_PATIENCE_FRESH_S, STOP_PATIENCE_S, ServerProcess, tail_of
from kvbench.targets.running import Member, TargetError
from kvbench.targets.settings import settings_of
from kvbench.targets.spec import TargetSpec

START_TIMEOUT_S = 60.0
START_ATTEMPTS = 4
SAY_EVERY_S = 10.0
_PORT_TAKEN = re.compile(r"address already in use|BindException", re.IGNORECASE)
_POLL_S = 0.05


@dataclass(frozen=True)
class MemberPlan:
    """One member before it is started."""

    index: int
    name: str
    client_port: int
    peer_ports: tuple[int, ...]
    data_folder: Path
    log_path: Path

    @property
    def address(self) -> str:
        """host:port for clients."""
        return f"{LOOPBACK}:{self.client_port}"


class _PortTakenError(Exception):
    """A member could not listen: another process was faster."""


class LocalCluster(ABC):
    """Servers of one kind started here; implements kvbench.targets.running.RunningTarget.

    Data lies in ``folder/<member>``, removed by ``stop``; logs in ``folder/<member>.log`` stay. Every server leads a
    session of its own, so that Ctrl-C in a terminal reaches kvbench only, which then stops them.
    """

    peer_ports_each: int
    wal_pattern: str
    """Matches the files of the write-ahead log in a member's folder."""

    def __init__(self, spec: TargetSpec, server: FoundServer, folder: Path) -> None:
        self.spec = spec
        self.server = server
        self.version = server.version
        self.folder = folder.absolute()
        self.members: list[Member] = []
        self.warnings: list[str] = [server.warning] if server.warning else []
        self.settings = settings_of(spec, server.version)
        self.keep_data = False
        self.certificates: LocalTls | None = None
        self.tls: ssl.SSLContext | None = None
        """With ``tls=on``, from the start on: for queries of the members."""
        self.relay: Relay | None = None
        self.disks: DiskSupervisor | None = None
        """These two exist only if ``spec.intercept`` asks for them."""
        self._plans: list[MemberPlan] = []
        self._processes: list[ServerProcess] = []
        self._data_folders: list[Path] = []
        self._away: set[int] = set()
        """Positions of members that were ended on purpose, and are to come back."""
        self._may_exit: set[int] = set()
        self._membership = threading.Lock()
        """Held while positions change, since another thread looks for dead members."""
        self._next_index = spec.members
        self._memory_kills = machine.out_of_memory_kills()

    @abstractmethod
    def prepare(self, plan: MemberPlan, plans: list[MemberPlan]) -> tuple[str, ...]:
        """Write what the member needs into its data folder, keeping any data there; return its command."""

    def working_folder(self, plan: MemberPlan) -> Path:
        """Where the member's process runs: what it writes without being told where is removed with its data."""
        return plan.data_folder

    @abstractmethod
    def not_ready_because(self) -> str:
        """Ask every member; "" when all answer and agree on a leader, else what is missing."""

    def is_serving(self, member: Member) -> bool:
        """Whether a member is part of a working cluster."""
        return not self.not_ready_because()

    @abstractmethod
    def leader_address(self) -> str | None:
        """host:port of the leader now; a single server is its own. None when there is none or it does not answer."""

    @abstractmethod
    def counters(self, member: Member) -> dict[str, float]:
        """The server's own counters by name; empty when it does not answer within a second."""

    def timeouts(self) -> str:
        """By which times members find out that one is gone, in words."""
        return f"heartbeat {self.spec.heartbeat_ms:,} ms, election {self.spec.election_ms:,} ms"

    @abstractmethod
    def describe_kind(self) -> dict[str, Any]:
        """What describe() says beyond what all kinds have."""

    def start(self, progress: Progress = silent, timeout_s: float = START_TIMEOUT_S) -> None:
        """Start all members at once and wait until the cluster answers. Leaves nothing behind when it raises."""
        try:
            if self.spec.tls:
                self.certificates = LocalTls()
                ca, cert, key = self.certificates.client
                self.spec = replace(self.spec, tls_ca=ca, tls_cert=cert, tls_key=key)
                self.tls = self.spec.credentials.ssl_context()
            if self.spec.intercept & {MEMBERS, CLIENTS}:
                self.relay = Relay(self.spec.cpus, progress)
            if DISK in self.spec.intercept:
                self.disks = DiskSupervisor(self.spec.cpus)
            for attempt in range(1, START_ATTEMPTS + 1):
                try:
                    self._start_once(progress, timeout_s)
                    return
                except _PortTakenError:
                    self._end_processes()
                    self._remove_data()
                    if attempt == START_ATTEMPTS or self._asked_port():
                        raise TargetError(
                            f"{self._name()} could not listen: other processes took its ports",
                            "leave port= out to let kvbench choose, or try again",
                            self.log_tail(),
                        ) from None
                    progress("a port was taken in the meantime; trying others")
        except OSError as error:
            self._abandon()
            where = error.filename or self.folder
            raise TargetError(
                f"cannot prepare {where} for {self._name()}: {error.strerror}",
                "choose another folder, or free some disk space",
            ) from error
        except BaseException:
            self._abandon()
            raise

    def addresses_for_load(self) -> list[str]:
        """host:port of the members that ``spec.endpoints`` selects, the leader looked up now. Raises TargetError."""
        selected = select_endpoints(self.spec, [member.address for member in self.members], self.leader_address)
        return [address for address, member in self.client_addresses().items() if member.address in selected]

    def client_addresses(self) -> dict[str, Member]:
        """The members by the address that clients dial. Administrative calls use ``address``, and bypass a relay."""
        return {
            f"{LOOPBACK}:{self.dial_port(Route(CLIENT_NODE, plan.index, plan.client_port))}": member
            for plan, member in zip(self._plans, self.members, strict=False)
        }

    def dial_port(self, route: Route) -> int:
        """The port to dial: the relay's if this traffic is intercepted, or else the real one."""
        traffic = CLIENTS if route.caller == CLIENT_NODE else MEMBERS
        return self.relay.route(route) if self.relay is not None and traffic in self.spec.intercept else route.port

    @property
    def nodes(self) -> list[int]:
        """By position: the numbers by which helpers know the members. They stay when a member is removed."""
        return [plan.index for plan in self._plans]

    @property
    def helpers(self) -> list[Sidecar]:
        """The helper processes that run beside the members."""
        return [helper for helper in (self.relay, self.disks) if helper is not None]

    def dead_members(self) -> list[Member]:
        """Members whose process has ended by itself."""
        with self._membership:
            return [
                member
                for place, (member, process) in enumerate(zip(self.members, self._processes, strict=False))
                if place not in self._away | self._may_exit and process.exit_code() is not None
            ]

    # -- one member at a time, while the others serve -------------------------------------------------------------

    def signal_member(self, place: int, number: int) -> None:
        """Send a signal to the member at a position; nothing happens when it is not there."""
        self._processes[place].signal(number)

    def end_members(self, places: Sequence[int], patience_s: float = 0.0) -> None:
        """End members on purpose: at once, or after they were told to and had time for that."""
        self._away.update(places)
        processes = [self._processes[place] for place in places]
        for process in processes:
            if patience_s:
                process.ask_to_stop()
            else:
                process.signal(signal.SIGKILL)
        deadline = time.monotonic() + patience_s
        for process in processes:
            process.wait(max(0.0, deadline - time.monotonic()))
            process.kill()

    @contextmanager
    def may_exit(self, places: Sequence[int]) -> Iterator[None]:
        """Within the block, it is no failure of the run if these members exit by themselves."""
        self._may_exit.update(places)
        try:
            yield
        finally:
            self._may_exit.difference_update(places)

    def wal_files(self, place: int) -> list[Path]:
        """The files of a member's write-ahead log, oldest first."""
        return sorted(self._plans[place].data_folder.glob(self.wal_pattern), key=lambda path: (len(path.name), path))

    def start_member(self, place: int, empty: bool = False, fill: Callable[[Path], None] | None = None) -> int:
        """Start a member again, with its data or with an ``empty`` folder that the others fill. Returns its pid.

        ``fill`` puts into that folder what the member must know all the same.
        """
        plan, command = self._plans[place], self.members[place].command
        if empty:
            shutil.rmtree(plan.data_folder)
            plan.data_folder.mkdir()
            command = self.prepare_anew(plan, self._plans)
            if fill is not None:
                fill(plan.data_folder)
        process = self._spawn(plan, command)
        self._processes[place : place + 1] = [process]  # An added member has had none.
        self.members[place] = replace(self.members[place], pid=process.pid, command=command)
        self._away.discard(place)
        return process.pid

    def use_server(self, server: FoundServer) -> None:
        """Switch to another version. Each member runs it after ``reconfigure_member`` and a restart."""
        self.server, self.version, self.settings = server, server.version, settings_of(self.spec, server.version)

    def reconfigure_member(self, place: int, flags: Sequence[str] = ()) -> None:
        """Give a stopped member the current program and member list, and extra ``flags``."""
        command = (*self.prepare(self._plans[place], self._plans), *flags)
        self.members[place] = replace(self.members[place], command=command)

    def erase_member(self, place: int) -> None:
        """Reset a stopped member's folder to that of a new cluster."""
        shutil.rmtree(self._plans[place].data_folder)
        self._plans[place].data_folder.mkdir()
        self.reconfigure_member(place)

    def add_member(self, flags: Sequence[str] = ()) -> int:
        """Prepare one more member, under a name that was never used. Returns its position for ``start_member``."""
        name = f"m{self._next_index + 1}"
        client, *peers = free_ports(1 + self.peer_ports_each)
        plan = MemberPlan(self._next_index, name, client, tuple(peers), self.folder / name, self.folder / f"{name}.log")
        self._next_index += 1
        self._make_data_folder(plan)
        self._plans.append(plan)
        command = (*self.prepare(plan, self._plans), *flags)
        self.members.append(Member(name, plan.address, None, plan.data_folder, plan.log_path, command, plan.address))
        return len(self.members) - 1

    def remove_member(self, place: int) -> None:
        """Forget a member that was ended. Those after it move up one position."""
        with self._membership:
            del self._plans[place], self._processes[place], self.members[place]
            self._away = {each - (each > place) for each in self._away - {place}}

    def scratch_folder(self, name: str) -> Path:
        """A folder beside the members' data that is removed, or kept, along with it."""
        folder = self.folder / name
        if folder not in self._data_folders:
            guard().watch_folder(folder)
            self._data_folders.append(folder)
            folder.mkdir()
        return folder

    def prepare_anew(self, plan: MemberPlan, plans: list[MemberPlan]) -> tuple[str, ...]:
        """As ``prepare``, for a member that has lost its data while the cluster lives."""
        return self.prepare(plan, plans)

    def wait_until_whole(self, timeout_s: float = START_TIMEOUT_S) -> None:
        """Wait until all members serve. Raises TargetError when one has ended, or time is up."""
        self._wait_until_ready(time.monotonic(), timeout_s, silent)

    def how_ended(self, member: Member) -> str:
        """ "exit code 1", "signal 9"; "" for a member that still runs."""
        code = self._processes[self.members.index(member)].exit_code()
        if code == -signal.SIGKILL and machine.out_of_memory_kills() > self._memory_kills:
            return f"{ending(code)}, possibly by the kernel's out-of-memory killer"
        return "" if code is None else ending(code)

    def log_tail(self, lines: int = 20, members: Sequence[Member] = ()) -> str:
        """The last lines of the log of each of ``members`` (none given: of all), without Java's stack frames."""
        names = {member.name for member in members}
        parts = []
        for plan in self._plans:
            if names and plan.name not in names:
                continue
            tail = [line for line in tail_of(plan.log_path, 20 * lines) if not line.startswith("\tat ")][-lines:]
            parts.append("\n".join([f"-- {plan.name} ({plan.log_path}):", *(tail or ["(empty)"])]))
        return "\n".join(parts)

    def describe(self) -> dict[str, Any]:
        """The manifest's "target"."""
        snapshots, fsync = self.settings
        return {
            "kind": self.spec.kind,
            "version": self.version,
            "members": self.spec.members,
            "snapshots": self.spec.snapshots,
            "fsync": self.spec.fsync,
            "local": True,
            "tls": self.spec.tls,
            "endpoints": self.spec.endpoints,
            "addresses": [plan.address for plan in self._plans],
            "cpus": list(self.spec.cpus),
            "timeouts": self.timeouts(),
            **({"intercept": sorted(self.spec.intercept)} if self.spec.intercept else {}),
            "source": self.server.source,
            "program": str(self.server.path),
            "settings": {
                name: {"option": setting.option, "flags": list(setting.flags), "cost": setting.cost}
                for name, setting in (("snapshots", snapshots), ("fsync", fsync))
            },
            "commands": {member.name: list(member.command) for member in self.members},
            "warnings": list(self.warnings),
        } | self.describe_kind()

    def stop(self) -> None:
        """End every process and, unless ``keep_data`` is set, remove the data; safe to call twice."""
        try:
            self._end_processes()
        finally:
            self._close_helpers()
            if self.keep_data:
                for folder in self._data_folders:
                    guard().forget_folder(folder)
            else:
                self._remove_data()

    def _start_once(self, progress: Progress, timeout_s: float) -> None:
        self._plans = self._plan()
        began = time.monotonic()
        progress(f"starting {self._name()}, {self.spec.members} member{'s' if self.spec.members > 1 else ''}")
        guard().start()
        commands = []
        for plan in self._plans:
            self._make_data_folder(plan)
            commands.append(self.prepare(plan, self._plans))
        self.members, self._processes = [], []
        for plan, command in zip(self._plans, commands, strict=True):
            process = self._spawn(plan, command)
            self._processes.append(process)
            self.members.append(
                Member(
                    plan.name, plan.address, process.pid, plan.data_folder, plan.log_path, process.command, plan.address
                )
            )
        self._wait_until_ready(began, timeout_s, progress)
        progress(f"{self._name()} is ready after {time.monotonic() - began:.1f} s")

    def _spawn(self, plan: MemberPlan, command: Sequence[str]) -> ServerProcess:
        start = partial(ServerProcess, command, plan.log_path, self.spec.cpus, self.working_folder(plan))
        process = start() if self.disks is None else self.disks.spawn(plan.index, plan.data_folder, start)
        if self.relay is not None:
            self.relay.identify(plan.index, process.pid)
        return process

    def _plan(self) -> list[MemberPlan]:
        count = self.spec.members
        asked = self._asked_port()
        clients = list(range(asked, asked + count)) if asked else free_ports(count)
        if asked:
            for port in clients:
                require_free(port, self._name())
        peers = free_ports(count * self.peer_ports_each, clients) if self.peer_ports_each else []
        plans = []
        for index in range(count):
            own = tuple(peers[index * self.peer_ports_each : (index + 1) * self.peer_ports_each])
            name = f"m{index + 1}"
            plans.append(MemberPlan(index, name, clients[index], own, self.folder / name, self.folder / f"{name}.log"))
        return plans

    def _make_data_folder(self, plan: MemberPlan) -> None:
        self.folder.mkdir(parents=True, exist_ok=True)
        if plan.data_folder.exists():
            raise TargetError(
                f"{plan.data_folder} already exists; a server starts with a fresh data folder",
                "remove it, or choose another folder",
            )
        # Told first, so that no folder is left if kvbench is killed in between.
        guard().watch_folder(plan.data_folder)
        self._data_folders.append(plan.data_folder)
        plan.data_folder.mkdir()
        plan.log_path.unlink(missing_ok=True)

    def _wait_until_ready(self, began: float, timeout_s: float, progress: Progress) -> None:
        say_at = began + SAY_EVERY_S
        while True:
            self._raise_if_one_died()
            missing = self.not_ready_because()
            if not missing:
                return
            now = time.monotonic()
            if now >= say_at:
                progress(f"still waiting for {self._name()} after {now - began:.0f} s: {missing}")
                say_at += SAY_EVERY_S
            if now > began + timeout_s:
                raise TargetError(
                    f"{self._name()} did not become ready within {timeout_s:g} s: {missing}",
                    "see its log below; a loaded machine may need fewer members",
                    self.log_tail(),
                )
            time.sleep(_POLL_S)

    def _raise_if_one_died(self) -> None:
        for plan, process in zip(self._plans, self._processes, strict=True):
            code = process.exit_code()
            if code is None:
                continue
            if _PORT_TAKEN.search("\n".join(tail_of(plan.log_path, 200))):
                raise _PortTakenError
            died = [member for member in self.members if member.name == plan.name]
            raise TargetError(
                f"{self._name()}: member {plan.name} exited while starting ({ending(code)})",
                "see its log below",
                self.log_tail(members=died),
            )

    def _end_processes(self) -> None:
        # Who ends with the rest of the cluster, an etcd leader above all, waits in vain for it to take over.
        deadline = time.monotonic() + (STOP_PATIENCE_S if self.keep_data else STOP_PATIENCE_FRESH_S)
        try:
            for process in self._processes:
                process.ask_to_stop()
            for process in self._processes:
                process.wait(max(0.0, deadline - time.monotonic()))
        finally:
            # Whatever interrupts the wait, no server is left behind.
            for process in self._processes:
                process.kill()

    def _close_helpers(self) -> None:
        if self.certificates is not None:
            self.certificates.remove()
        for helper in self.helpers:
            helper.close()

    def _abandon(self) -> None:
        self._end_processes()
        self._close_helpers()
        self._remove_data()

    def _remove_data(self) -> None:
        for folder in self._data_folders:
            shutil.rmtree(folder, ignore_errors=True)
            guard().forget_folder(folder)
        self._data_folders.clear()

    def _asked_port(self) -> int:
        return int(dict(self.spec.options).get("port", "0"))

    def _name(self) -> str:
        return f"{self.spec.kind} {self.version}"


def ending(code: int) -> str:
    """How a process ended, from what its parent is told."""
    return f"exit code {code}" if code >= 0 else f"signal {-code}"


def select_endpoints(spec: TargetSpec, addresses: list[str], find_leader: Callable[[], str | None]) -> list[str]:
    """The addresses that ``spec.endpoints`` selects. Raises TargetError when there is no leader to tell them by."""
    if spec.endpoints == "all":
        return list(addresses)
    leader = find_leader()
    if leader is None:
        raise TargetError(
            f"endpoints={spec.endpoints}: no member of {spec.kind} reports being the leader",
            "use endpoints=all, or name every member of the cluster in the target",
        )
    if spec.endpoints == "leader":
        return [leader]
    return [address for address in addresses if address != leader]
