"""Allocates the Loop of one thread or process, for either engine."""

import numpy as np

from kvbench.jit.records import Numbers, new_table
from kvbench.load import history, recorder, sizing
from kvbench.load.load_records import SHARED_SLOTS, Line, PhaseState, Request
from kvbench.load.plan import Phase, Plan
from kvbench.load.state import Loop, new_choices
from kvbench.ops.request_records import Operation, Outcome

OUTCOMES = 4096
"""Room for watch events, in addition to one outcome per slot."""


def new_loop(plan: Plan, slots: int, watchers: int, connections: int, touched: Numbers) -> Loop:
    """An idle Loop. Raises ValueError when the plan's keys or values are impossible."""
    lines = new_table(Line, connections)
    lines[:] = -1
    ring, noted = history.new_ring(plan.check)
    return Loop(
        choices=new_choices(plan, Phase("idle")),
        record=recorder.new_recorder(1, 0, 1.0),
        phase=new_table(PhaseState, 1),
        shared=np.zeros(SHARED_SLOTS, np.int64),
        requests=new_table(Request, slots + watchers),
        lines=lines,
        free=np.zeros(slots, np.int32),
        ready=np.zeros(slots, np.int32),
        operations=new_table(Operation, sizing.members(plan) + 1),
        payload=np.zeros(sizing.request_bytes(plan), np.uint8),
        outcomes=new_table(Outcome, OUTCOMES + slots + watchers),
        touched=touched,
        scratch=np.zeros(16, np.uint8),
        history=ring,
        noted=noted,
    )
