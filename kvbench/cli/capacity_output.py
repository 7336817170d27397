"""Prints the results of capacity searches, for ``kvbench capacity`` and ``kvbench compare``."""

from dataclasses import asdict

from rich import box
from rich.table import Table
from rich.text import Text

from kvbench.capacity import text
from kvbench.capacity.result import Result, as_document
from kvbench.cli import consoles
from kvbench.compare.comparison import printable


def print_result(result: Result, as_json: bool) -> None:
    """The steps and comparisons, and last of all one sentence for each target."""
    sentences = [*text.comparisons(result), *map(text.sentence, result.searches)]
    if as_json:
        ratios = [{"baseline": a.name, "candidate": b.name, **asdict(ratio)} for a, b, ratio in text.pairs(result)]
        consoles.print_json({**as_document(result), "ratios": ratios, "sentences": sentences})
        return
    console = consoles.stdout()
    for search in result.searches:
        table = Table(title=Text(printable(search.name)), title_justify="left", box=box.SIMPLE_HEAD, pad_edge=False)
        for column in text.STEP_COLUMNS:
            table.add_column(column, justify="left" if column == "result" else "right")
        for step in search.steps:
            table.add_row(*(Text(shown) for shown, _ in text.step_cells(step)))
        if search.steps:
            console.print(table)
    for sentence in sentences:
        console.print(Text(printable(sentence)), soft_wrap=True)
