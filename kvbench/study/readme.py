"""The answer in the README.md beside a study's file, between two markers; the rest of the page is its author's."""

import shutil
from pathlib import Path

from kvbench.artifact.errors import ArtifactError, cannot_write
from kvbench.study.documents import PICTURE, answer_lines, facts
from kvbench.study.findings import Findings

PAGE = "README.md"
BEFORE, AFTER = "<!-- answer: written by `kvbench study --readme` -->", "<!-- end of answer -->"


def update(findings: Findings, results: Path) -> Path:
    """Write the answer into the page, which is made if need be, and the picture beside it. Returns the page.

    ``results``: the study's folder of results, with its picture. Raises ArtifactError.
    """
    folder = findings.plan.study.path.resolve().parent
    page = folder / PAGE
    try:
        text = page.read_text(encoding="utf-8") if page.exists() else _new_page(findings)
        if text.count(BEFORE) != 1 or text.count(AFTER) != 1 or text.index(BEFORE) > text.index(AFTER):
            raise ArtifactError(
                f"{page} has no markers for the answer",
                f"add the lines {BEFORE} and {AFTER} where the answer should go",
            )
        head, rest = text.split(BEFORE)
        measured = [f"{name}: {value}  " for name, value in facts(findings)]
        lines = [BEFORE, *answer_lines(findings, PICTURE), "", *measured, AFTER]
        page.write_text(head + "\n".join(lines) + rest.split(AFTER)[1], encoding="utf-8", errors="replace")
        shutil.copyfile(results / PICTURE, folder / PICTURE)
    except OSError as error:
        raise cannot_write(page, error) from error
    return page


def _new_page(findings: Findings) -> str:
    study = findings.plan.study
    return f"# {study.question}\n\n{study.description}\n\n## Answer\n{BEFORE}\n{AFTER}\n"
