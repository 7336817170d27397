"""Every relative link in the Markdown pages leads to an existing file and heading, and the index misses no page."""

import re
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[1]
INDEX = ROOT / "docs" / "README.md"
PATTERNS = ("*.md", "docs/**/*.md", "analysis/*/README.md", "results/README.md")
PAGES = sorted(page for pattern in PATTERNS for page in ROOT.glob(pattern))


def prose(page: Path) -> str:
    """The page without its fenced code blocks."""
    return re.sub(r"^```.*?^```", "", page.read_text(encoding="utf-8"), flags=re.MULTILINE | re.DOTALL)


def anchors(page: Path) -> set[str]:
    """The anchors that GitHub gives the page's headings; repeated headings are numbered."""
    headings = re.findall(r"^#+ (.+)", prose(page), re.MULTILINE)
    slugs = [re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings]
    return {*slugs, *(f"{slug}-{repeat}" for slug in slugs for repeat in range(1, slugs.count(slug)))}


def links(page: Path) -> dict[str, tuple[Path, str]]:
    """The file and the anchor of each relative link and image."""
    found = {}
    for link in re.findall(r"\]\((?!\w+:)([^)\s]+)\)", prose(page)):
        path, _, anchor = link.partition("#")
        found[link] = ((page.parent / path).resolve() if path else page, anchor)
    return found


def broken_links(page: Path) -> list[str]:
    return [
        link
        for link, (path, anchor) in links(page).items()
        if not path.exists() or (anchor and anchor not in anchors(path))
    ]


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_links_resolve(page: Path) -> None:
    assert broken_links(page) == []


def test_missing_files_and_headings_are_found(tmp_path: Path) -> None:
    page = tmp_path / "page.md"
    page.write_text(
        "# etcd's `users`\n## Keys\n## Keys\n```\n# comment\n[code](code.md)\n```\n"
        "[a](#etcds-users) [b](page.md#keys-1) [c](https://example.com/#x) [d](#keys-2) [e](#comment) ![f](gone.png)\n"
    )
    assert broken_links(page) == ["#keys-2", "#comment", "gone.png"]


def test_the_index_lists_every_page() -> None:
    listed = {INDEX, *(path for path, _ in links(INDEX).values())}
    assert set(INDEX.parent.rglob("*.md")) - listed == set(), "add them to docs/README.md"
