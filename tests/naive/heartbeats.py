"""Heartbeats as each node's own timer would send them."""


def due(nodes: int, dead: set[int], every_ns: int, until_ns: int) -> list[tuple[int, int]]:
    """(time, node) of every heartbeat up to and including ``until_ns``, in order."""
    return sorted(
        (at_ns, node)
        for node in set(range(nodes)) - dead
        for at_ns in range(node * every_ns // nodes, until_ns + 1, every_ns)
    )
