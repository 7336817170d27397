"""How the targets compare: every figure's ratio to the first target, with its interval."""

from kvbench.compare import metrics, ratio_text
from kvbench.compare.answer import subject_of
from kvbench.compare.curve import knee_of
from kvbench.report.charts.elements import legend
from kvbench.report.forest import Forest, Group, Row
from kvbench.report.views import ReportView

FIGURES = (
    metrics.THROUGHPUT, metrics.P50, metrics.P99, metrics.P999, metrics.SERVER_CPU, metrics.MEMORY,
)  # fmt: skip


def ratios(view: ReportView) -> Forest | None:
    """Of the most frequent operation in the last phase; None for a single target, and for load curves, which have one
    ratio at each load."""
    comparison = view.comparison
    subject = subject_of(comparison)
    if subject is None or len(view.targets) < 2 or all(knee_of(comparison, side) for side in comparison.sides):
        return None
    groups = []
    for metric in FIGURES:
        rows = []
        for target, side in list(zip(view.targets, comparison.sides, strict=True))[1:]:
            found = comparison.compared(side, subject.phase, subject.operation, metric)
            rows.append(Row(target.place, target.label, found.ratio, found.why_not))
        if any(row.ratio for row in rows):
            hint = "higher is better" if metric.higher_is_better else "lower is better"
            groups.append(Group(metric.title.partition(" (")[0], hint, tuple(rows)))
    if not groups:
        return None
    sure = ratio_text.how_sure_of_all(row.ratio for group in groups for row in group.rows)
    first = view.targets[0]
    return Forest(
        "ratios",
        "How they compare",
        f"Ratios to {first.label}, for {subject.operation}: {sure}. A filled dot marks a significant difference; a"
        " ring marks one that these runs cannot confirm.",
        f"{first.letter} {first.label}",
        tuple(groups),
        legend(view),
    )
