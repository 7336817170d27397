"""The answer of a comparison in a few words, which claim no more than was measured."""

from collections.abc import Sequence
from dataclasses import dataclass
from math import ceil
from statistics import median

from kvbench.compare import fault_costs, metrics, numbers, ratio_text
from kvbench.compare.comparison import Comparison, Figure, Side
from kvbench.compare.curve import knee_of
from kvbench.compare.metrics import Metric
from kvbench.compare.pairs import Ratio
from kvbench.stats.verdict import POD

NAMED_MAX = 3
"""Of more others than this, the nearest and the furthest are named."""

FAILED_SHARE_NAMED = 0.001
"""A larger share of failed requests is part of the answer; a smaller one is a warning."""
EARLY_S = 0.5
"""When nothing had succeeded for so long before a fault, the fault was not what began it."""


@dataclass(frozen=True)
class Subject:
    """What an answer is about: one operation of one phase."""

    phase: str
    operation: str
    metric: Metric
    """Throughput; where a schedule set that, the 99th percentile."""


@dataclass(frozen=True)
class Answer:
    """What came out, and how sure that is, in a sentence or two each."""

    text: str
    sure: str = ""


@dataclass(frozen=True)
class Ranked:
    """A side, what it is called, and its figure."""

    side: Side
    name: str
    figure: Figure


def subject_of(comparison: Comparison) -> Subject | None:
    """The operation with the most successes in the last phase that had any; None when nothing succeeded."""
    for phase in reversed(comparison.phases):
        counts: dict[str, int] = {}
        runs = [run for side in comparison.sides for run in side.of_phase(phase).values()]
        for run in runs:
            for name, operation in run["operations"].items():
                counts[name] = counts.get(name, 0) + int(operation["completed"])
        # Of pods that were placed through a store, the requests that this took are means only.
        counts = {POD: counts[POD]} if counts.get(POD) else counts
        if any(counts.values()):
            paced = all(run["loop"] == "open" for run in runs)
            most = max(counts, key=lambda name: counts[name])
            return Subject(phase, most, metrics.P99 if paced else metrics.THROUGHPUT)
    return None


def answer(comparison: Comparison, names: Sequence[str] = ()) -> Answer:
    """What came out. ``names``: what the sides are called, if not by their own names."""
    if subject_of(comparison) is None:
        return Answer("No request succeeded, so there is nothing to compare.")
    named = list(zip(comparison.sides, names or [side.name for side in comparison.sides], strict=True))
    valid = Comparison(tuple(side.valid for side, _ in named if side.valid.runs))
    subject = subject_of(valid)
    if subject is None:
        return Answer("No run counts, so there is no answer.")
    found = _of_valid(valid, [name for side, name in named if side.valid.runs], subject)
    marks = [f"{name}{':' if side.valid.runs else ''} {side.mark}." for side, name in named if side.mark]
    return Answer(" ".join([found.text, *marks]), found.sure)


def failure_notes(comparison: Comparison, names: Sequence[str], phase: str) -> list[str]:
    """A sentence on the sides that failed many requests, which throughput and percentiles leave out."""
    failing = []
    for side, name in zip(comparison.sides, names, strict=True):
        failed, total = metrics.failures_of(side.of_phase(phase).values())
        if failed > FAILED_SHARE_NAMED * total:
            failing.append(f"{numbers.percent_of_few(failed / total)} on {name}")
    return [f"Requests failed: {listed(failing)}."] if failing else []


def percentile_notes(comparison: Comparison) -> list[str]:
    """A warning if so many requests failed that the percentiles may hide the slowest ones."""
    counts = (metrics.failures_of([run]) for side in comparison.sides for run in side.runs)
    if any(failed > FAILED_SHARE_NAMED * total for failed, total in counts):
        return ["Percentiles cover successes only; failed requests may have taken much longer."]
    return []


def _of_valid(comparison: Comparison, called: Sequence[str], subject: Subject) -> Answer:
    of_faults = _of_faults(comparison, called, subject)
    if of_faults is not None:
        return of_faults
    found = of_curves(comparison, called)
    if found is not None:
        return Answer(" ".join([found.text, *_limits(comparison, called, comparison.phases)]), found.sure)
    ranked = []
    for side, name in zip(comparison.sides, called, strict=True):
        figure = comparison.figure(side, subject.phase, subject.operation, subject.metric)
        if figure is not None and figure.median > 0:
            ranked.append(Ranked(side, name, figure))
    if not ranked:
        return Answer(f"In most runs no {subject.operation} request succeeded.")
    ranked.sort(key=lambda each: each.figure.median, reverse=subject.metric.higher_is_better)
    where = f"In phase {subject.phase}: " if len(comparison.phases) > 1 else ""
    found = _of_one(comparison, ranked[0], subject) if len(ranked) == 1 else _of_several(ranked, subject)
    notes = [*failure_notes(comparison, called, subject.phase), *_limits(comparison, called, [subject.phase])]
    return Answer(" ".join([where + found.text, *notes]), found.sure)


def _of_faults(comparison: Comparison, called: Sequence[str], subject: Subject) -> Answer | None:
    """What the phase's first fault cost each side; None where one of them had none."""
    firsts: dict[str, fault_costs.Met] = {}
    for met in fault_costs.met(comparison, subject.phase):
        if met.operation == subject.operation and met.known("unavailable_s"):
            firsts.setdefault(met.side.key, met)
    if len(firsts) < len(comparison.sides):
        return None
    costs = sorted(
        (median(firsts[side.key].known("unavailable_s")), median(firsts[side.key].known("failed")), name)
        for side, name in zip(comparison.sides, called, strict=True)
    )
    times = listed([f"{numbers.duration(1e9 * seconds)} on {name}" for seconds, _, name in costs])
    losses = listed([f"{failed:,.0f}" for _, failed, _ in costs])
    runs = max(len(met.costs) for met in firsts.values())
    sure = f"Medians of {runs} runs." if runs > 1 else "One run: another may differ."
    title = next(iter(firsts.values())).title
    said = f"After “{title}” no {subject.operation} succeeded for {times}; {losses} failed."
    early = [(name, _begun_before(side, subject)) for side, name in zip(comparison.sides, called, strict=True)]
    before = [f"{numbers.duration(1e9 * seconds)} on {name}" for name, seconds in early if seconds > EARLY_S]
    doubt = [f"The outage began before the fault, by {listed(before)}, so it had another cause."] if before else []
    return Answer(" ".join([said, *doubt, *_limits(comparison, called, [subject.phase])]), sure)


def _begun_before(side: Side, subject: Subject) -> float:
    """For how many seconds nothing had succeeded when the first fault came; median of the runs."""
    faults_ = [run["faults"][0] for run in side.of_phase(subject.phase).values() if run.get("faults")]
    costs = [(fault.get("at_s", 0.0), fault["operations"].get(subject.operation, {})) for fault in faults_]
    return median([float(at_s - cost.get("unavailable_from_s", at_s)) for at_s, cost in costs])


def of_curves(comparison: Comparison, called: Sequence[str]) -> Answer | None:
    """Up to which load each side answers quickly; None where the phases of one are no load curve."""
    knees = [(name, knee_of(comparison, side)) for side, name in zip(comparison.sides, called, strict=True)]
    known = [(name, knee.phase, knee.throughput_ops_s) for name, knee in knees if knee is not None]
    if len(known) < len(knees):
        return None
    turning = [f"{rate:,.0f} requests/s for {name}" for name, phase, rate in known if phase]
    others = [f"{rate:,.0f} requests/s for {name}" for name, phase, rate in known if not phase]
    said = [f"Response time rises sharply beyond {listed(turning)}."] if turning else []
    said += [f"No knee was seen up to {listed(others)}."] if others else []
    return Answer(" ".join(said), "The knee is where throughput divided by response time is highest.")


def _of_one(comparison: Comparison, only: Ranked, subject: Subject) -> Answer:
    """One target's own figures."""
    rate = comparison.figure(only.side, subject.phase, subject.operation, metrics.THROUGHPUT)
    times = [
        f"{share} within {numbers.duration(found.median)}"
        for share, metric in (("half of them", metrics.P50), ("99 %", metrics.P99))
        if (found := comparison.figure(only.side, subject.phase, subject.operation, metric)) and not found.is_doubtful
    ]
    answered = f", {' and '.join(times)}" if times else ""
    of = f"Medians of {only.figure.runs} runs." if only.figure.runs > 1 else "One run: another may differ."
    rated = numbers.count(rate.median if rate else None)
    did = f"placed {rated} pods" if subject.operation == POD else f"answered {rated} {subject.operation} requests"
    return Answer(f"{only.name} {did} per second{answered}.", of)


def _of_several(ranked: Sequence[Ranked], subject: Subject) -> Answer:
    """The best, whoever is level with it, and how far behind the others are."""
    best, others = ranked[0], ranked[1:]
    ratios = [(each, _ratio(each, best, subject)) for each in others]
    known = [(each, ratio) for each, ratio in ratios if ratio]
    level = [(each, ratio) for each, ratio in known if ratio.interval and not ratio.interval.shows_difference]
    behind = [(each, ratio) for each, ratio in known if (each, ratio) not in level]
    rated = subject.metric is metrics.THROUGHPUT
    did = "placed the most pods" if subject.operation == POD else f"answered the most {subject.operation} requests"
    said = []
    if behind or not level:
        leaders = listed([best.name, *(each.name for each, _ in level)])
        figures = listed([_shown(each, subject) for each in (best, *(each for each, _ in level))])
        said.append(
            f"{leaders} {did}: {figures} per second"
            if rated
            else f"{leaders} answered 99 % of the {subject.operation} requests fastest, within {figures}"
        )
        than = "times as many as" if rated else "times the time of"
        clauses = [
            f"{ratio_text.times(ratio.estimate)} {than} {each.name}{ratio_text.interval(ratio)}"
            for each, ratio in _named(behind)
        ]
        said = [f"{said[0]}, {listed(clauses)}." if clauses else f"{said[0]}."]
    if level:
        names = listed([best.name, *(each.name for each, _ in level)])
        missed = max(ratio.interval.detectable for _, ratio in level if ratio.interval)
        one = f"of {ceil(100 * missed)} %" if missed < 1 else f"by a factor of {numbers.significant(1 + missed, 2)}"
        called = "pods" if subject.operation == POD else f"{subject.operation} requests"
        what = f"{called} per second" if rated else f"p99 response time of {subject.operation}"
        between = f"No difference was seen between {names} in {what}"
        between = "No difference was seen between them" if said else between
        said.append(f"{between}; a difference {one} would have been detected.")
    sure = ratio_text.how_sure_of_all(ratio for _, ratio in ratios)
    return Answer(" ".join(said), f"{sure[0].upper()}{sure[1:]}.")


def _ratio(reference: Ranked, side: Ranked, subject: Subject) -> Ratio | None:
    """How many times the reference's figure the side's is."""
    pair = Comparison((reference.side, side.side))
    return pair.compared(side.side, subject.phase, subject.operation, subject.metric).ratio


def _named(behind: Sequence[tuple[Ranked, Ratio]]) -> Sequence[tuple[Ranked, Ratio]]:
    return behind if len(behind) <= NAMED_MAX else (behind[0], behind[-1])


def _shown(each: Ranked, subject: Subject) -> str:
    return subject.metric.shown(each.figure.median) + ("" if subject.metric is metrics.THROUGHPUT else " ms")


def _limits(comparison: Comparison, called: Sequence[str], phases: Sequence[str]) -> list[str]:
    """A sentence when kvbench itself was the limit: then the figure is not the store's."""
    limited = [
        name
        for side, name in zip(comparison.sides, called, strict=True)
        if any(run["verdict"] == "generator-bound" for phase in phases for run in side.of_phase(phase).values())
    ]
    when = " in some phases" if len(phases) > 1 else ""
    return [f"kvbench itself was the limit for {listed(limited)}{when}: the store may do more."] if limited else []


def listed(parts: Sequence[str], conjunction: str = "and") -> str:
    """ "a, b and c"."""
    return f" {conjunction} ".join(filter(None, (", ".join(parts[:-1]), parts[-1]))) if parts else ""
