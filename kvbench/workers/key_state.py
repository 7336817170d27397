"""What load threads know about the keys. Threads share it in memory; workers exchange it between phases."""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from kvbench.jit.records import Numbers
from kvbench.load import sizing
from kvbench.load.engine import FastEngine
from kvbench.rt.bitmap import WORD_BITS


class SparseBitmap(NamedTuple):
    """The words of a bitmap that are not 0."""

    positions: Numbers
    bits: Numbers


class KeyState(NamedTuple):
    """FastEngine's attributes of the same names."""

    inserted: int
    touched: SparseBitmap
    known: SparseBitmap


def read(engine: FastEngine) -> KeyState:
    """The state of an engine between phases."""
    keys = max(sizing.keys_in_use(engine.plan), engine.inserted) + sizing.members(engine.plan)
    return KeyState(engine.inserted, _sparse(engine.touched, keys), _sparse(engine.known, 2 * keys))


def combined(states: Sequence[KeyState]) -> KeyState:
    """What all workers know together."""
    inserted, touched, known = zip(*states, strict=True)
    return KeyState(max(inserted), _union(touched), _union(known))


def adopt(engine: FastEngine, state: KeyState) -> None:
    """Have an engine insert after the other workers' keys, and update their znodes without trying to create them."""
    engine.inserted = state.inserted
    engine.known[state.known.positions] = state.known.bits


def _sparse(bitmap: Numbers, size: int) -> SparseBitmap:
    positions = np.flatnonzero(bitmap[: size // WORD_BITS + 1])
    return SparseBitmap(positions, bitmap[positions])


def _union(bitmaps: Sequence[SparseBitmap]) -> SparseBitmap:
    positions, rows = np.unique(np.concatenate([each.positions for each in bitmaps]), return_inverse=True)
    bits = np.zeros(len(positions), np.int64)
    np.bitwise_or.at(bits, rows, np.concatenate([each.bits for each in bitmaps]))
    return SparseBitmap(positions, bits)
