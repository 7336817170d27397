"""Intercepting fsync and fdatasync with seccomp_unotify(2), which needs no privileges.

Writes are not intercepted: that would cost a fifth of the throughput, and every store stops at a failed sync anyway.
"""

import ctypes
import errno
import fcntl
import os
import platform
import struct
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import NamedTuple, TypeVar

Result = TypeVar("Result")


class _Abi(NamedTuple):
    audit_arch: int
    seccomp: int
    fsync: int
    fdatasync: int


_ABIS = {"x86_64": _Abi(0xC000003E, 317, 74, 75), "aarch64": _Abi(0xC00000B7, 277, 82, 83)}
_PR_SET_NO_NEW_PRIVS, _SET_MODE_FILTER = 38, 1
_SPEC_ALLOW, _NEW_LISTENER, _WAIT_KILLABLE_RECV = 1 << 2, 1 << 3, 1 << 5
_BPF_LOAD, _BPF_JUMP_IF_EQUAL, _BPF_RETURN = 0x20, 0x15, 0x06
_NUMBER_OFFSET, _ARCH_OFFSET = 0, 4
_RET_ALLOW, _RET_USER_NOTIF = 0x7FFF0000, 0x7FC00000
_IOCTL_RECV, _IOCTL_SEND, _IOCTL_SET_FLAGS = 0xC0502100, 0xC0182101, 0x40082104
_FLAG_CONTINUE = _FLAG_SYNC_WAKE_UP = 1
_NOTIFICATION = struct.Struct("=QI20xQ40x")
_EMPTY_NOTIFICATION = bytes(_NOTIFICATION.size)
_RESPONSE = struct.Struct("=Q8xiI")


def run_filtered(function: Callable[[int], Result]) -> Result:
    """Call ``function(listener)`` so that the processes it starts have their syncs intercepted. Raises OSError.

    A filter cannot be removed, but it belongs to one thread and its children, so a throwaway thread installs it.
    The listener is closed afterwards: ``function`` has to pass it on.
    """

    def filtered() -> Result:
        listener = _install_filter()
        try:
            return function(listener)
        finally:
            os.close(listener)

    with ThreadPoolExecutor(1) as thread:
        return thread.submit(filtered).result()


def why_unavailable() -> str:
    """Why syncs cannot be intercepted here; "" if they can."""
    try:
        run_filtered(_require_continue)
    except OSError as error:
        return "another seccomp listener is installed" if error.errno == errno.EBUSY else str(error.strerror)
    return ""


def receive(listener: int) -> tuple[int, int, int]:
    """The next intercepted call: its id, thread and file descriptor. Raises FileNotFoundError if its caller is gone."""
    return _NOTIFICATION.unpack(fcntl.ioctl(listener, _IOCTL_RECV, _EMPTY_NOTIFICATION))


def respond(listener: int, call: int, error: int = 0) -> None:
    """Let a call proceed, or fail it with an errno. Raises FileNotFoundError if its caller is gone."""
    fcntl.ioctl(listener, _IOCTL_SEND, _RESPONSE.pack(call, -error, 0 if error else _FLAG_CONTINUE))


def _require_continue(listener: int) -> None:
    """Before Linux 5.5 a call cannot be allowed to proceed, and the attempt fails with EINVAL."""
    with suppress(FileNotFoundError):
        respond(listener, 0)


def _install_filter() -> int:
    abi = _ABIS.get(platform.machine())
    if abi is None:
        raise OSError(errno.ENOSYS, f"{platform.machine()} is not supported")
    instructions = [  # (code, instructions to skip if true, if false, operand)
        (_BPF_LOAD, 0, 0, _ARCH_OFFSET),
        (_BPF_JUMP_IF_EQUAL, 0, 3, abi.audit_arch),
        (_BPF_LOAD, 0, 0, _NUMBER_OFFSET),
        (_BPF_JUMP_IF_EQUAL, 2, 0, abi.fsync),
        (_BPF_JUMP_IF_EQUAL, 1, 0, abi.fdatasync),
        (_BPF_RETURN, 0, 0, _RET_ALLOW),
        (_BPF_RETURN, 0, 0, _RET_USER_NOTIF),
    ]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *each) for each in instructions))
    program = struct.pack("HP", len(instructions), ctypes.addressof(code))
    libc = ctypes.CDLL(None, use_errno=True)
    libc.prctl(*map(ctypes.c_ulong, (_PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)))
    # SPEC_ALLOW: without it, some kernels slow a filtered process down with Spectre mitigations.
    # WAIT_KILLABLE_RECV (Linux 5.19): signals do not interrupt a delayed sync, just as they do not a real one.
    for flags in (_WAIT_KILLABLE_RECV, 0):
        listener = int(libc.syscall(abi.seccomp, _SET_MODE_FILTER, _NEW_LISTENER | _SPEC_ALLOW | flags, program))
        if listener >= 0:
            with suppress(OSError):  # Linux 6.6: switch straight to the supervisor and back, on the same core.
                fcntl.ioctl(listener, _IOCTL_SET_FLAGS, _FLAG_SYNC_WAKE_UP)
            return listener
    raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
