"""A study whose workloads have a folder each: one page for all of them."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

from kvbench.artifact import schema
from kvbench.artifact.errors import ArtifactError
from kvbench.artifact.files import read_json
from kvbench.report.blocks import Page, Points, Section
from kvbench.report.page import page_of, sections_of
from kvbench.report.views import FOLDERS_MAX, open_results

STUDY_PAGE = "study.html"


def parts_of(folder: Path) -> list[Path]:
    """The folders of a study's workloads in its order; none for other results, and for studies of one workload."""
    if not (folder / schema.STUDY).exists() or any(folder.glob(f"*/{schema.MANIFEST}")):
        return []
    definition = read_json(folder / schema.STUDY).get("definition")
    named = list(definition.get("workloads") or ()) if isinstance(definition, dict) else []
    found = sorted({path.parent.parent for path in folder.glob(f"*/*/{schema.MANIFEST}")})
    return sorted(found, key=lambda part: named.index(part.name) if part.name in named else len(named))


def check_alone(folders: Sequence[Path]) -> None:
    """Refuse such a study among other results. Raises ArtifactError."""
    for folder in folders:
        if parts := parts_of(folder):
            raise ArtifactError(
                f"{folder} holds {len(parts)} workloads, which cannot be compared with other results at once",
                f"give one of its folders: {', '.join(part.name for part in parts)}",
            )


def page_of_study(folder: Path, parts: Sequence[Path]) -> Page:
    """What there is to say of each workload, one after the other. Raises ArtifactError."""
    runs = sum(1 for part in parts for _ in part.glob(f"*/{schema.MANIFEST}"))
    if runs > FOLDERS_MAX:
        raise ArtifactError(f"{runs} runs are too many for one page", "give one of the study's folders")
    state = read_json(folder / schema.STUDY)
    views = {part.name: open_results([part]) for part in parts}
    pages = {name: page_of(view) for name, view in views.items()}
    answers = Points(tuple((f"{name}: {each.answer} {each.sure}".rstrip(), "") for name, each in pages.items()))

    def sections() -> Iterator[Section]:
        yield Section("Answers", (answers,), "Answers")
        for name, view in views.items():
            first, *others = sections_of(view, name)
            yield replace(first, short=name)
            yield from others

    question = str(state.get("question") or state.get("study") or folder.name)
    has_own = (folder / STUDY_PAGE).exists()
    return Page(
        title=question,
        question=question,
        answer=f"Each of the {len(parts)} workloads has its own answer, below.",
        sure=f"The overall answer is in {STUDY_PAGE}." if has_own else "",
        about=f"study {state.get('study', folder.name)}",
        sections=tuple(sections()),
        notes=tuple(f"{name}: {note}" for name, each in pages.items() for note in each.notes),
    )
