"""CSV of runs that placed pods: a row per run and moment, as pods.jsonl has them."""

import csv
import io
import math
from collections.abc import Sequence
from typing import Any

from kvbench.artifact import schema
from kvbench.artifact.errors import ArtifactError
from kvbench.artifact.reader import read
from kvbench.compare.history import Result
from kvbench.export.table import cell, target_of

FIGURES = [name for name in schema.POD_COLUMNS if name not in ("t_ns", "phase")]


def pods_csv_of(history: Sequence[Result]) -> str:
    """The queue and the nodes over time. Raises ArtifactError when no run noted them."""
    buffer = io.StringIO()
    writer = csv.writer(buffer, lineterminator="\n")
    writer.writerow(["artifact", "target", "repeat", "phase", "time_s", *FIGURES, "result"])
    rows = 0
    for result, run in [(each, run) for each in history for run in each.runs]:
        entry = run.phases[0]
        artifact = read(run.folder, by_second=False)
        noted = artifact.pod_columns
        starts_ns = {name: phase.start_ns for name, phase in artifact.phases.items()}
        for place, (t_ns, phase) in enumerate(zip(noted["t_ns"].tolist(), noted["phase"].tolist(), strict=True)):
            about = [entry["artifact"], target_of(entry), entry["repeat"], phase, (t_ns - starts_ns[phase]) / 1e9]
            writer.writerow([*map(cell, about), *(_number(noted[name][place]) for name in FIGURES), cell(result.name)])
            rows += 1
    if not rows:
        raise ArtifactError("none of these runs recorded any pods", "use --format csv, which has a row for each run")
    return buffer.getvalue()


def _number(value: Any) -> Any:
    """Whole numbers without a point; nothing for what the engine could not tell."""
    if math.isnan(value):
        return ""
    return int(value) if value == int(value) else float(value)
