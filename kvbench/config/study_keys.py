"""Every key of a study: type, unit, default, bounds and meaning, for what reads studies and what explains them."""

from kvbench.compare.fault_costs import FAULTS, LOST
from kvbench.compare.metrics import CONFLICTS, DECISION, DISK, ERRORS, METRICS, POD_CPU, REQUESTS, STALL
from kvbench.config.table import Key, KeyTable

WHOLE, TEXT, FLAG, TEXTS = "whole number", "text", "true or false", "list of texts"
OF_PODS = (DECISION, REQUESTS, POD_CPU, CONFLICTS)
FIGURES = {metric.name: metric for metric in (*METRICS, STALL, DISK, ERRORS, *FAULTS, *OF_PODS)}
"""By name, what a study can tell of a run."""
COMPARED = tuple(name for name in FIGURES if name not in (ERRORS.name, LOST.name, CONFLICTS.name))
"""Those with ratios: errors can be 0."""
SHOWN = ("throughput", "p50", "p99", "stall", "server-cpu", "memory")
SHOWN_OF_PODS = ("throughput", "decision", "p50", "p99", "pod-cpu", "memory", "requests", "conflicts")
"""Where all workloads place pods."""
BETWEEN = ("variants", "targets", "workloads")
LOAD_CURVE = "load-curve"
FAILURES = "failures"
PICTURES = ("figures", "over-time", LOAD_CURVE, FAILURES)

STUDY: KeyTable = {
    "question": Key(TEXT, "The question that the study answers.", None, default_said="required"),
    "description": Key(TEXT, "What the study does, and the limits of its results.", ""),
    "workloads": Key(TEXTS, "Names from `kvbench list`, or paths relative to the study's folder.", None,
                     default_said="required"),
    "targets": Key(TEXTS, "Targets, in the syntax of `--target`.", None, default_said="required"),
    "beside": Key(
        TEXTS, "Extra targets shown for context, without ratios. Each runs once, in the first block and without a"
        " variant, if it is installed.", None, default_said="none",
    ),
    "set": Key(TEXTS, "Workload overrides, in the syntax of `--set`.", None, default_said="none"),
    "replicates": Key(WHOLE, "Number of blocks. A block runs every combination once, in random order. Confidence"
                      " intervals need at least 5.", 5, "", 1, 1000),
    "against_itself": Key(
        FLAG, "Measure noise instead of comparing: each run alternates the load between two fresh servers of the same"
        " target, as `kvbench gate` does.", False,
    ),
    "figures": Key(TEXTS, f"Figures to show in the table and chart: {', '.join(f'`{name}`' for name in FIGURES)}.",
                   None, default_said=", ".join(f"`{name}`" for name in SHOWN) + "; for pod workloads "
                   + ", ".join(f"`{name}`" for name in SHOWN_OF_PODS)),
    "picture": Key(TEXT, "Chart type. `figures`: one panel per figure; `failures`: a table of what each workload's"
                   " fault cost each target; `over-time`: throughput and response time over time, and memory against"
                   " key count; `load-curve`: response time against throughput, one point per phase, with the load"
                   " that each side sustains as the answer.", "figures", choices=PICTURES),
}  # fmt: skip
MAIN: KeyTable = {
    "figure": Key(TEXT, "Figure on which the answer is based.", None, default_said="required", choices=COMPARED),
    "phase": Key(TEXT, "Phase from which the figure is taken.", None, default_said="the last measured phase"),
    "operation": Key(TEXT, "Operation from which the figure is taken.", None, default_said="the most frequent"
                     " operation"),
    "compare": Key(TEXT, "Dimension to compare while the others are held fixed. Ratios are relative to its first"
                   " entry.", None, default_said="the first dimension with several entries", choices=BETWEEN),
}  # fmt: skip
VARIANT: KeyTable = {
    "name": Key(TEXT, "Name of the variant in results.", None, default_said="required"),
    "options": Key(TEXT, "Options added to every target, such as `snapshots=off` or `members=3,fsync=off`.", ""),
    "set": Key(TEXTS, "Workload overrides, in the syntax of `--set`.", None, default_said="none"),
}
CITED: KeyTable = {
    "name": Key(TEXT, "Label of the published figure.", None, default_said="required"),
    "figure": Key(TEXT, "The figure, as free text.", None, default_said="required"),
    "source": Key(TEXT, "Where it was published.", ""),
}
