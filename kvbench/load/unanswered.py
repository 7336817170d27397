"""A look at the requests that the fast engine has in flight, while its threads run."""

import time

from kvbench.load.engine import FastEngine
from kvbench.load.load_records import FREE


def count_unanswered(engine: FastEngine, least_s: float, most_s: float) -> int:
    """How many requests in flight were due between so many seconds ago."""
    count, now_ns = 0, time.monotonic_ns()
    for share in engine.shares:
        requests = share.loop.requests[: share.loop.phase[0]["used"]]
        ages_s = (now_ns - requests["scheduled_ns"][requests["state"] != FREE]) / 1e9
        count += int(((least_s <= ages_s) & (ages_s < most_s)).sum())
    return count
