"""The bare server: answers every so many bytes with so many bytes, and looks at none of them.

The other end of ``load.bare``; together they measure what the kernel's sockets cost for a protocol's traffic.
"""

import numpy as np
import numpy.typing as npt

from kvbench.calibrate.null import network
from kvbench.jit import kernel
from kvbench.jit.records import Numbers
from kvbench.net import table
from kvbench.net.net_records import OPEN, Net


@kernel
def answer(net: Net, connection: int, request_bytes: int, response_bytes: int) -> None:
    """Turn whole requests in rx into responses in tx, as far as there is room; ``more`` when there was not."""
    row = net.connections[connection]
    waiting = (row["rx_end"] - row["rx_start"]) // request_bytes
    possible = table.room(net, connection) // response_bytes
    count = min(waiting, possible)
    row["rx_start"] += count * request_bytes
    row["tx_end"] += count * response_bytes
    row["more"] = 1 if count < waiting else 0
    if count > 0:
        table.mark_dirty(net, connection)


@kernel
def serve(
    net: Net, listener: int, ready: npt.NDArray[np.int32], stop: Numbers, request_bytes: int, response_bytes: int
) -> int:
    """Answer until ``stop`` (int64[1]) is set. Returns 0, or -errno when epoll cannot be had."""
    code = network.begin(net, listener)
    if code < 0:
        return code
    while not network.stopped(stop):
        count = network.poll(net, listener, ready, 100_000_000)
        while count > 0:
            for position in range(count):
                connection = ready[2 * position]
                if ready[2 * position + 1] == network.RECEIVED and net.connections[connection]["state"] == OPEN:
                    answer(net, connection, request_bytes, response_bytes)
            count = network.flush_dirty(net, ready)
    table.close_all(net)
    return 0


def serve_bare(listener: int, connections: int, stop: Numbers, request_bytes: int, response_bytes: int) -> int:
    """Serve on a listening descriptor until ``stop`` (int64[1]) is not 0."""
    net = table.new_net(connections, [], 1 << 16, 1 << 16)
    return int(serve(net, listener, network.new_ready(net), stop, request_bytes, response_bytes))
