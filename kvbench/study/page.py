"""A study's page: the answer with its figures first, then all that a report says of the runs."""

from collections.abc import Iterator
from pathlib import Path

from kvbench.config.study_keys import FAILURES
from kvbench.report.blocks import Block, Cell, Column, Facts, Page, Paragraph, Picture, Points, Section, Table
from kvbench.report.figure import Entry
from kvbench.report.forest import Forest, Group, Row
from kvbench.report.page import sections_of
from kvbench.report.views import open_results
from kvbench.report.writing import render
from kvbench.study import documents
from kvbench.study.findings import Findings, Reading
from kvbench.study.plan import QUICK, StudyPlan

RUNS_MAX = 120
"""Of more runs the page has the study's own figures only: `kvbench report` makes a page of each folder."""


def page(findings: Findings, folder: Path) -> str:
    """The page as text, with everything in it. ``folder``: the study's results."""
    study = findings.plan.study
    *knees, sure = documents.notes(findings)
    date = str(findings.runs[0].manifest.get("started", ""))[:10]
    return render(
        Page(
            title=study.question,
            question=study.question,
            answer=documents.sentence(findings),
            sure=sure,
            about=" · ".join(filter(None, (f"study {study.name}", date))),
            sections=(_figures(findings, knees), _what_was_done(findings), *_reports(findings, folder)),
            notes=(*((f"This was a {QUICK}.",) if findings.plan.is_quick else ()), *findings.gaps),
        )
    )


def _figures(findings: Findings, knees: list[str]) -> Section:
    """The main figure's ratios as a picture, all figures as tables."""
    chart = _forest(findings)
    caption = "; ".join(f"{name}: {value}" for name, value in documents.facts(findings))
    blocks: list[Block] = [Picture(chart, caption)] if chart is not None else []
    for titles, lines in documents.tables(findings):
        columns = tuple(Column(title, is_text=place == 0) for place, title in enumerate(titles))
        rows = tuple(tuple(Cell(tuple(cell.split("\n"))) for cell in line) for line in lines)
        blocks.append(Table(columns, rows))
    return Section("The figures", (*blocks, *map(Paragraph, knees)), "Figures")


def _forest(findings: Findings) -> Forest | None:
    """None where the main figure has no ratios."""
    main = findings.plan.study.main
    if main is None or findings.plan.study.picture == FAILURES:
        return None
    plan = findings.plan
    groups = [
        Group(group.place or main.metric.titled(findings.operation), "", tuple(_row(plan, each) for each in readings))
        for group in findings.groups
        if (readings := [each for each in findings.readings(group, main.metric) if each.compared is not None])
    ]
    if not any(row.ratio for group in groups for row in group.rows):
        return None
    sides = findings.groups[0].comparison.sides
    more = "more" if main.metric.higher_is_better else "less"
    described = (
        f"Ratios to {sides[0].name}; {more} is better. A filled dot marks a significant difference; a ring marks one"
        " that is not."
    )
    legend = tuple(Entry(place, plan.called(cell)) for place, cell in enumerate(plan.cells))
    title = main.metric.titled(findings.operation)
    return Forest("main-figure", title, described, sides[0].name, tuple(groups), legend)


def _row(plan: StudyPlan, reading: Reading) -> Row:
    """Its letter is the one that the report below has for the same target."""
    place, compared = plan.cells.index(reading.cell), reading.compared
    if compared is None:
        return Row(place, reading.side.name, None)
    return Row(place, reading.side.name, compared.ratio, compared.why_not)


def _what_was_done(findings: Findings) -> Section:
    study = findings.plan.study
    blocks: list[Block] = [Paragraph(" ".join(study.description.split()))] if study.description else []
    if study.cited:
        blocks += [Paragraph(documents.CITED), Points(tuple((each, "") for each in documents.cited(findings)))]
    return Section("Method", (*blocks, Facts(tuple(documents.facts(findings)))), "Study")


def _reports(findings: Findings, folder: Path) -> Iterator[Section]:
    """What `kvbench report` says of each part."""
    if len(findings.runs) > RUNS_MAX:
        return
    for part in findings.plan.parts:
        if runs := [run.folder for run in findings.runs if run.result == (folder / part.name).resolve()]:
            yield from sections_of(open_results(runs), part.name)
