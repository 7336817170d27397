"""Writes a page and its charts."""

import base64
import re
from collections.abc import Iterator
from pathlib import Path

import jinja2

from kvbench.artifact.errors import ArtifactError, cannot_write
from kvbench.report import svg
from kvbench.report.blocks import Chart, Page, Picture
from kvbench.report.drawing import INKS, Drawing, Shape, Text, folded, letter, moved, series_ink
from kvbench.report.forest import Forest, forest_drawing
from kvbench.report.layout import NARROW, WIDE, drawing_of
from kvbench.report.png import png

PAGE = "report.html"
TEMPLATE = "page.html.j2"
MARGIN = 20.0
UNIT = re.compile(r"(?<=\d) (?=(?:%|[mµn]?s|x|[KMG]iB|h|min)\b|%)")


def write_page(page: Page, out: Path) -> list[Path]:
    """Write report.html and each chart as PNG and SVG into ``out``. Returns the page's path, then the PNG files'.

    Raises ArtifactError when ``out`` cannot be written.
    """
    contents = {PAGE: render(page).encode()}
    vectors = {}
    for picture in pictures_of(page):
        drawing = with_caption(picture)
        contents[f"{picture.chart.name}.png"] = png(drawing)
        vectors[f"{picture.chart.name}.svg"] = svg.file(drawing, _label(picture.chart)).encode()
    try:
        out.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise cannot_write(out, error) from error
    for name, content in {**contents, **vectors}.items():
        try:
            (out / name).write_bytes(content)
        except OSError as error:
            raise cannot_write(out / name, error) from error
    return [out / name for name in contents]


def pictures_of(page: Page) -> Iterator[Picture]:
    """All charts of a page."""
    return (block for section in page.sections for block in section.blocks if isinstance(block, Picture))


def draw(chart: Chart, width: float) -> Drawing:
    """A chart for a screen of any width."""
    return forest_drawing(chart, width) if isinstance(chart, Forest) else drawing_of(chart, width)


def with_caption(picture: Picture) -> Drawing:
    """The chart with its title and all that it needs to be understood alone."""
    chart = draw(picture.chart, WIDE)
    width = WIDE + 2 * MARGIN
    items: list[Shape] = [Text(MARGIN, MARGIN + 14, picture.chart.title, 17, "text", bold=True)]
    y = MARGIN + 34
    for line in folded(picture.chart.description, 11.5, WIDE):
        items.append(Text(MARGIN, y, line, 11.5))
        y += 15
    items += moved(chart.items, MARGIN, y + 2)
    y += chart.height + 16
    for line in folded(picture.caption, 10, WIDE):
        items.append(Text(MARGIN, y, line, 10))
        y += 13
    return Drawing(width, round(y + MARGIN - 10), tuple(items))


def _label(chart: Chart) -> str:
    return f"{chart.title}. {chart.description}"


def _inline(chart: Chart) -> str:
    """The chart for a desk and for a phone; the page shows one of them."""
    drawings = ((draw(chart, width), kind) for width, kind in ((WIDE, "wide"), (NARROW, "narrow")))
    return "".join(svg.inline(drawing, _label(chart), kind, is_shown=kind == "wide") for drawing, kind in drawings)


def _printable(text: str) -> str:
    """As it is shown, units on the line of their numbers."""
    return UNIT.sub(svg.NO_BREAK, svg.printable(text))


def render(page: Page) -> str:
    """The page as text, with everything in it."""
    folder = Path(__file__).parent
    loader = jinja2.FileSystemLoader(folder)
    environment = jinja2.Environment(
        loader=loader, autoescape=True, undefined=jinja2.StrictUndefined, trim_blocks=True, lstrip_blocks=True
    )
    environment.filters |= {
        "chart": _inline,
        "letter": letter,
        "ink": series_ink,
        "printable": _printable,
        "base64": lambda text: base64.b64encode(text.encode("utf-8", "backslashreplace")).decode("ascii"),
    }
    try:
        template = environment.get_template(TEMPLATE)
        style = (folder / "page.css").read_text(encoding="utf-8")
        script = (folder / "page.js").read_text(encoding="utf-8")
    except (jinja2.TemplateNotFound, OSError) as error:
        raise ArtifactError(
            f"the installation is incomplete: part of {TEMPLATE} is missing", "install kvbench again"
        ) from error
    light, dark = ("".join(f"--{name}:{colours[theme]};" for name, colours in INKS.items()) for theme in (0, 1))
    return template.render(page=page, style=style, script=script, light=light, dark=dark)
