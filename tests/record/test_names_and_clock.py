"""Anonymous keys, and times from leases."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kvbench.load.recording import KEY, directories
from kvbench.record.clock import LeaseClock
from kvbench.record.names import Anonymiser, resource_prefix
from kvbench.run.leftovers import _is_replayed
from tests.record.sources import lease_value

PARTS = st.sampled_from([b"", b"registry", b"pods", b"services", b"specs", b"acme", b"acme.io", b"0", b"\xff"])


def test_names_become_numbers_in_order_of_appearance() -> None:
    expected = {
        b"/registry/pods/shop/web": "registry/pods/0000/001",
        b"/registry/services/specs/shop/web": "registry/services/specs/0000/001",
        b"/registry/secrets/pods/secrets": "registry/secrets/0002/0000003",
        b"/registry/acme.io/pods/web": "registry/0000004/0002/001",
    }
    assert list(map(Anonymiser().key, expected)) == list(expected.values())
    for real, anonymous in expected.items():
        assert _is_replayed(anonymous) and not _is_replayed(real.decode()[1:])


@given(st.lists(st.lists(PARTS, min_size=1, max_size=6).map(b"/".join), unique=True))
def test_keys_stay_distinct_and_under_their_prefixes(keys: list[bytes]) -> None:
    names = Anonymiser()
    anonymous = [names.key(key) for key in keys]
    assert len(set(anonymous) - set(directories(anonymous))) == len(keys)
    for key, result in zip(keys, anonymous, strict=True):
        assert KEY.fullmatch(result) and "acme" not in result + names.resource(resource_prefix(key))
        assert result.startswith(names.key(resource_prefix(key), is_prefix=True))


@pytest.mark.parametrize(("node", "skew_s"), [(0, -3600), (4, 3600), (2, 4)])
def test_a_node_with_a_wrong_clock_does_not_stretch_the_time(node: int, skew_s: int) -> None:
    clock = LeaseClock()
    for second in range(10_000, 10_050):
        value = lease_value(second + skew_s * (second % 5 == node))
        clock.observe(second, b"/registry/leases/%d" % (second % 5), value)
    positions, times = clock.ticks()
    assert positions == times and len(times) == 40
