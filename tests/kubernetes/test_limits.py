"""A limit is named only where it was measured."""

import pytest

from kvbench.kubernetes.limits import Use, limit_of


@pytest.mark.parametrize(
    ("scheduler_cores", "busy_cores", "deciding", "expected"),
    [
        (1.1, 1.5, 0.9, "kube-scheduler"),
        (0.43, 2.0, 0.9, "other programs"),
        (0.43, 0.8, 0.9, "unknown"),
        (0.2, 0.6, 0.1, "unknown"),
    ],
)
def test_limit(scheduler_cores: float, busy_cores: float, deciding: float, expected: str) -> None:
    after = Use({"kube-scheduler": scheduler_cores, "kube-apiserver": 0.3}, busy_cores, 2, 1.0)
    assert limit_of(Use({}, 0.0, 2, 0.0), after, deciding, is_paced=False).name == expected
