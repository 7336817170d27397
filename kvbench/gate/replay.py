"""How often a gate is right on one machine: its rule, replayed on pairs that were measured there with equal sides."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import numpy as np
import numpy.typing as npt

from kvbench.compare.pairs import Floats
from kvbench.gate.verdict import LOOKS, ranks

REPLAYS = 10_000


@dataclass(frozen=True)
class Replayed:
    """What became of many gates with one limit and one true loss. Shares of 1."""

    metric: str
    limit: float
    """How much worse the candidate may be: 0.05 is ``--fail METRIC:5%``."""
    loss: float
    """How much worse it was made."""
    passed: float
    regressed: float
    inconclusive: float
    pairs_median: float
    """Pairs that the gates took."""


def replay_gates(
    worse: Mapping[str, npt.ArrayLike],
    limits: Sequence[float],
    losses: Sequence[float],
    *,
    replays: int = REPLAYS,
    gated: int = 1,
    seed: int = 1,
) -> list[Replayed]:
    """Replay gates of one figure each, for every metric, limit and loss, in this order.

    ``worse``: for each metric d = ln(candidate / baseline) of pairs whose sides were the same build. Pairs that do not
    know the metric (nan) are left out. ``gated``: how many figures a gate has, which makes it slower to call one of
    them regressed. Raises ValueError for a metric that no pair knows.
    """
    found = []
    for metric, differences in worse.items():
        bounds = [_bounds(pairs, gated) for pairs in _by_look(draw_pairs(differences, replays, seed))]
        for limit in limits:
            found += [_replayed(metric, limit, loss, bounds) for loss in losses]
    return found


def draw_pairs(differences: npt.ArrayLike, replays: int, seed: int) -> Floats:
    """float64[replays, 20]: the pairs of each gate, drawn with replacement; a coin decides which side is which."""
    known = np.asarray(differences, dtype=np.float64)
    known = known[np.isfinite(known)]
    if not len(known):
        raise ValueError("no pair has this metric")
    rng = np.random.default_rng(seed)
    size = replays, LOOKS[-1]
    drawn: Floats = rng.choice(known, size) * rng.choice((-1.0, 1.0), size)
    return drawn


def _by_look(pairs: Floats) -> list[Floats]:
    return [pairs[:, :look] for look in LOOKS]


def _bounds(pairs: Floats, gated: int) -> tuple[Floats, Floats, Floats]:
    """Lower bound, estimate and upper bound of each gate at one look. A loss moves all three by as much."""
    first, second = np.triu_indices(pairs.shape[1])
    averages = np.sort((pairs[:, first] + pairs[:, second]) / 2.0, axis=1)
    lower, upper = ranks(pairs.shape[1], gated, in_looks=True)
    least = averages[:, lower - 1] if lower else np.full(len(pairs), -np.inf)
    most = averages[:, -upper] if upper else np.full(len(pairs), np.inf)
    return least, np.median(averages, axis=1), most


def _replayed(metric: str, limit: float, loss: float, bounds: Sequence[tuple[Floats, Floats, Floats]]) -> Replayed:
    tolerance, shift = np.log1p(limit), np.log1p(loss)
    replays = len(bounds[0][0])
    passed, regressed = np.zeros(replays, dtype=np.bool_), np.zeros(replays, dtype=np.bool_)
    pairs = np.full(replays, LOOKS[-1])
    for look, (least, estimate, most) in zip(LOOKS, bounds, strict=True):
        is_open = ~(passed | regressed)
        is_within = most + shift < tolerance
        passed |= is_open & is_within
        regressed |= is_open & ~is_within & (least + shift > 0) & (estimate + shift >= tolerance)
        pairs[is_open & (passed | regressed)] = look
    shares = float(passed.mean()), float(regressed.mean())
    return Replayed(metric, limit, loss, *shares, float((~(passed | regressed)).mean()), float(np.median(pairs)))
