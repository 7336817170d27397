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
    "question": Key(TEXT, "What the study is to find out.", None, default_said="required"),
    "description": Key(TEXT, "What it does, and what its figures do not say.", ""),
    "workloads": Key(TEXTS, "Names from `kvbench list`, or files; paths count from the study's folder.", None,
                     default_said="required"),
    "targets": Key(TEXTS, "As for `--target`.", None, default_said="required"),
    "beside": Key(
        TEXTS, "Targets that are run once, in the first block and without a variant, where this machine has them. They"
        " stand beside the others, with no ratio.", None, default_said="none",
    ),
    "set": Key(TEXTS, "Changes to the workloads, as for `--set`.", None, default_said="none"),
    "replicates": Key(WHOLE, "Blocks. Each makes every run once, in a random order of its own. An interval takes 5.", 5,
                      "", 1, 1000),
    "against_itself": Key(
        FLAG, "Instead of comparing: each run is a pair of two fresh servers of the same target that take turns with"
        " the load, as in `kvbench gate`. All that they differ by is noise.", False,
    ),
    "figures": Key(TEXTS, f"Figures of the table and the picture: {', '.join(f'`{name}`' for name in FIGURES)}.", None,
                   default_said=", ".join(f"`{name}`" for name in SHOWN) + "; of pods "
                   + ", ".join(f"`{name}`" for name in SHOWN_OF_PODS)),
    "picture": Key(TEXT, "`figures`: each figure by what is compared; `failures`: one table of what each workload's"
                   " fault cost each target; `over-time`: throughput and response time over"
                   " time, memory by keys; `load-curve`: response time by throughput, a point per phase, and the answer"
                   " is the load that each side carries.", "figures",
                   choices=PICTURES),
}  # fmt: skip
MAIN: KeyTable = {
    "figure": Key(TEXT, "What the answer speaks of.", None, default_said="required", choices=COMPARED),
    "phase": Key(TEXT, "Of this phase.", None, default_said="the last measured one"),
    "operation": Key(TEXT, "Of this operation.", None, default_said="the mix's most frequent one"),
    "compare": Key(TEXT, "Ratios are between these, all else being equal, and refer to the first one.", None,
                   default_said="the first of these that there are several of", choices=BETWEEN),
}  # fmt: skip
VARIANT: KeyTable = {
    "name": Key(TEXT, "What it is called.", None, default_said="required"),
    "options": Key(TEXT, "Added to every target: `snapshots=off`, or `members=3,fsync=off`.", ""),
    "set": Key(TEXTS, "Changes to the workloads, as for `--set`.", None, default_said="none"),
}
CITED: KeyTable = {
    "name": Key(TEXT, "Whose figure.", None, default_said="required"),
    "figure": Key(TEXT, "The figure, in words.", None, default_said="required"),
    "source": Key(TEXT, "Where it was published.", ""),
}
