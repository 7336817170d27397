"""Writes a study's page, picture and tables into its folder."""

from pathlib import Path

from kvbench.artifact.errors import cannot_write
from kvbench.study.documents import CSV, MARKDOWN, PAGE, PICTURE, markdown, table_as_csv
from kvbench.study.findings import Findings


def write(findings: Findings, folder: Path) -> list[Path]:
    """Write page, picture and tables into the study's folder. Returns their paths. Raises ArtifactError."""
    # What draws takes time to load.
    from kvbench.study import pictures
    from kvbench.study.page import page

    picture = pictures.draw(findings)
    contents = {
        PAGE: page(findings, folder).encode(errors="replace"),
        PICTURE: picture,
        MARKDOWN: markdown(findings).encode(errors="replace"),
        CSV: table_as_csv(findings).encode(errors="replace"),
    }
    for name, content in contents.items():
        try:
            (folder / name).write_bytes(content)
        except OSError as error:
            raise cannot_write(folder / name, error) from error
    return [folder / name for name in contents]
