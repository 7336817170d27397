"""Writes a result's page, slide and Markdown summary."""

from pathlib import Path

from kvbench.artifact.errors import cannot_write
from kvbench.artifact.files import write_text
from kvbench.capacity import charts, text
from kvbench.capacity.result import Result
from kvbench.gate.reports import markdown_text
from kvbench.report import svg
from kvbench.report.blocks import Card, Cards, Cell, Column, Page, Picture, Section, Table
from kvbench.report.png import png
from kvbench.report.writing import write_page

SLIDE, SUMMARY = "capacity.png", "capacity.md"
ROUGH = "A rough answer was not confirmed by a six-minute run."


def write_report(result: Result, out: Path) -> list[Path]:
    """Returns the paths of the page and the slide. Raises ArtifactError."""
    page, *_ = write_page(page_of(result), out)
    drawing, slide = charts.slide(result), out / SLIDE
    write_text(slide.with_suffix(".svg"), svg.file(drawing, " ".join(map(text.sentence, result.searches))))
    write_text(out / SUMMARY, markdown(result))
    try:
        slide.write_bytes(png(drawing))
    except OSError as error:
        raise cannot_write(slide, error) from error
    return [page, slide]


def page_of(result: Result) -> Page:
    """The answers, the curves and every step."""
    cards = tuple(
        Card(place, search.name, (), text.sentence(search), is_alarming=not search.answer.has_verdict)
        for place, search in enumerate(result.searches)
    )
    sections = [Section("What gives out first", (Cards(cards),), "Limits")]
    if (curves := charts.curves(result)).panels:
        sections.append(Section("Service levels", (Picture(curves, text.conditions(result)),), "Service levels"))
    headings = (name.rpartition(" ") for name in text.STEP_COLUMNS)
    columns = tuple(
        Column(name, last) if name else Column(last, is_text=last == "result") for name, _, last in headings
    )
    for search in result.searches:
        rows = tuple(tuple(Cell((shown,), key=key) for shown, key in text.step_cells(step)) for step in search.steps)
        if rows:
            sections.append(Section(f"Steps: {search.name}", (Table(columns, rows),), search.name))
    return Page(
        title=charts.QUESTION,
        question=charts.QUESTION,
        answer=" ".join(f"{search.name}: {text.size_range(search.answer)}." for search in result.searches),
        sure=" ".join(text.comparisons(result)),
        about=text.conditions(result),
        sections=tuple(sections),
        notes=(ROUGH,) if any(each.answer.rough and each.answer.has_verdict for each in result.searches) else (),
    )


def markdown(result: Result) -> str:
    """The slide and the sentences, for a README or a pull request."""
    sentences = [*map(text.sentence, result.searches), *text.comparisons(result)]
    points = "\n".join(f"- {markdown_text(sentence)}" for sentence in sentences)
    return f"![{charts.QUESTION}]({SLIDE})\n\n{points}\n\n{markdown_text(text.conditions(result))}\n"
