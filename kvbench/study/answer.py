"""A study's answer in plain sentences, which claim no more than was measured."""

from collections.abc import Mapping, Sequence

from kvbench.compare import numbers, ratio_text
from kvbench.compare.answer import failure_notes, listed, of_curves
from kvbench.compare.fault_costs import FAULTS
from kvbench.compare.metrics import Metric
from kvbench.compare.pairs import LEVEL, Ratio
from kvbench.config.study import MainFigure
from kvbench.config.study_keys import LOAD_CURVE
from kvbench.study.findings import PREPOSITIONS, Findings, Group, Reading
from kvbench.study.plan import QUICK

PAIRS_MIN = 5
"""For an interval."""
FACTOR_MIN = 2.0
"""From this ratio on, a change is given as a factor instead of a percentage."""


def called(metric: Metric, operation: str) -> str:
    """A metric within a sentence: its title without unit and detail."""
    return metric.titled(operation).split(" (")[0].split(",")[0]


def answer(findings: Findings) -> str:
    """What came out, in a sentence: of load curves where each turns up, else the study's main figure."""
    main = findings.plan.study.main
    if main is None:
        raise ValueError("a study of pairs of the same target has a table and no sentence")
    text = knees(findings) or _of_figure(findings, main)
    if main.metric not in FAULTS:
        names = [side.name for side in findings.everything.sides]
        text = " ".join([text, *failure_notes(findings.everything, names, findings.phase)])
    return f"{QUICK[0].upper()}{QUICK[1:]}. {text}" if findings.plan.is_quick else text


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
    text = _ratios(findings, readings, main.compare) if sure else _medians(findings, readings, main)
    return f"{text[0].upper()}{text[1:]}"


def _ratios(findings: Findings, readings: Sequence[tuple[Group, list[Reading]]], compare: str) -> str:
    metric = readings[0][1][0].metric
    reference = readings[0][1][0].side.name
    by_side: dict[str, list[tuple[str, Ratio]]] = {}
    for group, own in readings:
        for reading in own:
            if reading.compared is not None and reading.compared.ratio is not None:
                by_side.setdefault(reading.side.name, []).append((group.place, reading.compared.ratio))
    return comparison_text(called(metric, findings.operation), PREPOSITIONS[compare], reference, by_side)


def comparison_text(
    figure: str, preposition: str, reference: str, by_side: Mapping[str, Sequence[tuple[str, Ratio]]]
) -> str:
    """ "Compared with fsync, throughput with no fsync is 21 % higher on raft; no difference was seen on etcd."

    ``by_side``: each side's (place, ratio to the reference). The intervals are left to the table.
    """
    sentences: list[str] = []
    unchanged = []
    for name, places in by_side.items():
        sure = {place: ratio.estimate for place, ratio in places if ratio.interval and ratio.interval.shows_difference}
        if not sure:
            unchanged.append(name)
            continue
        side = f"{preposition} {name}"
        subject = f"{side[0].upper()}{side[1:]} it" if sentences else f"Compared with {reference}, {figure} {side}"
        changes = listed([f"{_change(ratio)} {place}".rstrip() for place, ratio in sure.items()])
        elsewhere = listed([place for place, _ in places if place not in sure], "or")
        sentences.append(f"{subject} is {changes}{f'; no difference was seen {elsewhere}' if elsewhere else ''}.")
    if unchanged:
        sentences.append(f"No difference in {figure} was seen between {reference} and {listed(unchanged, 'or')}.")
    return " ".join(sentences)


def _change(ratio: float) -> str:
    if ratio >= FACTOR_MIN:
        return f"{ratio_text.times(ratio)} times as high"
    if ratio < 0.1:
        return f"lower by a factor of {numbers.significant(1 / ratio, 2)}"
    return f"{numbers.percent_of_few(abs(ratio - 1))} {'higher' if ratio > 1 else 'lower'}"


def _medians(findings: Findings, readings: Sequence[tuple[Group, list[Reading]]], main: MainFigure) -> str:
    """The figures themselves, where nothing can be said of their ratios."""
    metric, unit = main.metric, main.metric.unit(findings.operation)
    shown = [
        f"{metric.shown(each.figure.median)}{unit} {PREPOSITIONS[main.compare]} {each.side.name} {group.place}".rstrip()
        for group, own in readings
        for each in own
        if each.figure is not None
    ]
    runs = min((reading.figure.runs for _, own in readings for reading in own if reading.figure), default=0)
    if not shown:
        return f"{called(metric, findings.operation)} was not measured in any run."
    values = f"{called(metric, findings.operation)} is {listed(shown)}"
    if sum(len(own) for _, own in readings) == 1:
        return f"{values}, the median of {runs} run{'s' if runs > 1 else ''}."
    return f"{values}. {_why_no_ratio(readings, runs)}."


def _why_no_ratio(readings: Sequence[tuple[Group, list[Reading]]], runs: int) -> str:
    if runs < PAIRS_MIN:
        return f"{'One run each is' if runs == 1 else f'{runs} runs each are'} too few for a confidence interval"
    compared = (reading.compared for _, own in readings for reading in own if reading.compared is not None)
    reason = next((each.why_not for each in compared if each.why_not), "runs are missing")
    return f"There is no confidence interval: {reason}"


def how_sure(findings: Findings) -> str:
    """What stands below the tables."""
    runs = findings.plan.replicates
    medians = f"Medians of {runs} runs" if runs > 1 else "One run each"
    if len(findings.everything.phases) > 1:
        medians += f", phase {findings.phase}"
    if runs < PAIRS_MIN:
        return f"{medians}; a confidence interval needs at least {PAIRS_MIN}"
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
