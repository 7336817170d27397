"""SIGTERM and SIGINT for a member's process."""

import os
import signal

NUMBERS = (signal.SIGTERM, signal.SIGINT)


class Signals:
    """SIGTERM and SIGINT as something to poll for."""

    def __init__(self) -> None:
        self.got = 0
        """The first that came; 0: none."""
        self.descriptor, self._writer = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
        """Readable once one came: a byte for each, its number."""
        signal.set_wakeup_fd(self._writer, warn_on_full_buffer=False)
        for number in NUMBERS:
            signal.signal(number, self._take)

    def _take(self, number: int, frame: object) -> None:
        self.got = self.got or number
