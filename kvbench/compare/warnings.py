"""What many runs say alike, said once: sentences that differ in numbers only become one, with each number's range."""

import re
from collections.abc import Sequence
from dataclasses import dataclass, field

from kvbench.compare.comparison import Comparison, Side
from kvbench.compare.folders import REPEATS_MAX
from kvbench.compare.metrics import Run

NUMBER = re.compile(r"(?<![\w.,])\d+(?:,\d{3})*(?:\.\d+)?(?![.,]?\w)")
"""A number that stands alone: not those in p99, m1, 3.7.3 or an address."""
SIDES_NAMED_MAX = 8
"""A warning that applies to more sides than this gives a count instead of their names."""


@dataclass
class SharedWarning:
    """One warning and the runs that have it."""

    texts: list[str] = field(default_factory=list)
    runs: list[tuple[Side, Run]] = field(default_factory=list)

    @property
    def text(self) -> str:
        """What it says of all of them."""
        return merged(self.texts)


def masked(text: str) -> str:
    """``text`` without its numbers: equal for sentences that ``merged`` can join."""
    return NUMBER.sub("#", text)


def merged(texts: Sequence[str]) -> str:
    """Sentences that are equal when ``masked``, as one; a number that differs between them as "least to most"."""
    columns = zip(*(NUMBER.findall(text) for text in texts), strict=True)
    ranges = iter([_range(column) for column in columns])
    return NUMBER.sub(lambda _: next(ranges), texts[0])


def _range(numbers: Sequence[str]) -> str:
    ordered = sorted(set(numbers), key=lambda number: float(number.replace(",", "")))
    return ordered[0] if len(ordered) == 1 else f"{ordered[0]} to {ordered[-1]}"


def warnings_of(comparison: Comparison) -> list[SharedWarning]:
    """The warnings of all runs, those of most runs first."""
    found: dict[str, SharedWarning] = {}
    for side in comparison.sides:
        for run in side.runs:
            for text in run.get("warnings", ()):
                same = found.setdefault(masked(text), SharedWarning())
                same.texts.append(text)
                same.runs.append((side, run))
    return sorted(found.values(), key=lambda warning: -len(warning.runs))


def where(warning: SharedWarning, comparison: Comparison, names: Sequence[str] = ()) -> str:
    """Which runs have the warning: "all 18 results", or the sides with as much as tells their results apart.

    ``names``: what the comparison's sides are called, if not by their own names.
    """
    called = dict(zip((side.key for side in comparison.sides), names, strict=True)) if names else {}
    total = sum(len(side.runs) for side in comparison.sides)
    if len(warning.runs) == total > 1:
        return f"all {len(warning.runs)} results"
    parts = []
    for side in comparison.sides:
        having = [run for owner, run in warning.runs if owner is side]
        name = called.get(side.key, side.name)
        if len(having) == len(side.runs) > 1:
            parts.append(name)
        elif len(having) > 1:
            parts.append(f"{name} ({len(having)} of {len(side.runs)} results)")
        elif having:
            # Runs of several results are told apart by more than their own number.
            number = int(having[0]["repeat"]) % REPEATS_MAX
            repeat = f", run {number}" if len({run["repeat"] for run in side.runs}) > 1 else ""
            parts.append(f"{name}, {having[0]['phase']}{repeat}")
    return "; ".join(parts) if len(parts) <= SIDES_NAMED_MAX else f"{len(warning.runs)} of {total} results"


def warning_lines(comparison: Comparison) -> list[str]:
    """Every warning once, after the runs it applies to."""
    return [f"{where(warning, comparison)}: {warning.text}" for warning in warnings_of(comparison)]
