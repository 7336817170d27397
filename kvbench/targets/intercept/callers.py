"""Which process opened a loopback connection. All etcd members dial the same peer URL, so the relay has to find out."""

import os
import socket
import struct
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

_NETLINK_SOCK_DIAG, _SOCK_DIAG_BY_FAMILY, _NLM_F_REQUEST = 4, 20, 1
_ANY = 0xFFFFFFFF
_REPLY = struct.Struct("=4xH78xI")
"""nlmsg_type and idiag_inode."""


def caller_of(accepted: socket.socket, pids: Mapping[int, int]) -> int | None:
    """The key in ``pids`` of the process that holds the other end of a connection. Raises OSError."""
    ends = accepted.getpeername(), accepted.getsockname()
    link = f"socket:[{inode_by_netlink(*ends) or inode_by_proc(*ends)}]"
    return next((key for key, pid in pids.items() if _holds(pid, link)), None)


def inode_by_netlink(local: tuple[str, int], remote: tuple[str, int]) -> int:
    """The inode of a TCP socket from sock_diag(7), which takes microseconds; 0 if that fails."""
    request = (
        struct.pack("=BB2xI", socket.AF_INET, socket.IPPROTO_TCP, _ANY)
        + struct.pack("!HH16s16s", local[1], remote[1], socket.inet_aton(local[0]), socket.inet_aton(remote[0]))
        + struct.pack("=4xII", _ANY, _ANY)
    )
    try:
        with socket.socket(socket.AF_NETLINK, socket.SOCK_DGRAM, _NETLINK_SOCK_DIAG) as kernel:
            kernel.send(struct.pack("=IHH8x", 16 + len(request), _SOCK_DIAG_BY_FAMILY, _NLM_F_REQUEST) + request)
            kind, inode = _REPLY.unpack_from(kernel.recv(4096))
    except (OSError, struct.error):
        return 0
    return int(inode) if kind == _SOCK_DIAG_BY_FAMILY else 0


def inode_by_proc(local: tuple[str, int], remote: tuple[str, int]) -> int:
    """The same from /proc, which takes milliseconds, for kernels without sock_diag."""
    with open("/proc/net/tcp", encoding="ascii") as table:
        for row in map(str.split, table):
            # An older connection in TIME_WAIT may have the same local port.
            if row[1].endswith(f":{local[1]:04X}") and row[2].endswith(f":{remote[1]:04X}"):
                return int(row[9])
    return 0


def _holds(pid: int, link: str) -> bool:
    """Whether a process or a descendant has a socket open: the server may have been started by a wrapper script."""
    try:
        for descriptor in reversed(os.listdir(f"/proc/{pid}/fd")):
            with suppress(FileNotFoundError):
                if os.readlink(f"/proc/{pid}/fd/{descriptor}") == link:
                    return True
        children = Path(f"/proc/{pid}/task/{pid}/children").read_bytes().split()
    except OSError:
        return False
    return any(_holds(int(child), link) for child in children)
