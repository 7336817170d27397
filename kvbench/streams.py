"""Standard streams that cannot end a program: they may be closed, full, or left by their reader or terminal."""

import errno
import io
import os
import select
import sys
from typing import Any

READER_GONE = (errno.EPIPE, errno.ECONNRESET, errno.EBADF)


class _TolerantFile(io.FileIO):
    """Discards what cannot be written."""

    def __init__(self, descriptor: int) -> None:
        super().__init__(descriptor, "w", closefd=False)
        self.error: OSError | None = None
        """Why output was lost that somebody still expects."""
        # A terminal that has hung up no longer identifies as one.
        self._was_terminal = self.isatty()

    def write(self, data: Any, /) -> int:
        try:
            while True:
                try:
                    return os.write(self.fileno(), data)
                except BlockingIOError:  # Some CI runners hand down non-blocking pipes.
                    poller = select.poll()
                    poller.register(self, select.POLLOUT)
                    poller.poll()
        except OSError as error:
            if error.errno not in READER_GONE and not self._was_terminal:
                self.error = error
            return len(data)


def protect_streams() -> None:
    """Make writes to standard output and error infallible. Streams that the caller has replaced are left alone."""
    for descriptor in range(3):
        try:
            os.fstat(descriptor)
        except OSError:
            # Otherwise the next file opened would get this number, and libraries would print into it.
            os.set_inheritable(os.open(os.devnull, os.O_RDWR), True)
    if sys.stdin is None:
        sys.stdin = io.StringIO()
    if sys.stdout is sys.__stdout__:
        sys.stdout = _tolerant(sys.__stdout__)
    if sys.stderr is sys.__stderr__:
        sys.stderr = _tolerant(sys.__stderr__)


def _tolerant(stream: io.TextIOWrapper | None) -> io.TextIOWrapper:
    if stream is None:
        return io.TextIOWrapper(io.FileIO(os.devnull, "w"), "utf-8", "backslashreplace")
    buffer = io.BufferedWriter(_TolerantFile(stream.fileno()))
    return io.TextIOWrapper(buffer, stream.encoding, stream.errors, line_buffering=True)


def output_error() -> OSError | None:
    """Flush standard output and return why it is incomplete, such as a full disk. A reader that left is no error."""
    sys.stdout.flush()
    file = getattr(getattr(sys.stdout, "buffer", None), "raw", None)
    return file.error if isinstance(file, _TolerantFile) else None
