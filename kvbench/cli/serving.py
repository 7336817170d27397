"""``kvbench serve``: checks what was asked, then becomes the serving process, or starts one for each member."""

import ipaddress
import os
import re
import secrets
import select
import signal
import socket
import subprocess
import sys
import time
from dataclasses import dataclass, replace
from pathlib import Path

from kvbench.admin.addresses import join_address, split_address
from kvbench.config.source import ConfigError
from kvbench.own_process import module_command
from kvbench.store.server.settings import SECRET_NAME, SNAPSHOTS_BY_SIZE, SNAPSHOTS_OFF, MemberSettings, TlsFiles
from kvbench.targets.spec import ELECTION_HEARTBEATS_MIN, parse_bytes
from kvbench.tls.files import CredentialsError, check_files

STOP_PATIENCE_S = 10.0
QUOTA_GIB_MAX = 12
MEMBER_COMMAND = module_command("kvbench.store.server")


def parse_address(text: str) -> tuple[str, int]:
    """127.0.0.1:2379, [::1]:2379 or http://127.0.0.1:2379 as (host, port). Raises ConfigError."""
    try:
        return split_address(text)
    except ValueError as error:
        raise ConfigError(str(error)) from None


def is_loopback(host: str) -> bool:
    """Whether an address can be reached from this machine only."""
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        found = {str(info[4][0]) for info in _resolve(host)}
        return all(ipaddress.ip_address(one).is_loopback for one in found)


def _resolve(host: str) -> list[tuple[object, object, object, str, tuple[object, ...]]]:
    try:
        return list(socket.getaddrinfo(host, None, type=socket.SOCK_STREAM))
    except OSError as error:
        raise ConfigError(f"{host!r} is not a valid address: {error.strerror}") from None


def parse_snapshots(text: str) -> int:
    """on, off, or after how many entries. Raises ConfigError."""
    if text == "on":
        return SNAPSHOTS_BY_SIZE
    if text == "off":
        return SNAPSHOTS_OFF
    if text.isascii() and text.isdigit() and int(text) >= 2:
        return int(text)
    raise ConfigError(f"--snapshots {text}: write on, off, or a count of writes such as 100000")


def parse_size(option: str, text: str, least: int, most: int) -> int:
    """Bytes. Raises ConfigError."""
    try:
        size = parse_bytes(text)
    except ValueError:
        raise ConfigError(f"{option} {text} is not a size; write 8GiB or 1536KiB") from None
    if not least <= size <= most:
        raise ConfigError(f"{option} {text}: must be from {format_bytes(least)} to {format_bytes(most)}")
    return size


def format_bytes(size: int) -> str:
    """A power of two, or some of them: 1KiB, 6MiB, 12GiB."""
    return next(f"{size >> bits}{unit}" for bits, unit in ((30, "GiB"), (20, "MiB"), (10, "KiB")) if size >> bits)


@dataclass(frozen=True)
class ServeOptions:
    """What the command line of `kvbench serve` says, sizes and addresses as text."""

    data_dir: Path
    listen: str
    members: int
    """Of a whole local cluster."""
    member: int
    """Which of the ``peers`` this is, from 1; 0: not said."""
    peers: str
    snapshots: str
    fsync: str
    quota: str
    token: str
    insecure: bool
    connections: int
    request_bytes: str
    message_bytes: str
    heartbeat_interval: int = 100
    election_timeout: int = 1000
    dial_peers: str = ""
    cert_file: str = ""
    key_file: str = ""
    trusted_ca_file: str = ""
    client_cert_auth: bool = False
    peer_cert_file: str = ""
    peer_key_file: str = ""
    peer_trusted_ca_file: str = ""
    peer_client_cert_auth: bool = False
    root_password_file: str = ""
    auth_token_ttl: int = 300

    def settings(self) -> MemberSettings:
        """Of the first member of a local cluster, or of the one that is meant. Raises ConfigError."""
        host, port = parse_address(self.listen)
        quota_bytes = parse_size("--quota", self.quota, 1 << 20, QUOTA_GIB_MAX << 30)
        request_bytes_max = parse_size("--request-bytes", self.request_bytes, 1 << 10, 6 << 20)
        message_bytes_max = parse_size("--message-bytes", self.message_bytes, 1 << 10, 6 << 20)
        if self.election_timeout < ELECTION_HEARTBEATS_MIN * self.heartbeat_interval:
            raise ConfigError(
                f"--election-timeout {self.election_timeout}: must be at least {ELECTION_HEARTBEATS_MIN} heartbeats"
                f" ({ELECTION_HEARTBEATS_MIN * self.heartbeat_interval} ms)"
            )
        addresses = plan_addresses(host, port, self.members, self.member, self.peers)
        dial_addresses = [parse_address(one.strip()) for one in self.dial_peers.split(",") if self.dial_peers]
        if dial_addresses and (not self.peers or len(dial_addresses) != len(addresses)):
            raise ConfigError("--dial-peers needs one address for each address in --peers, in the same order")
        client_tls = TlsFiles(self.cert_file, self.key_file, self.trusted_ca_file)
        peer_tls = TlsFiles(self.peer_cert_file, self.peer_key_file, self.peer_trusted_ca_file)
        settings = MemberSettings(
            str(self.data_dir.absolute()),
            tuple(addresses),
            position=max(self.member - 1, 0),
            dial_addresses=tuple(dial_addresses),
            token=self.token,
            snapshots=parse_snapshots(self.snapshots),
            fsync=self.fsync == "on",
            quota_bytes=quota_bytes,
            connections=self.connections,
            request_bytes_max=request_bytes_max,
            message_bytes_max=message_bytes_max,
            heartbeat_ms=self.heartbeat_interval,
            election_ms=self.election_timeout,
            client_tls=checked_tls("--", client_tls, self.client_cert_auth),
            peer_tls=checked_tls("--peer-", peer_tls, self.peer_client_cert_auth),
            token_ttl_s=self.auth_token_ttl,
            root_password_file=os.path.expanduser(self.root_password_file),
        )
        check_password_file(settings)
        if not self.insecure:
            check_exposure(settings, random_secret=not self.peers)
        return settings


def checked_tls(prefix: str, files: TlsFiles, cert_auth: bool) -> TlsFiles:
    """The files of the TLS options that start with ``prefix``, with ``~`` expanded. Raises ConfigError."""
    cert, key, ca = map(os.path.expanduser, files)
    if (any(files) or cert_auth) and not (cert and key):
        raise ConfigError(f"TLS needs both {prefix}cert-file and {prefix}key-file")
    if cert_auth and not ca:
        raise ConfigError(f"{prefix}client-cert-auth needs {prefix}trusted-ca-file")
    try:
        check_files(ca, cert, key)
    except CredentialsError as error:
        raise ConfigError(f"{error.what}; {error.remedy}") from None
    return TlsFiles(cert, key, ca)


def check_password_file(settings: MemberSettings) -> None:
    """Raise ConfigError unless every member will be able to read the password."""
    path = Path(settings.root_password_file)
    if settings.root_password_file and path.exists() and not path.is_file():
        raise ConfigError(f"--root-password-file {path}: name a regular file, not a pipe or a folder")
    try:
        settings.root_password()
    except ValueError as error:
        raise ConfigError(str(error)) from None


def certificates_in(path: str) -> set[bytes]:
    """The certificates of a PEM file in base64; none for an empty path."""
    text = b"".join(Path(path).read_bytes().split()) if path else b""
    return set(re.findall(rb"CERTIFICATE-----([^-]+)-----END", text))


def check_exposure(settings: MemberSettings, random_secret: bool) -> None:
    """Beyond loopback, clients and members must use TLS and prove who they are. Raises ConfigError."""
    exposed = [host for host, _ in settings.addresses + settings.dial_addresses if not is_loopback(host)]
    missing = []
    if not settings.client_tls.cert:
        missing.append("TLS (--cert-file, --key-file)")
    if not settings.client_tls.ca and not settings.root_password_file:
        missing.append("client authentication (--trusted-ca-file or --root-password-file)")
    if len(settings.addresses) > 1 and not settings.peer_tls.ca:
        missing.append("TLS between members (--peer-cert-file, --peer-key-file, --peer-trusted-ca-file)")
    no_secret = len(settings.addresses) > 1 and not random_secret and settings.secret in ("", MemberSettings.token)
    if no_secret and certificates_in(settings.client_tls.ca) & certificates_in(settings.peer_tls.ca):
        missing.append(f"a separate CA for peers or a secret in {SECRET_NAME} (else any client can act as a member)")
    if exposed and missing:
        raise ConfigError(
            f"{exposed[0]} can be reached from other machines, which requires {' and '.join(missing)}; add that,"
            " listen on 127.0.0.1, or accept the risk with --insecure"
        )


def serve_command(options: ServeOptions) -> int:
    """Serve until told to end. Returns the exit code; of a single member never, since its process takes over."""
    settings = options.settings()
    if options.members > 1 and not options.peers:
        if (settings.folder / "identity").exists():
            raise ConfigError(f"{settings.folder} is a single member's data: name another --data-dir for a cluster")
        return serve_cluster(settings, options.members)
    become(settings)
    return 0


def plan_addresses(host: str, port: int, members: int, member: int, peers: str) -> list[tuple[str, int]]:
    """Of all members, in their order. Raises ConfigError."""
    listen = join_address(host, port)
    if not peers:
        if member:
            raise ConfigError("--member is a position in --peers, so --peers is required too")
        if members > 1 and not 0 < port <= 65536 - members:
            raise ConfigError(
                f"--listen {listen}: {members} members need that many consecutive ports, starting at a fixed one"
            )
        return [(host, port + number) for number in range(members)]
    addresses = [parse_address(one.strip()) for one in peers.split(",")]
    if len(addresses) not in (1, 3, 5):
        raise ConfigError(f"--peers names {len(addresses)} members; a cluster has 1, 3 or 5")
    if not 1 <= member <= len(addresses):
        raise ConfigError(f"--member must be 1 to {len(addresses)}: this member's position in --peers")
    if addresses[member - 1] != (host, port):
        raise ConfigError(f"--listen {listen} differs from the address of member {member} in --peers")
    if len(set(addresses)) != len(addresses):
        raise ConfigError("--peers names an address twice")
    return addresses


def become(settings: MemberSettings) -> None:
    """This process becomes the member: nothing of the command line stays in its memory."""
    sys.stdout.flush()
    sys.stderr.flush()
    os.execve(MEMBER_COMMAND[0], [*MEMBER_COMMAND, settings.to_json()], settings.environment())


def serve_cluster(settings: MemberSettings, members: int) -> int:
    """One process for each member of a whole local cluster, below the data folder. Ends when one of them does.

    They start and end together, so the secret by which they know each other is a new one each time, and kept nowhere.
    """
    environment = settings.environment() | {SECRET_NAME: secrets.token_hex(16)}
    life, alive = os.pipe()
    children: list[subprocess.Popen[str]] = []
    signals: list[int] = []
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, lambda got, frame: signals.append(got))
    try:
        for position in range(members):
            folder = str(settings.folder / f"m{position + 1}")
            own = replace(settings, data_folder=folder, position=position, life_fd=life)
            children.append(
                subprocess.Popen(
                    [*MEMBER_COMMAND, own.to_json()],
                    stdin=subprocess.DEVNULL,
                    stdout=subprocess.PIPE,
                    text=True,
                    pass_fds=(life,),
                    env=environment,
                    start_new_session=True,
                )
            )
        ready = wait_until_ready(children, signals)
        if ready:
            print("ready " + ",".join(ready), flush=True)
            while not signals and all(child.poll() is None for child in children):
                time.sleep(0.1)
        return end_cluster(children, signals)
    finally:
        os.close(alive)
        os.close(life)


def wait_until_ready(children: "list[subprocess.Popen[str]]", signals: list[int]) -> list[str]:
    """The address of each member once all serve; nothing when one ends before, or this process is told to end."""
    addresses: dict[int, str] = {}
    streams = {child.stdout: number for number, child in enumerate(children) if child.stdout}
    while len(addresses) < len(children):
        if signals or any(child.poll() is not None for child in children):
            return []
        silent = [stream for stream, number in streams.items() if number not in addresses]
        for stream in select.select(silent, [], [], 0.1)[0]:
            fields = stream.readline().split()
            if len(fields) == 2:
                addresses[streams[stream]] = fields[1]
    return [addresses[number] for number in range(len(children))]


def end_cluster(children: "list[subprocess.Popen[str]]", signals: list[int]) -> int:
    """Have every member end. Returns the exit code: of the member that ended by itself, if one did."""
    codes = [child.poll() for child in children]
    own = next((code for code in codes if code is not None), None)
    for child in children:
        if child.poll() is None:
            child.send_signal(signal.SIGTERM)
    deadline = time.monotonic() + STOP_PATIENCE_S
    for child in children:
        try:
            child.wait(max(deadline - time.monotonic(), 0.1))
        except subprocess.TimeoutExpired:
            child.kill()
            child.wait()
        if child.stdout:
            child.stdout.close()
    if own is not None and not signals:
        if own < 0:
            name, number = f"m{codes.index(own) + 1}", signal.Signals(-own).name
            print(f"kvbench: member {name} was killed by {number}, so the others were stopped", file=sys.stderr)
        return own if own > 0 else 3
    return 130 if signals and signals[0] == signal.SIGINT else 0
