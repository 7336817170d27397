"""What one member is started with, as ``kvbench serve`` passes it to the serving process."""

import codecs
import json
import os
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import NamedTuple

SNAPSHOTS_BY_SIZE, SNAPSHOTS_OFF = -1, 0
PASSWORD_BYTES_MAX = 1024
SECRET_NAME = "KVBENCH_CLUSTER_SECRET"
TOKEN_NAME = "KVBENCH_MEMBER_TOKEN"
"""Both are in a member's environment, which unlike its command line no other user can read."""


class TlsFiles(NamedTuple):
    """Paths of PEM files. Without ``cert`` there is no TLS; with ``ca``, whoever connects needs a certificate."""

    cert: str = ""
    key: str = ""
    ca: str = ""


NO_TLS = TlsFiles()


@dataclass(frozen=True)
class MemberSettings:
    """One member."""

    data_folder: str
    addresses: tuple[tuple[str, int], ...]
    """Of all members, in the order in which every member is told them."""
    position: int = 0
    dial_addresses: tuple[tuple[str, int], ...] = ()
    """Where this member connects to each member, if not at ``addresses``: through a proxy, for example."""
    token: str = "kvbench"
    """Members of one cluster have the same; another one makes another cluster id. See ``secret``."""
    snapshots: int = SNAPSHOTS_BY_SIZE
    """SNAPSHOTS_BY_SIZE, SNAPSHOTS_OFF, or after how many entries."""
    fsync: bool = True
    quota_bytes: int = 2 << 30
    connections: int = 16_384
    request_bytes_max: int = 3 << 19
    message_bytes_max: int = 1 << 20
    """Of entries sent to another member in one message."""
    syncs_out_max: int = 1
    election_ms: int = 1000
    heartbeat_ms: int = 100
    client_tls: TlsFiles = NO_TLS
    peer_tls: TlsFiles = NO_TLS
    token_ttl_s: int = 300
    root_password_file: str = ""
    """If set, clients are served only while authentication is enabled, and it is enabled with this password."""
    life_fd: int = -1
    """A pipe's reading end: the member ends when its writer is gone."""
    ready_fd: int = -1
    """Told, beside standard output, when the member is ready."""

    @property
    def address(self) -> tuple[str, int]:
        """This member's."""
        return self.addresses[self.position]

    @property
    def secret(self) -> str:
        """What a member has to know to be taken for one: the environment's secret, or else the token."""
        return os.environ.get(SECRET_NAME) or self.token

    @property
    def folder(self) -> Path:
        """Its data."""
        return Path(self.data_folder)

    def root_password(self) -> bytes:
        """The first line of ``root_password_file``; empty without that setting. Raises ValueError."""
        if not self.root_password_file:
            return b""
        option = f"--root-password-file {self.root_password_file}"
        try:
            with open(self.root_password_file, "rb") as file:
                password = file.readline(2 * PASSWORD_BYTES_MAX).removeprefix(codecs.BOM_UTF8).rstrip(b"\r\n")
        except OSError as error:
            raise ValueError(f"{option}: {error.strerror}") from None
        if not 0 < len(password) <= PASSWORD_BYTES_MAX or b"\0" in password:
            raise ValueError(f"{option}: the first line must be the password, 1 to {PASSWORD_BYTES_MAX} bytes of UTF-8")
        return password

    def to_json(self) -> str:
        """For a command line, so without the token: see ``environment``."""
        return json.dumps({name: value for name, value in asdict(self).items() if name != "token"})

    def environment(self) -> dict[str, str]:
        """For the member's process."""
        return os.environ | {TOKEN_NAME: self.token}


def from_json(text: str) -> MemberSettings:
    """What ``to_json`` and ``environment`` wrote."""
    fields = json.loads(text)
    for name in ("addresses", "dial_addresses"):
        fields[name] = tuple((host, port) for host, port in fields[name])
    for name in ("client_tls", "peer_tls"):
        fields[name] = TlsFiles(*fields[name])
    return MemberSettings(**fields, token=os.environ.get(TOKEN_NAME, MemberSettings.token))
