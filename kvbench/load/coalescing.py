"""Lets a fast open loop pause between turns, so that one wake-up and one ``send`` serve several requests.

At 100,000 requests/s, sending and arming the timer for each request took two thirds of the thread's time. The pause
counts toward the response time like any other wait, and the fastest answer of the last tick bounds it, so it stays off
where it would dominate. A closed loop gains nothing from pausing: its answers arrive in bursts anyway.
"""

from kvbench.jit import kernel
from kvbench.load.connections import TICK_NS
from kvbench.load.load_records import NEVER_NS, PhaseState

PAUSE_NS_MAX = 100_000
PAUSE_NS_MIN, BATCH_MIN = 30_000, 3
"""A shorter pause, or one that gathers fewer requests, saves too little."""


@kernel
def adjust(phase: PhaseState) -> None:
    """Once a tick: set the least interval between two turns from the answers since the last tick."""
    pause = min(int(phase["fastest_ns"]) // 2, PAUSE_NS_MAX)
    answers = int(phase["completed"] - phase["completed_at_tick"])
    pays = pause >= PAUSE_NS_MIN and answers * pause >= BATCH_MIN * TICK_NS
    phase["pause_ns"] = pause if pays and phase["coalesces"] == 1 else 0
    phase["completed_at_tick"] = phase["completed"]
    phase["fastest_ns"] = NEVER_NS
