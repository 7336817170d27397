"""A study of faults as one matrix: a row for each failure, a column for each store."""

from collections.abc import Iterator
from statistics import median
from typing import NamedTuple

from kvbench.compare import fault_costs, numbers
from kvbench.compare.comparison import Comparison
from kvbench.study.findings import Findings
from kvbench.study.plan import Cell

CORNER = "failure"


class Entry(NamedTuple):
    """What one failure cost one store."""

    outage_s: float | None
    """The median; None if no run counts."""
    lines: tuple[str, ...]
    is_violated: bool


def matrix(findings: Findings) -> dict[str, dict[str, Entry]]:
    """The entries by failure and store. Of a workload with several faults, the one with the longest outage counts."""
    worst = dict(_worst_faults(findings))
    rows: dict[str, dict[str, Entry]] = {}
    for cell in findings.plan.cells:
        failure = ", ".join(filter(None, (cell.workload, cell.variant)))
        rows.setdefault(failure, {})[cell.target] = _entry(worst.get(cell), findings.verdicts[cell])
    return rows


def stores_of(rows: dict[str, dict[str, Entry]]) -> list[str]:
    """The columns."""
    return list(dict.fromkeys(store for row in rows.values() for store in row))


def table(findings: Findings) -> tuple[list[str], list[list[str]]]:
    """Column titles, and the rows as text."""
    rows = matrix(findings)
    stores = stores_of(rows)
    return [CORNER, *stores], [
        [failure, *("\n".join(row[store].lines) if store in row else numbers.MISSING for store in stores)]
        for failure, row in rows.items()
    ]


def answer(findings: Findings) -> str:
    """Whether anything was lost, and each store's longest outage."""
    rows = matrix(findings)
    verdicts = [verdict for each in findings.verdicts.values() for verdict in each]
    longest = []
    for store in stores_of(rows):
        outages = [(row[store].outage_s or 0.0, failure) for failure, row in rows.items() if store in row]
        outage_s, failure = max(outages)
        if outage_s:
            longest.append(f"{numbers.duration(1e9 * outage_s)} on {store} ({failure})")
    outcome = f"{len(verdicts)} runs, {_safety(verdicts)}."
    return f"{outcome} The longest time without service was {', '.join(longest)}." if longest else outcome


def how_sure(findings: Findings) -> str:
    """The caption."""
    runs = findings.plan.replicates
    return (
        "Each cell gives the longest time in which no request succeeded, the requests that failed, and the result of"
        f" the consistency check; {f'medians of {runs} runs, with the range' if runs > 1 else 'one run each'}"
    )


def _worst_faults(findings: Findings) -> Iterator[tuple[Cell, fault_costs.Met]]:
    for group in findings.groups:
        for side, cell in zip(group.comparison.sides, group.cells, strict=True):
            faults = fault_costs.met(Comparison((side,)), findings.phase)
            if own := [fault for fault in faults if fault.operation == findings.operation]:
                yield cell, max(own, key=lambda fault: median(fault.known("unavailable_s")))


def _entry(fault: fault_costs.Met | None, verdicts: list[str]) -> Entry:
    if fault is None:
        return Entry(None, (numbers.MISSING, _safety(verdicts)), "violated" in verdicts)
    outages = fault.known("unavailable_s")
    middle, least, most = (numbers.duration(1e9 * pick(outages)) for pick in (median, min, max))
    unended = any(cost["unavailable_to_s"] is None for cost in fault.costs)
    spread = f" ({least} to {most}{' or more' * unended})" if len(outages) > 1 else " or more" * unended
    failed = f"{median(fault.known('failed')):,.0f} failed, {_safety(verdicts)}"
    return Entry(median(outages), (middle + spread, failed), "violated" in verdicts)


def _safety(verdicts: list[str]) -> str:
    if "violated" in verdicts:
        return f"LOST or WRONG in {verdicts.count('violated')} of {len(verdicts)}"
    passed = verdicts.count("ok")
    if not passed:
        return "loss unknown"
    return "nothing lost" if passed == len(verdicts) else f"loss unknown in {len(verdicts) - passed}"
