"""Copies the answer, the picture and the steps of a `kvbench capacity` result into this study."""

import shutil
from pathlib import Path

import click

STUDY = Path(__file__).parent
BEGIN, END = "<!-- answer: written by publish.py -->\n", "<!-- end of answer -->"


@click.command(help=__doc__)
@click.argument("results", type=click.Path(exists=True, file_okay=False, path_type=Path))
def publish(results: Path) -> None:
    """Replace the text between the README's markers."""
    summary, readme = results / "report" / "capacity.md", STUDY / "README.md"
    if not summary.exists():
        raise click.UsageError(f"{summary} is missing: run `kvbench report` on a result of `kvbench capacity`")
    page = readme.read_text(encoding="utf-8")
    answer = summary.read_text(encoding="utf-8")
    readme.write_text(page[: page.index(BEGIN)] + BEGIN + answer + page[page.index(END) :], encoding="utf-8")
    for path in (results / "capacity.json", summary.with_suffix(".png")):
        shutil.copyfile(path, STUDY / path.name)


if __name__ == "__main__":
    publish()
