"""Gates replayed on measured pairs: as the real rule judges them, and often enough to count its errors."""

import numpy as np
import pytest

from kvbench.gate.replay import draw_pairs, replay_gates
from tests.naive import replay as naive


@pytest.mark.parametrize(("scatter", "limit", "loss"), [(0.09, 0.05, 0.0), (0.09, 0.1, 0.12), (0.02, 0.05, 0.03)])
def test_the_same_verdicts_as_the_gate_itself(scatter: float, limit: float, loss: float) -> None:
    measured = np.random.default_rng(5).standard_t(3, 60) * scatter
    (found,) = replay_gates({"throughput": measured}, [limit], [loss], replays=80, seed=7)
    each = found.passed, found.regressed, found.inconclusive, found.pairs_median
    assert each == pytest.approx(naive.shares(draw_pairs(measured, 80, 7), limit, loss))
    assert sum(each[:3]) == pytest.approx(1.0)


def test_errors_and_power_of_ten_thousand_gates() -> None:
    rng = np.random.default_rng(6)
    worse = {"throughput": rng.normal(0.05, 0.07, 60), "server-cpu": [*rng.normal(0, 0.01, 59), np.nan]}
    found = {(each.metric, each.limit, each.loss): each for each in replay_gates(worse, [0.05, 0.1], [0.0, 0.1])}
    assert len(found) == 8
    # A coin turns the sides, so a lean of the pairs is no loss.
    assert found["throughput", 0.05, 0.0].regressed <= 0.05
    assert found["server-cpu", 0.05, 0.0].passed == found["server-cpu", 0.05, 0.1].regressed == 1.0
    assert found["server-cpu", 0.05, 0.0].pairs_median == 6
    assert replay_gates(worse, [0.05, 0.1], [0.0, 0.1])[0] == found["throughput", 0.05, 0.0]


def test_several_figures_make_a_gate_slower_to_call_one_regressed() -> None:
    worse = {"p99": np.random.default_rng(8).normal(0, 0.1, 60)}
    one, five = (replay_gates(worse, [0.1], [0.15], gated=gated)[0].regressed for gated in (1, 5))
    assert five < one


def test_a_metric_that_no_pair_knows_is_refused() -> None:
    with pytest.raises(ValueError, match="no pair has"):
        replay_gates({"p99.9": [np.nan]}, [0.1], [0.0])
