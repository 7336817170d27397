"""Figures of each side over its runs, and the ratio of each side to the first one."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Any

import numpy as np

from kvbench.compare.identity import distinct
from kvbench.compare.metrics import MEMORY, Metric, Run
from kvbench.compare.pairs import Ratio, ratio_of_medians, ratio_of_pairs

DOES_NOT_COUNT = "does not count"
KEYS_RATIO_MAX = 1.01
"""Memory is compared at equal contents only: up to this ratio of distinct keys."""


@dataclass(frozen=True)
class Side:
    """One target, or whatever else is compared, with all its runs."""

    key: str
    """Tells it from the others."""
    name: str
    """For people."""
    runs: tuple[Run, ...]
    """All measured phases of all its runs."""

    def of_phase(self, phase: str) -> dict[int, Run]:
        """The runs of one phase by pair: runs of two sides with the same number were made as neighbours."""
        found = {int(run["repeat"]): run for run in self.runs if run["phase"] == phase}
        return dict(sorted(found.items()))

    @cached_property
    def valid(self) -> "Side":
        """The same side with only the runs that count."""
        return replace(self, runs=tuple(run for run in self.runs if not run.get("invalid")))

    @property
    def mark(self) -> str:
        """What stands beside its figures if some of its runs do not count."""
        total, valid = (len({run["repeat"] for run in side.runs}) for side in (self, self.valid))
        if valid == total:
            return ""
        return f"{total - valid} of {total} runs not counted" if valid else DOES_NOT_COUNT


@dataclass(frozen=True)
class Figure:
    """One metric of one side over its runs."""

    median: float
    least: float
    most: float
    runs: int
    is_doubtful: bool = False
    """Whether too few values lie beyond the percentile in one run or more."""


@dataclass(frozen=True)
class Compared:
    """A side beside the first one."""

    ratio: Ratio | None
    why_not: str = ""
    """Why there is no ratio; empty where there is nothing to say, as both sides have 0."""


def key_of(target: Mapping[str, Any]) -> str:
    """What tells a target from the others of one result."""
    return str(target.get("label") or name_of(target))


def printable(text: str) -> str:
    """A text on one line, without what would move a terminal's cursor or colour it."""
    return "".join(letter if letter.isprintable() else " " for letter in text)


def name_of(target: Mapping[str, Any]) -> str:
    """The text that the target was asked for by, with the version that this came to be."""
    text = printable(str(target.get("text") or target.get("kind", "?")))
    version = printable(str(target.get("version", "")))
    return f"{text} ({version})" if version and version not in text else text


def sides_of(runs: Iterable[Run]) -> tuple[Side, ...]:
    """The targets of a summary's runs in the order of the command line."""
    found: dict[str, list[Run]] = {}
    for run in runs:
        found.setdefault(key_of(run["target"]), []).append(run)
    sides = [Side(key, name_of(own[0]["target"]), tuple(own)) for key, own in found.items()]
    # The first one's first run may have failed, and its others come late.
    sides.sort(key=lambda side: int(side.runs[0]["target"].get("position", 0)))
    return with_distinct_names(sides)


def with_distinct_names(sides: Sequence[Side]) -> tuple[Side, ...]:
    """The sides, numbered where the same target was given more than once."""
    names = distinct(side.name for side in sides)
    return tuple(replace(side, name=name) for side, name in zip(sides, names, strict=True))


@dataclass(frozen=True)
class Comparison:
    """Sides of one workload; ratios refer to the first."""

    sides: tuple[Side, ...]

    @cached_property
    def phases(self) -> tuple[str, ...]:
        """Measured phases in the order that they had."""
        return tuple(dict.fromkeys(str(run["phase"]) for side in self.sides for run in side.runs))

    def operations(self, phase: str) -> tuple[str, ...]:
        """Operations of a phase in the order that the runs give them."""
        runs = (run for side in self.sides for run in side.of_phase(phase).values())
        return tuple(dict.fromkeys(name for run in runs for name in run["operations"]))

    def figure(self, side: Side, phase: str, operation: str, metric: Metric) -> Figure | None:
        """Median and range over the runs that count, or over all if none does; None where no run knows it."""
        side = side.valid if side.valid.runs else side
        runs = side.of_phase(phase).values()
        known = _readings(side.of_phase(phase), operation, metric, facts_only=False).values()
        if not known:
            return None
        doubtful = any(metric.is_doubtful(run, operation) for run in runs)
        return Figure(float(np.median(list(known))), min(known), max(known), len(known), doubtful)

    def compared(self, side: Side, phase: str, operation: str, metric: Metric) -> Compared:
        """The side's figure over the first side's, of the pairs in which both have one that is a fact."""
        if not side.valid.runs or not self.sides[0].valid.runs:
            return Compared(None, f"reference {DOES_NOT_COUNT}" if side.valid.runs else DOES_NOT_COUNT)
        first, own = self.sides[0].valid.of_phase(phase), side.valid.of_phase(phase)
        if metric is MEMORY and not hold_same_keys([*first.values(), *own.values()]):
            return Compared(None, "different numbers of keys")
        left = _readings(first, operation, metric, facts_only=True)
        right = _readings(own, operation, metric, facts_only=True)
        if not left or not right:
            known = [_readings(runs, operation, metric, facts_only=False).values() for runs in (first, own)]
            if all(values and not any(values) for values in known):
                return Compared(None, "")
            if all(known) and not all(map(any, known)):
                return Compared(None, "one side has 0")
            doubtful = any(metric.is_doubtful(run, operation) for run in (*first.values(), *own.values()))
            return Compared(None, "too few values beyond it" if doubtful else "not measured on both sides")
        if not first.keys() & own.keys():
            return Compared(ratio_of_medians(list(left.values()), list(right.values())))
        pairs = sorted(left.keys() & right.keys())
        if not pairs:
            return Compared(None, "no pair of runs has both")
        return Compared(ratio_of_pairs([left[pair] for pair in pairs], [right[pair] for pair in pairs]))


def _readings(runs: Mapping[int, Run], operation: str, metric: Metric, facts_only: bool) -> dict[int, float]:
    """The metric by pair, of the runs that know it. ``facts_only``: of those whose value can stand in a ratio."""
    found: dict[int, float] = {}
    for pair, run in runs.items():
        if metric.of_operation and operation not in run["operations"]:
            continue
        value = metric.read(run, operation)
        if value is None or (facts_only and (value <= 0 or metric.is_doubtful(run, operation))):
            continue
        found[pair] = value
    return found


def hold_same_keys(runs: Sequence[Run]) -> bool:
    """Whether the runs wrote about the same number of keys, so that their memory compares."""
    keys = [int(run["client"].get("keys_touched", 0)) for run in runs]
    return not keys or max(keys) <= KEYS_RATIO_MAX * min(keys)


def of_summary(summary: Mapping[str, Any]) -> Comparison:
    """The targets of one ``kvbench run``."""
    return Comparison(sides_of(summary["runs"]))
