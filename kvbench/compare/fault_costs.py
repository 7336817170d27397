"""What faults and marks cost each side: figures to compare, and a sentence to read out."""

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

import numpy as np

from kvbench.compare import numbers
from kvbench.compare.comparison import Comparison, Side
from kvbench.compare.metrics import Metric, Run
from kvbench.stats.outages import BACK_SHARE, STEP_NS
from kvbench.stats.verdict import SERVER_BOUND

WRITES = ("put", "insert", "delete", "cas", "txn", "read_modify_write")
READS = ("get", "get_serializable", "range")
USUAL_MAX = 2.0
"""A time without success that is not so many times as long as those before the fault may not be the fault's."""
OWN_CLIENTS_LONGER_S = 2.0
INHERITED = "this outage had begun earlier"
INHERITED_FROM_S = 1.0
OVERLAPPED = "until the next fault, which began before this one was undone"
Cost = Mapping[str, Any]
"""What a fault cost one operation, as in a summary."""


def is_unrecovered(cost: Cost) -> bool:
    """Whether the rate before the fault is known (only then is there a goodput) and was not seen again."""
    return cost["recovery_s"] is None and cost["goodput_share"] is not None


def _worst(
    key: str, scale: float, worst: Callable[[list[float]], float], least: float = 0.0
) -> Callable[[Run, str], float | None]:
    """Over the phase's faults, and ``least`` at least; None when one of them has no such figure."""

    def read(run: Run, operation: str) -> float | None:
        costs = [fault["operations"].get(operation) for fault in run.get("faults", ())]
        known = [float(cost[key]) for cost in costs if cost is not None and cost[key] is not None]
        return max(least, scale * worst(known)) if known and len(known) == len(costs) else None

    return read


UNAVAILABLE = Metric(
    "unavailable", "longest unavailability during a fault", False, _worst("unavailable_s", 1e9, max), numbers.duration
)
RECOVERY = Metric(
    "recovery", "recovery time after a fault", False, _worst("recovery_s", 1e9, max, STEP_NS),
    numbers.duration,
)  # fmt: skip
"""What held at once counts as one step of the timeline, so that there is a ratio."""
GOODPUT = Metric(
    "goodput", "answered in time during a fault (%)", True, _worst("goodput_share", 100.0, min), numbers.significant
)
LOST = Metric("lost", "requests failed during faults", False, _worst("failed", 1.0, sum), numbers.count)

FAULTS: tuple[Metric, ...] = (UNAVAILABLE, RECOVERY, GOODPUT, LOST)
"""Of runs with faults or marks."""


@dataclass(frozen=True)
class Met:
    """One fault or mark of a phase, on one side, in all its runs."""

    side: Side
    title: str
    operation: str
    costs: tuple[Cost, ...]
    """One for each run; of a fault that happens again and again, one for each time."""
    is_overlapped: bool = False
    """Whether another fault began, in any run, before this one was undone."""
    outcomes: tuple[str, ...] = ()
    """What the fault observed, each time that it says so."""
    inherits_outage: bool = False
    """Whether, in every run, the longest gap had begun well before this fault."""

    def known(self, key: str) -> list[float]:
        """A figure of the runs that have it."""
        return [float(cost[key]) for cost in self.costs if cost[key] is not None]


def met(comparison: Comparison, phase: str) -> Iterator[Met]:
    """What each side met in a phase, in the order in which it happened, by operation."""
    for side in comparison.sides:
        alike: dict[tuple[str, int], list[Mapping[str, Any]]] = {}
        for run in side.of_phase(phase).values():
            occurrences: Counter[str] = Counter()
            for fault in run.get("faults", ()):
                title = str(fault["title"])
                occurrences[title] += 1
                # A fault that found no member has used up its number. Marks have none.
                number = -1 if fault.get("repeated") else fault.get("fault") or occurrences[title]
                alike.setdefault((title, number), []).append(fault)
        for same in sorted(alike.values(), key=lambda faults: faults[0].get("at_s", 0.0)):
            is_overlapped = any(fault.get("overlapped_by") for fault in same)
            outcomes = tuple(str(fault["outcome"]) for fault in same if "outcome" in fault)
            title = str(same[0]["title"]) + (f" {len(same):,} times" if same[0].get("repeated") else "")
            for operation in dict.fromkeys(name for fault in same for name in fault["operations"]):
                costs = tuple(fault["operations"][operation] for fault in same if operation in fault["operations"])
                inherits = all(_inherits_outage(fault, operation) for fault in same if operation in fault["operations"])
                yield Met(side, title, operation, costs, is_overlapped, outcomes, inherits)


def _inherits_outage(fault: Mapping[str, Any], operation: str) -> bool:
    """Never true for a mark, which may be announced late."""
    if not fault.get("fault"):
        return False
    cost = fault["operations"][operation]
    earlier_s = fault.get("at_s", 0.0) - cost["unavailable_from_s"]
    return bool(earlier_s > INHERITED_FROM_S + cost["unavailable_before_s"])


def _unavailable_s(fault: Mapping[str, Any]) -> float:
    """Of the operation that was without success for longest."""
    return max((float(cost["unavailable_s"]) for cost in fault["operations"].values()), default=0.0)


def worst_of_each(faults: Sequence[Mapping[str, Any]]) -> Iterator[Mapping[str, Any]]:
    """A phase's faults; of one that happens again and again only the time that was worst for clients."""
    alike: dict[str, list[Mapping[str, Any]]] = {}
    for fault in faults:
        if fault.get("repeated"):
            alike.setdefault(str(fault["title"]), []).append(fault)
        else:
            yield fault
    for same in alike.values():
        worst = max(same, key=_unavailable_s)
        yield {**worst, "what": f"{worst['what']}, the worst of {len(same):,} times"}


def called(operation: str, operations: Sequence[str]) -> str:
    """ "writes" or "reads" where a phase has one such operation, else the operation's own name."""
    for word, kinds in (("writes", WRITES), ("reads", READS), ("a pod placed", ("pod",))):
        if operation in kinds and sum(each in kinds for each in operations) == 1:
            return word
    return f"any {operation}"


def sentences(comparison: Comparison) -> list[str]:
    """What to tell a team: "etcd?members=3 (3.7.3), leader killed: 1.4 s without writes, 12 requests failed"."""
    found = []
    for phase in comparison.phases:
        operations = comparison.operations(phase)
        for each in met(comparison, phase):
            overlapped = OVERLAPPED if each.is_overlapped else ""
            inherited = INHERITED if each.inherits_outage else ""
            beside = [_usual(each), inherited, overlapped, str(each.side.runs[0]["target"].get("timeouts") or "")]
            noted = "; ".join(filter(None, beside))
            said = f"{_without(each)} without {called(each.operation, operations)}{_own_clients(each)}"
            said += f", {_failed(each)}{_late(each)}{_lost(each.side)}{_outcome(each)}"
            found.append(f"{each.side.name}, {each.title}: {said}" + (f" ({noted})" if noted else ""))
    return found


def verdict_caveat(run: Mapping[str, Any]) -> str:
    """A clause for after the verdict's reason: an outage makes a run server-bound at any rate."""
    applies = run.get("faults") and run["verdict"] == SERVER_BOUND
    return "; in a run with a fault, this does not measure the server's capacity" if applies else ""


def _own_clients(each: Met) -> str:
    """The outage of the broken members' own clients, if it was much longer than the cluster's."""
    own = [cost["clients_of_lost"]["unavailable_s"] for cost in each.costs if cost.get("clients_of_lost")]
    if not own or np.median(own) < np.median(each.known("unavailable_s")) + OWN_CLIENTS_LONGER_S:
        return ""
    return f" ({numbers.duration(1e9 * float(np.median(own)))} for its own clients)"


def _late(each: Met) -> str:
    """Without this, a fault that only slows requests down would sound harmless."""
    shares = each.known("goodput_share")
    if any(each.known("failed")) or not shares or np.median(shares) >= BACK_SHARE:
        return ""
    median = float(np.median(shares))
    return f" but {f'only {100 * median:.0f} %' if median else 'none'} were answered in time"


def _outcome(each: Met) -> str:
    if not each.outcomes:
        return ""
    return f"; {'the first time, ' if len(set(each.outcomes)) > 1 else ''}{each.outcomes[0]}"


def _lost(side: Side) -> str:
    """Whether anything was, where the runs were checked."""
    verdicts = {run["check"]["verdict"] for run in side.runs if run.get("check")}
    if not verdicts:
        return ""
    if "violated" in verdicts:
        return ", and something was LOST or WRONG"
    if {run["repeat"] for run in side.runs} != {run["repeat"] for run in side.runs if run.get("check")}:
        verdicts.add("unknown")
    checks = [run["check"] for run in side.runs if run.get("check")]
    if verdicts == {"ok"} and any(check.get("rolled_back_writes") or check.get("deleted_keys") for check in checks):
        return ", no unexpected loss"
    return ", nothing lost" if verdicts == {"ok"} else ", whether anything was lost is unknown"


def _without(each: Met) -> str:
    ordered = sorted(each.costs, key=lambda cost: float(cost["unavailable_s"]))
    median = _length(float(np.median(each.known("unavailable_s"))), ordered[len(ordered) // 2])
    if len(ordered) == 1:
        return median
    least, most = (_length(float(cost["unavailable_s"]), cost) for cost in (ordered[0], ordered[-1]))
    return f"{median} (median of {len(ordered)}; {least} to {most})"


def _length(seconds: float, cost: Cost) -> str:
    """How long nothing succeeded; it may have gone on when the load ended."""
    shown = numbers.duration(1e9 * seconds)
    return shown if cost["unavailable_to_s"] is not None else f"at least {shown}"


def _usual(each: Met) -> str:
    """What the machine did before the fault, where that was much the same."""
    usual = float(np.median(each.known("unavailable_before_s")))
    if float(np.median(each.known("unavailable_s"))) >= USUAL_MAX * usual:
        return ""
    return f"longest gap before it: {numbers.duration(1e9 * usual)}"


def _failed(each: Met) -> str:
    counts = each.known("failed")
    median = round(float(np.median(counts)))
    shown = f"{median or 'no'} request{'' if median <= 1 else 's'} failed" if median < 1000 else (
        f"{median:,} requests failed"
    )  # fmt: skip
    return shown if min(counts) == max(counts) else f"{shown} ({min(counts):,.0f} to {max(counts):,.0f})"


def rules(comparison: Comparison) -> list[str]:
    """How clients behaved, which decides half of what they saw. The same for all sides."""
    said = [run["client_rules"] for side in comparison.sides for run in side.runs if run.get("client_rules")]
    return [_rules(said[0]), *_overheads(comparison)] if said else []


def _overheads(comparison: Comparison) -> Iterator[str]:
    """The CPU that the relay and the disk supervisor used before the first fault."""
    by_helper: dict[str, dict[str, list[float]]] = {}
    for side in comparison.sides:
        for fault in (run["faults"][0] for run in side.runs if run.get("faults")):
            for helper, cores in fault.get("helper_cores", {}).items():
                by_helper.setdefault(helper, {}).setdefault(side.name, []).append(cores)
    for helper, sides in by_helper.items():
        shares = ", ".join(f"{100 * np.median(cores):.1f} % of a core for {name}" for name, cores in sides.items())
        yield f"overhead: kvbench's {helper} used {shares}"


def _rules(rule: Mapping[str, Any]) -> str:
    silent = f"or hears nothing for {rule['silence_s']:g} s " if rule["silence_s"] else ""
    again = {
        "nothing": "failed requests are not retried",
        "refused": "refused requests are retried",
        "everything": "failed requests are retried",
    }[str(rule["retry"])]
    return (
        f"clients: a client that loses its connection {silent}reconnects to the {rule['reconnect_to']} member after"
        f" {1000 * rule['reconnect_s']:g} ms; {again}"
    )
