"""Waiting to see whether a member survives what was done to it."""

import time

from kvbench.faults.injection import Injection

TIMEOUT_S = 30.0
STABLE_S = 1.0
"""A member that is about to exit may still answer for a moment."""
POLL_S = 0.1


def wait_until_serving(injection: Injection, position: int) -> bool:
    """Whether the member serves again. False as soon as it exits or the run is aborted, or after TIMEOUT_S."""
    cluster = injection.cluster
    member = cluster.members[position]
    started = unready_at = time.monotonic()
    while not (injection.aborted or cluster.how_ended(member)) and time.monotonic() < started + TIMEOUT_S:
        if not cluster.is_serving(member):
            unready_at = time.monotonic()
        elif time.monotonic() > unready_at + STABLE_S:
            return True
        time.sleep(POLL_S)
    return False
