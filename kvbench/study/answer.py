"""A study's answer in one sentence, which claims no more than was measured."""

from collections.abc import Sequence

from kvbench.compare import numbers, ratio_text
from kvbench.compare.answer import of_curves
from kvbench.compare.metrics import Metric
from kvbench.compare.pairs import LEVEL, Ratio
from kvbench.config.study import MainFigure
from kvbench.config.study_keys import LOAD_CURVE
from kvbench.study.findings import PREPOSITIONS, Findings, Group, Reading
from kvbench.study.plan import QUICK

OF = {**PREPOSITIONS, "targets": "of"}
PAIRS_MIN = 5
"""For an interval."""
NO_DIFFERENCE = "no difference seen"


def called(metric: Metric, operation: str) -> str:
    """A metric within a sentence: its title without unit and detail."""
    return metric.titled(operation).split(" (")[0].split(",")[0]


def answer(findings: Findings) -> str:
    """What came out, in a sentence: of load curves where each turns up, else the study's main figure."""
    main = findings.plan.study.main
    if main is None:
        raise ValueError("a study of pairs of the same target has a table and no sentence")
    said = knees(findings) or _of_figure(findings, main)
    return f"{QUICK[0].upper()}{QUICK[1:]}. {said}" if findings.plan.is_quick else said


def knees(findings: Findings) -> str:
    """Up to which load each side answers quickly, for a study that asks for it; empty for others."""
    if findings.plan.study.picture != LOAD_CURVE:
        return ""
    found = of_curves(findings.everything, [side.name for side in findings.everything.sides])
    return found.text if found else ""


def _of_figure(findings: Findings, main: MainFigure) -> str:
    readings = [(group, list(findings.readings(group, main.metric))) for group in findings.groups]
    ratios = [reading.compared.ratio for _, own in readings for reading in own if reading.compared is not None]
    known = [ratio for ratio in ratios if ratio is not None]
    sure = known and len(known) == len(ratios) and all(ratio.interval is not None for ratio in known)
    said = _ratios(findings, readings, main.compare) if sure else _medians(findings, readings, main.metric)
    return f"{said[0].upper()}{said[1:]}"


def _ratios(findings: Findings, readings: Sequence[tuple[Group, list[Reading]]], compare: str) -> str:
    """ "Throughput with snapshots off, against snapshots on: 1.31 times on zookeeper (1.20 to 1.43), ..." """
    metric = readings[0][1][0].metric
    reference = readings[0][1][0].side.name
    by_side: dict[str, list[tuple[str, Ratio]]] = {}
    for group, own in readings:
        for reading in own:
            if reading.compared is not None and reading.compared.ratio is not None:
                by_side.setdefault(reading.side.name, []).append((group.place, reading.compared.ratio))
    against = f", against {reference}"
    clauses = [
        f"{OF[compare]} {name}{'' if place else against}: {_each_place(places)}"
        for place, (name, places) in enumerate(by_side.items())
    ]
    return f"{called(metric, findings.operation)} {'; '.join(clauses)}."


def _each_place(places: Sequence[tuple[str, Ratio]]) -> str:
    """The differences that are sure, then the places without one."""
    sure = [
        f"{ratio_text.times(ratio.estimate)} times{_before(place)}{ratio_text.interval(ratio)}"
        for place, ratio in places
        if ratio.interval is not None and ratio.interval.shows_difference
    ]
    unsure = [
        f"{_before(place)}{ratio_text.interval(ratio)[:-1]} times)"
        for place, ratio in places
        if ratio.interval is not None and not ratio.interval.shows_difference
    ]
    if unsure:
        sure.append(f"{NO_DIFFERENCE}{' or'.join(filter(None, (','.join(unsure[:-1]), unsure[-1])))}")
    return ", ".join(sure)


def _before(place: str) -> str:
    return f" {place}" if place else ""


def _medians(findings: Findings, readings: Sequence[tuple[Group, list[Reading]]], metric: Metric) -> str:
    """The figures themselves, where nothing can be said of their ratios."""
    shown = []
    for group, own in readings:
        known = [f"{each.side.name} {metric.shown(each.figure.median)}" for each in own if each.figure is not None]
        if known:
            shown.append(f"{group.place + ': ' if group.place else ''}{', '.join(known)}")
    runs = min((reading.figure.runs for _, own in readings for reading in own if reading.figure), default=0)
    if not shown:
        return f"{called(metric, findings.operation)} is not known of any run."
    if sum(len(own) for _, own in readings) == 1:
        return f"{metric.titled(findings.operation)}: {shown[0]}, the median of {runs} run{'s' if runs > 1 else ''}."
    return f"{metric.titled(findings.operation)}: {'; '.join(shown)}. {_why_no_ratio(readings, runs)}."


def _why_no_ratio(readings: Sequence[tuple[Group, list[Reading]]], runs: int) -> str:
    if runs < PAIRS_MIN:
        return f"{'One run each is' if runs == 1 else f'{runs} runs each are'} too few to say how sure a difference is"
    compared = (reading.compared for _, own in readings for reading in own if reading.compared is not None)
    reason = next((each.why_not for each in compared if each.why_not), "runs are missing")
    return f"How sure a difference is cannot be said: {reason}"


def how_sure(findings: Findings) -> str:
    """What stands below the tables."""
    runs = findings.plan.replicates
    medians = f"Medians of {runs} runs" if runs > 1 else "One run each"
    if len(findings.everything.phases) > 1:
        medians += f", phase {findings.phase}"
    if runs < PAIRS_MIN:
        return f"{medians}; fewer than {PAIRS_MIN} are too few for an interval of a ratio"
    return f"{medians}; ratios with {100 * LEVEL:.0f} % intervals, which show no difference where they include 1"


def shown(reading: Reading) -> str:
    """A figure in a table."""
    if reading.figure is None:
        return numbers.MISSING
    doubt = numbers.DOUBT if reading.figure.is_doubtful else ""
    return f"{reading.metric.shown(reading.figure.median)}{doubt}"


def ratio_shown(reading: Reading) -> str:
    """Its ratio to the first side's, or why there is none; empty for the first side."""
    if reading.compared is None:
        return ""
    ratio = reading.compared.ratio
    if ratio is None:
        return f"({reading.compared.why_not})" if reading.compared.why_not else ""
    return ratio_text.with_interval(ratio)
