"""The cache of pods finds what a dict finds, whatever comes and goes."""

from pathlib import Path

import numpy as np
from hypothesis import given, settings
from hypothesis import strategies as st

from kvbench.config.pods import load_pods
from kvbench.control.plane import cache
from kvbench.jit import JIT_ENABLED
from tests.control.placing import idle_plane

FEW = load_pods("pods-30k-nodes-1k", ("pods.pod.count=1", "nodes.node.count=1"))


@settings(max_examples=100 if JIT_ENABLED else 30)
@given(steps=st.lists(st.tuples(st.integers(0, 40), st.booleans()), max_size=120), bits=st.integers(0, 6))
def test_keys_are_found_until_they_are_removed(steps: list[tuple[int, bool]], bits: int) -> None:
    """Few ``bits`` of a hash make many keys begin their search at the same place, near the table's end."""
    plane = idle_plane(FEW)
    # A small table, where searches go over its end.
    plane = plane._replace(by_key=np.zeros(64, np.int32))
    known: dict[int, int] = {}
    for number, adds in steps:
        text = np.frombuffer(f"/registry/pods/default/pod-{number}".encode(), np.uint8).copy()
        hashed = 60 + number % (1 << bits)
        found = cache.find(plane, hashed, text, 0, len(text))
        assert found == known.get(number, -1)
        if adds and found < 0:
            known[number] = cache.add(plane, hashed, text, 0, len(text))
        elif not adds and found >= 0:
            cache.remove(plane, found)
            del known[number]
    assert len(set(known.values())) == len(known)
    assert int(plane.phase[0]["entries"]) == len(plane.entries) - len(known)


def test_the_example_is_a_real_workload() -> None:
    assert FEW.path.suffix == ".toml" and Path(FEW.path).exists()
