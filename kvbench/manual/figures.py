"""Every figure that kvbench compares, and the commands that accept it."""

from kvbench.compare.metrics import SCHEDULING, Metric
from kvbench.config.study_keys import COMPARED, FIGURES
from kvbench.gate.thresholds import ABSOLUTE, RELATIVE
from kvbench.manual.markdown import table


def figures_table() -> str:
    """One row per figure."""
    metrics = {metric.name: metric for metric in (*FIGURES.values(), *RELATIVE, *ABSOLUTE, *SCHEDULING)}
    return table(("figure", "meaning", "scope", "better", "gate limit", "in a study"), map(_row, metrics.values()))


def _row(metric: Metric) -> tuple[str, ...]:
    return (
        f"`{metric.name}`",
        metric.title + (f"; for pods: {metric.title_of_pods}" if metric.title_of_pods else ""),
        "operation" if metric.of_operation else "phase",
        "higher" if metric.higher_is_better else "lower",
        "relative" if metric in RELATIVE else "absolute" if metric in ABSOLUTE else "no",
        "with ratios" if metric.name in COMPARED else "values only" if metric.name in FIGURES else "no",
    )
