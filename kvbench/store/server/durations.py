"""Histograms of durations, and their lines in Prometheus' text format."""

from typing import NamedTuple

from kvbench.jit.records import Numbers

Samples = list[tuple[str, float | int]]
"""Lines of a metric: what follows its name, and the value."""


class Durations(NamedTuple):
    """How long something took each time; written by others, and only read here."""

    bounds_s: tuple[float, ...]
    counts: Numbers
    """int64[bounds + 1]: how many took at most so long, the last one: longer than all"""
    sum_ns: Numbers
    """int64[1]"""

    def samples(self, labels: str = "") -> Samples:
        """A histogram's lines; ``labels``: ``name="value"``, with commas between them."""
        found: Samples = []
        total = 0
        before = f"{labels}," if labels else ""
        for bound, count in zip((*self.bounds_s, float("inf")), self.counts, strict=True):
            total += int(count)
            edge = "+Inf" if bound == float("inf") else f"{bound:g}"
            found.append((f'_bucket{{{before}le="{edge}"}}', total))
        around = f"{{{labels}}}" if labels else ""
        return [*found, (f"_sum{around}", int(self.sum_ns[0]) / 1e9), (f"_count{around}", total)]
