"""The replay kernels against their slow twin."""

import pandas as pd
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kvbench.jit.records import new_table
from kvbench.load import arrivals, replay, send_queues
from kvbench.load.load_records import NEVER_NS, Line, Request
from kvbench.load.recording import SCHEMA, Recording
from kvbench.load.scripts import Scripts, due_offsets_ns
from kvbench.ops.errors import ErrorCode
from tests.naive.script import Writes

pytestmark = pytest.mark.interpreted


def updates(keys: str, times_s: list[float]) -> Recording:
    rows = [(time_s, "update", "other", key, 8, 0) for key, time_s in zip(keys, times_s, strict=True)]
    return Recording(pd.DataFrame(rows, columns=SCHEMA.names).astype({"key": "category"}), 10.0)


@settings(max_examples=40)
@given(st.text("012", min_size=1, max_size=12), st.data())
def test_writes_to_a_key_follow_each_other(keys: str, data: st.DataObject) -> None:
    recording = updates(keys, [0.0] * len(keys))
    script = Scripts(recording, "k/").requests(recording.operations())
    requests, lines, twin, sent = new_table(Request, len(keys)), new_table(Line, 1), Writes(), set()
    lines[:] = -1
    for index, key in enumerate(keys):
        requests[index]["index"] = index
        replay.choose(script, requests[index], index)
        twin.issue(key, index)
        if replay.admit(script, requests[index], index, 0):
            sent.add(index)
        while sent and data.draw(st.booleans()):
            slot, code = data.draw(st.sampled_from(sorted(sent))), data.draw(st.sampled_from([0, ErrorCode.TIMEOUT]))
            assert replay.answered(script, requests[slot], int(code), 100 + slot) == code
            replay.release(script, lines, requests, slot)
            twin.finish(keys[slot], None if code else 100 + slot)
            sent = (sent | {send_queues.pop(lines, requests, 0)}) - {slot, -1}
        assert {slot: requests[slot]["expected"] if requests[slot]["step"] else None for slot in sent} == twin.sent()


def test_speed_divides_the_times_and_a_rate_cap_spreads_bursts() -> None:
    arrival = arrivals.listed_arrival(due_offsets_ns(updates("012", [0.0, 0.0, 8.0]), 4.0, 1000))
    assert [arrivals.next_due_ns(arrival, index, 0, 5) for index in range(4)] == [5, 1005, 2_000_000_005, NEVER_NS]


@pytest.mark.parametrize("admitted", [3, 4])
def test_blocked_writes_that_time_out_do_not_release_their_successor(admitted: int) -> None:
    recording = updates("0000", [0.0] * 4)
    script = Scripts(recording, "k/").requests(recording.operations())
    requests, lines = new_table(Request, 4), new_table(Line, 1)
    lines[:], requests["index"] = -1, range(4)
    assert [slot for slot in range(admitted) if replay.admit(script, requests[slot], slot, 0)] == [0]
    replay.release(script, lines, requests, 1)
    replay.release(script, lines, requests, 2)
    assert admitted == 4 or not replay.admit(script, requests[3], 3, 0)
    assert send_queues.pop(lines, requests, 0) == -1
    replay.answered(script, requests[0], 0, 100)
    replay.release(script, lines, requests, 0)
    assert (send_queues.pop(lines, requests, 0), requests[3]["expected"]) == (3, 100)
    assert script.rows["state"].tolist() == [replay.IDLE] * 3 + [replay.ACTIVE]
