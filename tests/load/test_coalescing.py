"""When an open loop sends in batches, and that batches lose nothing."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kvbench.config.workload import effective, load_workload
from kvbench.jit.records import new_table
from kvbench.load import coalescing
from kvbench.load.engine import FastEngine
from kvbench.load.load_records import PhaseState
from kvbench.load.plan import Phase
from tests.load.engine_runs import errors_by_code, plan, run
from tests.naive import coalescing as naive


@given(st.lists(st.tuples(st.integers(0, 400_000), st.integers(0, 20_000))), st.booleans())
def test_the_pause_follows_the_last_tick_alone(ticks, allowed):
    phase = new_table(PhaseState, 1)[0]
    phase["coalesces"] = allowed
    coalescing.adjust(phase)
    for fastest_ns, answers in ticks:
        phase["fastest_ns"] = min(phase["fastest_ns"], fastest_ns)
        phase["completed"] += answers
        coalescing.adjust(phase)
        assert phase["pause_ns"] == (naive.pause_ns(fastest_ns, answers * 10) if allowed else 0)


def test_only_a_run_that_may_batch_counts_as_another_workload():
    def recorded(*settings):
        return effective(load_workload("paced", settings))["plan"].get("coalesce")

    fast = "phases.measure.rate_ops_s=100000"
    assert [recorded(), recorded(fast), recorded(fast, "load.coalesce=false")] == [None, True, None]


@pytest.mark.slow
def test_batches_carry_every_request_and_use_every_connection(null_etcd):
    phase = Phase("measure", count=50_000, arrival="constant", rates_ops_s=(100_000.0,))
    engine = FastEngine(plan(phases=(phase,)), "etcd", [null_etcd])
    engine.open()
    (share,) = engine.shares
    start = share.start

    def start_pausing(cpus):
        # The null server is too fast to cause a pause: the first tick sees a slower one's answers.
        share.loop.phase["fastest_ns"], share.loop.phase["completed_at_tick"] = 1_000_000, -10_000
        start(cpus)

    share.start = start_pausing
    result = run(engine, phase)
    sent = share.net.connections["bytes_sent"].copy()
    engine.close()
    assert result.offered.sum() == result.completed.sum() == 50_000 and errors_by_code(result) == {}
    assert sent.min() > 0.8 * sent.max()
