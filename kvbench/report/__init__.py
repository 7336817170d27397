"""Reports from artifacts: one HTML page that holds all it shows, and its charts as PNG and SVG.

``write`` is all that `kvbench report` needs. A page of one's own, such as a study's, is put together from the same
parts, each a function from data to data:

    from kvbench.report import blocks, page, views, writing

    view = views.open_results([folder])                        # one result, or several side by side
    findings = blocks.Section("What it costs", (blocks.Table(columns, rows), blocks.Picture(chart, caption)))
    whole = blocks.Page(title, question, answer, sure, about, (findings, *page.sections_of(view)))
    writing.write_page(whole, out)

``page.sections_of(view, "no fsync")`` names sections and files apart where several results share a page.
``charts`` has a function for each chart, from a view to a figure; ``figure`` and ``forest`` describe one's own.
Texts may hold anything: they are escaped when they are written.
"""

from collections.abc import Sequence
from pathlib import Path


def write(folders: Path | Sequence[Path], out: Path) -> list[Path]:
    """Write report.html and its charts into ``out``; return the page's path, then those of the charts as PNG.

    ``folders``: what a `kvbench run` or `kvbench study` left, or a single artifact, finished or cut off; several are
    compared. Raises ArtifactError when there are no results in them, they cannot be compared, or ``out`` cannot be
    written.
    """
    # What draws and lays out takes time to load; only those who write a report wait for it.
    from kvbench.artifact.errors import ArtifactError
    from kvbench.compare.folders import read_folders, run_folders
    from kvbench.report import trend
    from kvbench.report.page import page_of
    from kvbench.report.studies import check_alone, page_of_study, parts_of
    from kvbench.report.views import open_results
    from kvbench.report.writing import write_page

    given = [folders] if isinstance(folders, Path) else list(folders)
    if len(given) == 1 and (parts := parts_of(given[0])):
        return write_page(page_of_study(given[0], parts), out)
    check_alone(given)
    results = len({run_folders(folder)[0].resolve().parent for folder in given})
    if results > trend.RESULTS_MAX:
        raise ArtifactError(f"{results:,} results are too many for one page", f"give up to {trend.RESULTS_MAX:,}")
    if results >= trend.RESULTS_MIN:
        return write_page(trend.page_of_trend(read_folders(given)), out)
    return write_page(page_of(open_results(given)), out)
