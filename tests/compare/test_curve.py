"""Knees where they were planted, and none where there is none."""

import numpy as np
import pytest

from kvbench.compare import ratio_text
from kvbench.compare.comparison import of_summary
from kvbench.compare.curve import knee
from tests.compare.entries import curve, entry

RATES = np.array([1000.0, 2000.0, 4000.0, 8000.0, 16000.0, 32000.0])


@pytest.mark.parametrize("planted", [1, 2, 3, 4])
def test_a_planted_knee_is_found(planted: int) -> None:
    rng = np.random.default_rng(planted)
    capacity = 1.2 * RATES[planted]
    found = []
    for _ in range(200):
        times = np.where(capacity > RATES, 1.0 + 0.3 * RATES / capacity, 50.0 * RATES / capacity)
        reached = np.minimum(RATES, capacity)
        noise = np.exp(rng.normal(0, 0.1, (2, len(RATES))))
        found.append(knee((reached * noise[0]).tolist(), (times * noise[1]).tolist()))
    assert found.count(planted) >= 0.95 * len(found)


def test_a_curve_that_never_turns_up_has_none() -> None:
    rng = np.random.default_rng(9)
    for slope in (0.0, 0.5):
        for _ in range(200):
            times = (1.0 + slope * RATES / RATES[-1]) * np.exp(rng.normal(0, 0.1, len(RATES)))
            assert knee(RATES.tolist(), times.tolist()) is None
    assert knee([1.0, 2.0], [1.0, 9.0]) is None


def test_workloads_that_are_a_load_curve_get_a_sentence() -> None:
    said = ratio_text.knees(of_summary({"runs": curve([1, 1, 1, 90])}))
    assert said == ["etcd (1.2.3): response time rises sharply beyond 4,000 requests/s (rate-2)"]
    assert ratio_text.knees(of_summary({"runs": curve([1, 1, 1, 1])})) == [
        "etcd (1.2.3): no knee up to 8,000 requests/s"
    ]
    assert ratio_text.knees(of_summary({"runs": curve([1, 1, 1, 90], loop="closed")})) == []
    assert ratio_text.knees(of_summary({"runs": [entry("etcd", 1, 5.0)]})) == []
