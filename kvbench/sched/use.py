"""How full nodes are, in figures: what their pods request of CPU and memory, and how many pods they have."""

from collections.abc import Mapping
from typing import Any

import numpy as np
import numpy.typing as npt

Columns = Mapping[str, npt.NDArray[Any]]
"""A value of each node, by "cpu", "memory" (requested shares) and "pods"."""
NAMES = {"cpu": "cpu_requested", "memory": "memory_requested", "pods": "node_pods"}
"""As schema.POD_COLUMNS has them."""
PLACES = {"min": 0.0, "p25": 0.25, "p50": 0.5, "p75": 0.75, "max": 1.0}
"""Of the nodes in ascending order, those that tell how all of them are used."""


def extent(columns: Columns) -> dict[str, dict[str, float]]:
    """For a summary's "use"; all is 0 without nodes."""
    found = {}
    for name, column in columns.items():
        values = column if len(column) else np.zeros(1)
        least, most = float(values.min()), float(values.max())
        # Rounding can push the mean of many equal values past them.
        found[name] = {"least": least, "mean": min(max(float(values.mean()), least), most), "most": most}
    return found


def quartiles(columns: Columns) -> dict[str, float]:
    """For a line of pods.jsonl; nothing without nodes."""
    found = {}
    for name, column in columns.items():
        if len(column):
            at = [round(place * (len(column) - 1)) for place in PLACES.values()]
            for place, value in zip(PLACES, np.partition(column, at)[at], strict=True):
                found[f"{NAMES[name]}_{place}"] = round(float(value), 4)
    return found
