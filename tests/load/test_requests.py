"""Which keys requests go to while others are still unanswered."""

from random import Random

import numpy as np
import pytest

from kvbench.load import sending, shares
from kvbench.load.grpcio.share import Share, complete, fail
from kvbench.load.plan import Keys, Operation, Phase, Plan, Values
from kvbench.ops.errors import ErrorCode
from kvbench.ops.kinds import Kind

PRELOADED = 50


@pytest.mark.parametrize(("number", "of"), [(0, 1), (2, 3)])
def test_the_newest_keys_are_read_once_their_insert_is_answered(number: int, of: int) -> None:
    """Inserts are answered in any order, and every fifth fails."""
    mix = (Operation(Kind.INSERT, 1.0), Operation(Kind.GET, 2.0))
    keys = Keys(count=PRELOADED, size_bytes=32, distribution="latest")
    plan = Plan(operations=mix, phases=(), keys=keys, values=Values((16,)), clients=20 * of, connections=of)
    share = Share(plan, number, of)
    share.begin(Phase("measure", count=100_000), 0, PRELOADED)
    random = Random(1)
    answered: set[int] = set()
    read: set[int] = set()
    busy: list[int] = []
    free = list(range(20))
    for now in range(1500):
        if free and random.random() < 0.6:
            slot = free.pop()
            sending.issue(share.loop, slot, now)
            busy.append(slot)
            request = share.loop.requests[slot]
            if request["kind"] == Kind.GET:
                key = int(request["key_index"])
                assert key < PRELOADED or key in answered
                read.add(key)
        elif busy:
            slot = busy.pop(random.randrange(len(busy)))
            free.append(slot)
            request = share.loop.requests[slot]
            if request["kind"] == Kind.INSERT and random.random() < 0.2:
                fail(share.loop, slot, int(ErrorCode.TIMEOUT), now)
                continue
            complete(share.loop, slot, now)
            if request["kind"] == Kind.INSERT:
                answered.add(int(request["key_index"]))
    assert len(read - set(range(PRELOADED))) > 50
    assert np.mean([key > max(answered) - 100 * of for key in read]) > 0.3
    row = share.loop.phase[0]
    assert int(row["touched"]) == len(answered)
    assert shares.next_key(row) > max(answered)
