"""Pairs whose sides were the same: how far they differ all the same, and what a gate makes of that on this machine."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from functools import cache
from typing import Any

import numpy as np

from kvbench.compare.comparison import Side
from kvbench.compare.metrics import MEMORY, METRICS, THROUGHPUT, Metric
from kvbench.compare.pairs import log_ratios
from kvbench.gate.replay import REPLAYS, replay_gates
from kvbench.gate.verdict import MAD_TO_DEVIATION

LIMITS = (0.05, 0.1, 0.2)
LOSSES = (0.0, 0.05, 0.1, 0.2, 0.4)
"""Nothing, each limit, and twice each limit."""


@dataclass(frozen=True)
class Noise:
    """One figure of one target against itself, and gates of that figure replayed on it. Shares of 1."""

    target: str
    metric: Metric
    differences: tuple[float, ...]
    """ln(second / first) of each pair that knows the figure."""
    limit: float
    """How much worse a candidate may be."""
    false_alarms: float
    """Gates that called equal sides regressed."""
    found: float
    """Gates that found a loss as large as the limit."""
    found_twice: float
    """Gates that found one twice as large."""
    pairs_median: float
    """Pairs that a gate took where there was no loss."""

    @property
    def scatter(self) -> float:
        """Standard deviation of a pair, by its median."""
        return float(MAD_TO_DEVIATION * np.median(np.abs(self.differences)))


def of_pairs(
    target: str, first: Side, second: Side, phase: str, operation: str, chosen: Iterable[Metric]
) -> list[Noise]:
    """A line per figure and limit, without those figures that no pair knows or that alternating load cannot tell."""
    found = []
    for metric in chosen:
        differences = (
            _differences(metric, first, second, phase, operation) if metric in METRICS and metric is not MEMORY else ()
        )
        if not differences:
            continue
        shares = {(each.limit, each.loss): each for each in _gates(metric.name, differences)}
        for limit in LIMITS:
            found.append(
                Noise(
                    target, metric, differences, limit,
                    false_alarms=shares[limit, 0.0].regressed,
                    found=shares[limit, limit].regressed,
                    found_twice=shares[limit, 2 * limit].regressed,
                    pairs_median=shares[limit, 0.0].pairs_median,
                )
            )  # fmt: skip
    return found


@cache
def _gates(name: str, differences: tuple[float, ...]) -> list[Any]:
    return list(replay_gates({name: differences}, LIMITS, LOSSES))


def _differences(metric: Metric, first: Side, second: Side, phase: str, operation: str) -> tuple[float, ...]:
    left, right = first.of_phase(phase), second.of_phase(phase)
    known = []
    for pair in sorted(left.keys() & right.keys()):
        values = metric.read(left[pair], operation), metric.read(right[pair], operation)
        if None not in values and not any(metric.is_doubtful(run, operation) for run in (left[pair], right[pair])):
            known.append(values)
    return tuple(log_ratios(*zip(*known, strict=True)).tolist()) if known else ()


def _percent(share: float) -> str:
    return f"{100 * share:.1f} %" if 0 < share < 0.1 else f"{100 * share:.0f} %"


def answer(found: Sequence[Noise]) -> str:
    """What a gate of throughput is worth here, at the smallest limit."""
    chosen = [each for each in found if each.metric is THROUGHPUT and each.limit == LIMITS[0]]
    if not chosen:
        return "No pair has a throughput."
    limit = 100 * LIMITS[0]
    return (
        f"A gate with --fail throughput:{limit:.0f}% raises a false alarm in at most"
        f" {_percent(max(each.false_alarms for each in chosen))} of cases. It finds a {limit:.0f} % loss in at least"
        f" {_percent(min(each.found for each in chosen))} of cases, and a {2 * limit:.0f} % loss in"
        f" {_percent(min(each.found_twice for each in chosen))}."
    )


def how_sure(found: Sequence[Noise]) -> str:
    """What the shares come from."""
    pairs = min((len(each.differences) for each in found), default=0)
    return (
        f"{REPLAYS:,} gates each, replayed on {pairs} measured pairs: sides are assigned at random and losses are added"
    )


def tables(found: Sequence[Noise]) -> list[tuple[list[str], list[list[str]]]]:
    """For each target the titles of the columns and the lines."""
    titles = [
        "pairs scatter by", "--fail", "false alarms", "detects that loss", "detects twice that",
        "pairs taken",
    ]  # fmt: skip
    return [
        (
            [f"on {target}", *titles],
            [
                [
                    each.metric.name, _percent(each.scatter), f"{each.metric.name}:{100 * each.limit:.0f}%",
                    *map(_percent, (each.false_alarms, each.found, each.found_twice)), f"{each.pairs_median:.0f}",
                ]
                for each in found
                if each.target == target
            ],
        )
        for target in dict.fromkeys(each.target for each in found)
    ]  # fmt: skip


def rows(found: Sequence[Noise]) -> list[dict[str, Any]]:
    """The same for scripts; shares of 1."""
    return [
        {
            "target": each.target, "figure": each.metric.name, "pairs": len(each.differences), "scatter": each.scatter,
            "limit": each.limit, "regressed_without_loss": each.false_alarms, "loss_of_limit_found": each.found,
            "loss_of_twice_limit_found": each.found_twice, "pairs_taken_median": each.pairs_median,
        }
        for each in found
    ]  # fmt: skip
