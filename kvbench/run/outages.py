"""What faults cost, as a table for the terminal."""

from collections.abc import Iterator

import numpy as np
from rich import box
from rich.table import Table
from rich.text import Text

from kvbench.compare import fault_costs, numbers
from kvbench.compare.comparison import Comparison

COLUMNS = ("unavailable", "recovery", "goodput", "failed", "unknown outcome", "its clients", "others")
LEGEND = (
    '"unavailable" is the longest gap between successes; "its clients" is that gap for the clients of the affected'
    ' members, and "others" for the rest.'
)


def tables(comparison: Comparison) -> Iterator[Table]:
    """A table for each phase with faults or marks; medians over the repeats."""
    for phase in comparison.phases:
        rows = list(fault_costs.met(comparison, phase))
        if not rows:
            continue
        table = Table(
            title=f"{phase}: what clients saw", title_justify="left", box=box.SIMPLE_HEAD, padding=(0, 1, 0, 0),
            pad_edge=False,
        )  # fmt: skip
        for column in ("target", "what happened", "operation"):
            table.add_column(column, overflow="fold")
        for column in COLUMNS:
            table.add_column(column, justify="right")
        for each in rows:
            table.add_row(Text(each.side.name), Text(each.title), each.operation, *cells(each))
        yield table


def legend(comparison: Comparison) -> list[str]:
    """What the columns mean, if there is a table."""
    return [LEGEND] if any(list(fault_costs.met(comparison, phase)) for phase in comparison.phases) else []


def cells(each: fault_costs.Met) -> Iterator[str]:
    """One row's figures."""
    yield _time(each.known("unavailable_s"))
    yield _recovery(each)
    shares = each.known("goodput_share")
    yield f"{100 * np.median(shares):.1f} %" if shares else "-"
    for key in ("failed", "unknown_outcomes"):
        yield f"{np.median(each.known(key)):,.0f}"
    for key in ("clients_of_lost", "other_clients"):
        yield _time([float(cost[key]["unavailable_s"]) for cost in each.costs if cost[key] is not None])


def _recovery(each: fault_costs.Met) -> str:
    unrecovered = sum(map(fault_costs.is_unrecovered, each.costs))
    seconds = each.known("recovery_s") + [np.inf] * unrecovered
    if not unrecovered:
        return _time(seconds)
    note = "not seen" if unrecovered == len(seconds) else f"not seen in {unrecovered} of {len(seconds)}"
    return note if np.isinf(np.median(seconds)) else f"{_time(seconds)} ({note})"


def _time(seconds: list[float]) -> str:
    if not seconds:
        return "-"
    median = float(np.median(seconds))
    return numbers.duration(1e9 * median) if median else "at once"
