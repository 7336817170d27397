"""Compares a worker's clocks with this machine's, by Cristian's algorithm."""

from collections.abc import Sequence
from typing import NamedTuple


class Exchange(NamedTuple):
    """A remote clock reading, which was taken between two local ones."""

    sent_ns: int
    remote_ns: int
    received_ns: int


class Offset(NamedTuple):
    """The remote clock is ahead by ``ns``, give or take ``bound_ns``."""

    ns: int
    bound_ns: int


def offset_of(exchanges: Sequence[Exchange]) -> Offset:
    """The offsets that agree with every exchange. Assumes nothing about how delays divide between the directions."""
    least = max(each.remote_ns - each.received_ns for each in exchanges)
    most = min(each.remote_ns - each.sent_ns for each in exchanges)
    return Offset((least + most) // 2, (abs(most - least) + 1) // 2)


def error_bound_ns(used: Offset, later: Offset) -> int:
    """How wrong ``used`` can have been until ``later`` was measured, if the clocks drift steadily."""
    return max(used.bound_ns, abs(later.ns - used.ns) + later.bound_ns)
