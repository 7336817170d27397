"""The page's tables of figures, all of them computed by ``kvbench.compare`` or read from summaries."""

from collections.abc import Callable, Iterator, Mapping
from typing import Any

from kvbench.compare import fault_costs, metrics, numbers, ratio_text
from kvbench.compare.answer import Subject, subject_of
from kvbench.compare.comparison import DOES_NOT_COUNT
from kvbench.compare.pairs import Ratio
from kvbench.compare.warnings import masked, merged
from kvbench.report.blocks import Card, Cell, Column, Table
from kvbench.report.views import PhaseView, ReportView, RunView, TargetView
from kvbench.stats.verdict import POD

VERDICTS = {
    "server-bound": "The server was the limit",
    "generator-bound": "kvbench was the limit",
    "scheduler-bound": "The scheduler was the limit",
    "paced": "Both the server and kvbench kept the rate you set, so neither was the limit",
    "unknown": "The limit is unknown",
}
FIGURES = (
    metrics.THROUGHPUT, metrics.P50, metrics.P99, metrics.P999, metrics.SERVER_CPU, metrics.MEMORY,
)  # fmt: skip
"""Those compared side by side."""


def side_by_side(view: ReportView) -> Table | None:
    """A row per target: medians over its runs, with their range and the ratio to the first target; None for one run.

    Of the operation with the most successes, in the last phase.
    """
    subject = subject_of(view.comparison)
    if subject is None or (len(view.targets) < 2 and view.repeats < 2):
        return None
    comparison = view.comparison
    rows = []
    for target, side in zip(view.targets, comparison.sides, strict=True):
        cells = [Cell((target.label,), target.place)]
        for metric in FIGURES:
            figure = comparison.figure(side, subject.phase, subject.operation, metric)
            if figure is None:
                cells.append(Cell((numbers.MISSING,)))
                continue
            lines = [metric.shown(figure.median) + (numbers.DOUBT if figure.is_doubtful else "")]
            if figure.runs > 1:
                lines.append(f"{metric.shown(figure.least)} to {metric.shown(figure.most)}")
            if side is not comparison.sides[0]:
                compared = comparison.compared(side, subject.phase, subject.operation, metric)
                lines.append(ratio_text.with_interval(compared.ratio) if compared.ratio else compared.why_not)
            if side.mark and side.mark not in lines:
                lines.append(side.mark)
            cells.append(Cell(tuple(lines), key=figure.median))
        rows.append(tuple(cells))
    where = f" in phase {subject.phase}" if len(view.phase_names) > 1 else ""
    note = f"Figures for {subject.operation}{where}: medians of the runs" + (
        ", their range" if view.repeats > 1 else ""
    )
    if len(view.targets) > 1:
        note += f", and ratios to {view.targets[0].name} ({ratio_text.how_sure_of_all(_ratios(view, subject))})"
    columns = [column_of(metric, subject.operation) for metric in FIGURES]
    return Table((Column("target", is_text=True), *columns), tuple(rows), f"{note}.")


def _ratios(view: ReportView, subject: Subject) -> Iterator[Ratio | None]:
    """Of every figure and target."""
    for metric in FIGURES:
        for side in view.comparison.sides[1:]:
            yield view.comparison.compared(side, subject.phase, subject.operation, metric).ratio


def column_of(metric: metrics.Metric, operation: str) -> Column:
    """A metric's title without what the table's other columns say too."""
    if metric is metrics.THROUGHPUT and operation == POD:
        return Column("throughput", "pods/s")
    name, _, unit = metric.title.removesuffix(")").partition(" (")
    short = {"memory of all members, RSS max": ("memory", "RSS max"), "server CPU per request": ("server CPU", unit),
             "failed requests": ("failed", "")}  # fmt: skip
    return Column(*short.get(name, (name.removeprefix("response time "), unit.replace(" / ", "/"))))


def each_run(view: ReportView) -> Table | None:
    """One line per operation of each phase of each run; None when no phase was measured."""
    rows = [
        _row(view, target, run, phase, name)
        for target in view.targets
        for run in target.runs
        for phase in run.phases
        for name in phase.result.operations
    ]
    if not rows:
        return None
    has_runs = view.repeats > 1 or len(view.phase_names) > 1
    columns = (
        Column("target", is_text=True),
        *((Column("run", is_text=True),) if has_runs else ()),
        Column("operation", is_text=True),
        Column("throughput", "per second" if POD in view.operations else "requests/s"),
        *(Column(name, "ms") for name in ("p50", "p99", "p99.9", "max")),
        Column("errors"),
        Column("client CPU", "µs/request"),
        Column("memory", "RSS max"),
        Column("limit", is_text=True),
    )
    return Table(
        columns,
        tuple(row if has_runs else (row[0], *row[2:]) for row in rows),
        "Percentiles are of response time: from when a request was due until its answer came. Throughput, "
        "percentiles and max cover successes only. “?” marks a percentile with fewer than 20 values beyond it.",
    )


def run_name(view: ReportView, run: RunView, phase: PhaseView) -> str:
    """What tells a run's phase from others in this report; empty when there is only one."""
    parts = [f"run {run.repeat}"] if view.repeats > 1 else []
    return ", ".join([*parts, phase.name] if len(view.phase_names) > 1 else parts)


def _row(view: ReportView, target: TargetView, run: RunView, phase: PhaseView, name: str) -> tuple[Cell, ...]:
    operation = phase.entry["operations"][name]
    times = operation["response_time_ns"]
    # What belongs to the whole run stands in its first line only.
    first = name == phase.result.operations[0]
    cpu_ns = phase.entry["client"]["cpu_ns_per_request"]
    members = phase.entry["members"]
    memory = tuple(f"{member['name']} {numbers.size(member['rss_bytes_max'])}" for member in members)
    return (
        Cell((target.name, DOES_NOT_COUNT) if phase.entry.get("invalid") else (target.name,), target.place),
        Cell((run_name(view, run, phase),)),
        Cell((name,)),
        Cell((numbers.count(operation["throughput_ops_s"]),), key=operation["throughput_ops_s"]),
        *(Cell((numbers.percentile_ms(times, each),), key=times[each]) for each in ("p50", "p99", "p999")),
        Cell((numbers.milliseconds(times["max"]) if times["count"] else numbers.MISSING,), key=times["max"]),
        _errors(operation["errors"], operation["completed"]),
        Cell((numbers.MISSING if cpu_ns is None else numbers.significant(cpu_ns / 1e3),) if first else (), key=cpu_ns),
        Cell((memory or (numbers.MISSING,)) if first else (), key=sum(each["rss_bytes_max"] or 0 for each in members)),
        Cell((phase.entry["verdict"],) if first else ()),
    )


def _errors(errors: Mapping[str, int], completed: int) -> Cell:
    """All failures and their share, then a line per code, the most frequent first."""
    failed = sum(errors.values())
    if not failed:
        return Cell(("0",), key=0)
    share = numbers.significant(100 * failed / (failed + completed), 2)
    codes = sorted(errors.items(), key=lambda item: -item[1])
    return Cell((f"{failed:,} ({share} %)", *(f"{code} {count:,}" for code, count in codes)), key=failed)


def checks_of(view: ReportView) -> Iterator[tuple[str, str]]:
    """(whether anything was lost, which run) of the runs whose history was checked."""
    for target in view.targets:
        for run in target.runs:
            check = run.phases[0].entry.get("check")
            if check:
                yield str(check["sentence"]), f"{target.letter} {target.label}, run {run.repeat}"


def pods_of(view: ReportView) -> Table | None:
    """What came of pods that were placed through a store; None for other runs."""
    rows = [
        (Cell((target.label,), target.place), Cell((run_name(view, run, phase),)), *_pods(phase.entry["scheduling"]))
        for target in view.targets
        for run in target.runs
        for phase in run.phases
        if phase.entry.get("scheduling")
    ]
    if not rows:
        return None
    columns = (
        Column("target", is_text=True), Column("run", is_text=True), Column("pods"), Column("conflicts"),
        Column("refused"), Column("requests", "per pod"), Column("CPU", "of the nodes"),
        Column("memory", "of the nodes"), Column("pods", "per node"), Column("service levels"),
    )  # fmt: skip
    has_runs = view.repeats > 1 or len(view.phase_names) > 1
    kept_columns = columns if has_runs else (columns[0], *columns[2:])
    return Table(kept_columns, tuple(row if has_runs else (row[0], *row[2:]) for row in rows))


def _pods(found: Mapping[str, Any]) -> tuple[Cell, ...]:
    """The "scheduling" of one phase."""
    levels = [each["kept"] for each in (found.get("service_levels") or {}).values()]
    kept = numbers.MISSING if not levels else "met" if all(levels) else "not met"
    use, requests = found["use"], found["requests_per_pod"]
    on_node = use["pods"]
    return (
        Cell((numbers.count(found["created"]), f"on {numbers.count(found['nodes'])} nodes")),
        Cell((numbers.count(found["conflicts"]),), key=found["conflicts"]),
        Cell((numbers.count(sum(found["refused"].values())),)),
        Cell((numbers.significant(requests) if requests else numbers.MISSING,), key=requests),
        *(Cell((numbers.percent(use[name]["mean"]),), key=use[name]["mean"]) for name in ("cpu", "memory")),
        Cell((f"{on_node['mean']:.1f}", f"{on_node['least']:.0f} to {on_node['most']:.0f}"), key=on_node["mean"]),
        Cell((kept,)),
    )


def faults_of(view: ReportView) -> Table | None:
    """What each fault and mark cost the clients, as the summary's "faults" say; None where nothing happened."""
    rows = []
    for target in view.targets:
        for run in target.runs:
            for phase in run.phases:
                for fault in fault_costs.worst_of_each(phase.entry.get("faults", ())):
                    for operation, cost in fault["operations"].items():
                        about = (
                            Cell((target.label,), target.place),
                            Cell((run_name(view, run, phase),)),
                            Cell((fault["what"], f"after {fault['at_s']:.0f} s")),
                            Cell((operation,)),
                        )
                        rows.append((*about, *_costs(cost)))
    if not rows:
        return None
    columns = (
        Column("target", is_text=True), Column("run", is_text=True), Column("what happened", is_text=True),
        Column("operation", is_text=True), Column("unavailable", "s"), Column("recovered after", "s"),
        Column("goodput", "of before"), Column("failed"), Column("unknown", "outcome"),
    )  # fmt: skip
    has_runs = any(row[1].lines[0] for row in rows)
    return Table(
        columns if has_runs else (columns[0], *columns[2:]),
        tuple(row if has_runs else (row[0], *row[2:]) for row in rows),
        "Unavailable: the longest time without a success around the fault. Recovered: 90 % of the earlier rate held"
        " for a second. Goodput: answers within the client's deadline. Unknown: failed, but may have been applied.",
    )


def _costs(cost: Mapping[str, Any]) -> tuple[Cell, ...]:
    shown: dict[str, Callable[[float], str]] = {
        "unavailable_s": numbers.significant, "recovery_s": numbers.significant, "goodput_share": numbers.percent,
        "failed": numbers.count, "unknown_outcomes": numbers.count,
    }  # fmt: skip
    return tuple(
        Cell((numbers.MISSING if cost[name] is None else spell(cost[name]),), key=cost[name])
        for name, spell in shown.items()
    )


def limits_of(view: ReportView) -> list[Card]:
    """What limited each target, with the evidence; runs that say the same of it stand together."""
    found: dict[tuple[str, ...], list[tuple[TargetView, RunView, PhaseView]]] = {}
    for target in view.targets:
        for run in target.runs:
            for phase in run.phases:
                key = (str(target.place), phase.name, phase.entry["verdict"], masked(phase.entry["verdict_reason"]))
                found.setdefault(key, []).append((target, run, phase))
    return [_limit(view, alike) for alike in found.values()]


def _limit(view: ReportView, alike: list[tuple[TargetView, RunView, PhaseView]]) -> Card:
    target, _, phase = alike[0]
    entries: list[Mapping[str, Any]] = [each.entry for _, _, each in alike]
    shares = (
        ("Machine busy", [entry["machine"]["cpu_share"] for entry in entries]),
        ("kvbench itself", [entry["machine"]["client_cpu_share"] for entry in entries]),
        ("Other processes", [entry["machine"]["other_cpu_share"] for entry in entries]),
        ("Taken by the host", [entry["machine"]["steal_share"] for entry in entries]),
        ("Load thread waiting", [entry["client"]["blocked_share"] for entry in entries]),
    )
    facts = []
    for name, values in shares:
        known = [numbers.percent(value) for value in values if value is not None]
        facts += [(name, merged(known))] if known else []
    of_phase = sum(each.name == phase.name for run in target.runs for each in run.phases)
    parts = [
        target.label,
        phase.name if len(view.phase_names) > 1 else "",
        f"run {', '.join(str(run.repeat) for _, run, _ in alike)}" if len(alike) < of_phase else "",
    ]
    verdict = entries[0]["verdict"]
    reason = merged([entry["verdict_reason"] for entry in entries])
    return Card(
        target.place,
        ", ".join(filter(None, parts)),
        tuple(facts),
        f"{VERDICTS.get(verdict, verdict)} ({verdict}): {reason}{fault_costs.verdict_caveat(entries[0])}.",
        is_alarming=verdict in ("generator-bound", "unknown"),
    )
