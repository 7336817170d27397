"""A thread that maps the arena's next pages before the event loop needs them, as huge pages where Linux has them.

Page faults took 8 % of the loop's time while the store grew, and random lookups in small pages miss the TLB. The loop
must not fault on a huge page itself, because clearing one, or compacting memory to find one, can take milliseconds.
If this thread falls behind or the kernel is older than 5.14, the loop faults on small pages as usual.
"""

import mmap
import threading

from kvbench.rt import libc
from kvbench.store.keyspace.keyspace_records import UNIT_BYTES, Store

MADV_POPULATE_WRITE = 23
"""Maps pages without changing their content, so it is safe while the loop writes to them."""
HUGE_PAGE_BYTES = 2 << 20
LEAD_POLLS = 3
LEAD_BYTES_MAX = 8 << 20
"""Pages are mapped for LEAD_POLLS times the latest growth, up to this many bytes."""
BUSY_POLL_S, IDLE_POLL_S = 0.01, 0.1
BUSY_BYTES = 32 << 10
"""Growth between two polls below which nothing is mapped ahead. This keeps small and idle members small."""


def pages_ahead(previous: int, address: int) -> range:
    """The huge pages that an edge of the used memory will enter next, after moving from ``previous`` to ``address``."""
    lead = min(LEAD_POLLS * abs(address - previous), LEAD_BYTES_MAX)
    step = 1 if address > previous else -1
    return range(address // HUGE_PAGE_BYTES + step, (address + step * lead) // HUGE_PAGE_BYTES + step, step)


class Prefaulter:
    """Follows the two ends of a store's arena, which grow towards each other."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self._edges = self._read_edges()
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._run, name="prefault", daemon=True)

    def start(self) -> None:
        """Start the thread."""
        self._thread.start()

    def stop(self) -> None:
        """End the thread, if it was started."""
        self._stopping.set()
        if self._thread.is_alive():
            self._thread.join()

    def poll(self) -> bool:
        """Map pages ahead of each end that is growing quickly. Returns whether one is."""
        (old_top, old_end), (top, end) = self._edges, self._read_edges()
        self._edges = top, end
        is_busy = False
        for previous, address, growth in ((old_top, top, top - old_top), (old_end, end, old_end - end)):
            if growth < BUSY_BYTES:
                continue
            is_busy = True
            for page in pages_ahead(previous, address):
                if top <= page * HUGE_PAGE_BYTES <= end - HUGE_PAGE_BYTES:
                    # The last advice keeps khugepaged from refilling what Defragment releases.
                    for advice in (mmap.MADV_HUGEPAGE, MADV_POPULATE_WRITE, mmap.MADV_NOHUGEPAGE):
                        libc.madvise(page * HUGE_PAGE_BYTES, HUGE_PAGE_BYTES, advice)
        return is_busy

    def _read_edges(self) -> tuple[int, int]:
        """The addresses between which the arena is untouched."""
        space, base = self._store.spaces[0], libc.address(self._store.arena, 0)
        return base + int(space["top"]) * UNIT_BYTES, base + int(space["end"]) * UNIT_BYTES

    def _run(self) -> None:
        while not self._stopping.wait(BUSY_POLL_S if self.poll() else IDLE_POLL_S):
            pass
