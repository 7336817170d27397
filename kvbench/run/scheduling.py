"""What a run that placed pods says of them, for the terminal."""

from collections.abc import Iterator, Mapping
from typing import Any

import numpy as np
from rich import box
from rich.table import Table
from rich.text import Text

from kvbench.compare import metrics
from kvbench.compare.comparison import Comparison, Figure, Side
from kvbench.run import pods_events
from kvbench.run.display import milliseconds
from kvbench.stats.verdict import POD

COLUMNS = (
    "pods/s", "created to bound p50", "p99", "conflicts", "refused", "requests/pod", "CPU", "memory", "pods/node",
)  # fmt: skip
REASONS_SHOWN = 10
Share = Mapping[str, float]


def sides(comparison: Comparison, phase: str) -> Iterator[tuple[Side, list[Mapping[str, Any]]]]:
    """Those that placed pods, with what each of their runs says."""
    for side in comparison.sides:
        found = [run["scheduling"] for run in side.of_phase(phase).values() if "scheduling" in run]
        if found:
            yield side, found


def tables(comparison: Comparison) -> Iterator[Table]:
    """A table for each phase that placed pods; medians over the repeats."""
    for phase in comparison.phases:
        rows = list(sides(comparison, phase))
        if not rows:
            continue
        table = Table(
            title=title(phase, rows[0][1][0]),
            title_justify="left", box=box.SIMPLE_HEAD, padding=(0, 1, 0, 0), pad_edge=False,
        )  # fmt: skip
        table.add_column("target", overflow="fold")
        for column in COLUMNS:
            table.add_column(column, justify="right")
        for side, found in rows:
            table.add_row(Text(side.name), *cells(comparison, side, phase, found))
        yield table


def title(phase: str, found: Mapping[str, Any]) -> str:
    """How many pods were created; in a phase that creates none, how many were replaced."""
    pods = f"{found['created']:,} pods" if found["created"] else f"{found['replaced']:,} pods replaced"
    return f"{phase}: {pods} on {found['nodes']:,} nodes"


def cells(comparison: Comparison, side: Side, phase: str, found: list[Mapping[str, Any]]) -> Iterator[str]:
    """One target's figures."""
    rate = comparison.figure(side, phase, POD, metrics.THROUGHPUT)
    yield "-" if rate is None else f"{rate.median:,.0f}"
    for metric in (metrics.P50, metrics.P99):
        yield time(comparison.figure(side, phase, POD, metric))
    yield f"{sum(each['conflicts'] for each in found):,}"
    yield f"{sum(sum(each['refused'].values()) for each in found):,}"
    requests = [each["requests_per_pod"] for each in found if each["requests_per_pod"]]
    yield f"{np.median(requests):.2f}" if requests else "-"
    last = found[-1]["use"]
    yield percent(last["cpu"])
    yield percent(last["memory"])
    yield f"{last['pods']['mean']:.1f} ({last['pods']['least']:.0f} to {last['pods']['most']:.0f})"


def service_levels(levels: Mapping[str, Any]) -> str:
    """Whether Kubernetes' service levels were kept, with the worst call of each."""
    answer = "yes, within" if all(each["kept"] for each in levels.values()) else "no, not within"
    parts = [service_level(name, each) for name, each in levels.items()]
    return f"{answer} Kubernetes' service levels; p99 of the worst minute: {', '.join(parts)}"


def service_level(name: str, level: Mapping[str, Any]) -> str:
    """One level. Older results have neither calls nor failures."""
    notes = [f"at most {level['limit_s']:g} s"]
    if level.get("failed"):
        notes.append(f"{level['failed']:,} of {level['calls']:,} failed")
    if level.get("not_started"):
        notes.append(f"{level['not_started']:,} never started")
    p99 = f"{level['p99_s']:.3g} s" if level["p99_s"] else "unknown"
    return f"{level.get('worst', name)} {p99} ({'; '.join(notes)})"


def listing(counts: Mapping[str, int] | None) -> str:
    """Whether the API server lists what the store has."""
    if counts is None:
        return "the store could not be read, so it is unknown whether the API server lists what the store has"
    labels = {"unlisted": "stored but not listed", "phantom": "listed but not stored", "stale": "on another node"}
    wrong = [f"{counts[key]:,} {label}" for key, label in labels.items() if counts[key]]
    if not wrong:
        return f"the API server lists exactly the {counts['stored']:,} pods that the store has"
    return f"the API server does NOT list the {counts['stored']:,} pods that the store has: {', '.join(wrong)}"


def mismatches(counts: Mapping[str, int] | None) -> tuple[int, bool]:
    """Sort key for listings: equal, then unknown, then by the number of differences."""
    return (0, True) if counts is None else (counts["unlisted"] + counts["phantom"] + counts["stale"], False)


def time(figure: Figure | None) -> str:
    """A percentile, with "?" where too few values lie beyond it."""
    shown = milliseconds(figure.median if figure else None)
    return f"{shown} ?" if figure and figure.is_doubtful else shown


def percent(share: Share) -> str:
    """A mean share and its bounds."""
    return f"{100 * share['mean']:.0f} % ({100 * share['least']:.0f} to {100 * share['most']:.0f})"


def lines(comparison: Comparison) -> Iterator[str]:
    """What there is to say beside the table, from each target's last repeat; verdicts from its worst."""
    for phase in comparison.phases:
        for side, found in sides(comparison, phase):
            last = found[-1]
            share = last["deciding_share"]
            if share is not None:
                yield f"{side.name}, {phase}: decisions took {100 * share:.1f} % of the schedulers' time"
            if last["restarts_s"]:
                yield (
                    f"{side.name}, {phase}: {len(last['restarts_s'])} schedulers were killed; their replacements"
                    f" placed pods after {np.median(last['restarts_s']):.2f} s, {max(last['restarts_s']):.2f} s at most"
                )
            if last.get("kills_missed"):
                yield (
                    f"{side.name}, {phase}: the phase ended before {last['kills_missed']} more schedulers could be"
                    " killed: give it more pods, a lower rate (--set store.pods_s=500), or more time"
                )
            for event in last.get("events", ()):
                yield f"{side.name}, {phase}: {pods_events.sentence(event)}"
            if "listing" in last:
                yield f"{side.name}, {phase}: {listing(max((each.get('listing') for each in found), key=mismatches))}"
            if last["service_levels"]:
                levels = [each["service_levels"] for each in reversed(found)]
                worst = max(levels, key=lambda repeat: sum(not level["kept"] for level in repeat.values()))
                yield f"{side.name}, {phase}: {service_levels(worst)}"
            for each in last["unplaced"][:REASONS_SHOWN]:
                more = f" and {each['pods'] - 1:,} more" if each["pods"] > 1 else ""
                yield f"{side.name}, {phase}: {each['first']}{more}: {each['reason']}"
            if len(last["unplaced"]) > REASONS_SHOWN:
                yield f"... and {len(last['unplaced']) - REASONS_SHOWN:,} more reasons: --json has all of them."
            if not last["checked"]:
                yield f"{side.name}, {phase}: the placement rules were not verified"
            for reason, count in last["refused"].items():
                yield f"{side.name}, {phase}: {count:,} pods refused by their nodes ({reason}), and replaced"
            if last["foreign"]:
                yield (
                    f"{side.name}, {phase}: {last['foreign']:,} objects among the pods that kvbench did not write;"
                    " they were left as they are"
                )
